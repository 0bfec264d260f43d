// The Access page: users, groups, roles, tokens and permission checks.
import { fill, h } from "./dom.js";
import groups from "./groups.js";
import may from "./permissions.js";
import { roles, users } from "./users.js";
import { address } from "./router.js";
import tokens from "./tokens.js";

/** Each section takes the selected name and a refresh callback, and returns a list and optionally an editor. */
const SECTIONS = {
  users: { title: "Users", show: users },
  groups: { title: "Groups", show: groups },
  roles: { title: "Roles", show: roles },
  tokens: { title: "Tokens", show: tokens },
  may: { title: "Check permissions", show: may },
};

export default function accessPage() {
  const tabs = h("nav", { class: "tabs", "aria-label": "Access" });
  const content = h("div", { class: "content" });
  const element = h("div", { class: "column fill" }, tabs, content);

  let wanted;

  async function show(route) {
    wanted = route;
    const [section = "users", name] = route.names;
    const link = ([key, { title }]) => h("a", { href: address(["access", key]), "aria-current": key === section && "page" }, title);
    fill(tabs, Object.entries(SECTIONS).map(link));
    const again = () => show(route);
    const { list, editor } = await (SECTIONS[section] ?? SECTIONS.users).show({ name, query: route.query, again });
    if (wanted !== route) return;
    content.classList.toggle("split", Boolean(editor));
    fill(content, h("section", { class: "list" }, list), editor && h("section", { class: "editor", "aria-label": name ?? "New" }, editor));
  }

  return { element, show };
}
