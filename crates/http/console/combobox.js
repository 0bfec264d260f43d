// A text input with a list of suggestions: the combobox pattern of WAI-ARIA.
import { fill, h, uniqueId } from "./dom.js";

/**
 * Wraps `input`. `suggest` returns `[{label, note, pick}]`, perhaps later. If `pick` returns true, the next suggestions follow.
 * No option is active until an arrow key is pressed, so Enter still submits what was typed.
 */
export function combobox(input, suggest) {
  const list = h("ul", { id: uniqueId(), role: "listbox", "aria-label": "Suggestions", mousedown: (event) => event.preventDefault() });
  let options = [];
  let active;
  /** Whether suggestions are wanted, whether a request runs, and whether the text has changed since it began. */
  let [isWanted, isAsking, isStale] = [];

  function activate(place) {
    active = place;
    [...list.children].forEach((option, other) => option.setAttribute("aria-selected", other === place));
    input.setAttribute("aria-activedescendant", list.children[place]?.id ?? "");
    list.children[place]?.scrollIntoView({ block: "nearest" });
  }

  function show(found) {
    // A late response must not undo an arrow key.
    const { label, note } = options[active] ?? {};
    options = found;
    const click = (one) => (event) => {
      event.preventDefault();
      pick(one);
    };
    fill(list, found.map((one) => h("li", { id: uniqueId(), role: "option", click: click(one) }, h("span", {}, one.label), " ", h("small", {}, one.note))));
    list.hidden = !found.length;
    input.setAttribute("aria-expanded", !list.hidden);
    activate(found.findIndex((one) => one.label === label && one.note === note));
  }

  async function open() {
    isWanted = isStale = true;
    activate(-1);
    while (isWanted && isStale && !isAsking) {
      [isAsking, isStale] = [true, false];
      const found = await suggest().catch(() => []);
      isAsking = false;
      if (isWanted && !isStale) show(found);
    }
  }

  function close() {
    isWanted = false;
    show([]);
  }

  function pick(option) {
    close();
    if (option.pick() === true) open();
  }

  function keydown(event) {
    const { key } = event;
    if (event.isComposing) return;
    if (key === "ArrowDown" && list.hidden) open();
    else if (key === "ArrowDown") activate((active + 1) % options.length);
    else if (key === "ArrowUp" && !list.hidden) activate((active > 0 ? active : options.length) - 1);
    else if ((key === "Enter" || key === "Tab") && active >= 0) pick(options[active]);
    else if (key === "Escape" && !list.hidden) close();
    else return void (/^(Enter|Arrow|Home|End)/.test(key) && close());
    event.preventDefault();
  }

  const attributes = { role: "combobox", "aria-autocomplete": "list", "aria-controls": list.id, autocomplete: "off", autocapitalize: "none", spellcheck: false };
  for (const [name, value] of Object.entries(attributes)) input.setAttribute(name, value);
  for (const [name, listener] of Object.entries({ input: open, click: open, blur: close, keydown })) input.addEventListener(name, listener);
  close();
  return h("div", { class: "combobox" }, input, list);
}
