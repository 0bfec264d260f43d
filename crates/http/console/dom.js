// DOM builders. Database contents become text nodes and attributes, never markup.

/** Creates an element. A function in `properties` becomes the listener for the event of that name. */
export function h(name, properties = {}, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(properties)) {
    if (typeof value === "function") element.addEventListener(key, value);
    else if (value !== undefined && value !== null && value !== false) element.setAttribute(key, value === true ? "" : value);
  }
  element.append(...present(children));
  return element;
}

/** Replaces the children of an element. */
export function fill(element, ...children) {
  element.replaceChildren(...present(children));
  return element;
}

function present(children) {
  return children.flat(2).filter((child) => child !== undefined && child !== null && child !== false);
}

/** A button that is disabled while its action runs. Errors go to `notify`. */
export function button(label, action, properties = {}) {
  const element = h("button", { type: "button", ...properties }, label);
  element.addEventListener("click", async () => {
    element.disabled = true;
    try {
      await action(element);
    } catch (error) {
      notify(error.message, "problem");
    }
    element.disabled = false;
  });
  return element;
}

/** A button that needs confirmation, for irreversible actions. */
export function dangerous(label, question, action) {
  const sure = () => {
    const no = button("Cancel", () => confirmation.replaceWith(first));
    const yes = button(label, action, { class: "danger" });
    const confirmation = h("span", { class: "row sure", role: "group", "aria-label": question }, h("span", {}, question), yes, no);
    first.replaceWith(confirmation);
    no.focus();
  };
  const first = h("button", { type: "button", class: "danger quiet", click: sure }, label);
  return first;
}

/** A field with its label above, and perhaps a hint below. */
export function field(label, input, hint) {
  return h("label", { class: "field" }, h("span", { class: "label" }, label), input, hint && h("small", {}, hint));
}

/** A check box or a radio button followed by its label. */
export function choice(label, properties, type = "checkbox") {
  return h("label", { class: "choice" }, h("input", { type, ...properties }), h("span", {}, label));
}

/** A form. `action` gets its values; an error is shown inline until the next submission. */
export function form(properties, action, ...children) {
  const trouble = h("div", { role: "alert" });
  const element = h("form", properties, children, trouble);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    fill(trouble);
    const buttons = [...element.querySelectorAll("button")].filter((one) => !one.disabled);
    for (const one of buttons) one.disabled = true;
    try {
      await action(new FormData(element), element);
    } catch (error) {
      fill(trouble, problem(error));
    }
    for (const one of buttons) one.disabled = false;
  });
  return element;
}

/** A table that scrolls horizontally, also with the keyboard. */
export function table(label, heads, rows, properties = {}) {
  const head = heads.map((one) => (one instanceof Node ? one : one ? h("th", { scope: "col" }, one) : h("td")));
  const content = h("table", properties, h("thead", {}, h("tr", {}, head)), h("tbody", {}, rows));
  return h("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": label }, content);
}

/** The heading of an editor, with a close link. */
export const heading = (title, href, ...more) =>
  h("div", { class: "row head" }, h("h2", { title }, title), more, h("a", { class: "close", href, "aria-label": "Close" }, "✕"));

/** Renders an error. */
export function problem(error) {
  return h("p", { class: "problem" }, error.message);
}

/** Shows a toast. */
export function notify(text, kind = "") {
  const notice = h("p", { class: `notice ${kind}` }, text);
  document.querySelector("#notices").append(notice);
  setTimeout(() => notice.remove(), 4000 + 60 * text.length);
}
