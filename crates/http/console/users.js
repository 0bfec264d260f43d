// The editors for staff accounts and roles.
import { get, post, target } from "./api.js";
import { choice, h } from "./dom.js";
import { confirmed, newPassword } from "./login.js";
import { named, nameSearch } from "./named.js";
import { viewAsButton } from "./viewer.js";

export async function users(place) {
  const [all, groups, roles] = await Promise.all([get("/users"), get("/groups"), get("/roles")]);
  return named(place, {
    section: "users",
    kind: "user",
    about: "They have the permissions of their groups and roles.",
    search: nameSearch("users", place.query, "Name"),
    all: all.filter(({ name }) => name.toLowerCase().includes(place.query.get("search")?.toLowerCase() ?? "")),
    heads: ["groups", "roles", "logs in by"],
    cells: (user) => [user.groups.join(", "), user.roles.join(", "), user.password ? "password" : "token only"],
    blank: { groups: [], roles: [] },
    fields: (user) => [
      user.name && viewAsButton(user.name),
      user.password ? newPassword("New password", "Leave empty to keep the current password") : newPassword("Password", "Not needed for programs, which log in by tokens"),
      choices("Groups", "groups", groups, user.groups),
      choices("Roles", "roles", roles, user.roles),
    ],
    store(name, values, isNew) {
      const fields = { groups: values.getAll("groups"), roles: values.getAll("roles") };
      if (confirmed(values)) fields.password = values.get("password");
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
