// The end users of an application, with a search. Staff accounts are in `users.js`.
import { get, post, target } from "./api.js";
import { button, h, notify } from "./dom.js";
import { bytes, long, time } from "./format.js";
import { paging } from "./listing.js";
import { confirmed, newPassword } from "./login.js";
import { named, nameSearch } from "./named.js";
import { viewAsButton } from "./viewer.js";

/** Whether the program has end users that this user may list. */
export const hasEndUsers = () => get("/end-users?limit=1").then(() => true, () => false);

export default async function endUsers(place) {
  const { query } = place;
  const { items, after, total } = await get(target(["end-users"], query));
  const { text, links } = paging({ names: ["access", "end-users"], query: query.toString(), length: items.length, after, total: !query.has("search") && total, what: "end user" });
  const email = (user) => [user.email, user.email && !user.verified && [" ", h("span", { class: "tag warning" }, "not verified")]].flat();
  const stored = ({ usage, suspended }) => [usage && bytes(usage.bytes), suspended && [" ", h("span", { class: "tag warning" }, "suspended")]].flat();
  const limits = ({ usage }) => usage && h("p", {}, `Stores ${bytes(usage.bytes)} of ${bytes(usage.bytes_max)}, and ${long(usage.documents)} of ${long(usage.documents_max)} documents.`);
  const suspension = ({ name, suspended }) =>
    button(suspended ? "End the suspension" : "Suspend", async () => {
      await post(target(["end-users", name]), { suspended: !suspended }, "PATCH");
      notify(suspended ? "The user can log in again." : "Suspended.");
      await place.again();
    });
  const { list, editor } = named(place, {
    section: "end-users",
    search: nameSearch("end-users", query, "Name, e-mail address or id"),
    about: "They have signed up, and see what the access rules allow.",
    all: items,
    heads: ["e-mail", "stored", "signed up", "id"],
    cells: (user) => [email(user), stored(user), time(user.created), user.id],
    fields: (user) => [h("p", { class: "faint" }, `Id ${user.id} `, user.email && "· ", email(user)), limits(user), h("div", { class: "row" }, viewAsButton(user.name), suspension(user)), newPassword("New password")],
    store: (name, values) => post(target(["users", name]), { password: confirmed(values) }, "PATCH"),
  });
  return { list: [list, h("div", { class: "foot" }, h("p", { role: "status" }, text), h("div", { class: "row" }, links))], editor };
}
