// The views of the tracker. The address chooses one: `#TEAM`, `#TEAM/members`, `#TEAM/new` or `#TEAM/ISSUE`.
// Nothing here protects data: the server applies the rules of `main.rs` to every request.

import { docs, nameOf, send, unwatchAll, watch } from "./api.js";
import { attempt, button, fill, form, h, input, marked, report, select, textarea, time } from "./dom.js";

const STATUSES = { Open: "Open", Started: "Started", Closed: "Closed" };
const [main, nav, account] = ["main", "nav", "#account"].map((selector) => document.querySelector(selector));
const teamLinks = h("div.teams");
const quote = JSON.stringify;
const person = (id) => h("b", {}, id === null ? "A former user" : nameOf("profiles", id));
const me = await send("GET", "api/login").catch(report);

function showLogin(isNew) {
  const fields = [
    input("username", "Name", { autocomplete: "username", autocapitalize: "none" }),
    input("password", "Password", { type: "password", autocomplete: isNew ? "new-password" : "current-password" }),
    isNew && input("email", "Email (optional)", { type: "email", required: false }),
  ];
  const submit = async ({ email, ...login }) => {
    if (isNew) await send("POST", "api/sign-up?cookie", { ...login, email: email || undefined, profile: { name: login.username } });
    else await send("POST", "api/login?cookie", login);
    location.reload();
  };
  fill(main, h("section.card.login", {},
    h("h1", {}, isNew ? "Create an account" : "Welcome"),
    form("stack", isNew ? "Sign up" : "Log in", fields, submit),
    h("p.row.spread", {},
      button(isNew ? "I have an account" : "Create an account", async () => showLogin(!isNew)),
      !isNew && h("a", { href: "api/account/" }, "Forgot password?"))));
}

/** Handles the problem of a live query. A document that the user may no longer see is missing. */
function fail(problem) {
  if (problem.status === 401) location.reload();
  else if (problem.status === 404) location.replace("#");
  else report(problem);
}

/** Lists the user's teams, and leaves the current one if it is not among them. */
function showTeams(team, { items }) {
  const teams = items.map(({ doc }) => doc.team);
  fill(teamLinks, teams.map((id) => h("a", { href: `#${id}`, ariaCurrent: id === team }, nameOf("teams", id))));
  if (!teams.includes(team) && (team || teams.length)) location.replace(`#${teams[0] ?? ""}`);
}

function showIssues(team) {
  const [list, pages] = [h("ul.card.issues"), h("p.row.spread")];
  const filters = h("form.row.filters", { role: "search", oninput: () => load(), onsubmit: () => false },
    input("search", "Search issues", { type: "search", required: false }),
    select("status", "Status", { "Open,Started": "Not closed", ...STATUSES, "Open,Started,Closed": "Any status" }),
    select("author", "Author", { "": "By anyone", [me.id]: "By me" }),
    select("order", "Order", { "": "Newest", created: "Oldest", title: "By title" }));

  const row = ({ id, doc, snippets }) => {
    const [title, body] = ["title", "body"].map((name) => snippets?.find(({ field, matches }) => field === name && matches.length));
    return h("li", {},
      h("div", {},
        h("a", { href: `#${team}/${id}` }, title ? marked(title) : doc.title),
        body && h("p", {}, marked(body)),
        h("p.note", {}, person(doc.author), " · ", time(doc.created))),
      h(`span.badge.${doc.status}`, {}, doc.status));
  };

  function load(after) {
    const { search, status, author, order } = Object.fromEntries(new FormData(filters));
    const where = `team == ${quote(team)} && status in ${quote(status.split(","))}${author && ` && author == ${author}`}`;
    const ranking = search.trim() ? { search, as_you_type: true, snippets: 20, order: order || undefined } : { order: order || "-created" };
    filters.order.options[0].text = ranking.search ? "Best match" : "Newest";
    watch("issues", docs("issues", { where, ...ranking, limit: 25, after }), ({ items, next }) => {
      fill(list, items.length ? items.map(row) : h("li.note", {}, "No issues match."));
      fill(pages, after && button("First page", async () => load()), next && button("Next page", async () => load(new URLSearchParams(next).get("after"))));
    }, fail);
  }

  load();
  return [filters, list, pages];
}

function showNewIssue(team) {
  return form("card.stack", "Create issue", [input("title", "Title"), textarea("body", "What happened?", { rows: 8 })], async (issue) => {
    const { id } = await send("POST", docs("issues"), { ...issue, team, status: "Open" });
    location.hash = `${team}/${id}`;
  });
}

