// The Operations page: background tasks, cluster nodes, databases, disk usage and slow requests.
import { follow, get, post, send, target } from "./api.js";
import { button, dangerous, field, fill, form, h, notify, problem, table } from "./dom.js";
import { bytes, count, duration, line, long, time } from "./format.js";
import { address } from "./router.js";
import { showSchema } from "./schema.js";

const REFRESH_MS = 5000;
const ADMIN = "_admin";

export default function operationsPage() {
  const [facts, tasks, databases, slowest] = ["facts", "panel", "panel", "panel"].map((name) => h("section", { class: name }));
  const nodes = h("div");
  const running = h("div", { role: "status" });
  const element = h("div", { class: "column narrow" }, facts, nodes, tasks, databases, slowest);
  let stop = () => {};
  let timer;

  async function showStatus() {
    // The status needs more permissions than the list of databases.
    const statusRequest = get("/status").catch((error) => ({ status: error.message }));
    const [status, all] = await Promise.all([statusRequest, get("/db")]);
    const { databases: sizes = [], slowest: slow = [], cluster, ...rest } = status;
    fill(nodes, cluster && nodesOf(cluster));
    fill(facts, Object.entries(rest).map(fact));
    showDatabases(all, sizes);
    fill(slowest, h("h2", {}, "Slowest requests"), slow.length ? generic("Slowest requests", slow) : h("p", { class: "faint" }, "No slow requests."));
  }

  function showDatabases(all, sizes) {
    const remove = (name) => async () => {
      await send("DELETE", target(["db", name], { confirm: name }));
      notify(`${name} is deleted.`);
      changed();
    };
    const row = ({ name, schema }) => {
      const size = sizes.find((one) => one.name === name) ?? {};
      const link = h("a", { href: address(["data", name]) }, name);
      return h("tr", {}, h("th", { scope: "row" }, link), h("td", {}, schema), h("td", { class: "number" }, bytes(size.bytes ?? size.file_bytes)),
        h("td", { class: "end" }, button("Schema", () => showSchema(name), { class: "quiet", "aria-label": `Schema of ${name}` }), button("Compact", () => begin({ name: "compact", database: name }), { class: "quiet" }), name !== ADMIN && dangerous("Delete", `Delete ${name} and all its data?`, remove(name), `Delete ${name}`)));
    };
    const create = async (values) => {
      await post("/db", Object.fromEntries(values));
      notify("Created.");
      changed();
    };
    all.sort((a, b) => (a.name === ADMIN) - (b.name === ADMIN));
    const schemas = [...new Set(all.filter(({ name }) => name !== ADMIN).map(({ schema }) => schema))];
    fill(databases, h("h2", {}, "Databases"),
      table("Databases", ["name", "schema", "size", ""], all.map(row)),
      form({ class: "row" }, create,
        field("New database", h("input", { name: "name", required: true, autocapitalize: "none", spellcheck: "false" })),
        field("Schema", h("input", { name: "schema", required: true, list: "schemas", value: schemas[0], placeholder: "private.notes" })),
        h("datalist", { id: "schemas" }, schemas.map((value) => h("option", { value }))),
        h("button", {}, "Create")));
  }

  function showTasks() {
    const back = (values) => begin({ name: "backup", path: values.get("path") || undefined });
    fill(tasks, h("h2", {}, "Tasks"), running,
      form({ class: "row" }, back,
        field("Back up to", h("input", { name: "path", placeholder: "the default folder", title: "A folder of the server's machine, for an unencrypted backup that replaces the last such one. By default, a backup is added to those of serve --backups.", spellcheck: "false" })),
        h("button", {}, "Back up"),
        button("Verify all", () => begin({ name: "verify" }))));
  }

  async function begin(task) {
    await post("/tasks", task);
    notify("The task has started.");
    showRunning(await get("/tasks"));
  }

  function showRunning(all) {
    const row = ({ id, name, database, progress, seconds, state, detail, problems = [] }) => {
      const isRunning = state === "running";
      const left = progress > 0 && isRunning ? `${duration((seconds * (1 - progress)) / progress)} left` : duration(seconds);
      const bar = isRunning && h("progress", { value: progress ?? undefined, "aria-label": name });
      const cancel = async () => {
        await send("DELETE", target(["tasks", id]));
        showRunning(await get("/tasks"));
      };
      const part = isRunning && progress !== null && `${Math.round(100 * progress)} %`;
      const damage = state === "done" && name === "verify" && (problems.length ? count(problems.length, "problem") : "no problems");
      return h("tr", {}, h("th", { scope: "row" }, name, database && ` ${database}`), h("td", {}, bar || h("span", { class: `tag ${state}` }, state)),
        h("td", {}, h("span", { class: "faint" }, [part, left, detail, damage].filter(Boolean).join(" · ")), problems.map((one) => h("p", { class: "problem" }, where(one), one.detail))),
        h("td", { class: "end" }, isRunning && button("Cancel", cancel, { class: "quiet" })));
    };
    fill(running, all.length ? table("Tasks", ["task", "state", "details", ""], all.map(row)) : h("p", { class: "faint" }, "Nothing is running."));
  }

  const stopAll = () => {
    stop();
    clearInterval(timer);
  };

  return {
    element,
    async show() {
      stopAll();
      showTasks();
      await showStatus();
      try {
        showRunning(await get("/tasks"));
        stop = follow("/tasks", showRunning);
      } catch (error) {
        fill(running, problem(error));
      }
      timer = setInterval(() => document.hidden || element.contains(document.activeElement) || showStatus().catch(() => {}), REFRESH_MS);
    },
    leave: stopAll,
  };
}

