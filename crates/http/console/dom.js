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
  return children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false);
}

let lastId = 0;

export const uniqueId = () => `id-${++lastId}`;

/** Runs an action, unless the element's previous one still runs. A `disabled` button would lose the focus. */
async function exclusively(element, action, failed) {
  if (element.classList.contains("working")) return;
  element.classList.add("working");
  try {
    await action();
  } catch (error) {
    failed(error);
  }
  element.classList.remove("working");
}

/** A button. The errors of its action go to `notify`. */
export function button(label, action, properties = {}) {
  const click = () => exclusively(element, () => action(element), (error) => notify(error.message, "problem"));
  const element = h("button", { type: "button", click, ...properties }, label);
  return element;
}

/** A button that needs confirmation, for irreversible actions. `name` tells it from others with the same label. */
export function dangerous(label, question, action, name) {
  const sure = () => {
    const no = button("Cancel", () => {
      confirmation.replaceWith(first);
      first.focus();
    });
    const yes = button(label, action, { class: "danger" });
    const confirmation = h("span", { class: "row sure", role: "group", "aria-label": question }, h("span", {}, question), yes, no);
    first.replaceWith(confirmation);
    no.focus();
  };
  const first = h("button", { type: "button", class: "danger quiet writes", "aria-label": name, click: sure }, label);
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
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    fill(trouble);
    exclusively(element, () => action(new FormData(element), element), (error) => fill(trouble, problem(error)));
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
  h("div", { class: "row head" }, h("h2", { title, tabindex: -1 }, title), more, h("a", { class: "close", href, "aria-label": "Close" }, "✕"));

/** Shows a modal dialog. `content` gets a function that closes it with a result. */
export function dialog(title, content, kind) {
  return new Promise((resolve) => {
    const end = (value) => {
      // Closing returns the focus to where it was.
      element.close();
      element.remove();
      resolve(value);
    };
    const id = uniqueId();
    const element = h("dialog", { class: kind, "aria-labelledby": id, close: () => end(false) }, h("h1", { id }, title), content(end));
    document.body.append(element);
    element.showModal();
  });
}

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
