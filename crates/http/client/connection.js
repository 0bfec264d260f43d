// The client of BonsaiDb's JSON API. A server offers it as /api/client.js, and its types as /api/client.d.ts.
// This part has requests, their retries and their errors.

const RETRIED_STATUSES = [0, 408, 502, 503, 504];
/** A server forgets an idempotency key after 15 minutes. */
const RETRY_MS_MAX = 10 * 60_000;

/** An error response (RFC 9457). Without a response, its status is 0. */
export class Problem extends Error {
  constructor({ status, detail = `The server responded with status ${status}.`, type = "", ...rest }) {
    super(detail);
    Object.assign(this, rest, { name: "Problem", status, kind: type.replace("urn:bonsaidb:", "") });
  }
}

/** Builds a request target from path segments and a query. */
export function target(names, query = "") {
  query = new URLSearchParams(query);
  if (names.some((name) => name == null)) throw new TypeError("An id or a name is missing.");
  // Browsers and proxies normalize such path segments.
  if (/^\.{0,2}$|[/\\]/.test(names.at(-1))) {
    query.set("name", names.at(-1));
    names = [...names.slice(0, -1), "-"];
  }
  if (names.some((name) => /^\.\.?$/.test(name))) throw new TypeError("A browser cannot request a path with `.` or `..`.");
  return names.map((name) => `/${encodeURIComponent(name)}`).join("") + (query.size ? `?${query}` : "");
}

const randomKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
const backoff = (failures) => Math.min(200 * 2 ** failures, 4000) * (0.5 + Math.random() / 2);
const sleep = (ms) => new Promise((wake) => setTimeout(wake, ms));

/** The way to one server. A page of that server logs in by a cookie, and any other by a token. */
export class Connection {
  #token;
  #socket = new LiveSocket(this);
  #listeners = new Set();
  #tabs;
  /** The number of logins and logouts. A request does not outlast one. */
  #logins = 0;
  #lastWrite = Promise.resolve();

  constructor({ url, token, retryMs = 30_000, parse = JSON.parse } = {}) {
    const isServed = /^https?:.*\/api\/client\.js$/.test(import.meta.url);
    url ??= isServed ? import.meta.url.replace(/\/api\/client\.js$/, "") : "";
    this.api = new URL(`${String(url).replace(/\/$/, "")}/api`, globalThis.location?.href).href;
    this.usesCookie = !token && new URL(this.api).origin === globalThis.location?.origin;
    Object.assign(this, { parse, retryMs: Math.min(retryMs, RETRY_MS_MAX) });
    this.#token = token;
    if (!token && globalThis.document) {
      if (!this.usesCookie) this.#token = localStorage.getItem(this.api);
      this.#tabs = new BroadcastChannel(this.api);
      this.#tabs.onmessage = ({ data }) => this.#adopt(data);
    }
  }

  get token() {
    return this.#token;
  }

  /** Tells the live queries and the other tabs of a login or a logout. */
  loginChanged(token) {
    if (this.#tabs && !this.usesCookie) token ? localStorage.setItem(this.api, token) : localStorage.removeItem(this.api);
    this.#tabs?.postMessage(token);
    this.#adopt(token);
  }

  #adopt(token) {
    this.#token = token;
    this.#logins++;
    this.#socket.restart();
    for (const listener of this.#listeners) queueMicrotask(listener);
  }

  onLogin(listener) {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Sends a request. It retries a `GET`, and one with an idempotency key. `read` runs within each attempt. */
  async request(method, to, { retry, read = (response) => response, ...options } = {}) {
    retry ??= method === "GET" || "idempotency-key" in (options.headers ?? {});
    const [deadline, logins] = [Date.now() + this.retryMs, this.#logins];
    for (let failures = 0; ; failures++) {
      try {
        return await this.#attempt(method, to, options, read);
      } catch (problem) {
        if (!retry || !RETRIED_STATUSES.includes(problem.status) || Date.now() >= deadline) throw problem;
        await sleep(backoff(failures));
        // The device may have slept, or another user may have logged in.
        if (Date.now() >= deadline || logins !== this.#logins) throw problem;
      }
    }
  }

  async #attempt(method, to, { headers, ...options }, read) {
    const token = this.#token;
    headers = new Headers({ ...headers, ...(token && { authorization: `Bearer ${token}` }) });
    let response;
    try {
      response = await fetch(this.api + to, { ...options, method, headers });
      if (response.ok) return await read(response);
    } catch (cause) {
      if (options.signal?.aborted) throw cause;
      const advice = this.usesCookie ? "Is it running?" : "Is it running, and does it allow this origin?";
      throw new Problem({ status: 0, type: "unreachable", detail: `The server does not respond. ${advice}`, cause });
    }
    // The body may come from a proxy.
    const problem = new Problem({ ...(await response.json().catch(() => {})), status: response.status });
    if (problem.status === 401 && token && (await this.#hasEnded(token)) && token === this.#token) this.loginChanged();
    throw problem;
  }

  /** Tells an ended session from a wrong password. */
  #hasEnded(token) {
    return fetch(`${this.api}/login`, { headers: { authorization: `Bearer ${token}` } }).then(({ status }) => status === 401, () => false);
  }

  /** Sends JSON, a form or a file, and returns the parsed response. */
  async send(method, to, value, options) {
    const isRaw = value === undefined || value instanceof FormData || value instanceof Blob;
    const headers = { ...(!isRaw && { "content-type": "application/json" }), ...options?.headers };
    const text = await this.request(method, to, { ...options, headers, body: isRaw ? value : JSON.stringify(value), read: (response) => response.text() });
    return text ? this.parse(text) : undefined;
  }

  /** Sends a transaction, which takes effect once however often it is retried. It waits for the earlier ones, whose retries would undo it. */
  write(method, to, value, { rev, signal } = {}) {
    const headers = { "idempotency-key": randomKey(), ...(rev && { "if-match": `"${rev}"` }) };
    const [logins, copy] = [this.#logins, value instanceof FormData ? value : value && JSON.parse(JSON.stringify(value))];
    const cancel = () => Promise.reject(new Problem({ status: 401, type: "invalid-credentials", detail: "The login has changed before this write was sent." }));
    const send = () => (logins === this.#logins ? this.send(method, to, copy, { signal, headers }) : cancel());
    return (this.#lastWrite = this.#lastWrite.then(send, send));
  }

  /** Calls `show` with each result of a target. Returns the function that stops this. */
  live(to, show, options) {
    return this.#socket.open(to, show, options);
  }
}
