//! Storage-level tests of typed documents with `#[index]` indexes, and their shared schema.

mod backlogs;
mod field_names;
mod following;
mod indexes;
mod space_bounds;
mod spilled;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "tickets")]
#[index(project)]
#[index(reference, unique)]
struct Ticket {
    project: u32,
    reference: u32,
    long_description: String,
    status: Status,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Status {
    Open,
    Blocked { by: u32 },
    Closed { at: u32 },
}

/// The same collection without indexes.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tickets")]
#[serde(transparent)]
struct Unindexed(Ticket);

fn ticket(reference: u32) -> Ticket {
    Ticket {
        project: reference % 100,
        reference,
        long_description: format!("ticket {reference}"),
        status: Status::Open,
    }
}

fn open<S: Schema>(folder: &Path) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

fn push(db: &Database, references: Range<u32>) {
    Ticket::push_all(references.map(ticket), db).unwrap();
}

fn tickets(db: &Database) -> Vec<Ticket> {
    Ticket::all(db)
        .stream()
        .unwrap()
        .map(|ticket| ticket.unwrap().contents)
        .collect()
}

/// Returns the greatest backlog of an index.
fn behind(db: &Database) -> u64 {
    let databases = db.storage().statistics().unwrap().databases;
    let views = databases.iter().flat_map(|database| &database.views);
    views.map(|view| view.behind_documents).max().unwrap()
}

fn data_file(folder: &Path) -> PathBuf {
    folder.join("default/data.btree")
}

fn file_bytes(folder: &Path) -> u64 {
    // The name is missing for a moment while a compaction swaps the file.
    let mut found = None;
    wait_until(|| {
        found = fs::metadata(data_file(folder)).ok();
        found.is_some()
    });
    found.unwrap().len()
}

#[track_caller]
fn wait_until(mut is_done: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !is_done() {
        assert!(Instant::now() < deadline, "timed out");
        sleep(Duration::from_millis(20));
    }
}
