// The report of a document list: groups with their aggregates, or values that are computed or belong to related documents.
import { get } from "./api.js";
import { field, fill, form, h, problem, table } from "./dom.js";
import { line } from "./format.js";

const LIMIT = 100;

/** A panel for the documents that the list selects. `request` turns further parameters into the target of a request. */
export default function reportPanel(request) {
  const result = h("div", { class: "result", role: "status" });
  const input = (label, name, placeholder) => field(label, h("input", { name, placeholder, autocomplete: "off", spellcheck: "false" }));
  const inputs = form({ class: "row", "aria-label": "Report" }, run,
    input("Group by", "group", "month(placed)"),
    input("Values", "values", "count, sum(total)"),
    input("Having", "having", "count > 1"),
    input("Order", "order", "-count"),
    h("button", {}, "Run"));
  let latest;

  async function run(values) {
    const text = (name) => values.get(name).trim();
    const isTotal = !text("group") && /(?<![\w.])(count|count_distinct|sum|min|max|average)\(|^(count\s*(,|$)|$)/.test(text("values"));
    const query = [[text("group") || isTotal ? "reduce" : "fields", text("values") || "count"], ...["group", "having", "order"].map((name) => [name, text(name)])];
    // The limit of a total would be one on its documents.
    const to = (latest = request([...query, ["limit", !isTotal && LIMIT + 1]].filter(([, value]) => value)));
    const content = await get(to).then(describe, problem);
    if (to === latest) fill(result, content);
  }

  return {
    element: h("details", { class: "report" }, h("summary", {}, "Report"), inputs, result),
    /** Removes the result, which was that of other documents. */
    clear() {
      latest = undefined;
      fill(result);
    },
  };
}

function describe(answer) {
  const rows = (answer.items ?? answer).map((row) => ({ ...row.key, ...row.value, ...row.fields }));
  const cell = (value) => h("td", {}, typeof value === "string" ? value : value === null ? "–" : line(value));
  const isCut = answer.next || rows.length > LIMIT;
  return [
    rows.length > 0 && table("Report", Object.keys(rows[0]), rows.slice(0, LIMIT).map((row) => h("tr", {}, Object.values(row).map(cell)))),
    (isCut || !rows.length) && h("p", { class: "faint" }, isCut ? "These are only the first rows." : "Nothing matches."),
  ];
}
