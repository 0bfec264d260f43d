// Shared list components: key range inputs, pagination and the live switch.
import { follow } from "./api.js";
import { choice, field, fill, h, problem } from "./dom.js";
import { count, long } from "./format.js";
import { address } from "./router.js";

/** An empty list with a toolbar. */
export function listing() {
  const [bar, rows] = ["bar", "rows"].map((name) => h("div", { class: name }));
  const status = h("p", { role: "status" });
  const pages = h("nav", { class: "row", "aria-label": "Pages of the list" });
  const element = h("section", { class: "list" }, bar, rows, h("div", { class: "foot" }, status, pages));
  const show = (content, pagination = {}) => {
    if (content !== rows) fill(rows, content);
    fill(status, pagination.text);
    fill(pages, pagination.links);
  };
  return {
    element,
    bar,
    rows,
    status,
    /** Shows rows and their pagination. */
    show,
    /** Shows a message instead of rows. */
    showMessage: (...content) => show(h("div", { class: "middle" }, content)),
    fail: (error) => show(h("div", { class: "middle", role: "alert" }, problem(error))),
  };
}

/** A search input. */
export const searchField = (label, name, value, placeholder, title) =>
  field(label, h("input", { name, value, placeholder, title, spellcheck: "false", autocapitalize: "none" }));

/** A field for a range of keys: `42`, `DE`, or `10..20`. `of` describes the key type. */
export function rangeField(label, query, of) {
  const example = /uuid/i.test(of) && !of.startsWith("(") ? "UUID" : of === "String" ? "a, or a..f" : of?.startsWith("(") ? "DE, or DE,1..DE,9" : "42, or 10..20";
  return searchField(label, "range", rangeText(query), example, `A prefix, or a range from..to. Keys are ${of}.`);
}

/** Parses the range input into query parameters. */
export function rangeParameters(text) {
  const [from, ...to] = text.trim().split("..");
  const range = to.length ? { from, to: to.join("..") } : { prefix: from };
  return Object.entries(range).filter(([, value]) => value);
}

/** Formats query parameters for the range input. */
export function rangeText(query) {
  if (query.has("from") || query.has("to")) return `${query.get("from") ?? ""}..${query.get("to") ?? ""}`;
  return query.get("prefix") ?? query.get("key") ?? "";
}

/** The pagination history. Maps a page's URL to the previous URL and the number of preceding items. */
const before = new Map();

/** Extracts the cursor from the `next` link of a response. */
export const cursorOf = (next) => next && new URLSearchParams(next.split("?")[1]).get("after");

/** Renders the position and page links. `total` is optional. */
export function paging({ names, query, length, after, total, what }) {
  const here = address(names, query);
  const rest = [...new URLSearchParams(query)].filter(([name]) => name !== "after");
  const isLater = new URLSearchParams(query).has("after");
  const { from = 0, previous } = before.get(here) ?? {};
  const next = after && address(names, [...rest, ["after", after]]);
  if (next) before.set(next, { from: from + length, previous: here });
  const isCounted = length > 0 && (isLater ? previous : next);
  const part = isCounted ? `${long(from + 1)}–${long(from + length)}` : count(length, what);
  const link = (text, href) => h("a", { class: "button quiet", href }, text);
  return {
    text: isCounted && total ? `${part} of ${long(total)}` : part,
    links: [isLater && link(previous ? "Previous" : "First page", previous ?? address(names, rest)), next && link("Next", next)],
  };
}

const STORAGE_KEY = "bonsaidb-live";
const HINT = "Shows changes as they happen";

/** The live-mode switch, whose state is remembered. `turned` is called when it is turned on. */
export function liveSwitch(turned) {
  let stop = () => {};
  const change = () => {
    localStorage.setItem(STORAGE_KEY, box.checked ? "on" : "off");
    stop();
    report("live");
    if (box.checked) turned();
  };
  const element = choice("Live", { role: "switch", checked: localStorage.getItem(STORAGE_KEY) !== "off", change });
  const [box, label] = element.children;
  const report = (state, problem) => {
    label.textContent = { live: "Live", reconnecting: "Connecting…", failed: "Not live" }[state];
    element.title = problem?.message ?? HINT;
  };
  report("live");
  return {
    element,
    /** Subscribes to a live query if the switch is on. Returns a function that unsubscribes. */
    follow(to, take) {
      stop();
      stop = box.checked ? follow(to, take, report) : () => {};
      return () => stop();
    },
  };
}
