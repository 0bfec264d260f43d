// References as links with the titles of their targets, and the search for a target.
import { get } from "./api.js";
import { containing, documents, idJson, inferShape, pathOf } from "./collections.js";
import { h } from "./dom.js";
import { brief, keyText, line } from "./format.js";
import { address } from "./router.js";
import { fieldsOf, fromValue, textFields } from "./shape.js";

const BATCH = 50;
const SUGGESTIONS = 8;

/** The links that wait for a title, by collection and id. */
const waiting = new Map();

/** The title of a document, or "". */
export function titleOf(about, doc) {
  const name = textFields(about.shape ?? fromValue(doc)).find((name) => !about.targets.has(name) && doc?.[name]);
  return name ? line(doc[name], 80).trim() : "";
}

/** A link to a document. It shows the id until the title arrives; all links of one table share their requests. */
export function documentLink(about, id) {
  const key = keyText(id);
  const link = h("a", { href: address(["data", about.database, about.name, key]), title: `${about.name}/${key}` }, brief(key));
  if (typeof id === "object") return link;
  if (!waiting.has(about)) {
    waiting.set(about, new Map());
    queueMicrotask(() => loadTitles(about));
  }
  const links = waiting.get(about);
  links.set(key, [...(links.get(key) ?? []), link]);
  return link;
}

async function loadTitles(about) {
  const links = waiting.get(about);
  waiting.delete(about);
  for (const keys = [...links.keys()]; keys.length; ) {
    const where = `$id in [${keys.splice(0, BATCH).map((key) => idJson(about, key))}]`;
    // The user may lack the permission to read the targets.
    const { items = [] } = await get(documents(about, { where })).catch(() => ({}));
    for (const { id, doc } of items) {
      for (const link of links.get(keyText(id)) ?? []) link.textContent = titleOf(about, doc) || link.textContent;
    }
  }
}

/** Returns a few documents whose text matches, as `{id, label, note}`. */
export async function findTargets(about, text) {
  await inferShape(about);
  const query = text.trim() && (about.search ? { search: text, as_you_type: "" } : { where: containing(about, text) });
  const { items } = await get(documents(about, { ...query, limit: SUGGESTIONS }));
  return items.map(({ id, doc }) => ({ id, label: titleOf(about, doc) || keyText(id), note: brief(keyText(id)) }));
}

/** Links to the lists of the documents that refer to one. */
export async function sourceLinks(about, id) {
  const sources = about.id.startsWith("(") ? [] : about.sources.filter((source) => !source.about.internal);
  await Promise.all(sources.map((source) => inferShape(source.about)));
  return sources.map(({ field, about: source }) => {
    const isList = fieldsOf(source.shape).get(field)?.kind === "list";
    const where = pathOf(field) + (isList ? `.contains(${idJson(about, id)})` : ` == ${idJson(about, id)}`);
    const isAmbiguous = sources.some((other) => other.about === source && other.field !== field);
    return h("a", { href: address(["data", source.database, source.name], { where }) }, source.name, isAmbiguous && ` (${field})`);
  });
}
