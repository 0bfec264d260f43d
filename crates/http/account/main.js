// The forms of the account page. The fragment selects one and holds the link's secret, which thus reaches no log.

const find = (selector, within = document) => within.querySelector(selector);
const fragment = new URLSearchParams(location.hash.slice(1));
const route = ["reset", "verify", "email"].find((name) => fragment.has(name)) ?? "forgot";
const section = find(`#${route}`);
const form = find("form", section);

section.hidden = false;
document.title = find("h1", section).textContent;
find("[readonly]", form)?.setAttribute("value", fragment.get("user") ?? "");
find("[name]", form).focus();
addEventListener("hashchange", () => location.reload());

async function send() {
  const body = Object.fromEntries(new FormData(form));
  if (route === "reset" && body.password !== find("#again").value) throw new Error("the two passwords differ");
  if (route === "reset" || route === "verify") body.secret = fragment.get(route);
  const response = await fetch(`../login/${route}`, { method: "POST", body: JSON.stringify(body) });
  if (response.ok) return;
  const problem = await response.json().catch(() => ({ detail: "the server is not available: try again" }));
  throw new Error(problem.detail.replaceAll("`", ""));
}

form.addEventListener("submit", async (event) => {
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
