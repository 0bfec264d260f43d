// The dialogs that export documents as JSON Lines or CSV, and import JSON Lines. Documents stay text, so no number is rounded.
import { request, send } from "./api.js";
import { documents } from "./collections.js";
import { button, choice, dialog, field, fill, form, h, notify } from "./dom.js";
import { count, long } from "./format.js";
import { split } from "./json.js";

const NDJSON = "application/x-ndjson";
/** The limits of one batch of lines. */
const [LINES, CHARACTERS] = [10_000, 2_000_000];

/** Reads a stream of UTF-8 in batches of lines. */
async function* batches(stream) {
  const reader = stream.pipeThrough(new TextDecoderStream("utf-8", { fatal: true })).getReader();
  let [batch, size, rest] = [[], 0, ""];
  for (let chunk; !(chunk = await reader.read()).done; ) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop();
    for (const line of lines) {
      size += line.length;
      if (batch.push(line) < LINES && size < CHARACTERS) continue;
      yield batch;
      [batch, size] = [[], 0];
    }
  }
  if (rest) batch.push(rest);
  if (batch.length) yield batch;
}

/** A dialog whose `run(values, signal, report)` may take long. Closing the dialog aborts it. */
async function transferDialog(title, verb, run, ...content) {
  const stop = new AbortController();
  const status = h("p", { role: "status" });
  await dialog(title, (done) =>
    form({ class: "column" }, async (values) => done(notify(await run(values, stop.signal, (text) => fill(status, text)).finally(() => fill(status)))),
      content, status, h("div", { class: "row" }, h("button", { class: "primary" }, verb), button("Cancel", done))));
  stop.abort();
}

/** Exports the documents of some list requests into one file. `what` describes them. */
export function exportDocuments(about, targets, what) {
  const run = async (values, signal, report) => {
    const [format, parts, columns] = [values.get("format"), [], new Set()];
    let total = 0;
    for (const to of targets) {
      for await (const lines of batches((await request("GET", to, { signal, headers: { accept: NDJSON } })).body)) {
        for (const line of lines) {
          const { id, doc, error, detail } = JSON.parse(line);
          if (doc === undefined) throw new Error(`Nothing was exported. ${detail ?? `Document ${id}: ${error}`}`);
          if (format === "csv") for (const name of fieldsIn(split(line)).keys()) columns.add(name);
        }
        parts.push(new Blob([lines.join("\n"), "\n"]));
        report(`${count((total += lines.length), "document")}…`);
      }
    }
    const file = format === "csv" ? await toCsv(new Blob(parts), [...columns]) : parts;
    signal.throwIfAborted();
    const href = URL.createObjectURL(new Blob(file, { type: "application/octet-stream" }));
    h("a", { href, download: `${about.name}.${format}` }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
    return `Exported ${count(total, "document")}.`;
  };
  return transferDialog(`Export ${about.name}`, "Download", run,
    h("p", {}, `The file will have ${what}, with all fields.`),
    h("fieldset", { class: "column" }, h("legend", {}, "Format"),
      choice("JSON Lines, which can be imported", { name: "format", value: "jsonl", checked: true }, "radio"),
      choice("CSV, for spreadsheets", { name: "format", value: "csv" }, "radio")));
}

const fieldsIn = (item) => (item.get("doc").startsWith("{") ? split(item.get("doc")) : new Map([["document", item.get("doc")]]));

async function toCsv(lines, columns) {
  const cell = (json = "null") => {
    // A spreadsheet would run such a text as a formula.
    const text = json.startsWith('"') ? JSON.parse(json).replace(/^\s*[-=+@]/, "'$&") : json.replace(/^null$/, "");
    return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  };
  const row = (values) => `${values.map(cell)}\r\n`;
  const parts = ["\ufeff", row(["_id", ...columns].map((name) => JSON.stringify(name)))];
  for await (const batch of batches(lines.stream())) {
    parts.push(new Blob([batch.map(split).map((item) => {
      const fields = fieldsIn(item);
      return row([item.get("id"), ...columns.map((name) => fields.get(name))]);
    }).join("")]));
  }
  return parts;
}

/** Imports a file, with one request for each batch. */
export function importDocuments(about) {
  const run = async (values, signal, report) => {
    let [existing, read, stored, skipped, ignored] = [values.get("existing"), 0, 0, 0, []];
    try {
      for await (const lines of batches(values.get("file").stream())) {
        if (signal.aborted) return `Stopped after line ${long(read)}.`;
        const response = JSON.parse((await send("POST", documents(about, { existing }), { body: lines.join("\n"), headers: { "content-type": NDJSON } })).text);
        // A later line must not replace a document that has just got its id, nor be skipped for it.
        if (response.numbered) existing = "fail";
        read += lines.length;
        stored += response.stored;
        skipped += response.skipped;
        ignored = [...new Set([...ignored, ...(response.ignored ?? [])])];
        report(`${count(read, "line")}…`);
      }
    } catch (error) {
      throw new Error(`${error.line ? `Line ${long(read + error.line)}: ` : ""}${error.message}${read ? `. The first ${long(read)} lines are imported.` : ""}`);
    }
    return [`Imported ${count(stored, "document")}.`, skipped && `Skipped ${long(skipped)}.`, ignored.length && `Left out unknown fields: ${ignored.join(", ")}.`].filter(Boolean).join(" ");
  };
  const policies = { fail: "Stop with an error", skip: "Keep the stored document", replace: "Replace the stored document" };
  return transferDialog(`Import into ${about.name}`, "Start", run,
    field("File", h("input", { type: "file", name: "file", required: true, accept: ".jsonl,.ndjson,.json" }), "JSON Lines: an export, or one document on each line. The command line imports CSV and other formats."),
    field("If an id exists", h("select", { name: "existing" }, Object.entries(policies).map(([value, text]) => h("option", { value }, text)))));
}
