// The document editor, with a form and a JSON text that show the same draft. Unsaved drafts survive navigation.
import { send, target, VIEWER } from "./api.js";
import { compare } from "./diff.js";
import { commandLine, copyButton, curl } from "./copy.js";
import { button, dangerous, fill, h, heading, notify, problem } from "./dom.js";
import { template } from "./fields.js";
import { attachments } from "./files.js";
import { documentForm, showAtField, validate } from "./form.js";
import { brief, keyText, revision } from "./format.js";
import { indent, isJson, parse, spanOf } from "./json.js";
import { sourceLinks, titleOf } from "./links.js";
import { address, go } from "./router.js";

/** Unsaved drafts by URL: the text and its base revision. */
const drafts = new Map();
const MODE_KEY = "bonsaidb-editor";

window.addEventListener("beforeunload", (event) => {
  if (drafts.size) event.preventDefault();
});

export default function documentEditor(saved) {
  const element = h("section", { class: "editor", "aria-label": "Document", keydown: shortcut });
  const fields = h("fieldset", { class: "entries", disabled: Boolean(VIEWER) });
  const modes = ["Form", "JSON"].map((mode) => button(mode, () => choose(mode), { class: "quiet small" }));
  let place;
  /** The document as it was read. */
  let stored;
  /** The text area, which has the draft in both modes. */
  let text;
  let trouble;

  const key = () => target([place.database, place.about.name, place.id ?? ""]);
  /** Whether a document is still open after a request. */
  const isOpen = (opened) => place && key() === opened;
  const to = () => target(["db", place.database, "docs", place.about.name, place.id]);
  const list = () => [["data", place.database, place.about.name], [...place.query].filter(([name]) => name !== "new")];

  async function show(now) {
    const isSame = place && key() === target([now.database, now.about.name, now.id ?? ""]);
    place = now;
    if (isSame) return;
    const opened = key();
    stored = undefined;
    fill(element);
    try {
      const loaded = now.id === undefined ? { text: indent(JSON.stringify(await template(now.about))) } : await read();
      if (!isOpen(opened)) return;
      stored = loaded;
      draw();
      element.querySelector("h2").focus();
    } catch (error) {
      if (isOpen(opened)) fill(element, head(), h("div", { role: "alert" }, problem(error)));
    }
  }

  async function read() {
    const response = await send("GET", to());
    return { text: indent(response.text), revision: response.revision };
  }

  function head() {
    const { about, id } = place;
    const name = id === undefined ? `New in ${about.name}` : `${about.name}/${brief(id)}`;
    const title = stored?.revision && titleOf(about, parse(stored.text));
    return h("div", {}, heading(title || name, address(...list())),
      stored && h("div", { class: "bar top" },
        h("small", {}, title && `${name} · `, h("span", { class: "revision", title: stored.revision }, stored.revision && `rev ${revision(stored.revision)}`)),
        h("div", { role: "group", "aria-label": "Editor" }, modes)));
  }

  function draw() {
    const draft = drafts.get(key());
    const isNew = place.id === undefined;
    if (draft) stored.revision = draft.revision;
    text = h("textarea", { class: "code", "aria-label": "Document as JSON", spellcheck: "false", autocapitalize: "none", autocomplete: "off", readonly: Boolean(VIEWER), input: remember }, draft?.text ?? stored.text);
    trouble = h("div", { class: "trouble", role: "alert" });
    const id = isNew && h("input", { name: "id", spellcheck: "false", autocapitalize: "none", placeholder: "assigned by the database" });
    const save = button("Save", () => store(id?.value), { class: "primary save", title: "Ctrl+S" });
    const sources = h("p", { class: "row sources" });
    fill(element,
      head(),
      fields,
      text,
      isNew ? h("label", { class: "entry" }, h("span", { class: "label" }, "id"), id) : [sources, place.about.attachments && attachments(place.about, place.id), copies()],
      h("div", { class: "column saving writes" }, trouble, h("div", { class: "row" }, save, !isNew && dangerous("Delete", "Delete it permanently?", remove))),
    );
    drawFields();
    if (draft) note("You have unsaved changes.", button("Discard them", discard));
    if (!isNew) sourceLinks(place.about, place.id).then((links) => links.length && fill(sources, h("span", { class: "faint" }, "Referred to by:"), links));
  }

  function drawFields() {
    const isForm = localStorage.getItem(MODE_KEY) !== "JSON" && isJson(text.value);
    const set = (json) => {
      text.value = indent(json);
      remember();
    };
    const focused = fields.querySelector(":focus")?.closest(".entry").dataset.path;
    const inputOf = (path) => fields.querySelector(`[data-path="${CSS.escape(path)}"] :is(input, textarea, select)`);
    fill(fields, isForm && documentForm(place.about, text.value, set));
    [fields.hidden, text.hidden] = [!isForm, isForm];
    [modes[0].ariaPressed, modes[1].ariaPressed] = [isForm, !isForm];
    if (focused) inputOf(focused)?.focus();
    // A natural id cannot change.
    if (place.id && inputOf("id")?.value === place.id) inputOf("id").readOnly = true;
  }

  function choose(mode) {
    if (!isValid()) return;
    localStorage.setItem(MODE_KEY, mode);
    drawFields();
  }

  /** Checks the inputs and the syntax, and shows the first fault. */
  function isValid() {
    fill(trouble);
    try {
      JSON.parse(text.value);
    } catch (error) {
      refuse(error, /position (\d+)/.exec(error.message)?.[1]);
      return false;
    }
    return validate(fields);
  }

  const copies = () =>
    h("div", { class: "row copies" }, h("span", { class: "faint" }, "Copy:"),
      copyButton("Id", () => place.id),
      copyButton("curl", () => curl("GET", to())),
      copyButton("CLI", () => commandLine(place.database, "get", place.about.name, place.id)),
      copyButton("JSON", () => text.value, { "aria-label": "Copy JSON" }));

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
    element.querySelector(".save")?.click();
  }

  async function store(id) {
    if (!isValid()) return;
    const [body, opened] = [text.value, key()];
    const headers = { "content-type": "application/json", "if-match": `"${stored.revision}"` };
    const isNew = place.id === undefined;
    try {
      if (isNew) await create(id, body);
      else {
        await send("PUT", to(), { body, headers });
        drafts.delete(opened);
        notify("Saved.");
        await showSaved(opened, body);
      }
      saved();
    } catch (error) {
      if (!isOpen(opened)) throw error;
      if (!isNew && (error.revision || error.status === 404)) return conflict(error);
      refuse(error);
    }
  }

  /** Reads the document again, since the server may have dropped unknown fields, or filled in others. */
  async function showSaved(opened, body) {
    const now = isOpen(opened) && (await read());
    if (!isOpen(opened)) return;
    stored = now;
    element.firstChild.replaceWith(head());
    if (text.value !== body) return remember();
    text.value = stored.text;
    drawFields();
  }

  async function create(id, body) {
    const [all, opened] = [["db", place.database, "docs", place.about.name], key()];
    const response = id
      ? await send("PUT", target([...all, id]), { body, headers: { "content-type": "application/json", "if-none-match": "*" } })
      : await send("POST", target(all), { body, headers: { "content-type": "application/json" } });
    drafts.delete(opened);
    notify("Added.");
    if (!isOpen(opened)) return;
    const [names, query] = list();
    go([...names, keyText(parse(response.text).id)], query);
  }

  /** Shows an error at its field, or selects the offending value. */
  function refuse(error, at) {
    const path = error.field;
    const reason = error.message.replace(`${path}: `, "");
    if (text.hidden && path && showAtField(fields, path, reason)) return;
    fill(trouble, problem(error));
    const [start, end] = at ? [Number(at), Number(at) + 1] : (path && !text.hidden && spanOf(text.value, path)) || [];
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
      if (place !== opened || drafts.has(key()) || now.revision === stored.revision || fields.querySelector(":invalid")) return;
      stored = now;
      text.value = now.text;
      element.firstChild.replaceWith(head());
      drawFields();
    },
    leave() {
      place = stored = undefined;
      fill(element);
    },
  };
}
