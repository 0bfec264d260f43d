// The permission checker: whether a user may do an action, and the statements that allow it.
import { get, target } from "./api.js";
import { field, fill, form, h } from "./dom.js";
import { inWords } from "./groups.js";
import { above } from "./named.js";
import { address } from "./router.js";

export default async function may({ query }) {
  const [users, actions] = await Promise.all([get("/users"), get("/actions")]);
  const output = h("div", { role: "status" });
  const submit = async (values) => {
    const asked = Object.fromEntries(values);
    const { allowed, by } = await get(target(["can"], asked));
    history.replaceState(null, "", address(["access", "may"], asked));
    const reason = ({ group, role, statement }) =>
      h("li", {}, "the group ", h("a", { href: address(["access", "groups", group]) }, group), role && [", which the role ", h("a", { href: address(["access", "roles", role]) }, role), " has,"], " allows ", inWords(statement));
    fill(output, h("div", { class: `hint ${allowed ? "yes" : "no"}` },
      h("p", {}, h("strong", {}, allowed ? "Yes" : "No"), `, ${asked.user} may ${allowed ? "" : "not "}do that${by.length ? ":" : allowed ? "." : ": no statement allows it."}`),
      by.length > 0 && h("ul", {}, by.map(reason))));
  };
  const list = [
    above("Checks a user's permission, and lists the statements that grant it."),
    form({ class: "row bar" }, submit,
      field("May", h("select", { name: "user" }, users.map(({ name }) => h("option", { selected: name === query.get("user") }, name)))),
      field("do", h("input", { name: "action", list: "actions", required: true, value: query.get("action") ?? "Database.Document.Get" })),
      field("on", h("input", { name: "resource", required: true, value: query.get("resource") ?? "*", spellcheck: "false" })),
      h("datalist", { id: "actions" }, actions.map((value) => h("option", { value }))),
      h("button", { class: "primary" }, "Ask")),
    output,
  ];
  return { list };
}
