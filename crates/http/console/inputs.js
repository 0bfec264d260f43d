// The inputs of a document form for single values. Each takes the slot of `form.js`, and calls `set` only when the person changes it.
import { idJson } from "./collections.js";
import { combobox } from "./combobox.js";
import { fill, h } from "./dom.js";
import { UUID } from "./format.js";
import { indent, isJson, parse } from "./json.js";
import { documentLink, findTargets } from "./links.js";
import { offsetOf } from "./times.js";

const INTEGER = /^-?(0|[1-9]\d*)$/;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?$/i;

/**
 * Connects an input to its slot. `toJson` returns a falsy value for an invalid text, which `expected` then explains.
 * An input shows less than some values have, so its first text stands for the exact first value.
 */
function bind(input, { text, set }, toJson, expected) {
  const first = input.value;
  input.addEventListener("input", () => {
    const json = input.value === first ? text : toJson(input.value);
    input.setCustomValidity(json ? "" : expected);
    if (json) set(json);
  });
  return input;
}

const area = (text, properties) => h("textarea", { rows: Math.min(12, text.split("\n").length + Math.floor(text.length / 60)), ...properties }, text);

export const INPUTS = {
  text(slot) {
    const { value, shape } = slot;
    // A text area turns each line break into a line feed.
    const toJson = (text) => JSON.stringify(value.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text);
    return bind(shape.format ? h("input", { value, spellcheck: "false" }) : area(value, { dir: "auto" }), slot, toJson);
  },

  // An input of the type `number` would round large integers.
  number(slot) {
    const [pattern, expected] = slot.shape.isInteger ? [INTEGER, "Enter a whole number."] : [NUMBER, "Enter a number, such as 1.5."];
    return bind(h("input", { value: slot.text, autocomplete: "off" }), slot, (text) => pattern.exec(text.trim())?.[0], expected);
  },

  boolean: ({ value, set }) => h("input", { type: "checkbox", checked: value, change: (event) => set(String(event.target.checked)) }),

  time(slot) {
    const { type, read, write } = slot.shape.time;
    const input = h("input", { type, step: 1, value: read(slot.value), title: slot.text });
    bind(input, slot, (text) => /^\d{4}-/.test(text) && write(text, slot.value), "Enter a complete date.");
    return h("div", { class: "pair" }, input, type !== "date" && h("small", {}, offsetOf(slot.value) || Intl.DateTimeFormat().resolvedOptions().timeZone));
  },

  reference(slot) {
    const { target, text, set } = slot;
    const link = h("span", { class: "target" });
    const show = (json) => fill(link, json !== '""' && documentLink(target, parse(json)));
    const pattern = slot.shape.kind === "number" ? INTEGER : /uuid/i.test(target.id) ? UUID : /./;
    const input = h("input", { class: "code", value: parse(text), placeholder: `Search ${target.name}`, focus: () => input.select() });
    const chosen = (json) => {
      set(json);
      show(json);
    };
    bind(input, { text, set: chosen }, (id) => pattern.test(id) && (pattern === INTEGER ? id : idJson(target, id)), `Choose one of ${target.name}, or enter its id.`);
    const pick = (id) => () => {
      input.value = id;
      input.setCustomValidity("");
      chosen(idJson(target, id));
    };
    const suggest = async () => {
      const isSelected = input.selectionEnd > input.selectionStart;
      return (await findTargets(target, isSelected ? "" : input.value)).map((one) => ({ ...one, pick: pick(one.id) }));
    };
    show(text);
    return h("div", { class: "pair" }, combobox(input, suggest), link);
  },

  any: (slot) => bind(area(indent(slot.text), { class: "code", spellcheck: "false", title: "JSON" }), slot, (text) => isJson(text) && text.trim(), 'Enter JSON, such as "text", 5 or null.'),
};
