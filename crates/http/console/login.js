// Dialogs for login, password changes and first-run setup.
import { get, onLoginNeeded, post, send, VIEWER_KEY } from "./api.js";
import { button, dialog, field, fill, form, h, notify } from "./dom.js";

let pendingLogin;

/** Returns `{user}`, `{role}` or `{}` if anonymous, with `first` while first-run setup is pending. */
export const whoAmI = () => get("/login");

/** Shows the current user and a logout button. */
export async function showAccount() {
  const { user, role } = await whoAmI();
  const name = user ?? role;
  const leave = async () => {
    await send("DELETE", "/login");
    sessionStorage.removeItem(VIEWER_KEY);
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
  if (first) return loginDialog("No users yet", explainFirst());
  return loginDialog("Log in", (done) =>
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
  return loginDialog("The first administrator", (done) =>
    form({}, async (values) => {
      await post("/login/first", { secret, username: values.get("username"), password: confirmed(values) });
      await showAccount();
      done(true);
    }, h("p", {}, hint), name(), newPassword("Password"), h("button", { class: "primary" }, "Begin")),
  );
}

/** Shows the dialog for a password change, which ends the user's other sessions. */
function changePassword(user) {
  return loginDialog("Change the password", (done) =>
    form({}, async (values) => {
      await post("/login/password?cookie", { password: values.get("present"), new: confirmed(values) });
      done(true);
      notify("The password is changed. Your other sessions were logged out.");
    }, h("input", { name: "username", autocomplete: "username", value: user, hidden: true }),
    password("current-password", "Present password", "present"), newPassword("New password"),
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

function password(autocomplete, label = "Password", name = "password", hint = undefined, required = true) {
  return field(label, h("input", { name, type: "password", autocomplete, required }), hint);
}

/** The two fields for a new password. With `ifEmpty`, which says what that means, they may stay empty. */
export const newPassword = (label, ifEmpty) => [password("new-password", label, "password", ifEmpty, !ifEmpty), password("new-password", "Repeat the password", "repeated", undefined, !ifEmpty)];

/** Returns the password of those fields, or throws if they differ. */
export function confirmed(values) {
  if (values.get("password") !== values.get("repeated")) throw new Error("The two passwords differ.");
  return values.get("password");
}

const loginDialog = (title, content) => dialog(title, content, "login");
