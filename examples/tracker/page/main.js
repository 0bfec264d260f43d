// The views of the tracker. The address chooses one: `#TEAM`, `#TEAM/members`, `#TEAM/new` or `#TEAM/ISSUE`.
// Nothing here protects data: the server applies the rules of `main.rs` to every request.

import { connect } from "./api/client.js";
import { attempt, button, fill, form, h, input, marked, report, select, textarea, time } from "./dom.js";

const STATUSES = { Open: "Open", Started: "Started", Closed: "Closed" };
const [main, nav, account] = ["main", "nav", "#account"].map((selector) => document.querySelector(selector));
const teamLinks = h("div.teams");
const db = connect("tracker");
const [issues, comments, teams, members, profiles] = ["issues", "comments", "teams", "members", "profiles"].map((name) => db.collection(name));
const person = (profile) => h("b", {}, profile?.doc.name ?? "A former user");
const me = await db.user().catch(report);

/** The functions that stop the live queries of the view. */
const stops = [];
const live = { onError: (problem) => (problem.status === 401 ? location.reload() : problem.status === 404 || report(problem)) };

function showLogin(isNew) {
  const fields = [
    input("username", "Name", { autocomplete: "username", autocapitalize: "none" }),
    input("password", "Password", { type: "password", autocomplete: isNew ? "new-password" : "current-password" }),
    isNew && input("email", "Email (optional)", { type: "email", required: false }),
  ];
  const submit = (login) => (isNew ? db.signUp({ ...login, profile: { name: login.username } }) : db.logIn(login.username, login.password));
  fill(main, h("section.card.login", {},
    h("h1", {}, isNew ? "Create an account" : "Welcome"),
    form("stack", isNew ? "Sign up" : "Log in", fields, submit),
    h("p.row.spread", {},
      button(isNew ? "I have an account" : "Create an account", async () => showLogin(!isNew)),
      !isNew && h("a", { href: "api/account/" }, "Forgot password?"))));
}

/** Lists the user's teams, and leaves the current one if it is not among them. */
function showTeams(team, heading, { items }) {
  const current = items.find(({ id }) => id === team);
  fill(teamLinks, items.map(({ id, doc }) => h("a", { href: `#${id}`, ariaCurrent: id === team }, doc.name)));
  fill(heading, current?.doc.name);
  if (!current && (team || items.length)) location.replace(`#${items[0]?.id ?? ""}`);
}

function showIssues(team) {
  const [list, pages] = [h("ul.card.issues"), h("p.row.spread")];
  const filters = h("form.row.filters", { role: "search", oninput: () => load(), onsubmit: () => false },
    input("search", "Search issues", { type: "search", required: false }),
    select("status", "Status", { "Open,Started": "Not closed", ...STATUSES, "Open,Started,Closed": "Any status" }),
    select("author", "Author", { "": "By anyone", [me.id]: "By me" }),
    select("order", "Order", { "": "Newest", created: "Oldest", title: "By title" }));

  const row = ({ id, doc, snippets, included }) => {
    const [title, body] = ["title", "body"].map((name) => snippets?.find(({ field, matches }) => field === name && matches.length));
    return h("li", {},
      h("div", {},
        h("a", { href: `#${team}/${id}` }, title ? marked(title) : doc.title),
        body && h("p", {}, marked(body)),
        h("p.note", {}, person(included.author), " · ", time(doc.created))),
      h(`span.badge.${doc.status}`, {}, doc.status));
  };

  let stop;
  stops.push(() => stop());
  function load(after) {
    const { search, status, author, order } = Object.fromEntries(new FormData(filters));
    const where = { team, status: { $in: status.split(",") }, ...(author && { author: Number(author) }) };
    const ranking = search.trim() ? { search, asYouType: true, snippets: 20, order: order || undefined } : { order: order || "-created" };
    filters.order.options[0].text = ranking.search ? "Best match" : "Newest";
    stop?.();
    stop = issues.watch({ where, ...ranking, include: ["author"], limit: 25, after }, ({ items, after: next }) => {
      fill(list, items.length ? items.map(row) : h("li.note", {}, "No issues match."));
      fill(pages, after && button("First page", async () => load()), next && button("Next page", async () => load(next)));
    }, live);
  }

  load();
  return [filters, list, pages];
}

function showNewIssue(team) {
  return form("card.stack", "Create issue", [input("title", "Title"), textarea("body", "What happened?", { rows: 8 })], async (issue) => {
    const { id } = await issues.add({ ...issue, team, status: "Open" });
    location.hash = `${team}/${id}`;
  });
}

