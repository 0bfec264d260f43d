// The entry point of the console: login, navigation and page dispatch.
import accessPage from "./access.js";
import { get, VIEWER } from "./api.js";
import dataPage from "./data.js";
import { button, fill, h, notify, problem } from "./dom.js";
import keysPage from "./kv.js";
import livePage from "./live.js";
import { logIn, makeFirst, showAccount, whoAmI } from "./login.js";
import operationsPage from "./operations.js";
import referencePage from "./reference.js";
import { address, go, replace, route } from "./router.js";
import { schemaNotice } from "./schema.js";
import { showViewer } from "./viewer.js";
import viewsPage from "./views.js";

/** A page is a function that returns `{element, show(route), leave()}`. For a database page, the first route parameter is the database. */
const PAGES = {
  data: { title: "Data", make: dataPage, ofDatabase: true },
  views: { title: "Views", make: viewsPage, ofDatabase: true },
  keys: { title: "Key-value", make: keysPage, ofDatabase: true },
  live: { title: "Live", make: livePage, ofDatabase: true },
  access: { title: "Access", make: accessPage },
  operations: { title: "Operations", make: operationsPage },
  api: { title: "API", make: referencePage },
};

// The other pages would show what the operator may see.
if (VIEWER) for (const [name, { ofDatabase }] of Object.entries(PAGES)) if (!ofDatabase) delete PAGES[name];

const main = document.querySelector("#main");
const select = document.querySelector("#database select");
const SECRET = /^#first=(.+)/;
let database;
let current;

/** Shows the page of the current URL. An open page is updated in place. */
async function navigate() {
  if (SECRET.test(location.hash)) return begin();
  const { names, query } = route();
  const [name] = names;
  if (!Object.hasOwn(PAGES, name)) return replace(["data"]);
  const { title, make, ofDatabase } = PAGES[name];
  if (ofDatabase && !names[1] && database) return replace([name, database]);
  if (ofDatabase) database = names[1];
  showFrame(name);
  const heading = h("h1", { class: "unseen" }, title);
  if (ofDatabase && !database) return leave(heading, noDatabases());
  document.title = [...names.slice(1).reverse(), title, "BonsaiDb"].join(" · ");
  if (current?.name !== name) {
    leave();
    current = { name, page: make() };
    fill(main, heading, current.page.element);
  }
  const { page } = current;
  try {
    await page.show({ names: names.slice(1), query });
  } catch (error) {
    // A failed step or a refused type may be why the database does not open.
    const notice = ofDatabase && (await schemaNotice(database));
    if (current?.page === page) leave(heading, h("div", { class: "middle", role: "alert" }, problem(error), notice && h("p", {}, notice), button("Try again", navigate)));
  }
}

/** Closes the current page, and replaces its content. */
function leave(...content) {
  current?.page.leave?.();
  current = undefined;
  fill(main, ...content);
}

function showFrame(name) {
  const links = Object.entries(PAGES).map(([page, { title, ofDatabase }]) => {
    const href = address(ofDatabase && database ? [page, database] : [page]);
    return h("a", { href, "aria-current": page === name && "page" }, title);
  });
  const pages = fill(document.querySelector("#pages"), links);
  pages.hidden = false;
  pages.querySelector("[aria-current]").scrollIntoView({ block: "nearest", inline: "nearest" });
  if (database && ![...select.options].some((option) => option.value === database)) select.append(h("option", {}, database));
  if (database) select.value = database;
  select.parentElement.hidden = !select.options.length;
}

const noDatabases = () =>
  h("div", { class: "middle" }, h("h2", {}, "No databases"), h("p", {}, "No databases are visible. Create one under Operations, or ask for the permission to list them."), h("a", { href: "#/operations" }, "Operations"));

async function listDatabases() {
  const databases = await get("/db").catch((error) => {
    if (error.status === 401) throw error;
    return []; // A user who may not list databases can still name one in the URL.
  });
  databases.sort((a, b) => a.name.startsWith("_") - b.name.startsWith("_"));
  fill(select, databases.map(({ name }) => h("option", {}, name)));
  if (!databases.some(({ name }) => name === database)) database = databases.find(({ name }) => !name.startsWith("_"))?.name;
}

async function start() {
  const secret = SECRET.exec(location.hash)?.[1];
  // Remove the setup secret from the address bar and the history.
  if (secret) history.replaceState(null, "", location.pathname);
  if (secret && (await whoAmI()).first) await makeFirst(secret);
  else if (secret) notify("There is an administrator already: log in.");
  await listDatabases();
  await showAccount();
  await navigate();
}

function begin() {
  start().catch((error) => {
    const isAnonymous = error.status === 401;
    const again = async () => {
      if (!isAnonymous || (await logIn())) begin();
    };
    fill(main, h("div", { class: "middle", role: "alert" }, problem(error), button(isAnonymous ? "Log in" : "Try again", again)));
  });
}

select.addEventListener("change", () => {
  const { names } = route();
  const page = PAGES[names[0]]?.ofDatabase ? names[0] : "data";
  go([page, select.value]);
});
window.addEventListener("hashchange", navigate);
window.addEventListener("databases", () => listDatabases().then(navigate));
document.querySelector("#skip").addEventListener("click", () => main.focus());
window.addEventListener("unhandledrejection", (event) => notify(event.reason.message, "problem"));
showViewer();
begin();
