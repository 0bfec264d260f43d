// The form of a document, made from its shape.
//
// Values stay JSON text, and an input replaces only its own part. So a value that nobody touched is sent exactly as it came.
// A slot is `{shape, text, set, label, path, about}`, with the `target` of a reference. `text` is undefined for an absent field.
import { fill, h, uniqueId } from "./dom.js";
import { INPUTS } from "./inputs.js";
import { joinList, joinObject, split } from "./json.js";
import { ANY, blank, fits, fromValue, tagOf, variantName, variantOf } from "./shape.js";

/** A value with more parts or levels is edited as JSON. */
const PARTS = 100;
const DEPTH = 8;
const CONTROLS = "input, textarea, select";

const blankText = (shape) => JSON.stringify(blank(shape));
const action = (text, label, click) => h("button", { type: "button", class: "quiet small writes", "aria-label": label, click }, text);
const focusIn = (element) => (element.querySelector(CONTROLS) ?? element.querySelector("button"))?.focus();

/** Returns the fields of a document. `set` gets its whole text after each change. */
export function documentForm(about, text, set) {
  const slot = resolve({ shape: about.schema ? about.shape : ANY, text, set, label: "document", path: [], about });
  return slot.kind === "struct" ? GROUPS.struct(slot) : entry(slot);
}

/** Shows a message at the field with a path such as `lines[2].price`, or at its nearest parent. Returns whether there is one. */
export function showAtField(form, path, message) {
  const entries = [...form.querySelectorAll(".entry")];
  for (const steps = path.split(/[.[\]]+/).filter(Boolean); steps.length; steps.pop()) {
    const found = entries.find((one) => one.dataset.path === steps.join("."));
    if (!found) continue;
    showAt(found.querySelector(CONTROLS) ?? found.querySelector("button") ?? found, message, found);
    return true;
  }
  return false;
}

/** Returns whether all inputs are valid, and otherwise explains the first that is not. It removes earlier messages. */
export function validate(form) {
  for (const message of form.querySelectorAll(".problem")) message.clear();
  const invalid = form.querySelector(`:is(${CONTROLS}):invalid`);
  if (invalid) showAt(invalid, invalid.validationMessage);
  return !invalid;
}

function showAt(control, text, parent = control.closest(".entry")) {
  const message = h("p", { class: "problem", role: "alert", id: uniqueId() }, text);
  message.clear = () => {
    message.remove();
    control.removeAttribute("aria-invalid");
    control.removeAttribute("aria-errormessage");
  };
  parent.append(message);
  parent.addEventListener("input", message.clear, { once: true });
  control.setAttribute("aria-invalid", true);
  control.setAttribute("aria-errormessage", message.id);
  control.focus();
  parent.scrollIntoView({ block: "center" });
}

/** Adds the parsed `value`, and the `kind` of control that can show it. */
function resolve(slot) {
  const value = JSON.parse(slot.text);
  const shape = slot.shape.kind === "any" ? fromValue(value) : slot.shape;
  const isObject = typeof value === "object";
  const parts = isObject ? Object.keys(value ?? {}).length : 1;
  const isShown = fits(shape, value) && parts <= PARTS && slot.path.length < DEPTH && shape.kind !== "constant" && (shape.fields?.().size ?? 1) > 0;
  return { ...slot, shape, value, kind: slot.target && !isObject ? "reference" : isShown ? shape.kind : "any" };
}

/** A labelled value. `remove` is the button of a list or map. */
function entry(slot, remove) {
  const { shape, label, path } = slot;
  const element = h("div", { class: "entry", "data-path": path.join(".") });
  const name = path.map((step) => (typeof step === "number" ? step + 1 : step)).join(" ") || label;
  const replace = (text) => () => {
    slot.set(text);
    draw(text);
    focusIn(element);
  };

  function draw(text) {
    const id = uniqueId();
    const hint = shape.description && h("small", { id: `${id}-hint` }, shape.description.split("\n\n")[0]);
    const lay = (caption, body, clear) => fill(element, caption, h("div", { class: "value" }, body, hint), h("div", { class: "actions" }, clear, remove));
    const caption = h("span", { class: "label" }, label);
    if (text === undefined || (text === "null" && shape.isOptional)) {
      const first = JSON.stringify(blank({ ...shape, isOptional: false }));
      const state = shape.isOptional && (text || (shape.default ?? null) === null) ? "none" : "the default";
      return lay(caption, h("div", { class: "pair" }, h("span", { class: "faint" }, state), action("Set", `Set ${name}`, replace(first))));
    }
    const clear = shape.isOptional && action("✕", `Clear ${name}`, replace("null"));
    const resolved = { ...resolve({ ...slot, text }), name };
    const body = (INPUTS[resolved.kind] ?? GROUPS[resolved.kind])(resolved);
    if (Array.isArray(body)) return lay(caption, h("div", { class: `group of-${resolved.kind}`, role: "group", "aria-label": name }, body), clear);
    lay(h("label", { class: "label", for: id }, label), body, clear);
    const control = Object.assign(element.querySelector(CONTROLS), { id });
    if (path.length > 1) control.setAttribute("aria-label", name);
    if (hint) control.setAttribute("aria-describedby", hint.id);
  }

  // An absent field shows its default, and stays absent until it is changed. A default time or id is rarely what the program stores.
  const showsDefault = !slot.target && !shape.format && !shape.time && !/\d{16}/.test(JSON.stringify(shape.default));
  draw(slot.text ?? (showsDefault ? JSON.stringify(shape.default) : undefined));
  return element;
}

