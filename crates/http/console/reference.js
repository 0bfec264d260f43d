// The API page: a reference generated from the OpenAPI description, with forms that send requests.
import { get, send, target } from "./api.js";
import { copyButton, curl } from "./copy.js";
import { field, fill, form, h } from "./dom.js";
import { indent } from "./json.js";

const METHODS = ["get", "post", "put", "patch", "delete"];

export default function referencePage() {
  const list = h("div", { class: "operations" });
  const search = h("input", { type: "search", placeholder: "documents", input: () => filter() });
  const element = h("div", { class: "column narrow" },
    h("div", { class: "bar" }, h("p", {}, "Everything here is done by requests like these. ", h("a", { href: "../api/openapi.json", target: "_blank" }, "OpenAPI 3.1")), field("Search", search)),
    list);

  function filter() {
    const wanted = search.value.toLowerCase();
    for (const one of list.children) one.hidden = !one.firstChild.textContent.toLowerCase().includes(wanted);
  }

  return {
    element,
    async show() {
      if (list.children.length) return;
      const description = await get("/openapi.json");
      const operations = Object.entries(description.paths).flatMap(([path, item]) =>
        METHODS.filter((method) => item[method]).map((method) => operation(description, method.toUpperCase(), path, { ...item[method], parameters: [...(item.parameters ?? []), ...(item[method].parameters ?? [])] })));
      fill(list, operations);
    },
  };
}

function operation(description, method, path, { summary, parameters, requestBody }) {
  const element = h("details", {}, h("summary", {}, h("span", { class: `method ${method.toLowerCase()}` }, method), " ", h("code", {}, path), " ", h("span", { class: "faint" }, summary)));
  const open = () => element.childElementCount > 1 || element.append(tryOut(description, method, path, parameters, requestBody));
  element.addEventListener("toggle", open);
  return element;
}

function tryOut(description, method, path, parameters, requestBody) {
  const resolved = parameters.map((one) => resolve(description, one));
  const output = h("div", { role: "status" });
  const database = document.querySelector("#database select").value;
  const input = ({ name, in: where, description: about, required, schema, example }) => {
    const isFlag = [resolve(description, schema)?.type].flat().includes("boolean");
    const properties = { name: `${where}:${name}`, required: required || where === "path", placeholder: example, value: name === "database" ? database : required && example, spellcheck: "false" };
    return field(name, isFlag ? h("input", { type: "checkbox", ...properties, required: false }) : h("input", properties), about);
  };
  const content = Object.entries(requestBody?.content ?? {})[0];
  const example = content && JSON.stringify(content[1].example ?? sample(description, content[1].schema) ?? {});
  const body = content && h("textarea", { name: "body", class: "code short", spellcheck: "false" }, indent(example));

  /** Builds the request from the form. */
  const request = () => {
    const values = new FormData(element);
    const names = path.split("/").slice(1).map((name) => (name.startsWith("{") ? values.get(`path:${name.slice(1, -1)}`) ?? "" : name));
    const query = [...values].filter(([name, value]) => name.startsWith("query:") && value).map(([name, value]) => [name.slice(6), value === "on" ? "" : value]);
    const headers = [...values].filter(([name, value]) => name.startsWith("header:") && value).map(([name, value]) => [name.slice(7), value]);
    return { to: target(names, query), headers, body: body?.value };
  };
  const run = async () => {
    const { to, headers, body } = request();
    const { text } = await send(method, to, { body, headers: { ...Object.fromEntries(headers), ...(content && { "content-type": content[0] }) } });
    fill(output, h("pre", { tabindex: 0, "aria-label": "Answer" }, shown(text)));
  };
  const copy = () => {
    const { to, headers, body } = request();
    return curl(method, to, body, headers.map((pair) => pair.join(": ")));
  };
  const element = form({ class: "column" }, run,
    resolved.length > 0 && h("div", { class: "row top" }, resolved.map(input)),
    body && field("Body", body),
    h("div", { class: "row" }, h("button", { class: "primary" }, method === "GET" ? "Try" : "Send"), copyButton("Copy curl", copy)),
    output);
  return element;
}

/** Follows references within the description. */
function resolve(description, one) {
  if (!one?.$ref) return one;
  const parts = one.$ref.slice(2).split("/");
  return resolve(description, parts.reduce((value, name) => value?.[name.replaceAll("~1", "/")], description));
}

/** A sample value that satisfies a schema. */
function sample(description, schema, depth = 0) {
  const { type, properties = {}, example, examples, items, anyOf, oneOf, default: initial, const: only } = resolve(description, schema) ?? {};
  const given = example ?? examples?.[0] ?? initial ?? only;
  if (given !== undefined) return given;
  if (depth > 5) return null;
  const inner = (one) => sample(description, one, depth + 1);
  const [choice] = anyOf ?? oneOf ?? [];
  if (choice) return inner(choice);
  const [kind] = [type].flat();
  if (kind === "object" || !kind) return Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, inner(one)]));
  return { array: items ? [inner(items)] : [], string: "", integer: 0, number: 0, boolean: false }[kind] ?? null;
}

function shown(text) {
  if (!text) return "Done. The response has no body.";
  try {
    return indent(text);
  } catch {
    return text;
  }
}
