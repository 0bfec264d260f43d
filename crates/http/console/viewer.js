// "View as this user": a read-only mode of one tab, in which the server answers as it would for that user.
import { VIEWER, VIEWER_KEY } from "./api.js";
import { button, h } from "./dom.js";

/** Loading the page again drops all that was read as someone else. */
function viewAs(name) {
  if (name) sessionStorage.setItem(VIEWER_KEY, name);
  else sessionStorage.removeItem(VIEWER_KEY);
  if (name) history.pushState(null, "", "#/data");
  location.reload();
}

export const viewAsButton = (name) => h("p", {}, button("View as this user", () => viewAs(name)));

/** Shows the banner of the mode, if it is on. The style sheet then hides the controls of the class `writes`. */
export function showViewer() {
  if (!VIEWER) return;
  document.body.classList.add("viewing");
  document.querySelector("header").before(
    h("aside", { id: "viewer", "aria-label": "Viewing as another user" }, h("p", { role: "status" }, "Viewing as ", h("bdi", {}, VIEWER), ". Nothing can be changed."), button("Stop viewing", () => viewAs())));
}
