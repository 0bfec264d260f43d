//! The DOM rendering of the to-do example: the task list, a form and a status line. It does not use the database.

use std::fmt::Display;

use bonsaidb::core::document::CollectionDocument;
use wasm_bindgen::JsCast;
use wasm_bindgen::closure::Closure;
use web_sys::{Document, Element, Event, HtmlElement, HtmlInputElement, HtmlTemplateElement};

use crate::Task;

/// A user action on the page.
pub enum Command {
    Add(String),
    /// Whether it is done.
    Tick(u64, bool),
    Delete(u64),
}

/// The attribute of an item that has the id of its task.
const ID: &str = "data-id";

pub struct List {
    document: Document,
    tasks: Element,
    /// The template of an item.
    item: HtmlTemplateElement,
    text: HtmlInputElement,
    summary: Element,
    status: Element,
}

impl List {
    /// Finds its parts on the page.
    pub fn find() -> Self {
        let document = web_sys::window().and_then(|window| window.document());
        let document = document.expect("a page has a document");
        Self {
            tasks: part(&document, "tasks"),
            item: part(&document, "item"),
            text: part(&document, "text"),
            summary: part(&document, "summary"),
            status: part(&document, "status"),
            document,
        }
    }

    /// The address of the database that belongs to this page.
    pub fn database_url(&self) -> String {
        let page = self.document.base_uri().ok().flatten().unwrap_or_default();
        // `http` becomes `ws`, and `https` becomes `wss`.
        page.replacen("http", "ws", 1) + "database"
    }

    /// Registers the handler of user actions.
    pub fn listen(&self, submit: impl Fn(Command) + Clone + 'static) {
        let (text, add) = (self.text.clone(), submit.clone());
        on(&part(&self.document, "new"), "submit", move |event| {
            event.prevent_default();
            let text = text.value().trim().to_owned();
            if !text.is_empty() {
                add(Command::Add(text));
            }
        });
        let tick = submit.clone();
        on(&self.tasks, "change", move |event| {
            let Some(tick_box) = target::<HtmlInputElement>(&event) else {
                return;
            };
            if let Some(id) = task_of(&tick_box) {
                tick(Command::Tick(id, tick_box.checked()));
            }
        });
        on(&self.tasks, "click", move |event| {
            let button = target::<Element>(&event).filter(|target| target.tag_name() == "BUTTON");
            if let Some(id) = button.and_then(|button| task_of(&button)) {
                submit(Command::Delete(id));
            }
        });
    }

    /// Renders the tasks, which are sorted by id. Existing items are reused, so that they keep the focus.
    pub fn show(&self, tasks: &[CollectionDocument<Task>]) {
        let mut next = self.tasks.first_element_child();
        for task in tasks {
            let id = task.header.id;
            while let Some(item) = next.take_if(|item| task_of(item).is_none_or(|shown| shown < id))
            {
                next = item.next_element_sibling();
                self.remove(&item);
            }
            let item = match next.take_if(|item| task_of(item) == Some(id)) {
                Some(item) => {
                    next = item.next_element_sibling();
                    item
                }
                None => self.insert(id, next.as_ref()),
            };
            let tick_box: HtmlInputElement = child(&item, "input");
            tick_box.set_checked(task.contents.done);
            child::<Element>(&item, "span").set_text_content(Some(&task.contents.text));
            let label = format!("Delete “{}”", task.contents.text);
            let _ = child::<Element>(&item, "button").set_attribute("aria-label", &label);
        }
        while let Some(item) = next {
            next = item.next_element_sibling();
            self.remove(&item);
        }
        let open = tasks.iter().filter(|task| !task.contents.done).count();
        let summary = match (tasks.len(), open) {
            (0, _) => "Nothing to do yet.".to_owned(),
            (_, 0) => "All is done.".to_owned(),
            (all, open) => format!("{open} of {all} to do"),
        };
        self.summary.set_text_content(Some(&summary));
    }

    fn insert(&self, id: u64, before: Option<&Element>) -> Element {
        let copy = self
            .item
            .content()
            .clone_node_with_deep(true)
            .expect("a template can be copied");
        let item = copy.first_child().expect("the template has an item");
        let item = item.unchecked_into::<Element>();
        let _ = item.set_attribute(ID, &id.to_string());
        let before = before.map(AsRef::as_ref);
        self.tasks
            .insert_before(&item, before)
            .expect("`before` is on the list");
        item
    }

    /// Removes an item. If it has the focus, the next one gets it, or the field for new tasks.
    fn remove(&self, item: &Element) {
        let active = self.document.active_element();
        if item.contains(active.as_ref().map(AsRef::as_ref)) {
            let neighbour = item
                .next_element_sibling()
                .or_else(|| item.previous_element_sibling());
            let next = neighbour.map(|item| child::<HtmlElement>(&item, "button"));
            let _ = next.unwrap_or_else(|| self.text.clone().into()).focus();
        }
        item.remove();
    }

    /// Sets the status line.
    pub fn set_status(&self, status: &str) {
        self.status.set_text_content(Some(status));
    }

    /// Shows that an action succeeded.
    pub fn show_success(&self, command: &Command) {
        self.set_status("");
        if let Command::Add(text) = command
            && self.text.value().trim() == text
        {
            self.text.set_value("");
        }
    }

    /// Shows that an action failed. The input keeps its text for a retry.
    pub fn show_failure(&self, command: &Command, why: &dyn Display) {
        self.set_status(&format!("This is not saved: {why}."));
        if let Command::Tick(id, done) = command
            && let Ok(Some(item)) = self.tasks.query_selector(&format!("[{ID}='{id}']"))
        {
            child::<HtmlInputElement>(&item, "input").set_checked(!done);
        }
    }
}

/// Returns the element with this id.
fn part<T: JsCast>(document: &Document, id: &str) -> T {
    let element = document
        .get_element_by_id(id)
        .and_then(|element| element.dyn_into().ok());
    element.unwrap_or_else(|| panic!("the page has no `{id}`"))
}

/// Returns the item's child element with this tag.
fn child<T: JsCast>(item: &Element, tag: &str) -> T {
    let element = item.query_selector(tag).ok().flatten();
    let element = element.and_then(|element| element.dyn_into().ok());
    element.unwrap_or_else(|| panic!("an item has no `{tag}`"))
}

/// Returns the target of an event.
fn target<T: JsCast>(event: &Event) -> Option<T> {
    event.target()?.dyn_into().ok()
}

/// Returns the id of the task whose item this is, or is in.
fn task_of(element: &Element) -> Option<u64> {
    let item = element.closest(&format!("[{ID}]")).ok()??;
    item.get_attribute(ID)?.parse().ok()
}

/// Calls `then` whenever an event happens, for as long as the page is open.
fn on(element: &Element, event: &str, then: impl Fn(Event) + 'static) {
    let then = Closure::<dyn Fn(Event)>::new(then).into_js_value();
    let _ = element.add_event_listener_with_callback(event, then.unchecked_ref());
}
