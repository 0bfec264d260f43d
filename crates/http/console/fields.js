// The template of a new document: from the JSON Schema, or else the server's example of the collection's type.
import { get, target } from "./api.js";
import { blank, isObject } from "./shape.js";

/** Returns a new document of a collection. */
export async function template(about) {
  if (about.schema) return blank(about.shape);
  const required = await get(target(["db", about.database, "example", about.name]));
  // Stored documents also show the fields that have defaults.
  return about.shape?.kind === "struct" && isObject(required) ? { ...blank(about.shape), ...required } : required;
}
