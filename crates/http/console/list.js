// The paginated document list, with id ranges, filters and sorting. In live mode,
// the server sends the page again when it changes.
import { get, target } from "./api.js";
import { command, curl } from "./copy.js";
import { fill, form, h, problem } from "./dom.js";
import { neededFields } from "./fields.js";
import { keyText, long } from "./format.js";
import { listing, liveSwitch, paging, cursorOf, rangeField, rangeParameters, searchField } from "./listing.js";
import planPanel from "./plan.js";
import { address, go } from "./router.js";
import { documentTable } from "./rows.js";

const LIMIT = 100;
/** The URL parameters that select documents. The others belong to the editor. */
const FILTERING = ["key", "prefix", "from", "to", "where", "skip_unreadable"];
const SORTING = ["order", "desc"];
const CHOOSING = [...FILTERING, ...SORTING, "after"];

/** The path of a top-level field in a filter or an order. */
const pathOf = (field) => (/^(?!(true|false|null)$)[a-z_]\w*$/i.test(field) ? field : `@[${JSON.stringify(field)}]`);

/** `changed` is called with the documents of each new response. */
export default function documentList(changed) {
  const list = listing();
  const live = liveSwitch(() => show(place, true));
  const plan = planPanel();
  list.bar.after(plan.element);
  let place;
  /** The current URL parameters that select documents. */
  let chosen;
  let items = [];
  /** The cursor of the next page. */
  let after;
  /** The number of documents that match a filter, once it is known. */
  let matches;
  /** The signal of the load whose count is running. */
  let counting;
  let searching;
  let stop = () => {};

  const names = () => ["data", place.database, place.about.name];
  const hrefOf = (id) => address([...names(), keyText(id)], chosen);
  const only = (wanted) => [...new URLSearchParams(chosen)].filter(([name]) => wanted.includes(name));
  const request = (query) => target(["db", place.database, "docs", place.about.name], query);
  /** The sort state of a column, or of the id for `undefined`, and the link to its next one. */
  const sortOf = (field) => {
    const order = place.query.get("order");
    const link = (state, ...next) => ({ state, href: address(names(), [...only(FILTERING), ...next]) });
    if (field === undefined) return order ? link() : place.query.has("desc") ? link("descending") : link("ascending", ["desc", ""]);
    const path = pathOf(field);
    return order === path ? link("ascending", ["order", `-${path}`]) : link(order === `-${path}` && "descending", ["order", path]);
  };
  const newDocument = (label) => h("a", { class: "button primary", href: address(names(), [...new URLSearchParams(chosen), ["new", ""]]) }, label);

  function showBar() {
    const { about, query } = place;
    const find = (values) => {
      const parts = [...rangeParameters(values.get("range")), ["where", values.get("where").trim()]].filter(([, value]) => value);
      go(names(), [...parts, ...only(SORTING)]);
    };
    const hint = "A filter, with ==, <, &&, ||, in, contains() and more. It uses the indexes of the collection.";
    fill(list.bar,
      form({ class: "row filters", role: "search" }, find,
        searchField("Filter", "where", query.get("where"), "total > 10", hint),
        rangeField("Id", query, about.id),
        h("button", {}, "Find")),
      h("div", { class: "row" }, live.element, newDocument("New")));
  }

  function take(page) {
    items = page.items;
    after = cursorOf(page.next);
    if (!items.length) return after ? list.show(h("p", { class: "middle" }, "No match in this part of the collection."), pagination()) : showNothing();
    documentTable(list.rows, items, { hrefOf, sortOf });
    list.show(list.rows, pagination());
    mark();
  }

  /** Renders the pagination. */
  function pagination() {
    const total = only(FILTERING).length ? matches : place.about.documents;
    return paging({ names: names(), query: chosen, length: items.length, after, total, what: "document" });
  }

  /** Counts the matches, unless one page has them all. A list is useful without its count, so errors are dropped. */
  async function countMatches() {
    const { signal } = searching;
    if (only(FILTERING).length && (after || place.query.has("after"))) {
      if (counting === signal) return;
      counting = signal;
      const number = await get(request([...only(FILTERING), ["count", ""]]), signal).catch(() => undefined);
      if (signal.aborted) return;
      [matches, counting] = [number, undefined];
    }
    if (items.length) fill(list.status, pagination().text);
  }

  /** Shows an error, with its position in the filter and the ways to go on. */
  function showProblem(error) {
    const filter = [...(place.query.get("where") ?? "")];
    const isInFilter = error.parameter === "where";
    const at = error.column - 1;
    const link = (text, query) => h("a", { href: address(names(), query) }, text);
    list.bar.querySelector("[name=where]").setAttribute("aria-invalid", isInFilter);
    list.show(h("div", { class: "middle", role: "alert" },
      problem({ message: error.message.replace(/^(where|order): /, "") }),
      isInFilter && at >= 0 && h("code", { class: "fault" }, filter.slice(0, at).join(""), h("mark", {}, filter.slice(at).join("") || " ")),
      isInFilter && h("p", { class: "faint" }, "Filters look like ", h("code", {}, 'total > 10 && status == "Open"'), " or ", h("code", {}, 'title.contains("tree")'), "."),
      error.message.includes("skip_unreadable") && link("Skip unreadable documents", [...only(CHOOSING), ["skip_unreadable", ""]]),
      !isInFilter && place.query.has("order") && link("Sort by id", only(FILTERING)),
      place.query.has("after") && link("First page", only([...FILTERING, ...SORTING]))));
  }

  async function showNothing() {
    const { database, about } = place;
    if (chosen) return list.showMessage(h("p", {}, "No document matches."), h("a", { href: address(names()) }, "Show all"));
    const example = h("div");
    list.showMessage(
      h("h2", {}, `Nothing in ${about.name} yet`),
      newDocument("New document"),
      h("p", {}, "Or from a terminal:"),
      example,
      h("p", { class: "faint" }, "Create a token for $TOKEN under ", h("a", { href: "#/access/tokens" }, "Access"), "."));
    const fields = JSON.stringify(await neededFields(database, about.name));
    fill(example, command(curl("POST", target(["db", database, "docs", about.name]), fields)));
  }

  /** A filtered scan pauses at its budget. Continues it until the page is full, the scan ends, or it is aborted. */
  async function search(page, signal) {
    while (page.next && page.items.length < LIMIT) {
      const halt = h("button", { type: "button", class: "quiet", click: () => searching.abort("stop") }, "Stop");
      fill(list.status, `${long(page.items.length)} found, still searching… `, halt);
      try {
        const more = await get(request() + page.next, signal);
        page = { items: [...page.items, ...more.items], next: more.next };
      } catch (error) {
        if (signal.reason === "stop") break;
        throw error;
      }
      if (page.items.length > items.length) documentTable(list.rows, page.items, { hrefOf, sortOf });
    }
    return page;
  }

  async function load() {
    stop();
    searching?.abort();
    const { signal } = (searching = new AbortController());
    const query = [...only(CHOOSING), ["limit", LIMIT]];
    const to = request(query);
    const explain = only(["where", "order"]).length > 0 && request([...query, ["explain", ""]]);
    list.element.setAttribute("aria-busy", "true");
    try {
      const first = await get(to, signal);
      const page = chosen.includes("where=") ? await search(first, signal) : first;
      take(page);
      plan.show(explain);
      countMatches();
      const onUpdate = (page) => {
        if (isShown(page)) return;
        take(page);
        changed(items);
      };
      // A page that took several requests is not live.
      if (page === first) stop = live.follow(to, onUpdate);
    } catch (error) {
      if (!signal.aborted) {
        items = [];
        plan.show();
        showProblem(error);
      }
    }
    if (searching.signal === signal) list.element.removeAttribute("aria-busy");
  }

  /** The first event of a stream repeats the current page. */
  const isShown = (page) => page.items.length === items.length && page.items.every(({ rev, id }, place) => rev === items[place].rev && keyText(id) === keyText(items[place].id));

  /** Marks the row of the document that is open. */
  function mark() {
    for (const link of list.rows.querySelectorAll("tbody th a")) {
      const isOpen = link.title === place.id;
      link.closest("tr").classList.toggle("open", isOpen);
      link.toggleAttribute("aria-current", isOpen);
    }
  }

  async function show(now, again = false) {
    const wanted = new URLSearchParams([...now.query].filter(([name]) => CHOOSING.includes(name))).toString();
    const isSame = place?.database === now.database && place.about.name === now.about.name && chosen === wanted;
    place = now;
    chosen = wanted;
    if (isSame && !again) return mark();
    if (!isSame) {
      items = [];
      matches = undefined;
      showBar();
      list.show();
    }
    await load();
    if (!again) list.rows.querySelector("tr.open")?.scrollIntoView({ block: "nearest" });
  }

  return {
    element: list.element,
    show,
    /** Updates the document count. */
    counted: () => place && items.length && countMatches(),
    refresh: () => show(place, true),
    /** A sample document, as the template for a new one. */
    example: () => items.find((item) => item.doc)?.doc,
    leave() {
      stop();
      searching?.abort();
      place = undefined;
    },
  };
}
