// The console's use of the client: it asks for a login, views as another user, and keeps large numbers.
import { Connection } from "./api/client.js";
import { parse } from "./json.js";

export { target } from "./api/client.js";

/** An operator wants to know at once that a server is away. */
export const connection = new Connection({ parse, retryMs: 0 });

/** The base URL of the API. */
export const API = connection.api;

export const VIEWER_KEY = "bonsaidb-view-as";
/** The user as whom this tab reads databases, if that is not the one who logged in. */
export const VIEWER = sessionStorage.getItem(VIEWER_KEY);

/** The URL of a request target. */
export function url(to) {
  const whole = new URL(API + to);
  if (VIEWER && to.startsWith("/db/")) whole.searchParams.set("as_user", VIEWER);
  return whole.href;
}

const asViewer = (to) => url(to).slice(API.length);

let logIn;

/** Registers the callback for a request that needs a login. The callback returns whether the user logged in. */
export function onLoginNeeded(callback) {
  logIn = callback;
}

/** Sends a request. Returns the response if it is a success. */
export async function request(method, to, options) {
  const isLogin = to.startsWith("/login");
  if (VIEWER && method !== "GET" && !isLogin) throw new Error(`Nothing can be changed while you view as ${VIEWER}.`);
  try {
    const response = await connection.request(method, asViewer(to), options);
    if (isLogin && method !== "GET") connection.loginChanged();
    return response;
  } catch (problem) {
    if (problem.status === 401 && !isLogin && (await logIn())) return request(method, to, options);
    throw problem;
  }
}

/** Sends a request. Returns the response text, and the revision of a document. */
export async function send(method, to, options) {
  const response = await request(method, to, options);
  return { text: await response.text(), revision: response.headers.get("etag")?.replace(/^W\/|"/g, "") };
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

/** Calls `take` with each event, and `report` with the connection state. Returns a function that stops it. */
export function follow(to, take, report = () => {}) {
  return connection.live(asViewer(to), take, { onState: report, onError: (problem) => report("failed", problem) });
}
