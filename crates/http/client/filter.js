// Filters and queries as objects, and their text.

const COMPARISONS = { $eq: "==", $ne: "!=", $lt: "<", $le: "<=", $gt: ">", $ge: ">=", $in: "in" };
const METHODS = { $contains: "contains", $startsWith: "starts_with", $endsWith: "ends_with" };

const isObject = (value) => value != null && Object.getPrototypeOf(value) === Object.prototype;

function literal(value) {
  // Leaving the condition out would select too much.
  if (value === undefined || (typeof value === "number" && !Number.isFinite(value))) throw new TypeError(`A filter has the value ${value}.`);
  if (isObject(value)) throw new TypeError("A filter cannot compare with an object: test its fields.");
  if (Array.isArray(value)) return `[${value.map(literal)}]`;
  return typeof value === "bigint" ? String(value) : JSON.stringify(value);
}

/** Quotes the values in the text of a filter: filter`len(tags) > ${count}`. */
export function filter({ raw }, ...values) {
  if (raw.some((part) => /["']/.test(part.replace(/"(\\.|[^"\\])*"|'(\\.|[^'\\])*'/g, "")))) throw new TypeError("A filter quotes its values itself.");
  return String.raw({ raw }, ...values.map(literal));
}

/** Quotes the name of a field that would read as a subtraction, also after the `-` of an order. */
const fieldText = (text) => text.replace(/^(-?)(\w+(?:-\w+)+)$/, '$1@["$2"]');

/** Returns the conditions of a filter on the value at `path`, which must all hold. */
function conditions(where, path = "@") {
  if (path === "@" && typeof where === "string") return [`(${where})`];
  if (Array.isArray(where) && path.endsWith("$id") && where.length < 2) throw new TypeError("An array is an id with several fields: use $in for a list.");
  if (Array.isArray(where)) return [path.endsWith("$id") ? [] : `len(${path}) == ${where.length}`, ...where.map((one, at) => conditions(one, `${path}[${at}]`))].flat();
  if (!isObject(where)) return [`${path} == ${literal(where)}`];
  if (path !== "@" && !Object.keys(where).length) throw new TypeError(`A filter has no condition on ${path}.`);
  const all = (one) => `(${conditions(one, path).join(" && ") || "!($id in [])"})`;
  return Object.entries(where).flatMap(([name, value]) => {
    // The text of a filter has no constant for an array, such as an id with several fields.
    if (name === "$in" && value?.some(Array.isArray)) return all({ $or: value });
    if (["$eq", "$ne"].includes(name) && Array.isArray(value)) return all(name === "$eq" ? value : { $not: value });
    if (Object.hasOwn(COMPARISONS, name)) return `${path} ${COMPARISONS[name]} ${literal(value)}`;
    if (Object.hasOwn(METHODS, name)) return `${path}.${METHODS[name]}(${literal(value)})`;
    if (name === "$and") return value.map(all);
    if (name === "$or") return `(${value.map(all).join(" || ") || "$id in []"})`;
    if (name === "$not") return `!${all(value)}`;
    if (name === "$id") return conditions(value, path === "@" ? name : `${path}.$id`);
    if (name.startsWith("$")) throw new TypeError(`A filter has no operator ${name}.`);
    return conditions(value, `${path}[${JSON.stringify(name)}]`);
  });
}

/** Returns the parameters of a query. Lists are joined by commas, and `asYouType` becomes `as_you_type`. */
function parameters({ where = {}, order = [], ...others } = {}) {
  const given = Object.entries({ ...others, order: [order].flat().map(fieldText), where: conditions(where).join(" && ") || undefined });
  const used = given.filter(([, value]) => value !== undefined && value !== false && !(Array.isArray(value) && !value.length));
  return used.map(([name, value]) => [name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), String(value)]);
}
