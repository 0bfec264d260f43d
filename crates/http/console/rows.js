// Documents as rows of a table, with a column for each field.
import { columnLabel, fieldNames, REVISION, WHOLE } from "./columns.js";
import { fill, h, table } from "./dom.js";
import { brief, keyText, line, revision } from "./format.js";
import { documentLink } from "./links.js";
import { snippetCell } from "./search.js";
import { fieldsOf } from "./shape.js";
import { timeText } from "./times.js";

/** The most elements of a list that a cell shows. */
const ELEMENTS = 4;

const checkCell = (label) => h("td", { class: "select" }, h("label", {}, h("input", { type: "checkbox", "aria-label": label })));

/**
 * Shows `items` in `element`. Unchanged rows keep their DOM nodes, and so their focus and selection.
 * `sortOf` returns the sort state and link of a field, if the list can be sorted. Rows of another `query` are not kept.
 */
export function documentTable(element, items, { about, columns, hrefOf, sortOf, query, isSelectable }) {
  const [stored, shapes] = [fieldNames(about, items), fieldsOf(about.shape)];
  const searched = items.find((item) => item.snippets)?.snippets.map(({ field }) => field) ?? [];
  columns = [...new Set([...searched, ...columns])];
  const isSortable = (name) => name !== WHOLE && stored.includes(name) && !["list", "map"].includes(shapes.get(name)?.kind);
  const isNumber = (name) => !about.targets.has(name) && shapes.get(name)?.kind !== "time" && items.some(({ doc }) => typeof doc?.[name] === "number");
  const head = (text, sort, kind) =>
    h("th", { scope: "col", class: kind, "aria-sort": sort?.state }, sort ? h("a", { href: sort.href, title: `Sort by ${text}` }, text) : text);
  const fieldHead = (name) => head(columnLabel(name), isSortable(name) && sortOf?.(name), isNumber(name) && "number");
  const heads = [isSelectable && checkCell("Select all rows"), head("id", sortOf?.()), ...columns.map(fieldHead)].filter(Boolean);
  const layout = JSON.stringify([about.name, columns, query]);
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
    return found ?? Object.assign(documentRow(item, { about, shapes, columns, hrefOf, isSelectable }, !isNew), { of, item });
  });
  for (const gone of present.values()) gone.remove();
  rows.forEach((row, place) => body.rows[place] !== row && body.insertBefore(row, body.rows[place] ?? null));
}

function documentRow(item, { about, shapes, columns, hrefOf, isSelectable }, isChanged) {
  const id = keyText(item.id);
  const fieldCell = (name) => {
    const snippet = item.snippets?.find(({ field }) => field === name);
    if (snippet) return snippetCell(snippet);
    if (name === REVISION) return h("td", { class: "faint", title: item.rev }, revision(item.rev));
    return name === WHOLE ? cell(item.doc) : typedCell(item.doc?.[name], shapes.get(name), about.targets.get(name));
  };
  const cells = item.error ? h("td", { colspan: columns.length || 1, class: "problem" }, item.error) : columns.map(fieldCell);
  return h("tr", { class: isChanged && "changed" },
    isSelectable && checkCell(`Select ${brief(id)}`),
    h("th", { scope: "row" }, h("a", { href: hrefOf(item.id), title: id }, brief(id))),
    cells);
}

/** A field of a document, with links for references, and readable times and lists. */
function typedCell(value, shape, target) {
  if (value === undefined || value === null) return h("td", { class: "null" }, value === null && "–");
  const several = (values, make, between) =>
    h("td", {}, values.slice(0, ELEMENTS).map((one, place) => [place > 0 && between, make(one)]), values.length > ELEMENTS && ` +${values.length - ELEMENTS}`);
  const tag = (text) => h("span", { class: "tag" }, brief(line(text, 40)));
  if (target) return several(Array.isArray(value) && shape?.kind === "list" && !target.id.startsWith("(") ? value : [value], (id) => documentLink(target, id), ", ");
  const time = timeText(value, shape?.time);
  if (time) return h("td", { title: line(value) }, time);
  if (shape?.kind === "enum" && typeof value === "string") return h("td", {}, tag(value));
  return Array.isArray(value) && value.every((one) => typeof one === "string") ? several(value, tag, " ") : cell(value);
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
  if (event.target.closest("a, .select") || !getSelection().isCollapsed) return;
  event.target.closest("tbody tr")?.querySelector("a")?.click();
}

function moveByArrows(event) {
  const step = { ArrowUp: "previousElementSibling", ArrowDown: "nextElementSibling" }[event.key];
  const next = step && event.target.closest("tbody tr")?.[step];
  if (!next) return;
  event.preventDefault();
  next.querySelector(event.target.matches("input") ? "input" : "a")?.focus();
}
