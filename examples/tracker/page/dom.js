// Elements and forms. Data reaches the page only as text nodes, and is never parsed as HTML.

/** Returns an element, such as `h("a.title", { href }, "text")`. */
export function h(selector, properties, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = Object.assign(document.createElement(tag), properties);
  element.classList.add(...classes);
  return fill(element, ...children);
}

/** Replaces the children of an element by elements, texts, and lists of those. */
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(2).filter(Boolean));
  return element;
}

export function report(problem) {
  fill(document.querySelector("#problem"), problem?.message);
}

/** Returns an event handler that shows the problem of `action`. */
export const attempt = (action) => (event) => action(event).then(() => report(null), report);

export const button = (label, action) => h("button.quiet", { type: "button", onclick: attempt(action) }, label);

export const input = (name, label, properties) => h("input", { name, ariaLabel: label, placeholder: label, required: true, ...properties });

export const textarea = (name, label, properties) => h("textarea", { name, ariaLabel: label, placeholder: label, rows: 3, ...properties });

export const select = (name, ariaLabel, options) => h("select", { name, ariaLabel }, Object.entries(options).map(([value, label]) => h("option", { value }, label)));

export const time = (when) => h("time", {}, new Date(when).toLocaleString([], { dateStyle: "medium", timeStyle: "short" }));

/** Returns a form that passes its values to `submit`. A refusal appears below it, and focuses the field that it names. */
export function form(style, label, fields, submit) {
  const [submitter, refusal] = [h("button", {}, label), h("p.refusal", { role: "alert" })];
  const element = h(`form.${style}`, {}, fields, submitter, refusal);
  element.onsubmit = async (event) => {
    event.preventDefault();
    submitter.disabled = true;
    try {
      await submit(Object.fromEntries(new FormData(element)));
      element.reset();
      fill(refusal);
    } catch (problem) {
      fill(refusal, problem.message);
      element.elements[problem.field]?.focus();
    }
    submitter.disabled = false;
  };
  return element;
}

/** Returns the text of a search snippet, with its matches marked. */
export function marked({ text, matches, cut_before, cut_after }) {
  const parts = matches.flatMap(({ start, end }, index) => [text.slice(matches[index - 1]?.end, start), h("mark", {}, text.slice(start, end))]);
  return [cut_before && "… ", ...parts, text.slice(matches.at(-1)?.end), cut_after && " …"];
}