function showIssue(team, issue) {
  const [head, files, discussion] = [h("div"), h("ul.row.files"), h("div.comments")];
  const comment = ({ text }) => comments.add({ text, issue, team, author: me.id });
  const status = select("status", "Status", STATUSES);
  status.onchange = attempt(() => issues.update(issue, { status: status.value }));

  const upload = h("input", { type: "file", multiple: true, hidden: true });
  upload.onchange = attempt(async () => {
    const chosen = [...upload.files];
    upload.value = "";
    for (const one of chosen) await issues.upload(issue, one);
  });
  const file = async ({ name, size }) => h("li", {}, h("a", { href: await issues.fileUrl(issue, name), target: "_blank" }, name), h("span.note", {}, ` ${Math.ceil(size / 1000)} kB`));

  stops.push(issues.watchFiles(issue, async (all) => fill(files, await Promise.all(all.map(file))), live));
  stops.push(issues.watchOne(issue, (item) => {
    if (!item) return location.replace("#");
    const { doc, included } = item;
    fill(head, h("h2", {}, doc.title), h("p.note", {}, person(included.author), " · ", time(doc.created)), h("p.text", {}, doc.body));
    status.value = doc.status;
  }, { ...live, include: ["author"] }));
  stops.push(comments.watch({ where: { team, issue }, include: ["author"], limit: 1000 }, ({ items }) => {
    // A UUID of version 7 begins with its time.
    const created = (id) => time(parseInt(id.replace("-", "").slice(0, 12), 16));
    fill(discussion, items.map(({ id, doc, included }) => h("article.card", {}, h("p.note", {}, person(included.author), " · ", created(id)), h("p.text", {}, doc.text))));
  }, live));

  return [
    h("article.card.stack", {}, head, files, h("div.row.spread", {}, status, button("Attach files", async () => upload.click()), upload)),
    discussion,
    form("stack", "Comment", textarea("text", "Write a comment", { required: true }), comment),
  ];
}

function showMembers(team) {
  const list = h("ul.card.members");
  const fields = [input("member", "Name of a user"), select("role", "Role", { Member: "Member", Owner: "Owner" })];
  const add = form("row", "Add member", fields, async ({ member, role }) => {
    const { items } = await profiles.list({ where: { name: member.trim() } });
    if (!items.length) throw { field: "member", message: `Nobody has signed up as ${member}.` };
    await members.add({ user: items[0].id, team, role }).catch((problem) => {
      throw problem.status === 409 ? { field: "member", message: `${member} is a member already.` } : problem;
    });
  });
  add.hidden = true;
  stops.push(members.watch({ where: { team }, include: ["user"], limit: 1000 }, ({ items }) => {
    const isOwner = items.some(({ doc }) => doc.user === me.id && doc.role === "Owner");
    add.hidden = !isOwner;
    fill(list, items.map(({ id, doc, included }) => h("li", {},
      person(included.user),
      (doc.user === me.id ? !isOwner : isOwner) && button(isOwner ? "Remove" : "Leave", () => members.delete(id)),
      h("span.badge", {}, doc.role))));
  }, live));
  return [list, add];
}

function route() {
  const [team, page = ""] = location.hash.match(/^#([\w-]+)(?:\/([\w-]+))?$/)?.slice(1) ?? [];
  const view = new Map([["", showIssues], ["new", showNewIssue], ["members", showMembers]]).get(page) ?? showIssue;
  const heading = h("h1");
  stops.splice(0).forEach((stop) => stop());
  report(null);
  stops.push(teams.watch({ limit: 1000 }, (found) => showTeams(team, heading, found), live));

  if (!team) return fill(main, h("h1", {}, "No team yet"), h("p.note", {}, `Create one, or ask an owner to add ${me.user} to theirs.`));
  const tab = (name, label) => h("a", { href: name ? `#${team}/${name}` : `#${team}`, ariaCurrent: name === page }, label);
  fill(main, heading, h("div.tabs", {}, tab("", "Issues"), tab("members", "Members"), tab("new", "New issue")), view(team, page));
}

db.onLogin(() => location.reload());
if (me) {
  const createTeam = async (team) => (location.hash = (await teams.add(team)).id);
  fill(account, me.user, button("Log out", () => db.logOut()));
  fill(nav, h("p.note", {}, "Teams"), teamLinks, form("row", "Create", input("name", "New team"), createTeam));
  addEventListener("hashchange", route);
  route();
} else {
  showLogin(false);
}
