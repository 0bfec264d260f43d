// The list of authentication tokens. A new token's secret is shown once.
import { get, post, send, target } from "./api.js";
import { command } from "./copy.js";
import { dangerous, field, form, h, notify, table } from "./dom.js";
import { time } from "./format.js";
import { above } from "./named.js";

export default async function tokens({ again }) {
  const [all, users, roles] = await Promise.all([get("/tokens"), get("/users"), get("/roles")]);
  const remove = (id) => async () => {
    await send("DELETE", target(["tokens", id]));
    notify("The token is revoked.");
    await again();
  };
  const row = ({ id, user, role, created }) =>
    h("tr", {}, h("th", { scope: "row" }, id), h("td", {}, user ?? (role ? `role ${role}` : "deleted")), h("td", {}, created && h("time", { datetime: created }, time(created))), h("td", { class: "end" }, dangerous("Delete", "Delete this token?", remove(id))));
  const options = (kind, people) => people.length > 0 && h("optgroup", { label: kind === "user" ? "Users" : "Roles" }, people.map(({ name }) => h("option", { value: `${kind} ${name}` }, name)));
  const fresh = h("div", { id: "fresh" });
  const make = async (values) => {
    const [, kind, name] = /^(\w+) (.*)$/.exec(values.get("owner"));
    const { token } = await post("/tokens", { [kind]: name });
    await again();
    const shown = h("div", { class: "hint", role: "status" }, h("p", {}, "Copy this token now: it is not shown again."), command(`export TOKEN=${token}`));
    document.querySelector("#fresh").replaceChildren(shown);
  };
  const list = [
    above("A token has the permissions of its user or role."),
    form({ class: "row bar" }, make, field("For", h("select", { name: "owner", required: true }, options("user", users), options("role", roles))), h("button", { class: "primary" }, "Create a token")),
    fresh,
    all.length ? table("Tokens", ["id", "for", "made", ""], all.map(row)) : h("p", { class: "middle faint" }, "There are no tokens."),
  ];
  return { list };
}
