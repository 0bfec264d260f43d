// The JSON document editor. Unsaved drafts survive navigation.
import { send, target } from "./api.js";
import { compare } from "./diff.js";
import { commandLine, copyButton, curl } from "./copy.js";
import { button, dangerous, field, fill, h, heading, notify, problem } from "./dom.js";
import { keyText, revision } from "./format.js";
import { indent, parse, spanOf } from "./json.js";
import { address, go } from "./router.js";

/** Unsaved drafts by URL: the text and its base revision. */
const drafts = new Map();

window.addEventListener("beforeunload", (event) => {
  if (drafts.size) event.preventDefault();
});

export default function documentEditor(saved) {
  const element = h("section", { class: "editor", "aria-label": "Document" });
  let place;
  /** The document as it was read. */
  let stored;
  let text;
  let trouble;
  let revisionShown;

  const key = () => target([place.database, place.about.name, place.id ?? ""]);
  const to = () => target(["db", place.database, "docs", place.about.name, place.id]);
  const list = () => [["data", place.database, place.about.name], [...place.query].filter(([name]) => name !== "new")];

  async function show(now, example) {
    const isSame = place && key() === target([now.database, now.about.name, now.id ?? ""]);
    place = now;
    if (isSame) return;
    const opened = now;
    fill(element);
    try {
      stored = now.id === undefined ? { text: indent(JSON.stringify(emptied(await example()))) } : await read();
    } catch (error) {
      if (place === opened) fill(element, head(), h("div", { role: "alert" }, problem(error)));
      return;
    }
    if (place === opened) draw();
  }

  async function read() {
    const response = await send("GET", to());
    return { text: indent(response.text), revision: response.revision };
  }

  function head() {
    const title = place.id === undefined ? `New in ${place.about.name}` : `${place.about.name}/${place.id}`;
    revisionShown = h("span", { class: "faint", title: stored?.revision }, stored?.revision && `rev ${revision(stored.revision)}`);
    return heading(title, address(...list()), revisionShown);
  }

  function draw() {
    const draft = drafts.get(key());
    const isNew = place.id === undefined;
    if (draft) stored.revision = draft.revision;
    text = h("textarea", { class: "code", "aria-label": "Document as JSON", spellcheck: "false", autocapitalize: "none", autocomplete: "off", input: remember, keydown: shortcut }, draft?.text ?? stored.text);
    trouble = h("div", { class: "trouble", role: "alert" });
    const id = isNew && h("input", { name: "id", spellcheck: "false", autocapitalize: "none", placeholder: "assigned by the database" });
    const save = button("Save", () => store(id?.value), { class: "primary save", title: "Ctrl+S" });
    fill(element,
      head(),
      isNew && field("Id", id),
      text,
      trouble,
      h("div", { class: "row" }, save, !isNew && dangerous("Delete", "Delete it permanently?", remove)),
      !isNew && copies(),
    );
    if (draft) note("You have unsaved changes.", button("Discard them", discard));
    if (isNew) text.focus();
  }

  const copies = () =>
    h("div", { class: "row copies" }, h("span", { class: "faint" }, "Copy:"),
      copyButton("curl", () => curl("GET", to())),
      copyButton("CLI", () => commandLine(place.database, "get", place.about.name, place.id)),
      copyButton("JSON", () => text.value));

  const note = (message, ...more) => fill(trouble, h("div", { class: "hint" }, h("p", {}, message), h("div", { class: "row" }, more)));

  function remember() {
    if (text.value === stored.text) drafts.delete(key());
    else drafts.set(key(), { text: text.value, revision: stored.revision });
  }

  async function discard() {
    drafts.delete(key());
    if (place.id !== undefined) stored = await read();
    draw();
  }

  function shortcut(event) {
    if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    element.querySelector(".save").click();
  }

  async function store(id) {
    fill(trouble);
    const body = text.value;
    try {
      parse(body);
    } catch (error) {
      return refuse(error, /position (\d+)/.exec(error.message)?.[1]);
    }
    const headers = { "content-type": "application/json", "if-match": `"${stored.revision}"` };
    const isNew = place.id === undefined;
    try {
      if (isNew) await create(id, body);
      else {
        await send("PUT", to(), { body, headers });
        drafts.delete(key());
        notify("Saved.");
        // The server may have dropped unknown fields, or added defaults.
        stored = await read();
        if (text.value === body) text.value = stored.text;
        else remember();
        fill(revisionShown, `rev ${revision(stored.revision)}`);
      }
      saved();
    } catch (error) {
      if (!isNew && (error.revision || error.status === 404)) return conflict(error);
      refuse(error);
    }
  }

  async function create(id, body) {
    const all = ["db", place.database, "docs", place.about.name];
    const response = id
      ? await send("PUT", target([...all, id]), { body, headers: { "content-type": "application/json", "if-none-match": "*" } })
      : await send("POST", target(all), { body, headers: { "content-type": "application/json" } });
    drafts.delete(key());
    notify("Added.");
    const [names, query] = list();
    go([...names, keyText(parse(response.text).id)], query);
  }

  /** Shows an error, and selects the offending value. */
  function refuse(error, at) {
    fill(trouble, problem(error));
    const [path] = error.message.split(": ");
    const [start, end] = at ? [Number(at), Number(at) + 1] : (error.message !== path && spanOf(text.value, path)) || [];
    if (start === undefined) return;
    const line = text.value.slice(0, start).split("\n").length;
    trouble.firstChild.append(` (line ${line})`);
    text.focus();
    text.setSelectionRange(start, end);
    text.scrollTop = (line - 4) * parseFloat(getComputedStyle(text).lineHeight);
  }

  /** Shows both versions after a revision conflict. */
  async function conflict(error) {
    if (error.status === 404) {
      const again = async () => {
        await create(place.id, text.value);
        stored = await read();
        draw();
        saved();
      };
      return note("This document was deleted meanwhile.", button("Store it again", again));
    }
    const now = await read();
    const over = () => {
      stored = now;
      return store();
    };
    const take = () => {
      drafts.delete(key());
      stored = now;
      draw();
    };
    note(`Revision ${revision(now.revision)} was stored meanwhile. Differences:`, button("Overwrite with mine", over), button("Discard mine", take));
    trouble.firstChild.firstChild.after(compare(indent(text.value), now.text));
  }

  async function remove() {
    try {
      await send("DELETE", to(), { headers: { "if-match": `"${stored.revision}"` } });
    } catch (error) {
      return error.revision ? conflict(error) : refuse(error);
    }
    drafts.delete(key());
    notify("Deleted.");
    saved();
    go(...list());
  }

  return {
    element,
    show,
    /** Handles a live update of the list, which may include the open document. */
    async onUpdate(items) {
      const item = items.find(({ id }) => keyText(id) === place?.id);
      if (!item?.rev || !stored?.revision || item.rev === stored.revision || drafts.has(key())) return;
      const opened = place;
      const now = await read();
      if (place !== opened || drafts.has(key())) return;
      stored = now;
      draw();
    },
    leave() {
      place = stored = undefined;
      fill(element);
    },
  };
}

/** Returns a document with the same fields and empty values. */
function emptied(value) {
  if (Array.isArray(value)) return [];
  if (value && typeof value === "object") return Object.fromEntries(Object.entries(value).map(([name, value]) => [name, emptied(value)]));
  return { string: "", number: 0, boolean: false }[typeof value] ?? value;
}
