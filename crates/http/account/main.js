// The forms of the account page. The fragment selects one and holds the link's secret, which thus reaches no log.

const find = (selector, within = document) => within.querySelector(selector);
const fragment = new URLSearchParams(location.hash.slice(1));
const route = ["reset", "verify", "email", "problem"].find((name) => fragment.has(name)) ?? "forgot";
const section = find(`#${route}`);
const form = find("form", section);

section.hidden = false;
document.title = find("h1", section).textContent;
find("[readonly]", section)?.setAttribute("value", fragment.get("user") ?? "");
find("[name]", section)?.focus();
addEventListener("hashchange", () => location.reload());

const PROBLEMS = new Map([
  ["email-taken", "An account has this address already. Log in to it with its password, and link the provider there."],
  ["identity-taken", "This login belongs to another account, or yours has one at this provider already."],
  ["login-expired", "It has taken too long, or has begun in another tab or browser. Try again."],
  ["provider-refused", "It was cancelled at the provider."],
  ["sign-up-closed", "This site accepts no new users."],
  ["suspended", "This account is suspended."],
  ["too-many-requests", "There were too many attempts. Try again in an hour."],
]);
if (route === "problem") {
  find("[role=alert]").textContent = PROBLEMS.get(fragment.get(route)) ?? "Try again later. The log of the server has the reason.";
  find("#home").hidden = false;
}

async function send() {
  const body = Object.fromEntries(new FormData(form));
  if (route === "reset" && body.password !== find("#again").value) throw new Error("the two passwords differ");
  if (route === "reset" || route === "verify") body.secret = fragment.get(route);
  const response = await fetch(`../login/${route}`, { method: "POST", body: JSON.stringify(body) });
  if (response.ok) return;
  const problem = await response.json().catch(() => ({ detail: "the server is not available: try again" }));
  throw new Error(problem.detail.replaceAll("`", ""));
}

form?.addEventListener("submit", async (event) => {
  event.preventDefault();
  const [button, alert] = [find("button", form), find("[role=alert]")];
  button.disabled = true;
  alert.textContent = "";
  try {
    await send();
    form.hidden = true;
    find("[role=status]").textContent = form.dataset.done;
    find("#home").hidden = false;
  } catch (error) {
    alert.textContent = error.message;
  }
  button.disabled = false;
});
