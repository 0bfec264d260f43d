// The query plan of a document list, with the index that would help.
import { get } from "./api.js";
import { command } from "./copy.js";
import { fill, h, problem } from "./dom.js";
import { count, long } from "./format.js";

/** A panel that asks for the plan only while it is open, since that runs the query again. */
export default function planPanel() {
  const body = h("div", { class: "column" });
  const element = h("details", { class: "plan", hidden: true, toggle: () => load() }, h("summary", {}, "Query plan"), body);
  let wanted;

  async function load() {
    const to = wanted;
    if (!to || !element.open) return fill(body);
    fill(body, h("p", { class: "faint" }, "Running the query…"));
    const content = await get(to).then(describe, problem);
    if (to === wanted) fill(body, content);
  }

  return {
    element,
    /** Sets the target of the `explain` request. Without one, the panel is hidden. */
    show(to) {
      wanted = to;
      element.hidden = !to;
      load();
    },
  };
}

function describe({ steps, scan, entries_read, documents_read, rows, suggestion }) {
  const entries = entries_read ? `${long(entries_read)} index ${entries_read === 1 ? "entry" : "entries"} and ` : "";
  return [
    h("ol", { class: "code" }, steps.map((step) => h("li", {}, step))),
    h("p", {}, scan && [h("span", { class: "tag warning" }, "scan"), " "], `Read ${entries}${count(documents_read, "document")} for ${count(rows, "row")}.`),
    suggestion && h("div", { class: "hint" }, h("p", {}, "This index on the collection's type would help:"), command(suggestion)),
  ];
}
