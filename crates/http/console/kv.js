// The Key-value page: a list of entries and an editor.
import { get, post, send, target } from "./api.js";
import { button, dangerous, field, fill, form, h, heading, notify, table } from "./dom.js";
import { duration } from "./format.js";
import { indent, parse } from "./json.js";
import { listing, paging, searchField } from "./listing.js";
import { address, go } from "./router.js";
import { cell } from "./rows.js";

const LIMIT = 100;

export default function keysPage() {
  const list = listing();
  const editor = h("section", { class: "editor", "aria-label": "Key" });
  const element = h("div", { class: "content" }, list.element, editor);
  let place;

  const names = () => ["keys", place.database];
  /** The parameters of the list, without the key that is open. */
  const others = () => [...place.query].filter(([name]) => name !== "key" && name !== "new");
  const namespace = () => others().filter(([name]) => name === "ns");
  const to = (key, ...more) => target(["db", place.database, "kv", key], [...namespace(), ...more]);
  /** Lists keys with their values. */
  const read = (...query) => get(target(["db", place.database, "kv"], [...query, ["values", ""]]));

  function showBar() {
    const { query } = place;
    const find = (values) => go(names(), [...values].filter(([, value]) => value));
    fill(list.bar,
      form({ class: "row", role: "search" }, find,
        searchField("Begins with", "prefix", query.get("prefix"), "session:"),
        searchField("Namespace", "ns", query.get("ns"), "none"),
        h("button", {}, "Find")),
      h("a", { class: "button primary writes", href: address(names(), [...others(), ["new", ""]]) }, "New"));
  }

  async function showList() {
    const now = place;
    const { items, after } = await read(...others(), ["limit", LIMIT]);
    if (place !== now) return;
    if (!items.length) return list.showMessage(h("h2", {}, "No keys"), h("p", {}, "The key-value store is for data that changes often or expires: counters, sessions, caches."));
    const row = ({ key, value, ttl }) => {
      const isOpen = key === place.query.get("key");
      const link = h("a", { href: address(names(), [...others(), ["key", key]]), title: key, "aria-current": isOpen && "true" }, key);
      const facts = [kind(value), ttl === undefined ? "never" : `in ${duration(ttl)}`];
      return h("tr", { class: isOpen && "open" }, h("th", { scope: "row" }, link), cell(value), facts.map((fact) => h("td", { class: "faint" }, fact)));
    };
    list.show(
      table("Keys", ["key", "value", "type", "expires"], items.map(row)),
      paging({ names: names(), query: new URLSearchParams(others()).toString(), length: items.length, after, what: "key" }));
  }

  async function showKey() {
    const now = place;
    const { query } = now;
    const key = query.get("key");
    const isNew = key === null;
    element.classList.toggle("split", !isNew || query.has("new"));
    if (isNew && !query.has("new")) return fill(editor);
    const stored = isNew ? "" : indent((await send("GET", to(key))).text);
    // A prefix scan returns the exact key first.
    const { items } = isNew ? { items: [] } : await read(...namespace(), ["prefix", key], ["limit", 1]);
    if (place !== now) return;
    const value = h("textarea", { name: "value", class: "code short", required: true, spellcheck: "false" }, stored);
    const save = async (values) => {
      const name = key ?? values.get("key");
      const ttl = values.get("ttl");
      const headers = isNew ? { "if-none-match": "*" } : {};
      await send("PUT", to(name, ...(ttl ? [["ttl", ttl]] : [])), { body: asJson(values.get("value")), headers });
      notify("Saved.");
      if (isNew) go(names(), [...others(), ["key", name]]);
      else await Promise.all([showList(), showKey()]);
    };
    const remove = async () => {
      await send("DELETE", to(key));
      notify("Deleted.");
      go(names(), others());
    };
    const add = (amount) => async () => {
      value.value = JSON.stringify(await post(to(key), amount));
      await showList();
    };
    const isNumber = !isNew && typeof parse(stored) === "number";
    fill(editor,
      heading(key ?? "New key", address(names(), others())),
      form({ class: "column" }, save,
        isNew && field("Key", h("input", { name: "key", required: true, spellcheck: "false", autocapitalize: "none", autofocus: true })),
        field("Value", value, "JSON. Other input is stored as a string."),
        field("Expires after", h("input", { name: "ttl", type: "number", min: 1, placeholder: "never", value: items[0]?.ttl }), "Time to live in seconds. Empty for no expiration"),
        h("div", { class: "row" }, h("button", { class: "primary writes" }, "Save"),
          isNumber && [button("− 1", add(-1), { "aria-label": "Subtract 1" }), button("+ 1", add(1), { "aria-label": "Add 1" })],
          !isNew && dangerous("Delete", "Delete this key?", remove))));
  }

  return {
    element,
    async show({ names: [database], query }) {
      place = { database, query };
      showBar();
      await Promise.all([showList(), showKey()]);
    },
  };
}

const kind = (value) => (value === null ? "null" : Array.isArray(value) ? "list" : typeof value);

function asJson(text) {
  try {
    JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text);
  }
}
