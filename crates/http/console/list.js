// The paginated document list, with full-text search, id ranges, filters and sorting. In live mode,
// the server sends the page again when it changes.
import { get, VIEWER } from "./api.js";
import { containing, documents, pathOf } from "./collections.js";
import { chooseColumns, columnsOf } from "./columns.js";
import { command, curl } from "./copy.js";
import { button, fill, form, h, problem } from "./dom.js";
import { template } from "./fields.js";
import { filterField } from "./filter.js";
import { keyText, long } from "./format.js";
import { listing, liveSwitch, paging, cursorOf, rangeField, rangeParameters } from "./listing.js";
import planPanel from "./plan.js";
import reportPanel from "./report.js";
import { address, go, replace } from "./router.js";
import { documentTable } from "./rows.js";
import { searchBox } from "./search.js";
import rowSelection from "./selection.js";
import { exportDocuments, importDocuments } from "./transfer.js";

const LIMIT = 100;
const SNIPPET_WORDS = 24;
/** The URL parameters that select documents. The others belong to the editor. */
/** The types of the problems that an unreadable document causes. */
const UNREADABLE = ["incomplete-view", "other", "storage"];
const FILTERING = ["key", "prefix", "from", "to", "where", "search", "skip_unreadable"];
const SORTING = ["order", "desc"];
const CHOOSING = [...FILTERING, ...SORTING, "after"];

const withoutSearch = (query) => JSON.stringify([...new URLSearchParams(query)].filter(([name]) => name !== "search"));

