// The selected rows of a document list, and the actions on them.
import { send } from "./api.js";
import { documents } from "./collections.js";
import { button, dangerous, fill, h, notify } from "./dom.js";
import { brief, count, keyText } from "./format.js";
import { exportDocuments } from "./transfer.js";

/** The check boxes in `rows` are the state, so only visible rows are selected, at the revision that they show. */
export default function rowSelection(rows, deleted) {
  const status = h("strong", { role: "status" });
  const actions = h("div", { class: "row" });
  const element = h("div", { class: "selection" }, status, actions);
  const boxes = () => [...rows.querySelectorAll("tbody .select input")];
  const selected = () => boxes().filter((box) => box.checked).map((box) => box.closest("tr").item);
  let about;
  /** The box that a click with Shift extends from. */
  let anchor;

  function update(now = about) {
    about = now;
    const { length } = selected();
    const all = rows.querySelector("thead input");
    if (all) Object.assign(all, { checked: length === boxes().length, indeterminate: length > 0 && length < boxes().length });
    const text = length ? `${length} selected` : "";
    if (text === status.textContent) return;
    status.textContent = text;
    const save = () => exportDocuments(about, selected().map(({ id }) => documents(about, { key: keyText(id) })), count(length, "selected document"));
    fill(actions, length > 0 && [button("Export selected", save, { class: "quiet" }), dangerous("Delete selected", `Delete ${count(length, "document")} permanently?`, remove)]);
  }

  /** Each document has its own request, since a transaction cannot span shards. */
  async function remove() {
    const [from, items, failures] = [about, selected(), []];
    for (const { id, rev } of items) {
      // A cascade may have deleted it already.
      const fail = (error) => error.status !== 404 && failures.push(`${brief(keyText(id))}: ${error.message}`);
      await send("DELETE", documents(from, "", keyText(id)), { headers: rev && { "if-match": `"${rev}"` } }).catch(fail);
    }
    if (failures.length) notify(`${failures.length} of ${items.length} could not be deleted. ${failures[0]}`, "problem");
    else notify(`Deleted ${count(items.length, "document")}.`);
    rows.querySelector(".scroll")?.focus();
    deleted();
  }

  rows.addEventListener("click", ({ target: box, shiftKey }) => {
    if (!box.matches(".select input")) return;
    const all = boxes();
    const ends = [box, shiftKey && all.includes(anchor) ? anchor : box].map((one) => all.indexOf(one));
    for (const one of box.closest("thead") ? all : all.slice(Math.min(...ends), Math.max(...ends) + 1)) one.checked = box.checked;
    anchor = box;
    update();
  });
  return { element, update };
}
