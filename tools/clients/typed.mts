// Uses the typed paths of `examples/library`, and prints each exchange for `validate.py`. `.ci/clients` compiles and runs it.
//
//   node typed.mjs URL TOKEN

import createClient from "openapi-fetch";
import type { components, paths } from "./library.js";

declare const process: { argv: string[] };

function expect<T>(found: T, wanted: NoInfer<T>) {
  const [left, right] = [JSON.stringify(found), JSON.stringify(wanted)];
  if (left !== right) throw new Error(`expected ${right}, found ${left}`);
}

const client = createClient<paths>({ baseUrl: process.argv[2], headers: { Authorization: `Bearer ${process.argv[3]}` } });
let sent = "";
client.use({
  async onRequest({ request }) {
    sent = await request.clone().text();
  },
  async onResponse({ schemaPath: path, request: { method }, response }) {
    console.log(JSON.stringify({ path, method, sent, status: response.status, received: await response.clone().text() }));
  },
});

const BOOKS = "/db/{database}/docs/books";
const BOOK = "/db/{database}/docs/books/{id}";
const path = { database: "library" };

const author = (await client.POST("/db/{database}/docs/authors", { params: { path }, body: { name: "Basho" } })).data!.id;
const { id } = (await client.POST(BOOKS, { params: { path }, body: { title: "Haiku", author, genre: "Novel" } })).data!;
const params = { path: { ...path, id: String(id) } };
await client.PUT(BOOK, { params, body: { title: "Haiku", author, genre: "Poetry", ratings: { ada: 4, ben: 1 } } });

const borrow = () => client.POST("/call/borrow", { body: { book: Number(id), reader: "ada" } });
const { since } = (await borrow()).data!;
expect((await borrow()).error?.error, "Lent");

await client.PATCH(BOOK, { params, body: { loan: { reader: "cy" }, ratings: { ben: null }, $increment: { "ratings.ada": 1 } } });
const book = (await client.GET(BOOK, { params })).data!;
expect(book, { title: "Haiku", author, genre: "Poetry", loan: { reader: "cy", since }, ratings: { ada: 5 } });

const poetry = { path, query: { where: 'genre == "Poetry"' } };
expect((await client.PATCH(BOOKS, { params: poetry, body: { loan: null } })).data?.matched, 1);
expect((await client.GET(BOOKS, { params: poetry })).data?.items.map((item) => item.doc), [{ ...book, loan: null }]);
await client.DELETE(BOOK, { params });
expect((await client.GET(BOOK, { params })).error?.status, 404);

// The compiler fails unless it refuses each of these lines.
export async function mistakes() {
  // @ts-expect-error: a misspelt field
  await client.POST(BOOKS, { params: { path }, body: { titel: "Haiku", author, genre: "Novel" } });
  // @ts-expect-error: a misspelt optional field
  const input: components["schemas"]["BookInput"] = { title: "Haiku", author, genre: "Novel", rating: {} };
  // @ts-expect-error: an unknown variant
  await client.PUT(BOOK, { params, body: { ...input, genre: "Drama" } });
  // @ts-expect-error: a misspelt field of a patch, which openapi-fetch accepts without `satisfies`
  await client.PATCH(BOOK, { params, body: { loan: { raeder: "cy" } } satisfies components["schemas"]["BookPatch"] });
  // @ts-expect-error: the removal of a required field
  await client.PATCH(BOOK, { params, body: { title: null } });
  // @ts-expect-error: a misspelt field of a request
  await client.POST("/call/borrow", { body: { bok: 1, reader: "ada" } });
  // @ts-expect-error: a misspelt field of a result
  (await client.GET(BOOKS, { params: poetry })).data?.items[0].doc?.titel;
}
