// The template of a new document: from the schema, or discovered from validation errors.
import { post, target } from "./api.js";
import { blank } from "./shape.js";

const TRIES = 50;
/** Texts to try, in this order, for a field that parses its text. */
const SAMPLES = ["", "00000000-0000-0000-0000-000000000000", new Date().toJSON().replace(/\.\d+/, ""), new Date().toJSON().slice(0, 10), "0"];
const known = new Map();

/** Returns a new document of a collection. */
export async function template(about) {
  if (about.schema) return blank(about.shape);
  const needed = await neededFields(about.database, about.name);
  // Stored documents also show the fields that have defaults.
  return about.shape?.kind === "struct" ? { ...blank(about.shape), ...needed } : needed;
}

/**
 * Returns a document that the collection's type accepts, or a close one, by repeatedly fixing the server's validation
 * errors. Nothing is stored, since the second operation of each transaction is invalid.
 */
function neededFields(database, collection) {
  const key = target([database, collection]);
  if (!known.has(key)) known.set(key, discover(database, collection));
  return known.get(key);
}

async function discover(database, collection) {
  let found = {};
  for (let tries = 0; tries < TRIES; tries++) {
    const changes = [{ insert: collection, doc: found }, {}];
    const error = await post(target(["db", database, "transaction"]), changes).catch((error) => error);
    const fixed = error?.line === 1 ? fixField(found, steps(error.field), error.message) : undefined;
    if (fixed === undefined) break;
    found = fixed;
  }
  return found;
}

/** Adds the field that is missing, or gives one a value of the type that is expected. */
function fixField(found, path, detail) {
  const missing = /: missing field `(.+)`/.exec(detail)?.[1];
  if (missing) return put(found, [...path, missing], "");
  const expected = /: (?:invalid|unknown) .*expected (.*)/s.exec(detail)?.[1];
  const value = expected && valueOf(expected);
  const fixed = value === undefined ? undefined : put(found, path, value);
  if (fixed !== undefined) return fixed;
  const tried = SAMPLES.indexOf(path.reduce((parent, step) => parent?.[step], found));
  return tried < 0 ? undefined : put(found, path, SAMPLES[tried + 1]);
}

const steps = (path = "") => path.split(/[.[\]]+/).filter(Boolean);

/** A copy with `value` at the end of a path. `undefined` if that changes nothing. */
function put(found, [step, ...rest], value) {
  if (step === undefined) return JSON.stringify(found) === JSON.stringify(value) ? undefined : value;
  const inner = put(found?.[step], rest, value);
  if (inner === undefined) return undefined;
  return Array.isArray(found) ? found.with(step, inner) : { ...found, [step]: inner };
}

/** A sample value of the type that a serde error names as `expected`. */
function valueOf(expected) {
  if (/^[uif]\d|^usize|number|integer/.test(expected)) return 0;
  if (/^a bool/.test(expected)) return false;
  if (/^(a sequence|a set)/.test(expected)) return [];
  if (/^(a map|struct)/.test(expected)) return {};
  if (/^a.* string/.test(expected)) return "";
  const length = /^an? (?:array|tuple).*(?:length|size) (\d+)/.exec(expected)?.[1];
  return length ? Array(Number(length)).fill("") : /`(.+?)`/.exec(expected)?.[1];
}