/** The nodes of a cluster, as the serving node sees them. */
function nodesOf({ mode, epoch, problem, nodes }) {
  const row = ({ node, address, state, lag, version }) =>
    h("tr", {}, h("th", { scope: "row" }, node), h("td", {}, address), h("td", {}, state), h("td", {}, long(lag)), h("td", {}, version));
  return h("section", { class: "panel" }, h("h2", {}, "Nodes"), h("p", { class: "faint" }, `Mode ${mode}, epoch ${epoch}`),
    problem && h("p", { class: "problem" }, problem),
    table("Nodes", ["node", "address", "state", "entries behind", "version"], nodes.map(row)));
}

const where = ({ database, collection, view }) => `${[database, collection, view].filter(Boolean).join("/")}: `;

/** Reloads the database list and this page. */
const changed = () => window.dispatchEvent(new Event("databases"));

/** Renders one field of the status. */
function fact([name, value]) {
  const isBad = name === "writing" && value !== "possible";
  const isList = value !== null && typeof value === "object";
  const parts = isList && Object.entries(value).map(([part, value]) => h("div", {}, h("span", { class: "faint" }, words(part)), " ", asNamed(part, value)));
  return h("dl", { class: "fact" }, h("dt", {}, words(name)), h("dd", { class: isList ? "parts" : isBad && "problem" }, parts || asNamed(name, value)));
}

/** Formats a value by the unit suffix of its name. */
function asNamed(name, value) {
  if (value === null) return "none";
  if (name.endsWith("bytes")) return bytes(value);
  if (name.endsWith("milliseconds")) return duration(value / 1000);
  if (name.endsWith("seconds")) return duration(value);
  if (/^\d{4}-\d\d-\d\dT/.test(value)) return time(value);
  return typeof value === "number" ? long(value) : line(value);
}

const words = (name) => name.replace(/_?(bytes|milliseconds|seconds)$/, (unit) => (unit === name ? "time" : "")).replaceAll("_", " ");

/** Renders any list of objects as a table. */
function generic(label, items) {
  const names = [...new Set(items.flatMap(Object.keys))];
  return table(label, names.map(words), items.map((item) => h("tr", {}, names.map((name) => h("td", {}, item[name] === undefined ? "" : asNamed(name, item[name]))))));
}
