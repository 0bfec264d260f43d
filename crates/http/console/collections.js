// The descriptions of collections, with their shapes and foreign keys.
import { get, target } from "./api.js";
import { fieldsOf, fromSchema, fromValue, textFields } from "./shape.js";

/** Describes a database, with its internal collections last. Counting the documents can be slow. */
export async function describe(database, isCounted = false) {
  const description = await get(target(["db", database], isCounted ? "" : "brief"));
  const { collections } = description;
  collections.sort((a, b) => Boolean(a.internal) - Boolean(b.internal));
  const sibling = (wanted) => collections.find(({ name }) => name === wanted || `private.${name}` === wanted);
  for (const about of collections) Object.assign(about, undescribed(database), { sibling, shape: about.schema && fromSchema(about.schema) });
  for (const about of collections) {
    // The schema also knows unchecked references, and only the foreign keys know plain ids.
    const typed = [...fieldsOf(about.shape)].map(([field, shape]) => [field, shape.refersTo ?? (shape.kind === "list" && shape.item().refersTo)]);
    for (const [field, collection] of new Map([...typed, ...(about.foreign_keys ?? []).map((key) => [key.field, key.collection])])) {
      const other = sibling(collection);
      if (!other) continue;
      about.targets.set(field, other);
      other.sources.push({ field, about });
    }
  }
  return description;
}

/** `targets` has the collection that each field refers to, and `sources` the fields that refer to this one. `sibling` finds a collection by name. */
export const undescribed = (database) => ({ database, targets: new Map(), sources: [], sibling: () => undefined });

/** The request target of a collection's documents, or of what `names` names below them. */
export const documents = (about, query, ...names) => target(["db", about.database, "docs", about.name, ...names], query);

/** Gives a collection without a schema the shape of its first document, if there is one. */
export async function inferShape(about) {
  if (about.shape) return;
  const page = await get(documents(about, { limit: 1 })).catch(() => undefined);
  if (page?.items[0]?.doc) about.shape = fromValue(page.items[0].doc);
}

/** The fields that a search without an index reads. Without a schema, any text but the title may be an enum. */
export const searchedFields = (about) => textFields(about.shape).filter((name) => !about.targets.has(name)).slice(0, about.schema ? 4 : 1);

/** The filter of such a search. */
export const containing = (about, text) =>
  searchedFields(about).map((name) => `lower(${pathOf(name)}).contains(${JSON.stringify(text.trim().toLowerCase())})`).join(" || ") || "false";

/** The path of a top-level field in a filter or an order. */
export const pathOf = (field) => (/^(?!(true|false|null)$)[a-z_]\w*$/i.test(field) ? field : `@[${JSON.stringify(field)}]`);

/** An id of one field as JSON, which is also its form in a filter. */
export const idJson = (about, id) => (/^[ui]\d+$/.test(about.id) && /^-?(0|[1-9]\d*)$/.test(id) ? String(id) : JSON.stringify(id));
