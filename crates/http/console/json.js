// Lossless JSON parsing and formatting. JavaScript rounds integers beyond 2^53, so documents are edited as text.

const TOKEN = /\s*("(?:[^"\\]+|\\.)*"|[-+.\w]+|[{}[\],:])/y;
const TEXT_OR_NUMBER = /"(?:[^"\\]+|\\.)*"|-?\d[-+.\deE]*/g;
const WIDTH = 50;

/** Like `JSON.parse`, but integers that would be rounded become strings. */
export function parse(text) {
  if (!text) return null;
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const isRounded = (token) => /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token));
  return JSON.parse(text.replace(TEXT_OR_NUMBER, (token) => (isRounded(token) ? `"${token}"` : token)));
}

export function isJson(text) {
  try {
    return JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}

/** Returns the texts of an object's values by name, or of a list's by position. */
export const split = (text) => new Map(read(text).items.map(({ name, value }, place) => [name ? JSON.parse(name) : place, text.slice(value.start, value.end)]));

export const joinList = (parts) => `[${[...parts.values()]}]`;

export const joinObject = (parts) => `{${[...parts].map(([name, text]) => `${JSON.stringify(name)}:${text}`)}}`;

/** Pretty-prints JSON. Short values stay on one line. */
export function indent(text) {
  return layOut(read(text), "");
}

function layOut(node, margin) {
  if (!node.items) return node.text;
  const [open, close] = node.text;
  const inside = node.isObject ? " " : "";
  const items = node.items.map(({ name, value }) => (name ? `${name}: ` : "") + layOut(value, `${margin}  `));
  const line = items.join(", ");
  if (!items.length) return node.text;
  const isShort = margin && margin.length + line.length <= WIDTH && !line.includes("\n");
  if (isShort) return open + inside + line + inside + close;
  return `${open}\n${items.map((item) => `${margin}  ${item}`).join(",\n")}\n${margin}${close}`;
}

/** Returns the span `[start, end]` of the value at a path such as `items[2].price`, if it exists. */
export function spanOf(text, path) {
  try {
    let node = read(text);
    for (const [, name, place] of path.matchAll(/([^.[\]]+)|\[(\d+)\]/g)) {
      const found = place ? node.items[place] : node.items.find((item) => item.name === JSON.stringify(name));
      node = found.value;
    }
    return [node.start, node.end];
  } catch {
    return undefined;
  }
}

/** Parses JSON into a tree that keeps the text and span of each value. */
function read(text) {
  TOKEN.lastIndex = 0;
  let token;
  const next = () => {
    const found = TOKEN.exec(text);
    if (!found) throw new SyntaxError("invalid JSON");
    token = found[1];
  };
  const value = () => {
    const start = TOKEN.lastIndex - token.length;
    if (token !== "{" && token !== "[") return { text: token, start, end: TOKEN.lastIndex };
    const isObject = token === "{";
    const close = isObject ? "}" : "]";
    const node = { text: isObject ? "{}" : "[]", isObject, start, items: [] };
    next();
    while (token !== close) {
      let name;
      if (isObject) {
        name = token;
        next();
        next();
      }
      node.items.push({ name, value: value() });
      next();
      if (token === ",") next();
    }
    node.end = TOKEN.lastIndex;
    return node;
  };
  next();
  return value();
}
