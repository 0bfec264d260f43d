// The documents of one collection, and their attachments.

const MODIFY_ATTEMPTS_MAX = 16;

const toPage = ({ next, ...page }) => ({ ...page, after: new URLSearchParams(next).get("after") ?? undefined });

/** Returns the text of an id. One with several fields is JSON. */
const idText = (id) => (typeof id === "object" && id ? JSON.stringify(id) : id);

/** Returns the merge patch (RFC 7396) from one value to another, or `undefined` if they are equal. */
function difference(before, after) {
  if (JSON.stringify(before) === JSON.stringify(after)) return undefined;
  if (!isObject(before) || !isObject(after)) return after ?? null;
  return Object.fromEntries(Object.keys({ ...before, ...after }).map((name) => [name, difference(before[name], after[name])]));
}

/** Refuses to write back an integer that parsing may have rounded. */
function refuseRounded(name, value) {
  if (Number.isInteger(value) && !Number.isSafeInteger(value)) throw new RangeError(`\`${name}\` is beyond 2^53, and may be rounded: use \`update\`.`);
  return value;
}

class Collection {
  #connection;
  #path;
  #fileUrls = new Map();

  constructor(connection, database, name) {
    this.#connection = connection;
    this.#path = ["db", database, "docs", name];
    connection.onLogin(() => this.#fileUrls.clear());
  }

  #all(query) {
    return target(this.#path, parameters(query));
  }

  #one(id, rest = [], query = {}) {
    return target([...this.#path, idText(id), ...rest], parameters(query));
  }

  async get(id, options) {
    const read = async (response) => ({ id, rev: response.headers.get("etag").replace(/^W\/|"/g, ""), doc: this.#connection.parse(await response.text()) });
    return this.#connection.request("GET", this.#one(id), { ...options, read }).catch((problem) => (problem.kind === "document-not-found" ? null : Promise.reject(problem)));
  }

  async list(query, options) {
    return toPage(await this.#connection.send("GET", this.#all(query), undefined, options));
  }

  async *iterate(query) {
    for (let page; !page || page.after; yield* page.items) page = await this.list({ ...query, ...(page && { after: page.after, skip: undefined }) });
  }

  async count(query) {
    return this.#connection.send("GET", this.#all({ ...query, count: true }));
  }

  watch(query, show, options) {
    return this.#connection.live(this.#all(query), (page) => show(toPage(page)), options);
  }

  watchOne(id, show, { include, ...options } = {}) {
    return this.watch({ where: { $id: id }, include }, ({ items }) => show(items[0] ?? null), options);
  }

  async add(doc, { files = [], ...options } = {}) {
    const form = new FormData();
    form.set("doc", JSON.stringify(doc));
    for (const file of files) if (file) form.append("file", file);
    return this.#write("POST", this.#all(), form.has("file") ? form : doc, options);
  }

  async put(id, doc, options) {
    return this.#write("PUT", this.#one(id), doc, options);
  }

  async update(id, patch, options) {
    const quoted = (paths) => Object.fromEntries(Object.entries(paths).map(([path, value]) => [fieldText(path), value]));
    const entries = Object.entries(patch).map(([name, value]) => [name, /^\$(set|increment|push|remove|compute)$/.test(name) ? quoted(value) : value]);
    return this.#write("PATCH", this.#one(id), Object.fromEntries(entries), options);
  }

  async modify(id, change) {
    for (let attempt = 1; ; attempt++) {
      const item = await this.get(id);
      if (!item) throw new Problem({ status: 404, type: "document-not-found", detail: `There is no document ${idText(id)}.` });
      const doc = structuredClone(item.doc);
      await change(doc);
      const patch = difference(item.doc, doc);
      if (JSON.stringify(patch, refuseRounded) === undefined) return item;
      try {
        return await this.update(id, patch, { rev: item.rev });
      } catch (problem) {
        if (problem.status !== 412 || attempt === MODIFY_ATTEMPTS_MAX) throw problem;
        await sleep(backoff(attempt - 4));
      }
    }
  }

  async delete(id, options) {
    await this.#connection.write("DELETE", this.#one(id), undefined, options);
  }

  async #write(...request) {
    const written = await this.#connection.write(...request);
    // Another write has come between, or the user may not read it.
    return "doc" in written ? written : { ...written, ...(await this.get(written.id, { retry: false }).catch(() => {})) };
  }

  async files(id) {
    return this.#connection.send("GET", this.#one(id, ["files"]));
  }

  watchFiles(id, show, options) {
    return this.#connection.live(this.#one(id, ["files"]), show, options);
  }

  async upload(id, file, { name = file.name, signal } = {}) {
    return this.#connection.send("PUT", this.#one(id, ["files", name]), file, { signal, retry: true });
  }

  async deleteFile(id, name) {
    await this.#connection.send("DELETE", this.#one(id, ["files", name]));
  }

  async fileUrl(id, name, query) {
    const to = this.#one(id, ["files", name], query);
    if (!this.#connection.token) return this.#connection.api + to;
    // An element cannot send a token, so it gets a copy, one for each version.
    const [etag, blob] = await this.#connection.request("GET", to, { read: async (response) => [response.headers.get("etag"), await response.blob()] });
    if (!this.#fileUrls.has(etag + to)) this.#fileUrls.set(etag + to, URL.createObjectURL(blob));
    return this.#fileUrls.get(etag + to);
  }
}
