//! Tests that no request pays for the work that others have left to an index.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Operation;
use bonsaidb_engine::sync::WaitPolicy;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Ticket, behind, open, push, ticket, wait_until};

#[test]
fn short_runs_do_not_add_up_to_a_backlog() {
    let folder = tempfile::tempdir().unwrap();
    for first in [0, 1_500] {
        push(&open::<Ticket>(folder.path()), first..first + 1_500);
    }
    let db = open::<Ticket>(folder.path());
    wait_until(|| behind(&db) < 2_048);
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "readings")]
#[index(value)]
struct Reading {
    value: u32,
}

#[test]
fn a_bulk_write_waits_for_its_own_backlog() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Reading>(folder.path());
    Reading::push_all((0..36_000).map(|value| Reading { value }), &db).unwrap();
    // A writer on a slow machine stops waiting after half a millisecond for each.
    assert!(behind(&db) < 36_000);
}

#[derive(Schema)]
#[schema(name = "both", collections = [Ticket, Reading])]
struct Both;

#[test]
fn the_backlog_of_one_collection_does_not_delay_another() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).tasks_worker_count(1);
    let db = Database::open::<Both>(configuration).unwrap();
    // This stands for a long round, such as a rebuild.
    let (paused, released) = mpsc::sync_channel::<()>(0);
    let pause = move || while released.recv().is_ok() {};
    db.access().engine.options.jobs.spawn(pause);
    paused.send(()).unwrap();
    Reading::push_all((0..8_500).map(|value| Reading { value }), &db).unwrap();
    push(&db, 0..1);
    let would_wait = |operation: Operation| {
        let access = db.access().waiting(WaitPolicy::Inline);
        access.submit(&operation.into()).is_err()
    };
    assert!(would_wait(
        Operation::push_serialized::<Reading>(&Reading { value: 0 }).unwrap()
    ));
    assert!(!would_wait(
        Operation::push_serialized::<Ticket>(&ticket(1)).unwrap()
    ));
}

static DECODED: AtomicU64 = AtomicU64::new(0);

fn count_decoding<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    DECODED.fetch_add(1, Relaxed);
    u32::deserialize(deserializer)
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
struct FormerPart {
    serial: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
#[index(serial, unique)]
struct Part {
    #[serde(deserialize_with = "count_decoding")]
    serial: u32,
}

#[test]
fn a_known_duplicate_does_not_make_each_write_read_the_collection() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
    let db = Database::open::<FormerPart>(configuration()).unwrap();
    let serials = [0].into_iter().chain(0..10_000);
    FormerPart::push_all(serials.map(|serial| FormerPart { serial }), &db).unwrap();
    db.storage().close().unwrap();
    let db = Database::open::<Part>(configuration()).unwrap();
    let is_refused = || Part { serial: 20_000 }.push_into(&db).is_err();
    assert!(is_refused() && is_refused());
    let before = DECODED.load(Relaxed);
    assert!(is_refused());
    let decoded = DECODED.load(Relaxed) - before;
    assert!(decoded < 5_000, "{decoded}");
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[search(title)]
struct Post {
    title: String,
    likes: u32,
}

/// Stores and indexes 500 posts, and changes the likes of each `rounds` times.
fn like(db: &Database, rounds: u32) {
    let post = |_| Post {
        title: "ferns".to_owned(),
        likes: 0,
    };
    Post::push_all((0..500).map(post), db).unwrap();
    assert_eq!(Post::search(db, "ferns").count().unwrap(), 500);
    for round in 1..=rounds {
        let all = Post::find(db).filter(|one| one.likes.lt(round));
        assert_eq!(all.update(|one| one.likes.set(round)).unwrap(), 500);
    }
    assert_eq!(Post::search(db, "ferns").count().unwrap(), 500);
    db.storage().close().unwrap();
}

#[test]
fn the_stored_cursor_of_a_search_index_passes_changes_of_other_fields() {
    let folder = tempfile::tempdir().unwrap();
    like(&open::<Post>(folder.path()), 20);
    let configuration = StorageConfiguration::new(folder.path()).read_only();
    let db = Database::open::<Post>(configuration).unwrap();
    let behind = behind(&db);
    assert!(behind < 5_000, "{behind}");
}
