//! Rust's operators in a filter, and a field behind a reference.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Ref};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    title: String,
    votes: u8,
    done: bool,
    parent: Ref<Task>,
}

fn equal(db: &impl Connection) {
    let _ = Task::find(db).filter(|t| t.title == "a");
}

fn less(db: &impl Connection) {
    let _ = Task::find(db).filter(|t| t.votes < 3);
}

fn both(db: &impl Connection) {
    let _ = Task::find(db).filter(|t| t.votes.eq(3) && !t.done);
}

fn behind_a_reference(db: &impl Connection) {
    let _ = Task::find(db).filter(|t| t.parent.title.eq("a"));
}

fn main() {}
