// A line diff of two texts.
import { h } from "./dom.js";

const STEPS_MAX = 4_000_000;

/** Renders the diff of `mine` and `stored`. */
export function compare(mine, stored) {
  const line = ([sign, text]) => h({ "-": "del", "+": "ins", " ": "span" }[sign], {}, `${sign} ${text}\n`);
  return h("figure", { class: "compare" },
    h("figcaption", {}, h("del", {}, "- yours"), " ", h("ins", {}, "+ stored")),
    h("pre", { tabindex: 0, "aria-label": "What differs" }, differences(mine.split("\n"), stored.split("\n")).map(line)));
}

/** `[["-", "only in a"], ["+", "only in b"], [" ", "in both"], ..]`, by the longest common subsequence. */
function differences(a, b) {
  let start = 0;
  while (start < a.length && start < b.length && a[start] === b[start]) start++;
  let end = 0;
  while (end < a.length - start && end < b.length - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  const [left, right] = [a, b].map((lines) => lines.slice(start, lines.length - end));
  const both = (lines) => lines.map((text) => [" ", text]);
  return [...both(a.slice(0, start)), ...middle(left, right), ...both(end ? a.slice(-end) : [])];
}

function middle(a, b) {
  const lines = [];
  if (a.length * b.length > STEPS_MAX) return [...a.map((text) => ["-", text]), ...b.map((text) => ["+", text])];
  // common[i][j]: the length of the longest common subsequence of a[i..] and b[j..].
  const common = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
    }
  }
  let [i, j] = [0, 0];
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) lines.push([" ", a[i++], j++]);
    else if (j === b.length || (i < a.length && common[i + 1][j] >= common[i][j + 1])) lines.push(["-", a[i++]]);
    else lines.push(["+", b[j++]]);
  }
  return lines;
}
