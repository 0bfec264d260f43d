// The Live page: the change feed and pub/sub messages.
import { follow, post, target } from "./api.js";
import { describe } from "./collections.js";
import { choice, field, fill, form, h, notify } from "./dom.js";
import { keyText } from "./format.js";
import { address, go } from "./router.js";

const EVENTS_MAX = 500;
const STATES = { live: "Listening. Events appear here.", reconnecting: "Connecting…", failed: "The connection has ended." };

export default function livePage() {
  const choices = h("div", { class: "panel" });
  const status = h("p", { role: "status" });
  const events = h("ol", { class: "events", "aria-label": "Events, the newest first" });
  const publish = h("div", { class: "panel" });
  const element = h("div", { class: "columns" }, h("section", { class: "column" }, choices, publish), h("section", { class: "panel grow" }, status, events));
  let stop = () => {};
  let place;
  let wanted;

  function showChoices(collections) {
    const { database, query } = place;
    const all = query.getAll("changes");
    const choose = (values) => {
      const topics = values.get("topics").split(/[\s,]+/).filter(Boolean);
      go(["live", database], [...values.getAll("changes").map((name) => ["changes", name]), ...topics.map((topic) => ["topics", topic])]);
    };
    const submit = (event) => event.target.form.requestSubmit();
    fill(choices, h("h2", {}, "Follow"), form({ class: "column" }, choose,
      h("fieldset", { class: "column" }, h("legend", {}, "Changes in"), collections.map(({ name }) => choice(name, { name: "changes", value: name, checked: all.includes(name), change: submit }))),
      field("Messages of topics", h("input", { name: "topics", value: query.getAll("topics").join(", "), placeholder: "chat, weather", change: submit }), "Separated by commas")));
  }

  function showPublish() {
    const [topic = ""] = place.query.getAll("topics");
    const send = async (values, element) => {
      const text = values.get("message");
      await post(target(["db", place.database, "topics", values.get("topic")]), asValue(text));
      element.elements.message.value = "";
      notify("Published.");
    };
    fill(publish, h("h2", {}, "Publish"), form({ class: "column" }, send,
      field("Topic", h("input", { name: "topic", required: true, value: topic })),
      field("Message", h("textarea", { name: "message", class: "code short", required: true }), "JSON, or text"),
      h("div", {}, h("button", {}, "Publish"))));
  }

  function take(event) {
    const { database } = place;
    const time = h("time", {}, new Date().toLocaleTimeString("en-GB"));
    const change = ({ collection, id, deleted }) => {
      const name = `${collection}/${keyText(id)}`;
      const shown = deleted ? h("del", {}, name) : h("a", { href: address(["data", database, collection, keyText(id)]) }, name);
      return [shown, deleted && " deleted", " "];
    };
    const content = event.changes ? event.changes.map(change) : event.topic !== undefined ? [h("span", { class: "tag" }, keyText(event.topic)), " ", h("code", {}, JSON.stringify(event.message))] : h("span", { class: "problem" }, `${event.lost} messages were lost: they arrived faster than this page could read them.`);
    events.prepend(h("li", {}, time, h("span", {}, content)));
    while (events.children.length > EVENTS_MAX) events.lastChild.remove();
  }

  return {
    element,
    async show(route) {
      wanted = route;
      const { names: [database], query } = route;
      const { collections } = await describe(database);
      if (wanted !== route) return;
      stop();
      if (place?.database !== database) fill(events);
      place = { database, query };
      if (!query.has("changes") && !query.has("topics")) {
        for (const { name } of collections.slice(0, 20)) query.append("changes", name);
      }
      showChoices(collections);
      showPublish();
      if (!query.size) return fill(status, "Choose what to follow.");
      stop = follow(target(["db", database, "events"], query), take, (state, problem) => fill(status, problem?.message ?? STATES[state]));
    },
    leave() {
      wanted = undefined;
      stop();
    },
  };
}

function asValue(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
