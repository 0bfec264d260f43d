// The paginated document list, with id ranges and filters. In live mode,
// the server sends the page again when it changes.
import { get, target } from "./api.js";
import { command, curl } from "./copy.js";
import { choice, fill, form, h } from "./dom.js";
import { neededFields } from "./fields.js";
import { keyText, long } from "./format.js";
import { listing, liveSwitch, paging, cursorOf, rangeField, rangeParameters, searchField } from "./listing.js";
import { address, go } from "./router.js";
import { documentTable } from "./rows.js";

const LIMIT = 100;
/** The URL parameters that select documents. The others belong to the editor. */
const CHOOSING = ["key", "prefix", "from", "to", "where", "desc", "after"];

/** `changed` is called with the documents of each new response. */
export default function documentList(changed) {
  const list = listing();
  const live = liveSwitch(() => show(place, true));
  let place;
  /** The current URL parameters that select documents. */
  let chosen;
  let items = [];
  /** The cursor of the next page. */
  let after;
  let searching;
  let stop = () => {};

  const names = () => ["data", place.database, place.about.name];
  const hrefOf = (id) => address([...names(), keyText(id)], chosen);
  /** Finds the index on a field by its conventional name. */
  const viewOf = (field) => {
    const view = `by-${field.replaceAll("_", "-")}`;
    return place.about.views?.some(({ name }) => name === view) && address(["views", place.database, place.about.name, view], "docs");
  };
  const newDocument = (label) => h("a", { class: "button primary", href: address(names(), [...new URLSearchParams(chosen), ["new", ""]]) }, label);

  function showBar() {
    const { about, query } = place;
    const find = (values) => {
      const parts = [...rangeParameters(values.get("range")), ["where", values.get("where").trim()]].filter(([, value]) => value);
      go(names(), values.has("desc") ? [...parts, ["desc", ""]] : parts);
    };
    const hint = "A filter, with ==, <, &&, ||, in, contains() and more. It scans all documents.";
    fill(list.bar,
      form({ class: "row", role: "search" }, find,
        rangeField("Id", query, about.id),
        searchField("Filter", "where", query.get("where"), "total > 10", hint),
        choice("Descending", { name: "desc", checked: query.has("desc") }),
        h("button", {}, "Find")),
      h("div", { class: "row" }, live.element, newDocument("New")));
  }

  function take(page) {
    items = page.items;
    if (!items.length) return showNothing();
    documentTable(list.rows, items, { hrefOf, viewOf });
    after = cursorOf(page.next);
    list.show(list.rows, pagination());
    mark();
  }

  /** Renders the pagination. */
  function pagination() {
    const total = !chosen.replace(/(desc|after)=\w*&?/g, "") && place.about.documents;
    return paging({ names: names(), query: chosen, length: items.length, after, total, what: "document" });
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

  /** A filtered scan stops after a second. Continues it until the page is full, the scan ends, or it is aborted. */
  async function search(page, signal) {
    while (page.next && page.items.length < LIMIT) {
      const halt = h("button", { type: "button", class: "quiet", click: () => searching.abort("stop") }, "Stop");
      fill(list.status, `${long(page.items.length)} found, still searching… `, halt);
      try {
        const more = await get(target(["db", place.database, "docs", place.about.name]) + page.next, signal);
        page = { items: [...page.items, ...more.items], next: more.next };
      } catch (error) {
        if (signal.reason === "stop") break;
        throw error;
      }
      if (page.items.length > items.length) documentTable(list.rows, page.items, { hrefOf, viewOf });
    }
    return page;
  }

  async function load() {
    stop();
    searching?.abort();
    const { signal } = (searching = new AbortController());
    const { database, about } = place;
    const to = target(["db", database, "docs", about.name], [...new URLSearchParams(chosen), ["limit", LIMIT]]);
    list.element.setAttribute("aria-busy", "true");
    try {
      const first = await get(to, signal);
      const page = chosen.includes("where=") ? await search(first, signal) : first;
      take(page);
      const onUpdate = (page) => {
        if (isShown(page)) return;
        take(page);
        changed(items);
      };
      // A page that took several requests is not live.
      if (page === first) stop = live.follow(to, onUpdate);
    } catch (error) {
      if (!signal.aborted) list.fail(error);
    }
    if (searching.signal === signal) list.element.removeAttribute("aria-busy");
  }

  /** The first event of a stream repeats the current page. */
  const isShown = (page) => page.items.length === items.length && page.items.every(({ rev, id }, place) => rev === items[place].rev && keyText(id) === keyText(items[place].id));

  /** Marks the row of the document that is open. */
  function mark() {
    for (const link of list.rows.querySelectorAll("th a")) {
      const isOpen = link.textContent === place.id;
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
    counted: () => place && items.length && fill(list.status, pagination().text),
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
