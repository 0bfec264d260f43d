// Requests and live queries of the built-in JSON API. The browser sends the login cookie with them.

/** Returns the URL of a collection, a document or its files. */
export function docs(path, parameters = {}) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== undefined));
  return `api/db/tracker/docs/${[path].flat().map(encodeURIComponent).join("/")}?${query}`;
}

/** Sends JSON or a file. Returns the response's JSON, or throws its problem details. */
export async function send(method, url, body) {
  const response = await fetch(url, { method, body: body instanceof Blob ? body : JSON.stringify(body) });
  const answer = response.status === 204 ? null : await response.json();
  if (!response.ok) throw answer;
  return answer;
}

const names = new Map();

/** Returns the name of a team or a profile, which is read once. */
export function nameOf(collection, id) {
  const url = docs([collection, id]);
  const forget = () => {
    names.delete(url);
    return "unknown";
  };
  if (!names.has(url)) names.set(url, send("GET", url).then(({ name }) => name, forget));
  return names.get(url);
}

// A browser opens six HTTP/1.1 connections to a host, for all tabs together, and each live query holds one.
// So each view has at most two live queries, and a hidden tab closes its connections.
const queries = new Map();

/** Calls `show` with each new result of `url`, and `fail` with each problem. It replaces the query of the same name. */
export function watch(name, url, show, fail) {
  queries.get(name)?.source?.close();
  queries.set(name, { name, url, show, fail });
  connect(queries.get(name));
}

export function unwatchAll() {
  queries.forEach(({ source }) => source?.close());
  queries.clear();
}

function connect(query) {
  const isCurrent = () => queries.get(query.name) === query;
  query.source?.close();
  if (document.hidden || !isCurrent()) return;
  const source = (query.source = new EventSource(query.url));
  source.onmessage = ({ data }) => query.show(JSON.parse(data));
  source.addEventListener("problem", ({ data }) => query.fail(JSON.parse(data)));
  source.onerror = async () => {
    // `EventSource` reconnects by itself, except after an error status, which it does not reveal.
    if (source.readyState !== EventSource.CLOSED) return;
    const problem = await fetch(query.url, { headers: { accept: "text/event-stream" } })
      .then((response) => (response.ok ? response.body.cancel() : response.json()))
      .catch(() => null);
    if (problem?.status < 500 && isCurrent()) query.fail(problem);
    else setTimeout(connect, 2000, query);
  };
}

document.addEventListener("visibilitychange", () => queries.forEach(connect));
