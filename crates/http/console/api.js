// Requests to the server, whose API is beside the console.
import { parse } from "./json.js";

/** Where the API is. */
export const API = new URL("../api", location.href.split("#")[0]).href;

/** What the server refuses, and why. */
class Problem extends Error {
  constructor(status, { detail, type = "", ...rest }) {
    super(detail || `The server answers with status ${status}.`);
    Object.assign(this, rest, { status, kind: type.replace("urn:bonsaidb:", "") });
  }
}

/** The target of names and a query. */
export function target(names, query = "") {
  query = new URLSearchParams(query);
  // Browsers and proxies change such names in a path.
  if (/^\.{0,2}$|[/\\]/.test(names.at(-1))) {
    query.set("name", names.at(-1));
    names = [...names.slice(0, -1), "-"];
  }
  const text = query.toString();
  return names.map((name) => `/${encodeURIComponent(name)}`).join("") + (text && `?${text}`);
}

let logIn;

/** Has `ask` called when a request needs a login. It returns whether there is one now. */
export function onLoginNeeded(ask) {
  logIn = ask;
}

/** Sends a request. Returns the text of the answer, and the revision of a document. */
export async function send(method, to, { body, headers, signal } = {}) {
  let response;
  try {
    response = await fetch(API + to, { method, body, headers, signal });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Problem(0, { detail: "The server does not answer. Is it running?" });
  }
  if (response.status === 401 && !to.startsWith("/login") && (await logIn())) {
    return send(method, to, { body, headers, signal });
  }
  const text = await response.text();
  if (!response.ok) throw new Problem(response.status, asProblem(text));
  return { text, revision: response.headers.get("etag")?.replace(/^W\/|"/g, "") };
}

/** Something before the server may answer with another text. */
function asProblem(text) {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Returns the answer to a GET. */
export async function get(to, signal) {
  return parse((await send("GET", to, { signal })).text);
}

/** Sends a value, and returns the answer. */
export async function post(to, value, method = "POST") {
  const headers = { "content-type": "application/json" };
  return parse((await send(method, to, { headers, body: JSON.stringify(value) })).text);
}

/**
 * Calls `take` with what a stream tells, until the function is called that this returns. `tell` hears whether it is connected.
 *
 * A hidden tab has no stream: browsers allow few, and it shows nothing.
 */
export function follow(to, take, tell = () => {}) {
  let stream;
  let last = "";
  const open = () => {
    stream = new EventSource(API + (typeof to === "function" ? to(last) : to));
    stream.onopen = () => tell("live");
    stream.onerror = () => tell(stream.readyState === EventSource.CLOSED ? "off" : "lost");
    stream.onmessage = (event) => {
      last = event.lastEventId;
      take(parse(event.data));
    };
    stream.addEventListener("problem", (event) => tell("off", new Problem(0, asProblem(event.data))));
  };
  const turn = () => {
    stream?.close();
    if (!document.hidden) open();
  };
  document.addEventListener("visibilitychange", turn);
  turn();
  return () => {
    document.removeEventListener("visibilitychange", turn);
    stream?.close();
  };
}
