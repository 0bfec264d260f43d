// The Views page: mappings, reductions and grouped reductions.
import { get, target } from "./api.js";
import { describe } from "./collections.js";
import { columnsOf } from "./columns.js";
import { choice, fill, form, h, table } from "./dom.js";
import { brief, count, keyText, line, long, short } from "./format.js";
import { documentLink } from "./links.js";
import { listing, liveSwitch, paging, cursorOf, rangeField, rangeParameters, rangeText } from "./listing.js";
import { address, go, replace } from "./router.js";
import { cell, documentTable } from "./rows.js";
import { showLinks } from "./sidebar.js";

const MODES = { "": "Mappings", docs: "Documents", group: "By key", reduce: "All in one" };
/** The row limit of each mode. Groups are not paginated. */
const LIMITS = { "": 100, docs: 100, group: 1000 };

const keyLabel = (key) => (Array.isArray(key) ? key.map(keyLabel).join(" · ") : line(brief(keyText(key)), 60));
/** The indexes that the database adds by itself come last. */
const implicitLast = (a, b) => a.name.startsWith("_") - b.name.startsWith("_");

export default function viewsPage() {
  const sidebar = h("nav", { class: "sidebar", "aria-label": "Views" });
  const head = h("div", { class: "row head" });
  const list = listing();
  list.bar.before(head);
  const content = h("div", { class: "content" });
  const element = h("div", { class: "page" }, sidebar, content);
  const live = liveSwitch(() => load());
  /** The requested route, which may change during a load. */
  let wanted;
  let place;
  let stop = () => {};

  function showHead({ policy, version, key, behind }) {
    const { names, query, mode } = place;
    const find = (values) => {
      const parts = rangeParameters(values.get("range"));
      if (values.has("desc")) parts.push(["desc", ""]);
      go(names, values.get("mode") ? [...parts, [values.get("mode"), ""]] : parts);
    };
    const change = (event) => event.target.form.requestSubmit();
    const modes = Object.entries(MODES).map(([value, label]) =>
      choice(label, { name: "mode", value, checked: value === mode, change }, "radio"));
    // The version of an index is derived from its definition.
    const isNumbered = version < 1e9;
    fill(head,
      h("h2", {}, `${names[2]}/${names[3]}`),
      h("span", { class: "faint" }, [policy, isNumbered && `version ${version}`, `keys are ${key}`].filter(Boolean).join(", ")),
      behind > 0 && h("span", { class: "tag warning", title: "It catches up when it is queried" }, `${long(behind)} behind`),
      behind === 0 && h("span", { class: "tag" }, "up to date"));
    fill(list.bar,
      form({ class: "row", role: "search" }, find, rangeField("Key", query, key), h("fieldset", { class: "modes" }, h("legend", { class: "unseen" }, "Show"), modes),
        choice("Descending", { name: "desc", checked: query.has("desc"), change }), h("button", {}, "Find")),
      live.element);
  }

  function take(response) {
    const { names, query, mode, about } = place;
    if (mode === "reduce") {
      const range = rangeText(query);
      return list.showMessage(h("p", { class: "total" }, typeof response === "number" ? long(response) : line(response, 2000)), h("p", { class: "faint" }, range ? `of the keys ${range}` : "of all keys"));
    }
    const items = response.items ?? response;
    if (!items.length) return list.showMessage("There is nothing here.");
    if (mode === "group") {
      const isAll = items.length < LIMITS.group;
      return list.show(groups(items), { text: isAll ? count(items.length, "key") : `The first ${long(items.length)} keys. Choose a range to see others.` });
    }
    const pagination = paging({ names, query: query.toString(), length: items.length, after: cursorOf(response.next), what: "mapping" });
    const hrefOf = (id) => address(["data", names[1], names[2], keyText(id)]);
    if (mode === "docs") {
      documentTable(list.rows, items, { about, columns: columnsOf(about, items), hrefOf });
      return list.show(list.rows, pagination);
    }
    const mapping = ({ key, value, id }) => h("tr", {}, h("td", { class: "key", title: keyText(key) }, keyLabel(key)), cell(value), h("td", {}, documentLink(about, id)));
    list.show(table("Mappings", ["key", "value", "document"], items.map(mapping)), pagination);
  }

  /** Numeric values are rendered with a bar chart. */
  function groups(items) {
    const numbers = items.map(({ value }) => value).filter((value) => typeof value === "number");
    const most = Math.max(...numbers.map(Math.abs), Number.MIN_VALUE);
    const group = ({ key, value }) => {
      const bar = h("span", { class: "bar-of-chart" });
      bar.style.inlineSize = `${(100 * Math.abs(value)) / most}%`;
      const name = h("a", { href: address(place.names, [["key", keyText(key)]]) }, keyLabel(key) || "(empty)");
      return h("tr", {}, h("th", { scope: "row" }, name), typeof value === "number" ? [h("td", { class: "number" }, long(value)), h("td", {}, bar)] : cell(value));
    };
    return table("Groups", ["key", numbers.length ? h("th", { scope: "col", colspan: 2 }, "value") : "value"], items.map(group));
  }

  async function load() {
    stop();
    const now = place;
    const { names, query, mode } = now;
    const limit = LIMITS[mode];
    const to = target(["db", names[1], "views", names[2], names[3]], [...query, ...(limit ? [["limit", limit]] : [])]);
    list.element.setAttribute("aria-busy", "true");
    const waiting = setTimeout(() => place === now && list.showMessage("Updating the view…"), 500);
    try {
      const response = await get(to).finally(() => clearTimeout(waiting));
      if (place !== now) return;
      take(response);
      stop = live.follow(to, take);
    } catch (error) {
      if (place === now) list.fail(error);
    }
    list.element.removeAttribute("aria-busy");
  }

  return {
    element,
    async show(route) {
      wanted = route;
      const { names: [database, collection, name], query } = route;
      const { collections } = await describe(database);
      if (wanted !== route) return;
      const link = (of) => (view) => ({
        name: view.name,
        href: address(["views", database, of, view.name]),
        note: view.behind > 0 && `${short(view.behind)} behind`,
        isCurrent: of === collection && view.name === name,
      });
      const groups = collections.filter(({ views }) => views.length).map((one) => ({ title: one.name, links: one.views.toSorted(implicitLast).map(link(one.name)) }));
      groups.sort((a, b) => implicitLast(a.links[0], b.links[0]));
      showLinks(sidebar, groups);
      const [first] = groups;
      if (!first) return fill(content, h("div", { class: "middle" }, h("h2", {}, "No views"), h("p", {}, "The program declares them, such as with #[index(color)] on a collection.")));
      if (!name) return replace(["views", database, first.title, first.links[0].name]);
      fill(content, list.element);
      const about = collections.find((one) => one.name === collection);
      place = { about, names: ["views", database, collection, name], query, mode: Object.keys(MODES).find((mode) => mode && query.has(mode)) ?? "" };
      showHead(about?.views.find((one) => one.name === name) ?? {});
      await load();
    },
    leave() {
      stop();
      wanted = place = undefined;
    },
  };
}
