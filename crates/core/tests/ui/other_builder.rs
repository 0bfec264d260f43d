//! The last method of one query builder on another: it works, and a warning has the right name.
#![deny(deprecated)]

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    done: bool,
}

#[allow(dead_code)]
fn read(db: &impl Connection) {
    let _ = Task::find(db).query();
    let _ = Task::all(db).documents();
}

fn main() {}
