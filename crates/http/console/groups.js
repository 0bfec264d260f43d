// The editor for permission groups and their statements.
import { get, post, target } from "./api.js";
import { button, field, h } from "./dom.js";
import { named } from "./named.js";

const EVERYTHING = "all";

export default async function groups(place) {
  const [all, actions] = await Promise.all([get("/groups"), get("/actions")]);
  const statements = h("div", { class: "column" });
  return named(place, {
    section: "groups",
    kind: "group",
    about: "A group grants permissions to its members.",
    all,
    heads: ["allows"],
    cells: (group) => [group.statements.map((one) => h("div", {}, inWords(one)))],
    blank: { statements: [{ resources: [], actions: [] }] },
    fields(group) {
      statements.append(...group.statements.map(statement));
      const more = button("Allow more", () => statements.append(statement({ resources: [], actions: [] })), { class: "quiet" });
      return [h("datalist", { id: "actions" }, [EVERYTHING, ...actions].map((value) => h("option", { value }))), statements, h("div", {}, more)];
    },
    store: (name) => post(target(["groups", name]), { statements: [...statements.children].map(read) }, "PUT"),
  });
}

/** `Database.Document.Get on bonsaidb.shop`. */
export function inWords({ resources, actions }) {
  const what = actions === EVERYTHING ? "everything" : actions.join(", ") || "nothing";
  return resources.includes("*") ? what : `${what} on ${resources.map(asText).join(", ") || "nothing"}`;
}

/** Custom resources may have names that are not strings. */
const asText = (resource) => (typeof resource === "string" ? resource : JSON.stringify(resource));

/** Renders the inputs of a statement, and preserves the fields that have no input. */
function statement(stored) {
  const area = (name, text) => h("textarea", { name, rows: 3, spellcheck: "false" }, text);
  const actions = area("actions", stored.actions === EVERYTHING ? EVERYTHING : stored.actions.join("\n"));
  const add = () => {
    actions.value = [...lines(actions.value), search.value].join("\n");
    search.value = "";
  };
  const search = h("input", { list: "actions", placeholder: "Add: type to search", "aria-label": "Add an action", change: add });
  const element = h("fieldset", { class: "panel column" },
    h("legend", { class: "unseen" }, "Statement"),
    field("Actions", actions, "One per line, or all"),
    search,
    field("On", area("resources", stored.resources.map(asText).join("\n")), "One per line: bonsaidb.DATABASE, bonsaidb.DATABASE.COLLECTION, or * for everything"),
    h("div", {}, button("Remove", () => element.remove(), { class: "quiet" })));
  element.stored = stored;
  return element;
}

function read(element) {
  const of = (name) => lines(element.querySelector(`[name=${name}]`).value);
  const actions = of("actions");
  const resources = of("resources").map((text) => (/^[[{]/.test(text) ? JSON.parse(text) : text));
  return { ...element.stored, resources, actions: actions.includes(EVERYTHING) ? EVERYTHING : actions };
}

const lines = (text) => text.split("\n").map((line) => line.trim()).filter(Boolean);
