// The filter input, which completes fields, operators and values.
import { idJson, pathOf } from "./collections.js";
import { combobox } from "./combobox.js";
import { field, h } from "./dom.js";
import { findTargets } from "./links.js";
import { ANY, fieldsOf } from "./shape.js";

const EQUALITY = { "==": "is", "!=": "is not" };
const ORDER = { ">": "above", ">=": "at least", "<": "below", "<=": "at most" };
const OPERATORS = {
  text: { ...EQUALITY, ".contains(": "has this part", ".starts_with(": "begins with" },
  number: { ...EQUALITY, ...ORDER },
  time: { ">=": "since", "<": "before", ...EQUALITY },
  list: { ".contains(": "has this element", ".is_empty()": "has no elements" },
};
const TEXT = /"(?:[^"\\]|\\.)*("|$)|'(?:[^'\\]|\\.)*('|$)/g;
/** The beginning of a condition: its path, and perhaps an operator and a value. */
const CONDITION = /^(@\[.*?\]|[\w$.]*?)(?:(\s*(?:[=!<>]=|[<>])\s*|\.\w+\()(.*)|(\s+))?$/;

export function filterField(about, value) {
  const input = h("input", { name: "where", value, "aria-label": "Filter", placeholder: "Choose a field, or type a condition" });
  const suggest = async () => {
    const end = input.selectionStart;
    const { typed, options } = await complete(about, input.value.slice(0, end));
    return options.map(({ text, label = text.trim(), note, back = 0 }) => ({
      label,
      note,
      pick() {
        input.setRangeText(text, end - typed.length, Math.max(input.selectionEnd, end - typed.length), "end");
        input.selectionEnd -= back;
        return !back;
      },
    }));
  };
  return field("Filter", combobox(input, suggest));
}

/** Returns the options that can replace `typed`, which is the end of `before`. `back` moves the cursor into an option's quotes. */
async function complete(about, before) {
  const masked = before.replace(TEXT, (text) => "_".repeat(text.length));
  const condition = before.slice(/^(.*(&&|\|\|))?[\s!(]*/.exec(masked)[0].length);
  const [, path, operator, value, space] = CONDITION.exec(condition) ?? [];
  if (path === undefined) return { options: [] };
  const all = paths(about);
  const { shape = ANY, target } = all.find((one) => one.path === path) ?? {};
  if (space) return { typed: space, options: operators(shape, target) };
  if (!operator) {
    const found = all.filter((one) => one.path.toLowerCase().includes(path.toLowerCase()));
    return { typed: path, options: found.map((one) => ({ text: `${one.path} `, note: one.target?.name ?? one.shape.kind })) };
  }
  if (value && masked.endsWith(" ")) return { typed: "", options: [{ text: "&& ", note: "and" }, { text: "|| ", note: "or" }] };
  const options = await values(shape.item?.() ?? shape, target, value.replace(/^["']/, ""));
  const close = operator.endsWith("(") ? ")" : "";
  return { typed: value, options: options.map((one) => ({ label: one.text, ...one, text: one.text + close, back: one.back && one.back + close.length })) };
}

function paths(about) {
  const below = (path, shape, depth) => {
    const fields = depth < 3 ? (shape.variants ?? [shape]).flatMap((one) => [...fieldsOf(one)]).filter(([name]) => pathOf(name) === name) : [];
    return [...Map.groupBy(fields, ([name]) => name)].flatMap(([name, same]) => {
      // The tags of all variants are the values of one field.
      const inner = same[0][1].kind === "constant" ? { kind: "enum", variants: same.map(([, one]) => one) } : same[0][1];
      return [{ path: `${path}.${name}`, shape: inner }, ...below(`${path}.${name}`, inner, depth + 1)];
    });
  };
  const fields = [...fieldsOf(about.shape)].flatMap(([name, shape]) => [{ path: pathOf(name), shape, target: about.targets.get(name) }, ...below(pathOf(name), shape, 1)]);
  return [...fields, { path: "$id", shape: ANY, target: about }];
}

function operators({ kind, format }, target) {
  const isId = kind !== "list" && (target || format === "uuid");
  return Object.entries((!isId && OPERATORS[kind]) || EQUALITY).map(([text, note]) => ({ text: text.startsWith(".") ? text : ` ${text} `, note }));
}

async function values(shape, target, typed) {
  const day = ([note, ago]) => ({ text: `"${new Date(Date.now() - ago * 864e5).toJSON().slice(0, 10)}"`, note });
  const constants = [
    shape.variants?.filter(({ kind }) => kind === "constant").map(({ value }) => ({ text: JSON.stringify(value) })),
    shape.kind === "boolean" && [{ text: "true" }, { text: "false" }],
    shape.kind === "time" && Object.entries({ "today, in UTC": 0, "a week ago": 7, "30 days ago": 30 }).map(day),
    shape.kind === "text" && !target && { text: '""', note: "a text", back: 1 },
    shape.isOptional && { text: "null", note: "no value" },
  ];
  const begins = ({ text }) => text.replace(/^"/, "").slice(0, -1).toLowerCase().startsWith(typed.toLowerCase());
  const targets = target ? await findTargets(target, typed) : [];
  return [...targets.map((one) => ({ ...one, text: idJson(target, one.id) })), ...constants.flat().filter((one) => one && begins(one))];
}
