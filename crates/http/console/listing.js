// What lists have in common: a range of keys, rows in pages, and whether they are live.
import { follow } from "./api.js";
import { choice, field, fill, h, problem } from "./dom.js";
import { count, long } from "./format.js";
import { address } from "./router.js";

/** An empty list, with a bar above for what chooses its rows. */
export function listing() {
  const [bar, rows] = ["bar", "rows"].map((name) => h("div", { class: name }));
  const status = h("p", { role: "status" });
  const pages = h("nav", { class: "row", "aria-label": "Pages of the list" });
  const element = h("section", { class: "list" }, bar, rows, h("div", { class: "foot" }, status, pages));
  const show = (content, way = {}) => {
    if (content !== rows) fill(rows, content);
    fill(status, way.text);
    fill(pages, way.links);
  };
  return {
    element,
    bar,
    rows,
    status,
    /** Shows rows, and the way to others. */
    show,
    /** Shows something else in their place. */
    tell: (...content) => show(h("div", { class: "middle" }, content)),
    fail: (error) => show(h("div", { class: "middle", role: "alert" }, problem(error))),
  };
}

/** A field for what people look for. */
export const searchField = (label, name, value, placeholder, title) =>
  field(label, h("input", { name, value, placeholder, title, spellcheck: "false", autocapitalize: "none" }));

/** A field for a range of keys: `42`, `DE`, or `10..20`. `of` says what the keys are. */
export function rangeField(label, query, of) {
  const example = of === "String" ? "a, or a..f" : of?.startsWith("(") ? "DE, or DE,1..DE,9" : "42, or 10..20";
  return searchField(label, "range", rangeText(query), example, `All that begin with this, or those from..to. Keys are ${of}.`);
}

/** The parameters for what was typed there. */
export function rangeParameters(text) {
  const [from, ...to] = text.trim().split("..");
  const range = to.length ? { from, to: to.join("..") } : { prefix: from };
  return Object.entries(range).filter(([, value]) => value);
}

/** What was typed for the parameters. */
export function rangeText(query) {
  if (query.has("from") || query.has("to")) return `${query.get("from") ?? ""}..${query.get("to") ?? ""}`;
  return query.get("prefix") ?? query.get("key") ?? "";
}

/** Where people came from, by the address of the next page: that address, and how many items are before. */
const before = new Map();

/** The place behind which the next page begins, as `next` of an answer has it. */
export const placeAfter = (next) => next && new URLSearchParams(next.split("?")[1]).get("after");

/** Says which part of a list is shown, and links to the others. `total` is known of whole lists alone. */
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

const KEPT = "bonsaidb-live";
const HINT = "Shows changes as they happen";

/** The switch that has a list follow what changes. It stays as it was left; `turned` is called when it is turned on. */
export function liveSwitch(turned) {
  let stop = () => {};
  const change = () => {
    localStorage.setItem(KEPT, box.checked ? "on" : "off");
    stop();
    tell("live");
    if (box.checked) turned();
  };
  const element = choice("Live", { role: "switch", checked: localStorage.getItem(KEPT) !== "off", change });
  const [box, label] = element.children;
  const tell = (state, problem) => {
    label.textContent = { live: "Live", lost: "Connecting…", off: "Not live" }[state];
    element.title = problem?.message ?? HINT;
  };
  tell("live");
  return {
    element,
    /** Follows a request, if it is on. Returns what ends that. */
    follow(to, take) {
      stop();
      stop = box.checked ? follow(to, take, tell) : () => {};
      return () => stop();
    },
  };
}
