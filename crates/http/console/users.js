// The editors for users and roles.
import { get, post, target } from "./api.js";
import { choice, field, h } from "./dom.js";
import { named } from "./named.js";

export async function users(place) {
  const [all, groups, roles] = await Promise.all([get("/users"), get("/groups"), get("/roles")]);
  return named(place, {
    section: "users",
    kind: "user",
    about: "Users have the permissions of their groups and roles.",
    all,
    heads: ["groups", "roles", "logs in by"],
    cells: (user) => [user.groups.join(", "), user.roles.join(", "), user.password ? "password" : "token only"],
    blank: { groups: [], roles: [] },
    fields: (user) => [
      field(user.password ? "New password" : "Password",
        h("input", { name: "password", type: "password", autocomplete: "new-password" }),
        user.password ? "Leave empty to keep the current password" : "Not needed for programs, which log in by tokens"),
      choices("Groups", "groups", groups, user.groups),
      choices("Roles", "roles", roles, user.roles),
    ],
    store(name, values, isNew) {
      const fields = { groups: values.getAll("groups"), roles: values.getAll("roles") };
      if (values.get("password")) fields.password = values.get("password");
      return isNew ? post("/users", { ...fields, name }) : post(target(["users", name]), fields, "PATCH");
    },
  });
}

export async function roles(place) {
  const [all, groups] = await Promise.all([get("/roles"), get("/groups")]);
  return named(place, {
    section: "roles",
    kind: "role",
    about: "A role combines several groups. Programs can log in as a role with a token.",
    all,
    heads: ["groups"],
    cells: (role) => [role.groups.join(", ")],
    blank: { groups: [] },
    fields: (role) => choices("Groups", "groups", groups, role.groups),
    store: (name, values) => post(target(["roles", name]), { groups: values.getAll("groups") }, "PUT"),
  });
}

const choices = (title, name, all, chosen) =>
  h("fieldset", { class: "column" }, h("legend", {}, title),
    all.length ? all.map((one) => choice(one.name, { name, value: one.name, checked: chosen.includes(one.name) })) : h("small", {}, "There are none yet"));
