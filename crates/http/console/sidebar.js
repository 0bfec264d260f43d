// The sidebar with the collections and views of a database.
import { get, target } from "./api.js";
import { fill, h } from "./dom.js";

/** Describes the collections and views of a database, without the document counts, which can be slow. */
export const describe = (database) => get(target(["db", database], "brief"));

/** Describes them with document counts. */
export const count = (database) => get(target(["db", database]));

/** Shows links in groups: `{title, links: [{name, href, note, hint, isCurrent}]}`. */
export function showLinks(element, groups) {
  const link = ({ name, href, note, hint, isCurrent }) =>
    h("li", {}, h("a", { href, "aria-current": isCurrent && "true", title: name }, h("span", { class: "name" }, name), h("span", { class: "note", title: hint }, note ?? "")));
  const group = ({ title, links }) => [title && h("h2", {}, title), h("ul", {}, links.map(link))];
  fill(element, groups.map(group));
  element.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
}
