// The client of the JSON API.
import { parse } from "./json.js";

/** The base URL of the API. */
export const API = new URL("api", location.href.split("#")[0]).href;

export const VIEWER_KEY = "bonsaidb-view-as";
/** The user as whom this tab reads databases, if that is not the one who logged in. */
export const VIEWER = sessionStorage.getItem(VIEWER_KEY);

/** The URL of a request target. */
export function url(to) {
  const whole = new URL(API + to);
  if (VIEWER && to.startsWith("/db/")) whole.searchParams.set("as_user", VIEWER);
  return whole.href;
}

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
  if (names.some((name) => /^\.\.?$/.test(name))) throw new Error("A browser cannot request a path with `.` or `..`.");
  const text = query.toString();
  return names.map((name) => `/${encodeURIComponent(name)}`).join("") + (text && `?${text}`);
}

let logIn;

/** Registers the callback for a request that needs a login. The callback returns whether the user logged in. */
export function onLoginNeeded(callback) {
  logIn = callback;
}

/** Sends a request. Returns the response if it is a success. */
export async function request(method, to, { body, headers, signal } = {}) {
  if (VIEWER && method !== "GET" && !to.startsWith("/login")) throw new Error(`Nothing can be changed while you view as ${VIEWER}.`);
  let response;
  try {
    response = await fetch(url(to), { method, body, headers, signal });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Problem(0, { detail: "The server does not respond. Is it running?" });
  }
  if (response.status === 401 && !to.startsWith("/login") && (await logIn())) {
    return request(method, to, { body, headers, signal });
  }
  if (!response.ok) throw new Problem(response.status, asProblem(await response.text()));
  return response;
}

/** Sends a request. Returns the response text, and the revision of a document. */
export async function send(method, to, options) {
  const response = await request(method, to, options);
  return { text: await response.text(), revision: response.headers.get("etag")?.replace(/^W\/|"/g, "") };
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
export async function get(to, signal, headers) {
  return parse((await send("GET", to, { signal, headers })).text);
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
    stream = new EventSource(url(typeof to === "function" ? to(last) : to));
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
