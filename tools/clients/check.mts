// Uses openapi-fetch with the types that openapi-typescript has generated in `generated.d.ts`. `.ci/clients` compiles and runs it.
//
//   node check.mjs URL

import createClient from "openapi-fetch";
import type { operations, paths } from "./generated.js";

declare const process: { argv: string[] };

function expect(found: unknown, wanted: unknown) {
  const [left, right] = [JSON.stringify(found), JSON.stringify(wanted)];
  if (left !== right) throw new Error(`expected ${right}, found ${left}`);
}

// The type of `data` is the union of all media types. Streams are strings, and no request here asks for one.
function body<Data>(status: number, result: { data?: Data; error?: unknown; response: Response }) {
  expect([result.response.status, result.error], [status, undefined]);
  return result.data as Exclude<Data, string>;
}

const baseUrl = process.argv[2];
const credentials = { username: "ada", password: "correct horse" };
const login = body(200, await createClient<paths>({ baseUrl }).POST("/login", { body: credentials }));
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${login.token}` } });

const NOTES = "/db/{database}/docs/{collection}";
const NOTE = "/db/{database}/docs/{collection}/{id}";
const path = { database: "typescript", collection: "notes" };
const note = (id: unknown) => ({ path: { ...path, id: String(id) } });

async function list(query: operations["get-db-database-docs-collection"]["parameters"]["query"]) {
  const page = body(200, await client.GET(NOTES, { params: { path, query } }));
  if (typeof page !== "object" || !("items" in page)) throw new Error(`expected a page, found ${page}`);
  return page;
}

const ids = [];
for (let number = 0; number < 5; number++) {
  ids.push(body(201, await client.POST(NOTES, { params: { path }, body: { text: `Note ${number}`, color: "green" } })).id);
}

// The second replacement has a stale revision.
const red = { text: "Prune it", color: "red" };
const tag = (await client.GET(NOTE, { params: note(ids[0]) })).response.headers.get("ETag") ?? "";
const conditional = { ...note(ids[0]), header: { "If-Match": tag } };
expect(body(200, await client.PUT(NOTE, { params: conditional, body: red })).rev.slice(0, 2), "1-");
const { error } = await client.PUT(NOTE, { params: conditional, body: { text: "Lost" } });
expect([error?.status, error?.type], [412, "urn:bonsaidb:document-conflict"]);
expect(body(200, await client.GET(NOTE, { params: note(ids[0]) })), red);

const pages = [];
let after: string | undefined;
do {
  const page = await list({ limit: 2, desc: false, after });
  pages.push(page.items.map((item) => item.id));
  after = page.after;
} while (after && pages.length < 5);
expect(pages, [ids.slice(0, 2), ids.slice(2, 4), ids.slice(4)]);
expect((await list({ where: 'color == "red"' })).items.map((item) => item.doc), [red]);
const hits = (await list({ search: "4", snippets: 5 })).items;
expect(hits.map((hit) => hit.snippets?.map(({ text, matches }) => text.slice(matches[0].start, matches[0].end))), [["4"]]);

// A reduced value can be any JSON, so the answer of a view has no type.
const VIEW = "/db/{database}/views/{collection}/{view}";
const view = { ...path, view: "by-color" };
const entries = body(200, await client.GET(VIEW, { params: { path: view, query: { key: "red", docs: true } } }));
expect((entries as { items: { doc: unknown }[] }).items.map((item) => item.doc), [red]);
const groups = body(200, await client.GET(VIEW, { params: { path: view, query: { group: true } } }));
expect(groups, [{ key: "green", value: 4 }, { key: "red", value: 1 }]);

const where = 'color == "green"';
expect((await list({ where, order: "-text", fields: "text", limit: 1 })).items.map((item) => item.fields), [{ text: "Note 4" }]);
const plan = body(200, await client.GET(NOTES, { params: { path, query: { where, explain: true } } }));
expect(typeof plan === "object" && "steps" in plan && plan.indexes, ["by-color"]);
expect(body(200, await client.PATCH(NOTES, { params: { path, query: { where, limit: 1 } }, body: { color: "red" } })).matched, 1);
expect(body(200, await client.DELETE(NOTES, { params: { path, query: { where } } })).matched, 3);
expect(body(200, await client.GET(NOTES, { params: { path, query: { group: "color" } } })), [{ key: { color: "red" }, value: { count: 2 } }]);

const task = body(202, await client.POST("/tasks", { body: { name: "verify" } }));
const tasks = body(200, await client.GET("/tasks"));
expect(tasks.filter(({ id }) => id === task.id).map(({ name }) => name), ["verify"]);

const actions = body(200, await client.GET("/groups")).map(({ name, statements }) => [name, statements[0].actions]);
expect(actions.sort(), [["administrators", "all"], ["readers", ["Database.Document.Get"]]]);

// As numbers of JavaScript, these two ids are equal.
const large = ["9007199254740992", "9007199254740993"];
for (const id of large) {
  expect(String(body(200, await client.PUT(NOTE, { params: note(id), body: { text: id } })).id), id);
}
const listed = (await list({ from: large[0] })).items;
expect(listed.map((item) => String(item.id)), large);
body(204, await client.DELETE(NOTE, { params: note(listed[1].id) }));
expect((await list({ from: large[0] })).items.map((item) => item.doc), [{ text: large[0], color: "" }]);

console.log("the TypeScript client has all operations, and works");
