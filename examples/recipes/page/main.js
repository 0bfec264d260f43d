// The views of the recipe site. Nothing here protects data: the server applies the rules of `main.rs` to every request.

import { connect } from "./api/client.js";

const db = connect("recipes");
const [recipes, comments, homes, members] = ["recipes", "comments", "homes", "members"].map((name) => db.collection(name));
const [main, nav, alert] = ["main", "nav", "#problem"].map((selector) => document.querySelector(selector));
const [me, providers] = await Promise.all([db.user(), db.providers()]);

// Data reaches the page only as text nodes.
const fill = (element, ...children) => (element.replaceChildren(...children.flat(2).filter(Boolean)), element);
const h = (tag, properties, ...children) => fill(Object.assign(document.createElement(tag), properties), ...children);
const report = (problem) => fill(alert, problem?.message);
const attempt = (action) => (event) => void (event.preventDefault(), report(), Promise.resolve(action(event.target)).catch(report));
const button = (text, action) => h("button", { type: "button", onclick: attempt(action) }, text);
const field = (text, name, properties, tag = "input") => h("label", {}, text, h(tag, { name, required: true, ...properties }));
const row = (...children) => h("div", { className: "row" }, children);
const go = (hash) => (location.hash = hash);

function form(text, fields, submit) {
  const send = async (element) => {
    element.lastChild.disabled = true;
    await submit(Object.fromEntries(new FormData(element))).finally(() => (element.lastChild.disabled = false));
    element.reset();
  };
  return h("form", { onsubmit: attempt(send) }, fields, h("button", {}, text));
}

/** The functions that stop the live queries of the view. */
const stops = [];
const live = { onError: report };

/** Returns a live list. It grows instead of having pages, between which a new item would push another. */
function liveList(collection, className, query, show) {
  const [list, more] = [h("ul", { className }), h("div")];
  let stop;
  const load = (limit) => {
    stop?.();
    stop = collection.watch({ ...query, limit }, ({ items, after }) => {
      fill(list, items.map((item) => (item.element ??= h("li", {}, show(item)))));
      fill(more, after && button("More", () => load(limit + 24)), query.search && !items.length && "No recipe matches.");
    }, live);
  };
  stops.push(() => stop());
  load(24);
  return [list, more];
}

function photo({ id, rev, doc }, thumbnail) {
  const image = doc.photo && h("img", { alt: "", loading: "lazy" });
  if (image) recipes.fileUrl(id, doc.photo, { thumbnail, v: rev }).then((url) => (image.src = url), image.remove.bind(image));
  return image;
}

const byline = ({ doc, included }) => h("small", {}, included.author?.doc.name, " · ", doc.public ? "Public" : doc.home ? included.home?.doc.name ?? "A former household" : "Private");

/** Returns the choice of who sees a recipe. `audience` turns its value into fields. */
function audienceField(value, onchange) {
  const option = (own, text) => h("option", { value: own, selected: own === value }, text);
  const select = h("select", { name: "audience", onchange }, option("", "Only me"), option("public", "Everyone"));
  homes.list().then(({ items }) => (select.append(...items.map(({ id, doc }) => option(id, doc.name))), value && (select.value = value)), report);
  return h("label", {}, "Who sees it", select);
}
const audience = (value) => ({ public: value === "public", home: (value !== "public" && value) || null });

function showRecipes() {
  const results = h("div");
  const card = (item) => h("a", { href: `#recipe/${item.id}` }, photo(item, 512) || h("span", { className: "blank" }), h("h2", {}, item.doc.title), byline(item));
  const load = (search) => {
    stops.pop()?.();
    const query = search.trim() ? { search, asYouType: true } : { order: "-$id" };
    fill(results, liveList(recipes, "cards", { ...query, include: me ? ["author", "home"] : ["author"] }, card));
  };
  load("");
  return [row(h("h1", {}, "What is cooking"), h("input", { name: "search", type: "search", placeholder: "Search", oninput: ({ target }) => load(target.value) })), results];
}

