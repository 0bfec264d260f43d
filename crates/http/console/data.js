// The Data page: collections, a document list and the document editor.
import documentEditor from "./document.js";
import { fill, h } from "./dom.js";
import { neededFields } from "./fields.js";
import { long, short } from "./format.js";
import documentList from "./list.js";
import { address, replace } from "./router.js";
import { count, describe, showLinks } from "./sidebar.js";

export default function dataPage() {
  const sidebar = h("nav", { class: "sidebar", "aria-label": "Collections" });
  const content = h("div", { class: "content" });
  const element = h("div", { class: "page" }, sidebar, content);
  let description;
  let recount;
  let pause = 0;

  /** Recounts the documents after changes, at an interval that grows with the cost. */
  const changed = () => {
    recount ??= setTimeout(async () => {
      const [counted, begun] = [description, performance.now()];
      const { collections } = await count(counted.name);
      pause = 1000 + 20 * (performance.now() - begun);
      recount = undefined;
      if (counted !== description || !collection) return;
      const notes = sidebar.querySelectorAll(".note");
      for (const [place, { documents }] of collections.entries()) {
        description.collections[place].documents = documents;
        notes[place].textContent = short(documents);
        notes[place].title = long(documents);
      }
      list.counted();
    }, pause);
  };
  const list = documentList((items) => {
    changed();
    editor.onUpdate(items);
  });
  const editor = documentEditor(() => {
    changed();
    list.refresh();
  });
  let collection;
  /** The requested route, which may change during a load. */
  let wanted;

  const showCollections = () => {
    const links = description.collections.map(({ name, documents }) => ({
      name,
      href: address(["data", description.name, name]),
      note: short(documents),
      hint: long(documents),
      isCurrent: name === collection,
    }));
    showLinks(sidebar, [{ title: "Collections", links }]);
  };

  return {
    element,
    async show(route) {
      wanted = route;
      const { names: [database, name, id], query } = route;
      if (description?.name !== database) {
        const described = await describe(database);
        if (wanted !== route) return;
        description = described;
        pause = 0;
      }
      if (!name) {
        const [first] = description.collections;
        if (first) replace(["data", database, first.name]);
        else fill(content, h("p", { class: "middle" }, "This database has no collections: its schema names none."));
        return;
      }
      collection = name;
      showCollections();
      const about = description.collections.find((one) => one.name === name) ?? { name, id: "" };
      if (!list.element.isConnected) fill(content, list.element, editor.element);
      const isOpen = id !== undefined || query.has("new");
      content.classList.toggle("split", isOpen);
      const place = { database, about, query, id };
      const listed = list.show(place);
      // A new document begins with the fields of the others.
      if (id === undefined) await listed;
      if (wanted !== route) return;
      const example = () => list.example() ?? neededFields(database, name);
      if (isOpen) await editor.show(place, example);
      else editor.leave();
      await listed;
      if (about.documents === null) changed();
    },
    leave() {
      wanted = undefined;
      clearTimeout(recount);
      list.leave();
      editor.leave();
    },
  };
}
