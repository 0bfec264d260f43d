// The list and editor that users, groups and roles share.
import { send, target } from "./api.js";
import { dangerous, field, form, h, heading, notify, table } from "./dom.js";
import { address, go } from "./router.js";

/** The header of a list, with a link to add an entry. */
export const above = (text, section, label, search) =>
  h("div", { class: "bar" }, search, h("p", { class: "faint" }, text), label && h("a", { class: "button primary", href: address(["access", section], [["new", ""]]) }, label));

/** A form that puts its text into the URL as `search`. */
export const nameSearch = (section, query, label) =>
  form({ class: "row", role: "search" }, (values) => go(["access", section], values.get("search").trim() && { search: values.get("search").trim() }),
    h("input", { type: "search", name: "search", value: query.get("search"), "aria-label": label, placeholder: label, size: 26, autocapitalize: "none" }), h("button", {}, "Find"));

/**
 * `kind` names the record type. `cells` renders a record under the columns `heads`, and `fields` renders its form. `blank` is a new record, if one can be added.
 * `store(name, values, isNew)` saves the form.
 */
export function named({ name, query, again }, { section, kind, about, search, all, heads, cells, blank, fields, store }) {
  const kept = [...query].filter(([name]) => name !== "new");
  const row = (one) => {
    const isOpen = one.name === name;
    const link = h("a", { href: address(["access", section, one.name], kept), "aria-current": isOpen && "true" }, one.name);
    return h("tr", { class: isOpen && "open" }, h("th", { scope: "row" }, link), cells(one).map((cell) => h("td", {}, cell)));
  };
  const list = [above(about, section, blank && `New ${kind}`, search), all.length ? table(section, ["name", ...heads], all.map(row)) : h("p", { class: "middle faint" }, query.has("search") ? "Nobody matches." : "There are none yet.")];
  const isNew = query.has("new");
  const open = isNew ? blank : all.find((one) => one.name === name);
  if (!open) return { list };
  const save = async (values) => {
    const of = name ?? values.get("name");
    await store(of, values, isNew);
    notify("Saved.");
    if (isNew) go(["access", section, of]);
    else await again();
  };
  const remove = async () => {
    await send("DELETE", target([section, name]));
    notify("Deleted.");
    go(["access", section], kept);
  };
  const editor = [
    heading(name ?? `New ${kind}`, address(["access", section], kept)),
    form({ class: "column" }, save,
      isNew && field("Name", h("input", { name: "name", required: true, autocomplete: "off", autocapitalize: "none", autofocus: true })),
      fields(open),
      h("div", { class: "row" }, h("button", { class: "primary" }, "Save"), !isNew && dangerous("Delete", `Delete ${name}?`, remove))),
  ];
  return { list, editor };
}
