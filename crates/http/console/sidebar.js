// The sidebar with the collections and views of a database.
import { fill, h } from "./dom.js";

/** Shows links in groups: `{title, links: [{name, href, note, hint, isCurrent}]}`. */
export function showLinks(element, groups) {
  const link = ({ name, href, note, hint, isCurrent }) =>
    h("li", {}, h("a", { href, "aria-current": isCurrent && "true", title: name }, h("span", { class: "name" }, name), h("span", { class: "note", title: hint }, note)));
  const group = ({ title, links }) => [title && h("h2", {}, title), h("ul", {}, links.map(link))];
  fill(element, groups.filter(({ links }) => links.length).map(group));
  element.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
}
