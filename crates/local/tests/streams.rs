//! Tests that a result stream buffers only one page, and releases its database resources when it is dropped.

use bonsaidb_core::connection::{Connection, LowLevelConnection, Range, Sort};
use bonsaidb_core::internal::request::page::Selection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

const COUNT: usize = 10_000;

fn open(folder: &TempDir) -> Database {
    Database::open::<Note>(StorageConfiguration::new(folder.path())).unwrap()
}

fn many_notes(folder: &TempDir) -> Database {
    let db = open(folder);
    let mut notes = Transaction::new();
    for _ in 0..COUNT {
        let text = "n".repeat(1_000);
        Note { text }.push_in_transaction(&mut notes).unwrap();
    }
    notes.apply(&db).unwrap();
    db
}

#[test]
fn page_size_does_not_grow_with_the_result() {
    let folder = tempfile::tempdir().unwrap();
    let db = many_notes(&folder);
    let notes = Note::collection_name();
    let selection = Selection::documents(&notes, Range::default(), Sort::Ascending, None, true);
    let mut pages = db.read_in_pages(selection).unwrap();
    let mut count = 0;
    while let Some(page) = pages.next_page().unwrap() {
        let lengths = page
            .documents
            .iter()
            .map(|document| document.contents.len());
        assert!(lengths.sum::<usize>() <= 64 << 10);
        count += page.documents.len();
    }
    assert_eq!(count, COUNT);
}

#[test]
fn a_stream_keeps_the_storage_open_until_it_is_dropped_or_has_ended() {
    let folder = tempfile::tempdir().unwrap();
    let db = many_notes(&folder);
    let mut notes = Note::all(&db).stream().unwrap();
    assert!(notes.next().unwrap().is_ok());
    drop(db);
    assert!(notes.next().unwrap().is_ok());
    drop(notes);
    let db = open(&folder);
    let mut notes = Note::all(&db).stream().unwrap();
    drop(db);
    assert_eq!(notes.by_ref().count(), COUNT);
    assert_eq!(Note::all(&open(&folder)).count().unwrap(), COUNT as u64);
}

/// `stream` takes the snapshot, before the first document is read.
#[test]
fn a_closed_storage_ends_a_stream_with_one_error() {
    let folder = tempfile::tempdir().unwrap();
    let db = many_notes(&folder);
    let mut notes = Note::all(&db).stream().unwrap();
    db.storage().close().unwrap();
    let errors = notes.by_ref().filter_map(Result::err).count();
    assert_eq!(errors, 1);
    assert!(notes.next().is_none());
}
