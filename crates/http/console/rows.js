// Documents as rows of a table, with a column for each field.
import { fill, h, table } from "./dom.js";
import { keyText, line, revision } from "./format.js";

const COLUMNS = 12;
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

/** Shortens a UUID to its end, since those of version 7 begin alike. */
const brief = (text) => (UUID.test(text) ? `…${text.slice(-8)}` : text);

/**
 * Shows `items` in `element`. Unchanged rows keep their DOM nodes, and so their focus and hover state.
 * `sortOf` returns the sort state and link of a field, if the list can be sorted.
 */
export function documentTable(element, items, { hrefOf, sortOf }) {
  // A natural id is also a field of its document.
  const repeatsId = items.every(({ id, doc }) => !doc || line(doc.id) === line(id));
  const columns = columnsOf(items.map((item) => item.doc)).filter((name) => name !== "id" || !repeatsId);
  const isNumber = (name) => items.some(({ doc }) => typeof doc?.[name] === "number");
  const head = (text, sort, kind) =>
    h("th", { scope: "col", class: kind, "aria-sort": sort?.state }, sort ? h("a", { href: sort.href, title: `Sort by ${text}` }, text) : text);
  const fieldHead = (name) => head(name ?? "document", name !== undefined && sortOf?.(name), isNumber(name) && "number");
  const heads = [head("id", sortOf?.()), "rev", ...columns.map(fieldHead)];
  const layout = JSON.stringify(columns);
  const isNew = element.firstElementChild?.layout !== layout;
  if (isNew) {
    fill(element, table("Documents", heads, [], { class: "documents", click: openRow, keydown: moveByArrows }));
    element.firstElementChild.layout = layout;
  }
  const body = element.querySelector("tbody");
  const present = new Map([...body.rows].map((row) => [row.of, row]));
  const rows = items.map((item) => {
    const of = JSON.stringify([item.id, item.rev, item.error]);
    const found = present.get(of);
    present.delete(of);
    return found ?? Object.assign(documentRow(item, columns, hrefOf, !isNew), { of });
  });
  for (const gone of present.values()) gone.remove();
  rows.forEach((row, place) => body.rows[place] !== row && body.insertBefore(row, body.rows[place] ?? null));
}

function documentRow(item, columns, hrefOf, isChanged) {
  const id = keyText(item.id);
  const cells = item.error ? h("td", { colspan: columns.length || 1, class: "problem" }, item.error) : columns.map((name) => cell(name === undefined ? item.doc : item.doc?.[name]));
  return h("tr", { class: isChanged && "changed" },
    h("th", { scope: "row" }, h("a", { href: hrefOf(item.id), title: id }, brief(id))),
    h("td", { class: "faint", title: item.rev }, revision(item.rev)),
    cells);
}

/** The fields that most documents have, in their order; `undefined` stands for documents without any. */
function columnsOf(documents) {
  const counts = new Map();
  for (const one of documents) {
    const isObject = one && typeof one === "object" && !Array.isArray(one);
    for (const name of isObject ? Object.keys(one) : one === undefined ? [] : [undefined]) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const names = [...counts.keys()];
  if (names.length <= COLUMNS) return names;
  const often = names.toSorted((a, b) => counts.get(b) - counts.get(a)).slice(0, COLUMNS);
  return names.filter((name) => often.includes(name));
}

/** A value of a document. */
export function cell(value) {
  if (value === undefined) return h("td");
  const kind = value === null ? "null" : typeof value;
  const text = line(value);
  return h("td", { class: kind, title: text.length > 30 && text }, brief(text));
}

/** A click anywhere in a row opens its document, unless text is being selected. */
function openRow(event) {
  if (event.target.closest("a") || !getSelection().isCollapsed) return;
  event.target.closest("tbody tr")?.querySelector("a")?.click();
}

function moveByArrows(event) {
  const step = { ArrowUp: "previousElementSibling", ArrowDown: "nextElementSibling" }[event.key];
  const next = step && event.target.closest("tbody tr")?.[step];
  if (!next) return;
  event.preventDefault();
  next.querySelector("a")?.focus();
}
