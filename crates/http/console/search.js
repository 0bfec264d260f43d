// Full-text search: the search box, and highlighted snippets.
import { searchedFields } from "./collections.js";
import { field, h } from "./dom.js";

/** The pause in typing that starts a search, in milliseconds. */
const PAUSE = 120;

/** A box that calls `search` with its text while that is typed. The down arrow calls `down`. */
export function searchBox(search, down) {
  let timer;
  /** The text that the URL has, or is about to have. */
  let sent;
  const cancel = () => clearTimeout(timer);
  const send = () => {
    cancel();
    // A final space stays, since it ends a prefix.
    const text = input.value.trimStart();
    if (text !== sent) search((sent = text));
  };
  const typed = () => {
    cancel();
    timer = setTimeout(send, PAUSE);
  };
  const keydown = (event) => {
    const action = !event.isComposing && { Enter: send, ArrowDown: down }[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  };
  const input = h("input", { type: "search", name: "search", autocomplete: "off", spellcheck: "false", autocapitalize: "none", input: typed, keydown });
  const element = h("div", { class: "search", role: "search", "aria-label": "Full text", hidden: true }, field("", input));
  return {
    element,
    /** Shows the text of the URL, unless it came from this box, which may be ahead of it. */
    show(about, text) {
      const fields = about.search?.fields.map(({ name }) => name) ?? searchedFields(about);
      element.hidden = !fields.length;
      input.previousSibling.textContent = `Search in ${fields.join(", ")}`;
      input.placeholder = about.search ? `words, "a phrase", this OR that, ${fields[0]}:word` : "A part of the text";
      if (text === sent) return;
      cancel();
      input.value = sent = text;
    },
    /** Forgets the text that is being typed. */
    reset() {
      cancel();
      sent = undefined;
    },
  };
}

/** A table cell with the snippet of a field. */
export function snippetCell({ text, matches, cut_before, cut_after }) {
  const parts = matches.map(({ start, end }, place) => [text.slice(matches[place - 1]?.end, start), h("mark", {}, text.slice(start, end))]);
  return h("td", { class: "snippet" }, h("div", { dir: "auto" }, cut_before && "…", parts, text.slice(matches.at(-1)?.end), cut_after && "…"));
}