function showRecipe(id) {
  const [article, discussion] = [h("article"), h("section")];
  const share = attempt(({ value }) => recipes.update(id, audience(value)));
  let isMine;
  const comment = ({ id, doc, included }) => [
    row(h("small", {}, included.author?.doc.name), (isMine || doc.author === me?.id) && button("Remove", () => comments.delete(id))),
    h("p", { className: "text" }, doc.text),
  ];
  stops.push(recipes.watchOne(id, (item) => {
    if (!item) return fill(article, h("h1", {}, "This recipe is private or gone"));
    const { doc } = item;
    isMine = doc.author === me?.id;
    if (!discussion.firstChild) {
      fill(discussion, h("h2", {}, "Comments"), liveList(comments, "comments", { where: { recipe: id }, include: ["author"] }, comment),
        me && form("Comment", field("Yours", "text"), ({ text }) => comments.add({ text, recipe: id, author: me.id })));
    }
    fill(article, photo(item, 1024), h("div", {}, h("h1", {}, doc.title), byline(item)), h("p", { className: "text" }, doc.text),
      isMine && row(audienceField(doc.public ? "public" : doc.home ?? "", share), button("Delete", () => recipes.delete(id).then(() => go("")))), discussion);
  }, { ...live, include: me ? ["author", "home"] : ["author"] }));
  return article;
}

function showNewRecipe() {
  const fields = [field("Title", "title"), field("Ingredients and steps", "text", { rows: 8 }, "textarea"), field("Photo", "file", { type: "file", accept: "image/*", required: false }), audienceField("")];
  return [h("h1", {}, "A new recipe"), form("Save", fields, async ({ title, text, file, audience: value }) => {
    const { id } = await recipes.add({ title, text, photo: file.name || null, author: me.id, ...audience(value) }, { files: [file] });
    go(`recipe/${id}`);
  })];
}

const join = (home, invitation) => members.add({ cook: me.id, home, invitation });
const showInvitation = (...link) => [h("h1", {}, "You are invited to a household"), form("Join", [], () => join(...link).then(() => go("account")))];

function showAccount() {
  const household = ({ id, doc: home }) => {
    const isFounder = home.founder === me.id;
    // A former member knows the old link.
    const renewal = () => (isFounder ? [{ patch: "homes", id, doc: { invitation: crypto.randomUUID() } }] : []);
    const remove = (member) => db.transaction([...renewal(), { delete: "members", id: member }]);
    const member = ({ id, doc, included }) => row(included.cook?.doc.name, isFounder !== (doc.cook === me.id) && button(isFounder ? "Remove" : "Leave", () => remove(id)));
    return h("section", {},
      row(h("h2", {}, home.name), isFounder && button("Dissolve", () => homes.delete(id))),
      liveList(members, "members", { where: { home: id }, include: ["cook"] }, member),
      field("Invite by this link", "link", { readOnly: true, value: `${location.origin}/#join/${id}/${home.invitation}` }));
  };
  const found = ({ name }, id = crypto.randomUUID(), invitation = crypto.randomUUID()) => db.transaction([
    { insert: "homes", id, doc: { name, invitation, founder: me.id } },
    { insert: "members", doc: { cook: me.id, home: id, invitation } },
  ]);
  const password = field("Your password, unless you have just used a provider", "password", { type: "password", required: false });
  const typed = () => password.lastChild.value || undefined;
  return [
    row(h("h1", {}, me.user), button("Log out", () => db.logOut())),
    liveList(homes, "homes", {}, household),
    h("section", {}, form("Found a household", field("The name of a new household", "name"), found)),
    h("section", {}, password, row(
      providers.map((name) => (me.linked?.includes(name) ? h("small", {}, `Linked to ${name}`) : button(`Link ${name}`, () => db.link(name, typed())))),
      button("Delete my account and recipes", () => db.deleteAccount(typed())))),
  ];
}

function showLogin(isNew) {
  const fields = [field(isNew ? "Name" : "Name or e-mail address", "username"), field("Password", "password", { type: "password" }), isNew && field("E-mail address (optional)", "email", { type: "email", required: false })];
  return [
    h("h1", {}, isNew ? "Create an account" : "Welcome back"),
    form(isNew ? "Sign up" : "Enter", fields, (account) => (isNew ? db.signUp(account) : db.logIn(account.username, account.password))),
    row(providers.map((name) => button(`Log in with ${name}`, () => db.logInWith(name))),
      button(isNew ? "I have an account" : "Create an account", () => fill(main, showLogin(!isNew))), h("a", { href: "api/account/" }, "Forgot password?")),
  ];
}

function route() {
  const [name, ...rest] = location.hash.slice(1).split("/");
  const personal = new Map([["new", showNewRecipe], ["join", showInvitation], ["account", showAccount], ["login", showRecipes]]).get(name);
  stops.splice(0).forEach((stop) => stop());
  report();
  fill(main, personal && !me ? showLogin(false) : (personal ?? (name === "recipe" ? showRecipe : showRecipes))(...rest));
}

fill(nav, me ? [h("a", { href: "#new" }, "New recipe"), h("a", { href: "#account" }, "Account")] : h("a", { href: "#login" }, "Log in"));
db.onLogin(() => location.reload());
addEventListener("hashchange", route);
route();
