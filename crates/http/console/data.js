// The Data page: collections, a document list and the document editor.
import { describe, inferShape, undescribed } from "./collections.js";
import documentEditor from "./document.js";
import { fill, h } from "./dom.js";
import { plainFiles } from "./files.js";
import { long, short } from "./format.js";
import documentList from "./list.js";
import { address, replace } from "./router.js";
import { schemaNotice } from "./schema.js";
import { showLinks } from "./sidebar.js";

export default function dataPage() {
  const sidebar = h("nav", { class: "sidebar", "aria-label": "Collections" });
  const content = h("div", { class: "content" });
  const element = h("div", { class: "page" }, sidebar, content);
  const notice = h("div", { class: "attention" });
  let description;
  let recount;
  let pause = 0;

  /** Recounts the documents after changes, at an interval that grows with the cost. */
  const changed = () => {
    recount ??= setTimeout(async () => {
      const [counted, begun] = [description, performance.now()];
      const { collections } = await describe(counted.name, true);
      pause = 1000 + 20 * (performance.now() - begun);
      recount = undefined;
      if (counted !== description || !wanted) return;
      for (const [place, { name, documents }] of collections.entries()) {
        description.collections[place].documents = documents;
        const link = [...sidebar.querySelectorAll("a")].find((one) => one.title === name);
        Object.assign(link.lastChild, { textContent: short(documents), title: long(documents) });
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
    const links = description.collections.map(({ name, documents, internal }) => ({
      name,
      internal,
      href: address(["data", description.name, name]),
      note: short(documents),
      hint: long(documents),
      isCurrent: name === collection,
    }));
    showLinks(sidebar, [
      { title: "Collections", links: links.filter(({ internal }) => !internal) },
      { title: "Files", links: description.files ? [{ name: "All files", href: address(["data", description.name], "files"), isCurrent: !collection }] : [] },
      { title: "Internal", links: links.filter(({ internal }) => internal) },
    ]);
    sidebar.prepend(notice);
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
        fill(notice);
        schemaNotice(database).then((found) => description === described && fill(notice, found));
      }
      collection = name;
      showCollections();
      if (!name) {
        list.leave();
        editor.leave();
        content.classList.remove("split");
        // A collection with a search is most likely the main one.
        const first = description.collections.find(({ search }) => search) ?? description.collections[0];
        if (description.files && (query.has("files") || first.internal)) fill(content, plainFiles(database, query));
        else if (first) replace(["data", database, first.name]);
        else fill(content, h("p", { class: "middle" }, "This database has no collections: its schema names none."));
        return;
      }
      const about = description.collections.find((one) => one.name === name) ?? { ...undescribed(database), name, id: "" };
      await inferShape(about);
      if (wanted !== route) return;
      if (!list.element.isConnected) fill(content, list.element, editor.element);
      const isOpen = id !== undefined || query.has("new");
      content.classList.toggle("split", isOpen);
      const place = { database, about, query, id };
      const listed = list.show(place);
      if (isOpen) await editor.show(place);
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