/** The slot of one of the `parts` of a value, which is a map of their texts. */
const child = (slot, parts, join, key, shape) => ({
  shape,
  text: parts.get(key),
  set: (text) => slot.set(join(parts.set(key, text))),
  label: typeof key === "number" ? key + 1 : key,
  path: [...slot.path, key],
  about: slot.about,
  target: slot.about.sibling(shape.refersTo) ?? (!slot.path.length ? slot.about.targets.get(key) : slot.kind === "list" && !slot.target?.id.startsWith("(") && slot.target),
});

/** The entries of a list or map, each with a button that removes it. `adder` makes the control that adds one. */
function collection(slot, join, adder) {
  const element = h("div", { class: "entries" });
  let parts;
  const change = (edit) => {
    // Drawing again would drop the text of an invalid input.
    if (!validate(element)) return false;
    edit();
    slot.set(join(parts));
    draw(join(parts));
    return true;
  };
  const add = (key = parts.size) => change(() => parts.has(key) || parts.set(key, blankText(slot.shape.item()))) && focusIn(element.children[[...parts.keys()].indexOf(key)]);
  const end = h("div", { class: "pair writes" }, adder(add));
  const remove = (key) => (event) => {
    for (const control of event.target.closest(".entry").querySelectorAll(CONTROLS)) control.setCustomValidity("");
    if (change(() => parts.delete(key))) focusIn(end);
  };
  const draw = (text) => {
    parts = split(text);
    const slots = [...parts.keys()].map((key) => child(slot, parts, join, key, slot.shape.item()));
    fill(element, slots.map((one) => entry(one, action("✕", `Remove ${slot.name} ${one.label}`, remove(one.path.at(-1))))));
  };
  draw(slot.text);
  return [element, end];
}

const GROUPS = {
  struct(slot) {
    const [parts, fields] = [split(slot.text), slot.shape.fields()];
    const names = [...new Set([...parts.keys(), ...fields.keys()])].filter((name) => name !== slot.tag);
    return names.map((name) => entry(child(slot, parts, joinObject, name, fields.get(name) ?? ANY)));
  },

  tuple(slot) {
    const parts = split(slot.text);
    return slot.shape.items().map((shape, place) => entry(child(slot, parts, joinList, place, shape)));
  },

  list: (slot) => collection(slot, joinList, (add) => action("Add", `Add to ${slot.name}`, () => add())),

  map(slot) {
    const key = h("input", { "aria-label": `New key of ${slot.name}`, placeholder: "New key" });
    return collection(slot, joinObject, (add) => [key, action("Add", `Add to ${slot.name}`, () => {
      add(key.value);
      key.value = "";
    })]);
  },

  enum(slot) {
    const { variants } = slot.shape;
    const first = variantOf(slot.shape, slot.value);
    /** The text of each variant that was shown, so that choosing it again loses nothing. */
    const texts = new Map([[first, slot.text]]);
    const contents = h("div", { class: "group" });
    const draw = (shape) => {
      const set = (text) => slot.set(texts.set(shape, text).get(shape));
      const inner = { ...slot, shape, text: texts.get(shape) ?? blankText(shape), set, label: "value", tag: tagOf(shape)?.[0] };
      fill(contents, shape.kind === "struct" ? GROUPS.struct(inner) : shape.kind !== "constant" && entry(inner));
      // The only field of an externally tagged variant repeats its name.
      contents.classList.toggle("of-variant", shape.fields?.().size === 1 && shape.fields().has(variantName(shape)));
      return inner.text;
    };
    const change = (event) => slot.set(draw(variants[event.target.selectedIndex]));
    draw(first);
    return h("div", { class: "value" }, h("select", { change }, variants.map((one) => h("option", { selected: one === first }, variantName(one)))), contents);
  },
};
