// The client, as a page uses it. `tsc` checks this file against the types of the recipe site, and Chromium runs it.
import { connect, filter, Problem, type Item, type Databases } from "./client.js";

function equal(found: unknown, expected: unknown) {
  if (JSON.stringify(found) !== JSON.stringify(expected)) throw new Error(`${JSON.stringify(found)} is not ${JSON.stringify(expected)}`);
}

const refusal = (request: Promise<unknown>) => request.then(() => "none", (problem) => (problem instanceof Problem ? [problem.status, problem.field] : problem.name));
const titles = (page: { items: Array<Item<Databases["recipes"]["recipes"]>> }) => page.items.map(({ doc }) => doc.title);

async function until(condition: () => unknown) {
  for (let left = 1000; !condition(); await new Promise((wake) => setTimeout(wake, 20))) if (!left--) throw new Error(`never: ${condition}`);
}

/** Loses the response of each first attempt, after the server has applied it. */
function loseResponses() {
  const [real, seen] = [fetch, new Set<string | null>([null])];
  globalThis.fetch = async (request, options) => {
    const [response, key] = [await real(request, options), new Headers(options?.headers).get("idempotency-key")];
    if (seen.has(key)) return response;
    seen.add(key);
    throw new TypeError("lost");
  };
}

export async function run(username: string, url?: string) {
  const db = connect("recipes", { url });
  const [recipes, comments] = [db.collection("recipes"), db.collection("comments")];
  let shown: string[] | undefined;
  const stop = recipes.watch({ order: "title" }, (page) => (shown = titles(page)));
  await until(() => shown);
  equal(await refusal(db.signUp({ username, password: "short" })), [422, "password"]);
  const author = (await db.signUp({ username, password: "a tree in a pot" }))!.id;
  loseResponses();

  const odd = 'b" || public \\ \n \u0001 😀';
  const photo = new File([await new OffscreenCanvas(300, 150).getContext("2d")!.canvas.convertToBlob()], 'é "1".png');
  const recipe = (title: string) => ({ title, text: "peas", public: false, author });
  const first = await recipes.add(recipe("a"), { files: [photo] });
  equal(first.doc.home, null);
  await db.transaction([odd, "c"].map((title) => ({ insert: "recipes", doc: recipe(title) })));
  equal(await refusal(recipes.add(recipe("d"), { files: [new File(["<p>"], "d.png")] })), [422, "file"]);
  await until(() => shown!.join() === `a,${odd},c`);
  const image = Object.assign(new Image(), { src: await recipes.fileUrl(first.id, photo.name, { thumbnail: 128 }) });
  await image.decode();
  equal([image.width, (await recipes.files(first.id)).length], [128, 1]);

  equal(titles(await recipes.list({ where: { title: odd, home: null } })), [odd]);
  equal(await recipes.count({ where: filter`title != ${odd}` }), 2);
  equal(await recipes.count({ where: { $or: [{ title: { $in: ["a"] } }, { title: { $gt: "b", $startsWith: "c" } }], author: { name: username } } }), 2);
  equal([await recipes.count({ where: { $or: [] } }), await recipes.count({ where: { $and: [{}], $not: { $id: first.id } } })], [0, 2]);
  equal(await refusal(recipes.list({ where: { title: undefined } })), "TypeError");
  equal([await refusal(recipes.list({ where: { title: {} } })), await refusal((async () => filter`title == "${odd}"`)())], ["TypeError", "TypeError"]);
  const all = [];
  for await (const { doc } of recipes.iterate({ order: "-title", limit: 1, skip: 1 })) all.push(doc.title);
  equal(all, [odd, "a"]);
  await comments.add({ text: "fine", recipe: first.id, author });
  const { included } = (await recipes.list({ include: ["author", "referrers(comments, recipe)"] })).items[0];
  equal([included.author?.doc.name, included.comments.map(({ doc }) => doc.text)], [username, ["fine"]]);

  await Promise.all([1, 2, 3].map(() => recipes.modify(first.id, (doc) => (doc.text += "!"))));
  // The retry of the first must not overtake the second.
  const working = fetch;
  globalThis.fetch = () => ((globalThis.fetch = working), Promise.reject(new TypeError("unsent")));
  const [, renamed] = await Promise.all(["y", "z"].map((title) => recipes.update(first.id, { title })));
  equal(renamed.doc.text, "peas!!!");
  await until(() => shown!.join() === `${odd},c,z`);
  equal(await refusal(recipes.delete(first.id, { rev: first.rev })), [412, null]);
  await recipes.delete(first.id, { rev: renamed.rev });
  equal(await recipes.get(first.id), null);

  equal(await refusal(db.deleteAccount("a wrong one")), [401, null]);
  equal((await db.user())?.id, author);
  await db.logOut();
  await until(() => shown!.length === 0);
  stop();
  return "passed";
}

export function mistakes(db = connect("recipes"), recipes = db.collection("recipes")) {
  // @ts-expect-error
  db.collection("recipe");
  // @ts-expect-error
  recipes.list({ where: { titel: "a" } });
  // @ts-expect-error
  recipes.list({ where: { author: { name: 7 } } });
  // @ts-expect-error
  recipes.list({ order: "-titel" });
  // @ts-expect-error
  recipes.list({ include: ["title"] });
  // @ts-expect-error
  recipes.add({ title: "a" });
  // @ts-expect-error
  recipes.update("id", { public: "yes" });
}

/** Opens three live lists. Returns their lengths, which stay current. */
export function watchThree() {
  const [recipes, lengths] = [connect("recipes").collection("recipes"), [-1, -1, -1]];
  [{}, { search: "peas" }, { where: { public: false } }].forEach((query, at) => recipes.watch(query, ({ items }) => (lengths[at] = items.length)));
  return lengths;
}
