// "Copy as command" buttons, which turn the current request into a shell command.
import { API } from "./api.js";
import { h, notify } from "./dom.js";

/** Quotes a text for a shell. */
const quoted = (text) => (/^[-\w./:@=,]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** The command that sends a request, for a terminal with a token in `TOKEN`. */
export function curl(method, to, body, headers = []) {
  const parts = ["curl", quoted(new URL("../api", API) + to), '-H "Authorization: Bearer $TOKEN"'];
  if (method !== (body === undefined ? "GET" : "POST")) parts.splice(1, 0, `-X ${method}`);
  parts.push(...headers.map((header) => `-H ${quoted(header)}`));
  if (body !== undefined) parts.push(`-d ${quoted(body)}`);
  return parts.join(" ");
}

/** The equivalent command of the application's command line. */
export const commandLine = (database, ...words) => ["bonsaidb", ...words, "--database", database].map(quoted).join(" ");

/** A button that copies the text that `make` returns. */
export function copyButton(label, make, properties = {}) {
  const copy = async () => {
    const text = make();
    try {
      await navigator.clipboard.writeText(text);
      notify(`Copied: ${text.length > 160 ? `${text.slice(0, 160)}…` : text}`);
    } catch {
      // The clipboard API is unavailable without TLS.
      prompt("Copy this:", text);
    }
  };
  return h("button", { type: "button", class: "quiet", click: copy, ...properties }, label);
}

/** A command in full, with a button to copy it. */
export function command(text) {
  return h("div", { class: "command" }, h("code", {}, text), copyButton("Copy", () => text));
}