function showIssue(team, issue) {
  const [head, files, comments] = [h("div"), h("ul.row.files"), h("div.comments")];
  const comment = ({ text }) => send("POST", docs("comments"), { text, issue, team, author: me.id });
  const file = (...name) => docs(["issues", issue, "files", ...name]);
  const status = select("status", "Status", STATUSES);
  status.onchange = attempt(() => send("PATCH", docs(["issues", issue]), { status: status.value }));

  // Each upload adds a comment, and comments reload the files. That saves a third live query.
  const upload = h("input", { type: "file", multiple: true, hidden: true });
  upload.onchange = attempt(async () => {
    const chosen = [...upload.files];
    upload.value = "";
    for (const one of chosen) {
      await send("PUT", file(one.name), one);
      await comment({ text: `Attached ${one.name}` });
    }
  });
  const showFiles = (all) => fill(files, all.map(({ name, size }) =>
    h("li", {}, h("a", { href: file(name), target: "_blank" }, name), h("span.note", {}, ` ${Math.ceil(size / 1000)} kB`))));

  watch("issue", docs(["issues", issue]), (doc) => {
    fill(head, h("h2", {}, doc.title), h("p.note", {}, person(doc.author), " · ", time(doc.created)), h("p.text", {}, doc.body));
    status.value = doc.status;
  }, fail);
  watch("comments", docs("comments", { where: `team == ${quote(team)} && issue == ${quote(issue)}`, limit: 1000 }), ({ items }) => {
    // A UUID of version 7 begins with its time.
    const created = (id) => time(parseInt(id.replace("-", "").slice(0, 12), 16));
    fill(comments, items.map(({ id, doc }) => h("article.card", {}, h("p.note", {}, person(doc.author), " · ", created(id)), h("p.text", {}, doc.text))));
    send("GET", file()).then(showFiles, fail);
  }, fail);

  return [
    h("article.card.stack", {}, head, files, h("div.row.spread", {}, status, button("Attach files", async () => upload.click()), upload)),
    comments,
    form("stack", "Comment", textarea("text", "Write a comment", { required: true }), comment),
  ];
}

function showMembers(team) {
  const list = h("ul.card.members");
  const fields = [input("member", "Name of a user"), select("role", "Role", { Member: "Member", Owner: "Owner" })];
  const add = form("row", "Add member", fields, async ({ member, role }) => {
    const { items } = await send("GET", docs("profiles", { where: `name == ${quote(member.trim())}` }));
    if (!items.length) throw { field: "member", detail: `Nobody has signed up as ${member}.` };
    await send("POST", docs("members"), { user: items[0].id, team, role }).catch((problem) => {
      throw problem.status === 409 ? { field: "member", detail: `${member} is a member already.` } : problem;
    });
  });
  add.hidden = true;
  watch("members", docs("members", { where: `team == ${quote(team)}`, limit: 1000 }), ({ items }) => {
    const isOwner = items.some(({ doc }) => doc.user === me.id && doc.role === "Owner");
    add.hidden = !isOwner;
    fill(list, items.map(({ id, doc }) => h("li", {},
      person(doc.user),
      (doc.user === me.id ? !isOwner : isOwner) && button(isOwner ? "Remove" : "Leave", () => send("DELETE", docs(["members", id]))),
      h("span.badge", {}, doc.role))));
  }, fail);
  return [list, add];
}

function route() {
  const [team, page = ""] = location.hash.match(/^#([\w-]+)(?:\/([\w-]+))?$/)?.slice(1) ?? [];
  const view = new Map([["", showIssues], ["new", showNewIssue], ["members", showMembers]]).get(page) ?? showIssue;
  const memberships = docs("members", { where: `user == ${me.id}`, limit: 1000 });
  unwatchAll();
  report(null);
  // An issue needs both live queries itself.
  if (view === showIssue) send("GET", memberships).then((found) => showTeams(team, found), fail);
  else watch("teams", memberships, (found) => showTeams(team, found), fail);

  if (!team) return fill(main, h("h1", {}, "No team yet"), h("p.note", {}, `Create one, or ask an owner to add ${me.user} to theirs.`));
  const tab = (name, label) => h("a", { href: name ? `#${team}/${name}` : `#${team}`, ariaCurrent: name === page }, label);
  fill(main, h("h1", {}, nameOf("teams", team)), h("div.tabs", {}, tab("", "Issues"), tab("members", "Members"), tab("new", "New issue")), view(team, page));
}

if (me?.user) {
  const createTeam = async (team) => (location.hash = (await send("POST", docs("teams"), team)).id);
  fill(account, me.user, button("Log out", () => send("DELETE", "api/login").then(() => location.reload())));
  fill(nav, h("p.note", {}, "Teams"), teamLinks, form("row", "Create", input("name", "New team"), createTeam));
  addEventListener("hashchange", route);
  route();
} else {
  showLogin(false);
}
