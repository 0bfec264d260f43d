// Plain files and attachments: lists, previews and uploads.
import { get, send, target, url } from "./api.js";
import { documents } from "./collections.js";
import { button, dangerous, dialog, fill, form, h, notify, problem } from "./dom.js";
import { bytes, count, time } from "./format.js";
import { listing, paging, searchField } from "./listing.js";
import { go } from "./router.js";

const IMAGE = /^image\/(png|jpeg|gif|webp|avif)\b/;
/** Markup is shown as its source, and never rendered. */
const TEXT = /^text\/|[/+](json|xml|x-ndjson)\b/;
/** Plain files have no stored media type. */
const TEXT_NAME = /\.(css|csv|html?|js|jsonl?|log|md|svg|toml|xml|ya?ml)$/i;
const THUMBNAIL_BYTES = 4 << 20;
const TEXT_BYTES = 64 << 10;

/** The attachments of a document. */
export function attachments(about, id) {
  const list = h("div");
  const to = (name) => `${documents(about, "", id, "files")}/${encodeURIComponent(name)}`;
  const all = async () => get(documents(about, "", id, "files"));
  const load = async () => fill(list, await all().then((files) => (files.length ? fileList(files, to, load) : h("p", { class: "faint" }, "None.")), problem));
  const element = h("section", { class: "column attachments", "aria-label": "Attachments" });
  load();
  return fill(element, h("div", { class: "bar" }, h("h3", {}, "Attachments"), uploader(element, to, load)), list);
}

/** A page of the plain files of a database. */
export function plainFiles(database, query) {
  const list = listing();
  const names = ["data", database];
  const folder = query.get("prefix") ?? "/";
  const find = (parameters) => target(["db", database, "files"], parameters);
  const to = (path) => `${find()}/${encodeURIComponent(path.slice(1))}`;
  const show = ({ items, after }) =>
    items.length ? list.show(fileList(items, to, load), paging({ names, query: query.toString(), length: items.length, after, what: "file" })) : list.showMessage("There are no files here.");
  const load = () => get(find([...query].filter(([name]) => name !== "files"))).then(show, list.fail);
  fill(list.bar,
    form({ class: "row", role: "search" }, (values) => go(names, { files: "", prefix: `/${values.get("prefix")}/`.replace(/\/+/g, "/") }), searchField("Folder", "prefix", folder), h("button", {}, "Find")),
    uploader(list.element, (name) => to(folder + name), load, `Upload to ${folder}`));
  load();
  return list.element;
}

function fileList(files, to, changed) {
  const row = (file) => {
    const { name, size, type, created } = file;
    const remove = async () => {
      await send("DELETE", to(name));
      notify(`${name} is deleted.`);
      await changed();
    };
    const click = () => preview(file, to(name));
    const picture = IMAGE.test(type) && size <= THUMBNAIL_BYTES ? h("img", { src: source(file, to(name)), alt: "", loading: "lazy" }) : /\.(\w{1,4})$/.exec(name)?.[1];
    return h("li", {},
      h("span", { class: "thumbnail", "aria-hidden": "true", click }, picture),
      h("div", { class: "file" }, h("button", { type: "button", class: "quiet", click }, name), h("small", {}, `${bytes(size)} · ${time(created)}`)),
      dangerous("Remove", "Remove this file?", remove, `Remove ${name}`));
  };
  return h("ul", { class: "files" }, files.map(row));
}

/** The URL of a file. The fragment makes the page load a replaced image again. */
const source = ({ created }, to) => `${url(to)}#${created}`;

async function preview(file, to) {
  const { name, size, type } = file;
  const content = await contentOf(file, to).catch(problem);
  await dialog(name, (done) => [
    content,
    h("div", { class: "row sure" }, h("a", { class: "button primary", href: url(to), download: name.split("/").at(-1) }, "Download"), button("Close", done), h("small", {}, `${type} · ${bytes(size)}`)),
  ], "preview");
}

async function contentOf(file, to) {
  const { name, size, type } = file;
  const player = /^(audio|video)\//.exec(type)?.[1];
  if (IMAGE.test(type)) return h("img", { src: source(file, to), alt: name });
  if (player) return h(player, { src: url(to), controls: true });
  if (!size || !(TEXT.test(type) || TEXT_NAME.test(name))) return h("p", { class: "faint" }, "There is no preview of this file.");
  const { text } = await send("GET", to, { headers: { range: `bytes=0-${TEXT_BYTES - 1}` } });
  return h("pre", { tabindex: 0 }, text, size > TEXT_BYTES && "\n…");
}

/** Whether a file exists. An empty one has no first byte. */
const exists = (to) => send("GET", to, { headers: { range: "bytes=0-0" } }).then(() => true, (error) => error.status !== 404);

/** A button that uploads files. They can also be dropped on `zone`. */
function uploader(zone, to, done, label = "Upload") {
  const status = h("small", { role: "status" });
  const replaces = (name) => dialog(`Replace ${name}?`, (end) => h("div", { class: "row" }, button("Keep the old file", () => end(false)), button("Replace", () => end(true), { class: "danger" })));
  const upload = async ([...files]) => {
    let stored = 0;
    for (const file of files) {
      fill(status, `Uploading ${file.name}…`);
      try {
        if ((await exists(to(file.name))) && !(await replaces(file.name))) continue;
        await send("PUT", to(file.name), { body: file, headers: { "content-type": file.type || "application/octet-stream" } });
        stored++;
      } catch (error) {
        notify(`${file.name}: ${error.message}`, "problem");
      }
    }
    input.value = "";
    fill(status, stored > 0 && `Uploaded ${count(stored, "file")}.`);
    await done();
  };
  const input = h("input", { type: "file", multiple: true, hidden: true, change: () => upload(input.files) });
  zone.addEventListener("dragover", (event) => event.preventDefault());
  zone.addEventListener("drop", (event) => {
    event.preventDefault();
    upload(event.dataTransfer.files);
  });
  return h("div", { class: "pair writes" }, status, input, button(label, () => input.click()));
}
