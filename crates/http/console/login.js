// Dialogs for login, password changes and first-run setup.
import { get, onLoginNeeded, post, send } from "./api.js";
import { button, field, fill, form, h, notify } from "./dom.js";

let pendingLogin;

/** Returns `{user}`, `{role}` or `{}` if anonymous, with `first` while first-run setup is pending. */
export const whoAmI = () => get("/login");

/** Shows the current user and a logout button. */
export async function showAccount() {
  const { user, role } = await whoAmI();
  const name = user ?? role;
  const leave = async () => {
    await send("DELETE", "/login");
    location.reload();
  };
  const login = async () => (await logIn()) && location.reload();
  const label = h("span", { class: "name", title: name }, name);
  const shown = name ? [user ? button(label, () => changePassword(user), { class: "quiet", title: "Change the password" }) : label, button("Log out", leave, { class: "quiet" })] : button("Log in", login);
  fill(document.querySelector("#account"), shown);
}

/** Shows the login dialog over the current page. Returns whether the user logged in. */
export function logIn() {
  pendingLogin ??= showLoginDialog().finally(() => (pendingLogin = undefined));
  return pendingLogin;
}

onLoginNeeded(logIn);

async function showLoginDialog() {
  const { first } = await whoAmI();
  if (first) return dialog("No users yet", explainFirst());
  return dialog("Log in", (done) =>
    form({}, async (values) => {
      await post("/login?cookie", { username: values.get("username"), password: values.get("password") });
      if (!(await whoAmI()).user) throw new Error("The password is right, but the browser did not keep the cookie. Open this page by HTTPS, and allow its cookies.");
      await showAccount();
      done(true);
    }, name(), password("current-password"), h("button", { class: "primary" }, "Log in")),
  );
}

/** Creates the first administrator, with the secret from the link that `serve` prints. */
export function makeFirst(secret) {
  const hint = "This account has all permissions, and can create other users.";
  return dialog("The first administrator", (done) =>
    form({}, async (values) => {
      await post("/login/first", { secret, username: values.get("username"), password: values.get("password") });
      await showAccount();
      done(true);
    }, h("p", {}, hint), name(), password("new-password"), h("button", { class: "primary" }, "Begin")),
  );
}

/** Shows the dialog for a password change, which ends the user's other sessions. */
function changePassword(user) {
  return dialog("Change the password", (done) =>
    form({}, async (values) => {
      await post("/login/password?cookie", { password: values.get("password"), new: values.get("new") });
      done(true);
      notify("The password is changed. Your other sessions were logged out.");
    }, h("input", { name: "username", autocomplete: "username", value: user, hidden: true }),
    password("current-password", "Present password"), password("new-password", "New password", "new"),
    h("div", { class: "row" }, h("button", { class: "primary" }, "Change"), button("Cancel", () => done(false)))),
  );
}

const explainFirst = () => () =>
  h("div", {},
    h("p", {}, "The server prints a link when it starts, or names a file that has it. Open that to become the first administrator. It works once, for 30 minutes: start the server again for a new one."),
    h("p", {}, "Or create a user at the command line, and reload this page:"),
    h("pre", {}, "admin user create ada --password\nadmin group create administrators --allow-all\nadmin user add-group ada administrators"),
    button("Reload", () => location.reload(), { class: "primary" }));

const name = () =>
  field("Name", h("input", { name: "username", autocomplete: "username", autocapitalize: "none", spellcheck: "false", required: true, autofocus: true }));

function password(autocomplete, label = "Password", name = "password") {
  return field(label, h("input", { name, type: "password", autocomplete, required: true }));
}

/** Shows a modal dialog. `content` gets a function that closes it with a result. */
function dialog(title, content) {
  return new Promise((resolve) => {
    const end = (value) => {
      element.remove();
      resolve(value);
    };
    const heading = h("h1", { id: "dialog" }, title);
    const element = h("dialog", { class: "login", "aria-labelledby": "dialog", close: () => end(false) }, h("img", { src: "icon.svg", alt: "", width: 48, height: 48 }), heading, content(end));
    document.body.append(element);
    element.showModal();
  });
}
