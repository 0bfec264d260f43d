// The columns of a document list: the defaults, and a person's choice, which the browser remembers.
import { button, choice, dialog, form, h } from "./dom.js";
import { line } from "./format.js";
import { fieldsOf, fromValue, isObject, textFields } from "./shape.js";

/** The columns that are not fields: the revision, and a document that is not an object. */
export const [REVISION, WHOLE] = ["$rev", "$document"];
const COLUMNS = 8;
const LONG = 80;

const storageKey = ({ database, name }) => `bonsaidb-columns/${database}/${name}`;

/** The fields of these documents and of the collection's type. */
export function fieldNames(about, items) {
  const stored = items.flatMap(({ doc }) => (isObject(doc) ? Object.keys(doc) : doc === undefined ? [] : WHOLE));
  return [...new Set([...stored, ...fieldsOf(about.shape).keys()])];
}

/** The chosen columns. By default the title comes first, and long values and a copy of the id are left out. */
export function columnsOf(about, items) {
  const names = fieldNames(about, items);
  const chosen = JSON.parse(localStorage.getItem(storageKey(about)));
  if (chosen) return chosen.filter((name) => name === REVISION || names.includes(name));
  const repeatsId = (name) => items.every(({ id, doc }) => !doc || (line(doc[name]) === line(id) && (name === "id" || typeof id === "string")));
  const isLong = (name) => items.filter(({ doc }) => line(doc?.[name]).length > LONG).length > items.length / 2;
  const useful = names.filter((name) => about.targets.has(name) || !repeatsId(name));
  const title = textFields(about.shape ?? fromValue(items[0]?.doc)).filter((name) => useful.includes(name)).slice(0, 1);
  return [...new Set([...title, ...useful.filter((name) => useful.length < 5 || !isLong(name))])].slice(0, COLUMNS);
}

export const columnLabel = (name) => (name === REVISION || name === WHOLE ? name.slice(1) : name);

/** Shows the dialog that chooses and orders the columns. */
export function chooseColumns(about, items) {
  const shown = columnsOf(about, items);
  const row = (name) => {
    // The neighbour moves, so that the button keeps the focus.
    const move = (text, direction, click) => h("button", { type: "button", class: "quiet small", "aria-label": `Move ${columnLabel(name)} ${direction}`, click }, text);
    const element = h("li", { class: "pair" }, choice(columnLabel(name), { name: "column", value: name, checked: shown.includes(name) }),
      move("↑", "up", () => element.previousSibling && element.after(element.previousSibling)),
      move("↓", "down", () => element.nextSibling && element.before(element.nextSibling)));
    return element;
  };
  return dialog("Columns", (done) =>
    form({ class: "column" }, (values) => done(localStorage.setItem(storageKey(about), JSON.stringify(values.getAll("column")))),
      h("ol", {}, [...new Set([...shown, ...fieldNames(about, items), REVISION])].map(row)),
      h("div", { class: "row" }, h("button", { class: "primary" }, "Apply"), button("Cancel", done), button("Reset", () => done(localStorage.removeItem(storageKey(about))), { class: "quiet" }))));
}
