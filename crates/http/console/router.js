// The hash router: bookmarkable URLs such as `#/data/shop/orders/42?where=..`.

/** Builds a link from path segments and a query. */
export function address(names, query = "") {
  const path = names.map((name) => `/${encodeURIComponent(name)}`).join("");
  const text = new URLSearchParams(query).toString();
  return `#${path}${text && `?${text}`}`;
}

/** Parses the current URL into path segments and a query. */
export function route() {
  const [path, ...query] = location.hash.slice(1).split("?");
  const names = path.split("/").slice(1).map(decode);
  return { names, query: new URLSearchParams(query.join("?")) };
}

/** A typed URL may have a stray `%`. */
function decode(name) {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

export function go(names, query) {
  location.hash = address(names, query);
}

/** Navigates without adding a history entry. */
export function replace(names, query) {
  location.replace(address(names, query));
}
