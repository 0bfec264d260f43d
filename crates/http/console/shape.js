// Shapes: the types of values, read from a JSON Schema or inferred from a sample.
//
// A shape has a `kind`, and perhaps `isOptional`, `description`, `default`, and the collection that it `refersTo`.
// Its parts are computed on demand, since types can be recursive.
import { UUID } from "./format.js";
import { timeFormatIn, timeFormatOf } from "./times.js";

export const ANY = { kind: "any" };
const DEPTH = 12;
const TITLES = ["title", "name", "display_name", "displayName", "username", "subject", "label", "email"];

export const isObject = (value) => value !== null && typeof value === "object" && !Array.isArray(value);

/** Reads a JSON Schema. Anything that it does not understand is `any`. */
export function fromSchema(schema, root = schema, depth = 0) {
  if (!isObject(schema) || depth > DEPTH) return ANY;
  const { $ref, ...own } = schema;
  if ($ref) {
    const steps = $ref.split("/").slice(1).map(decodeURIComponent);
    const { description, ...base } = Object(steps.reduce((parent, step) => parent?.[step], root));
    // A tagged newtype variant adds its tag to the fields of a struct.
    const fields = own.properties && { properties: { ...own.properties, ...base.properties }, required: [own.required ?? [], base.required ?? []].flat() };
    return fromSchema({ title: steps.at(-1), ...base, ...own, ...fields }, root, depth + 1);
  }
  const types = [schema.type ?? []].flat();
  const choices = schema.enum?.map((value) => ({ const: value })) ?? (!schema.properties && (schema.oneOf ?? schema.anyOf));
  const shape = choices
    ? union(choices.map((one) => fromSchema(one, root, depth + 1)))
    : ofType(schema, types.filter((type) => type !== "null"), (part) => fromSchema(part, root));
  const { title, description, "x-collection": refersTo = shape.refersTo } = schema;
  return { ...shape, title, description, refersTo, default: schema.default, isOptional: shape.isOptional || (types.length > 1 && types.includes("null")) };
}

function ofType(schema, [type, other], read) {
  const { format, properties, required = [] } = schema;
  if ("const" in schema || schema.type === "null") return { kind: "constant", value: schema.const ?? null };
  if (other) return ANY;
  const time = timeFormatIn(schema);
  if (time) return { kind: "time", time };
  if (type === "string") return { kind: "text", format: format ?? schema.pattern };
  if (type === "integer" || type === "number") return { kind: "number", isInteger: type === "integer" };
  if (type === "boolean") return { kind: "boolean" };
  if (schema.prefixItems) return { kind: "tuple", items: () => schema.prefixItems.map(read) };
  if (type === "array") return { kind: "list", item: () => read(schema.items), least: schema.minItems };
  // Properties may be sorted by name, while `required` has the order of the declaration.
  if (properties) return { kind: "struct", required, fields: () => new Map([...new Set([...required, ...Object.keys(properties)])].map((name) => [name, read(properties[name])])) };
  if (type === "object") return { kind: "map", item: () => read(Object.values(schema.patternProperties ?? {})[0] ?? schema.additionalProperties) };
  return ANY;
}

function union(shapes) {
  const variants = shapes.flatMap((one) => one.variants ?? one).filter((one) => one.value !== null);
  const isOptional = shapes.some((one) => one.isOptional || one.value === null);
  if (variants.length > 1 || (isOptional && variants[0]?.kind === "constant")) return { kind: "enum", variants, isOptional };
  return { ...(variants[0] ?? ANY), isOptional };
}

/** Infers a shape from a parsed value. */
export function fromValue(value) {
  const time = timeFormatOf(value);
  if (time) return { kind: "time", time };
  if (typeof value === "string") return { kind: "text", format: UUID.test(value) && "uuid" };
  if (typeof value === "number" || typeof value === "boolean") return { kind: typeof value };
  if (Array.isArray(value)) return { kind: "list", item: () => ({ ...ANY, sample: value[0] }) };
  if (!isObject(value) || isSpecial(value)) return ANY;
  return { kind: "struct", required: Object.keys(value), fields: () => new Map(Object.entries(value).map(([name, one]) => [name, fromValue(one)])) };
}

/** Whether an object is the API's form of a value that JSON lacks. */
const isSpecial = (value) => /^\$(number|some|map|bytes)$/.test(Object.keys(value).join());

/** Whether the outermost level of a value has this shape. */
export function fits(shape, value) {
  switch (shape.kind) {
    case "constant": return value === shape.value;
    case "text": return typeof value === "string";
    case "time": return shape.time.read(value) !== undefined;
    case "list": return Array.isArray(value);
    case "tuple": return Array.isArray(value) && value.length === shape.items().length;
    case "struct":
    case "map": return isObject(value) && !isSpecial(value);
    case "enum": return variantOf(shape, value) !== undefined;
    default: return typeof value === shape.kind;
  }
}

/** The name and the shape of the field that tags a variant. */
export const tagOf = (variant) => [...(variant.fields?.() ?? [])].find(([, field]) => field.kind === "constant");

/** The variant of an enum that a value has. */
export const variantOf = (shape, value) =>
  shape.variants.find((variant) => {
    if (!fits(variant, value)) return false;
    const [name, tag] = tagOf(variant) ?? [];
    return tag ? value[name] === tag.value : (variant.required ?? []).every((name) => Object.hasOwn(value, name));
  });

export const variantName = (variant) => String(variant.value ?? tagOf(variant)?.[1].value ?? variant.title ?? variant.required?.join(", ") ?? variant.kind);

/** The initial value of a shape. A struct has only its required fields, so that the program's defaults apply to the others. */
export function blank(shape, depth = 0) {
  if (shape.isOptional || depth > DEPTH) return null;
  // The id 0 would look like a choice.
  if (shape.refersTo && shape.kind === "number") return "";
  const part = (one) => blank(one ?? ANY, depth + 1);
  switch (shape.kind) {
    case "constant": return shape.value;
    case "time": return shape.time.now();
    case "enum": return part(shape.variants.find((one) => one.kind === "constant") ?? shape.variants[0]);
    case "list": return Array.from({ length: shape.least ?? 0 }, () => part(shape.item()));
    case "tuple": return shape.items().map(part);
    case "struct": return Object.fromEntries(shape.required.map((name) => [name, part(shape.fields().get(name))]));
    case "any": return shape.sample === undefined ? null : part(fromValue(shape.sample));
    default: return { text: "", number: 0, boolean: false, map: {} }[shape.kind];
  }
}

/** The top-level fields of a shape, by name. */
export const fieldsOf = (shape) => shape?.fields?.() ?? new Map();

/** The names of the fields with free text. The first is the title of a document. */
export function textFields(shape) {
  const names = [...fieldsOf(shape)].filter(([, { kind, format }]) => kind === "text" && (!format || format === "email")).map(([name]) => name);
  return [...new Set([...TITLES.filter((name) => names.includes(name)), ...names])];
}
