// The steps of a database, and the differences between its data and the types of the server.
import { VIEWER, get, target, connection } from "./api.js";
import { button, dialog, h, table } from "./dom.js";
import { long } from "./format.js";

/** The tag of each state and consequence that needs attention. */
const TAGS = { failed: "failed", refused: "failed", unreadable: "failed", pending: "warning", warning: "warning" };

const route = (database) => target(["db", database, "schema"]);
const tag = (word) => h("span", { class: `tag ${TAGS[word] ?? ""}` }, word);
const faint = (text) => h("p", { class: "faint" }, text);

/** Shows the steps and the changes of a database in a dialog. It works even if the database does not open. */
export async function showSchema(database) {
  const { opens, steps, changes, elsewhere } = await get(route(database));
  const stepRow = ({ name, state, documents, error }) =>
    h("tr", {}, h("th", { scope: "row" }, name), h("td", {}, tag(state)), h("td", { class: "number" }, long(documents)), h("td", { class: "problem" }, error));
  const changeRow = ({ consequence, message }) => h("p", {}, tag(consequence), " ", message);
  dialog(`Schema of ${database}`, (end) => [
    !opens && h("p", { class: "problem" }, "This server refuses to open the database."),
    h("h2", {}, "Steps"),
    steps.length ? table("Steps", ["step", "state", "documents", "error"], steps.map(stepRow)) : faint("The schema has no steps."),
    h("h2", {}, "Changes"),
    changes.length ? changes.map(changeRow) : faint("The recorded types and indexes agree with those of the server."),
    elsewhere.length > 0 && faint(`Only other nodes have ${elsewhere.join(", ")}.`),
    button("Close", () => end(true)),
  ], "schema");
}

/** A button for that dialog, if something needs attention. A user who may not know is not asked to log in. */
export async function schemaNotice(database) {
  const response = !VIEWER && (await connection.request("GET", route(database)).catch(() => undefined));
  if (!response?.ok) return undefined;
  const { steps, changes } = await response.json();
  const has = (wanted) => steps.some(({ state }) => state === wanted);
  const change = changes.find(({ consequence }) => TAGS[consequence]);
  const notice = (text, word) => button(text, () => showSchema(database), { class: `tag ${TAGS[word]}` });
  if (has("failed")) return notice("A step has failed", "failed");
  if (has("pending")) return notice("A step is pending", "pending");
  return change && notice("The types have changed", change.consequence);
}
