// The client of the JSON API.
import { parse } from "./json.js";

/** The base URL of the API. */
export const API = new URL("../api", location.href.split("#")[0]).href;

/** An error response (RFC 9457). */
class Problem extends Error {
  constructor(status, { detail, type = "", ...rest }) {
    super(detail || `The server responded with status ${status}.`);
    Object.assign(this, rest, { status, kind: type.replace("urn:bonsaidb:", "") });
  }
}

/** Builds a request target from path segments and a query. */
export function target(names, query = "") {
  query = new URLSearchParams(query);
  // Browsers and proxies normalize such path segments.
  if (/^\.{0,2}$|[/\\]/.test(names.at(-1))) {
    query.set("name", names.at(-1));
    names = [...names.slice(0, -1), "-"];
  }
  const text = query.toString();
  return names.map((name) => `/${encodeURIComponent(name)}`).join("") + (text && `?${text}`);
}

let logIn;

/** Registers the callback for a request that needs a login. The callback returns whether the user logged in. */
export function onLoginNeeded(callback) {
  logIn = callback;
}

/** Sends a request. Returns the response text, and the revision of a document. */
export async function send(method, to, { body, headers, signal } = {}) {
  let response;
  try {
    response = await fetch(API + to, { method, body, headers, signal });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Problem(0, { detail: "The server does not respond. Is it running?" });
  }
  if (response.status === 401 && !to.startsWith("/login") && (await logIn())) {
    return send(method, to, { body, headers, signal });
  }
  const text = await response.text();
  if (!response.ok) throw new Problem(response.status, asProblem(text));
  return { text, revision: response.headers.get("etag")?.replace(/^W\/|"/g, "") };
}

/** Parses an error body, which may not be JSON if it comes from a proxy. */
function asProblem(text) {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Sends a GET, and returns the parsed response. */
export async function get(to, signal) {
  return parse((await send("GET", to, { signal })).text);
}

/** Sends a value, and returns the parsed response. */
export async function post(to, value, method = "POST") {
  const headers = { "content-type": "application/json" };
  return parse((await send(method, to, { headers, body: JSON.stringify(value) })).text);
}

/**
 * Calls `take` with each server-sent event, and `report` with the connection state. Returns a function that stops it.
 *
 * A hidden tab closes its stream, since browsers limit the connections per host.
 */
export function follow(to, take, report = () => {}) {
  let stream;
  let last = "";
  const open = () => {
    stream = new EventSource(API + (typeof to === "function" ? to(last) : to));
    stream.onopen = () => report("live");
    stream.onerror = () => report(stream.readyState === EventSource.CLOSED ? "off" : "lost");
    stream.onmessage = (event) => {
      last = event.lastEventId;
      take(parse(event.data));
    };
    stream.addEventListener("problem", (event) => report("off", new Problem(0, asProblem(event.data))));
  };
  const onVisibilityChange = () => {
    stream?.close();
    if (!document.hidden) open();
  };
  document.addEventListener("visibilitychange", onVisibilityChange);
  onVisibilityChange();
  return () => {
    document.removeEventListener("visibilitychange", onVisibilityChange);
    stream?.close();
  };
}