/** `changed` is called with the documents of each new response. */
export default function documentList(changed) {
  const list = listing();
  const live = liveSwitch(() => show(place, true));
  const actions = h("div", { class: "row tools" });
  const title = h("h2");
  const selection = rowSelection(list.rows, () => reload());
  const plan = planPanel();
  const report = reportPanel((query) => request([...only(FILTERING), ...query]));
  const box = searchBox(searchFor, () => list.rows.querySelector("tbody a")?.focus());
  const notes = h("p", { class: "hint", role: "status", hidden: true });
  const filters = h("div", { class: "filters" });
  fill(list.bar, box.element, filters);
  list.bar.before(h("div", { class: "bar top" }, title, actions));
  list.rows.after(selection.element);
  list.bar.after(report.element, plan.element, notes);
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
  /** Whether the full-text index is searched. Without one, the search text becomes a filter. */
  const isSearch = () => place.query.has("search") && Boolean(place.about.search);
  const isFilterSearch = () => place.query.has("search") && !isSearch();
  const request = (query) => {
    query = new URLSearchParams(query);
    if (isSearch()) query.set("as_you_type", "");
    if (isFilterSearch()) {
      query.set("where", [...query.getAll("where"), containing(place.about, query.get("search"))].map((one) => `(${one})`).join(" && "));
      query.delete("search");
    }
    return documents(place.about, query);
  };
  const showRows = (rows) => {
    documentTable(list.rows, rows, { about: place.about, columns: columnsOf(place.about, rows), hrefOf, sortOf, query: chosen, isSelectable: true });
    selection.update(place.about);
    mark();
  };
  const reload = async () => {
    if (place) await show(place, true);
    changed(items);
  };
  /** The sort state of a column, or of the id for `undefined`, and the link to its next one. */
  const sortOf = (field) => {
    const order = place.query.get("order");
    const link = (state, ...next) => ({ state, href: address(names(), [...only(FILTERING), ...next]) });
    if (field === undefined && isSearch()) return undefined;
    if (field === undefined) return order ? link() : place.query.has("desc") ? link("descending") : link("ascending", ["desc", ""]);
    const path = pathOf(field);
    // A third click returns to the order of scores.
    if (isSearch() && order === `-${path}`) return link("descending");
    return order === path ? link("ascending", ["order", `-${path}`]) : link(order === `-${path}` && "descending", ["order", path]);
  };
  const newDocument = (label) => h("a", { class: "button primary writes", href: address(names(), [...new URLSearchParams(chosen), ["new", ""]]) }, label);

  /** A new search begins with the best match, and has one history entry. */
  function searchFor(text) {
    const others = only(place.about.search && !isSearch() ? FILTERING : [...FILTERING, ...SORTING]).filter(([name]) => name !== "search");
    (place.query.has("search") ? replace : go)(names(), text ? [...others, ["search", text]] : others);
  }

  function showNotes({ truncated } = {}) {
    notes.hidden = !truncated;
    fill(notes, truncated && "The search text is too long, so its end was ignored.");
  }

  function showBar() {
    const { about, query } = place;
    const find = (values) => {
      const parts = [...rangeParameters(values.get("range")), ["where", values.get("where").trim()]].filter(([, value]) => value);
      go(names(), [...parts, ...only(["search", ...SORTING])]);
    };
    fill(filters, form({ class: "row", role: "search", "aria-label": "Filter" }, find, filterField(about, query.get("where")), rangeField("Id", query, about.id), h("button", {}, "Find")));
  }

  function showActions() {
    const { about } = place;
    const what = only(FILTERING).length ? "all documents that match" : "all documents";
    fill(title, about.name);
    fill(actions, live.element,
      button("Columns", () => chooseColumns(about, items).then(() => items.length && showRows(items)), { class: "quiet" }),
      button("Export", () => exportDocuments(about, [request(only([...FILTERING, ...SORTING]))], what), { class: "quiet" }),
      button("Import", () => importDocuments(about).then(reload), { class: "quiet writes" }),
      newDocument("New"));
  }

  function take(page) {
    items = page.items;
    showNotes(page);
    after = cursorOf(page.next);
    if (items.length) showRows(items);
    if (items.length || after) list.show(items.length ? list.rows : h("p", { class: "middle" }, "No match in this part of the collection."), pagination());
    else showNothing();
    selection.update();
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
    const at = error.column - (isFilterSearch() ? 2 : 1);
    const link = (text, query) => h("a", { href: address(names(), query) }, text);
    list.bar.querySelector("[name=where]").setAttribute("aria-invalid", isInFilter);
    list.show(h("div", { class: "middle", role: "alert" },
      problem({ message: ["where", "order"].includes(error.parameter) ? error.message.replace(`${error.parameter}: `, "") : error.message }),
      isInFilter && at >= 0 && h("code", { class: "fault" }, filter.slice(0, at).join(""), h("mark", {}, filter.slice(at).join("") || " ")),
      isInFilter && h("p", { class: "faint" }, "Filters look like ", h("code", {}, 'total > 10 && status == "Open"'), " or ", h("code", {}, 'title.contains("tree")'), "."),
      isInFilter && !box.element.hidden && /^[\p{L}\d ]+$/u.test(filter.join("")) && link("Search for this text", { search: filter.join("") }),
      UNREADABLE.includes(error.kind) && !place.query.has("skip_unreadable") && link("Skip unreadable documents", [...only(CHOOSING), ["skip_unreadable", ""]]),
      !isInFilter && place.query.has("order") && link(isSearch() ? "Sort by score" : "Sort by id", only(FILTERING)),
      place.query.has("after") && link("First page", only([...FILTERING, ...SORTING]))));
  }

  async function showNothing() {
    const { about } = place;
    if (chosen) return list.showMessage(h("p", {}, "No document matches."), h("a", { href: address(names()) }, "Show all"));
    if (VIEWER) return list.showMessage(`${VIEWER} sees nothing in ${about.name}.`);
    const example = h("div");
    list.showMessage(
      h("h2", {}, `Nothing in ${about.name} yet`),
      newDocument("New document"),
      h("p", {}, "Or from a terminal:"),
      example,
      h("p", { class: "faint" }, "Create a token for $TOKEN under ", h("a", { href: "#/access/tokens" }, "Access"), "."));
    const fields = JSON.stringify(await template(about));
    fill(example, command(curl("POST", documents(about), fields)));
  }

  /** A filtered scan pauses at its budget. Continues it until the page is full, the scan ends, or it is aborted. */
  async function scan(page, signal) {
    while (page.next && page.items.length < LIMIT) {
      const halt = h("button", { type: "button", class: "quiet", click: () => searching.abort("stop") }, "Stop");
      fill(list.status, `${long(page.items.length)} found, still searching… `, halt);
      try {
        const more = await get(documents(place.about) + page.next, signal);
        page = { items: [...page.items, ...more.items], next: more.next };
      } catch (error) {
        if (signal.reason === "stop") break;
        throw error;
      }
      if (page.items.length > items.length) showRows(page.items);
    }
    return page;
  }

  async function load() {
    stop();
    searching?.abort();
    const { signal } = (searching = new AbortController());
    const query = [...only(CHOOSING), ["limit", LIMIT]];
    if (isSearch()) query.push(["snippets", SNIPPET_WORDS]);
    const to = request(query);
    const explain = only(["where", "order"]).length > 0 && request([...query, ["explain", ""]]);
    report.clear();
    list.element.setAttribute("aria-busy", "true");
    try {
      // An editor needs the current documents, and not the snapshot of the first page.
      const first = await get(to, signal, isSearch() ? { "bonsaidb-live": "1" } : {});
      const page = to.includes("where=") && !isSearch() ? await scan(first, signal) : first;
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
        selection.update();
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
      link.ariaCurrent = isOpen || null;
    }
  }

  /** Focuses the successor of a control that was drawn again. */
  function refocus({ localName, name, textContent }) {
    const found = [...list.element.querySelectorAll(localName)].find((one) => one.name === name && one.textContent === textContent);
    found?.focus();
    if (found?.type === "text") found.selectionStart = found.value.length;
  }

  async function show(now, again = false) {
    const wanted = new URLSearchParams([...now.query].filter(([name]) => CHOOSING.includes(name))).toString();
    const isSameCollection = place?.database === now.database && place.about.name === now.about.name;
    const isSame = isSameCollection && chosen === wanted;
    const isTyping = isSameCollection && withoutSearch(chosen) === withoutSearch(wanted);
    if (!isSameCollection) box.reset();
    box.show(now.about, now.query.get("search") ?? "");
    const isClosing = place?.id !== undefined && now.id === undefined;
    const focused = list.element.contains(document.activeElement) && document.activeElement;
    place = now;
    chosen = wanted;
    if (isSame && isClosing) list.rows.querySelector("tr.open a")?.focus();
    if (isSame && !again) return mark();
    if (!isSame) {
      items = [];
      matches = undefined;
      showNotes();
      showActions();
    }
    // While a search is typed, the earlier hits and an unfinished filter stay.
    if (!isTyping) {
      showBar();
      list.show();
      selection.update();
    }
    await load();
    if (focused && document.activeElement === document.body) refocus(focused);
    if (!again) list.rows.querySelector("tr.open")?.scrollIntoView({ block: "nearest" });
  }

  return {
    element: list.element,
    show,
    /** Updates the document count. */
    counted: () => place && items.length && countMatches(),
    refresh: () => show(place, true),
    leave() {
      stop();
      searching?.abort();
      box.reset();
      place = undefined;
    },
  };
}
