// The Access page: staff accounts, end users, groups, roles, tokens and permission checks.
import { get } from "./api.js";
import { fill, h } from "./dom.js";
import groups from "./groups.js";
import endUsers, { hasEndUsers } from "./people.js";
import may from "./permissions.js";
import { roles, users } from "./users.js";
import { address } from "./router.js";
import tokens from "./tokens.js";

/** Each section takes the selected name and a refresh callback, and returns a list and optionally an editor. */
const SECTIONS = {
  users: { title: "Staff", show: users },
  "end-users": { title: "End users", show: endUsers },
  groups: { title: "Groups", show: groups },
  roles: { title: "Roles", show: roles },
  tokens: { title: "Tokens", show: tokens },
  may: { title: "Check permissions", show: may },
};

/** Support staff may be allowed to list only the end users. */
const firstSection = () => get("/users").then(() => "users", async () => ((await hasEndUsers()) ? "end-users" : "users"));

export default function accessPage() {
  const tabs = h("nav", { class: "tabs", "aria-label": "Access" });
  const content = h("div", { class: "content" });
  const element = h("div", { class: "column fill" }, tabs, content);

  const sections = hasEndUsers().then((has) => Object.entries(SECTIONS).filter(([key]) => has || key !== "end-users"));
  let wanted;

  async function show(route) {
    wanted = route;
    const [section = await firstSection(), name] = route.names;
    const link = ([key, { title }]) => h("a", { href: address(["access", key]), "aria-current": key === section && "page" }, title);
    fill(tabs, (await sections).map(link));
    tabs.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
    const again = () => show(route);
    const { list, editor } = await (SECTIONS[section] ?? SECTIONS.users).show({ name, query: route.query, again });
    if (wanted !== route) return;
    const hadFocus = content.contains(document.activeElement);
    content.classList.toggle("split", Boolean(editor));
    fill(content, h("section", { class: "list" }, list), editor && h("section", { class: "editor", "aria-label": name ?? "New" }, editor));
    if (hadFocus) content.querySelector(editor ? ".editor h2" : "input, a")?.focus();
  }

  return { element, show };
}
