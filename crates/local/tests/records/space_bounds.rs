//! Tests that shrinking and checkpoints bound the size of files and memtables.

use std::path::Path;
use std::time::Duration;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection, SerializedView};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_store::Usage;
use serde::{Deserialize, Serialize};

use super::{Ticket, TicketByProject, file_bytes, open, push, ticket, tickets, wait_until};

/// A ticket of 10 kB.
fn long(reference: u32) -> Ticket {
    Ticket {
        long_description: format!("{reference:10}").repeat(1_000),
        ..ticket(reference)
    }
}

fn open_small(folder: &Path) -> Database {
    Database::open::<Ticket>(StorageConfiguration::new(folder).memory_bytes(4 << 20)).unwrap()
}

fn rewrite_often(db: &Database, documents: &mut [CollectionDocument<Ticket>]) {
    for _ in 0..20 {
        for document in &mut *documents {
            document.contents.long_description.push('!');
            document.update(db).unwrap();
        }
    }
}

fn delete_all(db: &Database) {
    let mut transaction = Transaction::new();
    for document in Ticket::all(db).query().unwrap() {
        document.delete_in_transaction(&mut transaction).unwrap();
    }
    transaction.apply(db).unwrap();
}

#[test]
fn an_emptied_database_shrinks_automatically() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    Ticket::push_all((0..2_000).map(long), &db).unwrap();
    db.storage().close().unwrap();
    assert!(file_bytes(folder.path()) > 20_000_000);
    let db = open::<Ticket>(folder.path());
    delete_all(&db);
    wait_until(|| file_bytes(folder.path()) < 1_000_000);
}

#[test]
fn executed_transactions_take_no_space_for_consecutive_ids() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    push(&db, 0..20_000);
    delete_all(&db);
    db.compact().unwrap();
    let executed = db.list_executed_transactions(None, None).unwrap();
    let changes = executed
        .iter()
        .flat_map(|one| &one.changes.documents().unwrap().documents);
    let changes = changes.map(|change| (change.id.deserialize::<u64>().unwrap(), change.deleted));
    assert!(
        changes.eq([false, true]
            .into_iter()
            .flat_map(|deleted| (1..=20_000).map(move |id| (id, deleted))))
    );
    // Indexing in the background can write during a compaction, which leaves a few more pages.
    wait_until(|| {
        db.compact().unwrap();
        file_bytes(folder.path()) < 50_000
    });
}

#[test]
fn an_earlier_query_does_not_make_the_file_grow() {
    let folder = tempfile::tempdir().unwrap();
    let db = open_small(folder.path());
    let mut documents = Ticket::push_all((0..100).map(long), &db).unwrap();
    assert_eq!(TicketByProject::entries(&db).query().unwrap().len(), 100);
    rewrite_often(&db, &mut documents);
    let bytes = file_bytes(folder.path());
    assert!(bytes < 8_000_000, "{bytes}");
}

#[test]
fn the_memtables_of_all_databases_share_the_budget() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path())
        .memory_bytes(8 << 20)
        .log_segment_bytes(64 << 20);
    let storage = Storage::open(configuration.with_schema::<Ticket>().unwrap()).unwrap();
    for number in 0..20 {
        let db = storage
            .create_database::<Ticket>(&format!("db{number}"), false)
            .unwrap();
        Ticket::push_all((0..100).map(long), &db).unwrap();
        let databases = storage.statistics().unwrap().databases;
        let bytes: u64 = databases
            .iter()
            .map(|database| database.memtable_bytes)
            .sum();
        assert!(bytes <= 8 << 20, "{bytes} with {number} databases");
    }
}

#[test]
fn a_stream_that_reads_ahead_keeps_its_order_and_lets_the_storage_close() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    Ticket::push_all((0..1_000).map(long), &db).unwrap();
    assert!(tickets(&db).into_iter().eq((0..1_000).map(long)));
    let stopped = Ticket::all(&db).descending().stream().unwrap().nth(700);
    assert_eq!(stopped.unwrap().unwrap().contents, long(299));
    drop(db);
    open::<Ticket>(folder.path());
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "labels")]
#[index(text)]
struct Label {
    text: String,
}

#[test]
fn the_next_opening_reclaims_the_space_of_a_stale_index() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Label>(folder.path());
    let labels = (0..12_000).map(|number| Label {
        text: format!("{number:5}").repeat(200),
    });
    let labels = Label::push_all(labels, &db).unwrap();
    assert_eq!(LabelByText::entries(&db).count().unwrap(), 12_000);
    db.storage().close().unwrap();
    let db = open::<Label>(folder.path());
    let mut transaction = Transaction::new();
    for label in labels {
        label.delete_in_transaction(&mut transaction).unwrap();
    }
    transaction.apply(&db).unwrap();
    drop(db);
    let _reopened = open::<Label>(folder.path());
    // The entries take 12 MB. A file of less than 8 MiB is left alone, and closing may have shrunk it that far.
    wait_until(|| file_bytes(folder.path()) < 8 << 20);
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "named", primary_key = String)]
struct Named;

#[test]
fn an_idle_database_trims_transactions_that_are_no_longer_recent() {
    let folder = tempfile::tempdir().unwrap();
    let mut configuration = StorageConfiguration::new(folder.path());
    configuration.transactions_kept_bytes = 0;
    configuration.transactions_recent = Duration::from_secs(4);
    let db = Database::open::<Named>(configuration).unwrap();
    let mut transaction = Transaction::new();
    for number in 0..2_000 {
        Named
            .insert_in_transaction(&format!("{number:4}").repeat(200), &mut transaction)
            .unwrap();
    }
    transaction.apply(&db).unwrap();
    wait_until(|| {
        db.list_executed_transactions(None, None)
            .unwrap()
            .is_empty()
    });
}

#[test]
fn an_open_stream_pins_only_the_pages_of_its_own_state() {
    let folder = tempfile::tempdir().unwrap();
    let mut documents =
        Ticket::push_all((0..100).map(long), &open::<Ticket>(folder.path())).unwrap();
    let db = open_small(folder.path());
    let mut stream = Ticket::all(&db).stream().unwrap();
    stream.next().unwrap().unwrap();
    rewrite_often(&db, &mut documents);
    let bytes = file_bytes(folder.path());
    assert!(bytes < 8_000_000, "{bytes}");
    assert!(
        stream
            .map(|one| one.unwrap().contents)
            .eq((1..100).map(long))
    );
}

#[test]
fn a_program_that_ends_after_its_deletions_leaves_a_small_file() {
    let folder = tempfile::tempdir().unwrap();
    Ticket::push_all((0..1_000).map(long), &open::<Ticket>(folder.path())).unwrap();
    delete_all(&open::<Ticket>(folder.path()));
    assert!(file_bytes(folder.path()) < 1_000_000);
}

#[test]
fn rows_of_a_large_file_are_cached_until_they_change() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
    // Each short ticket gets a leaf of its own.
    let padded = |reference| Ticket {
        long_description: "ж".repeat(reference as usize % 2 * 1_800 + 50),
        ..ticket(reference)
    };
    Ticket::push_all((0..4_000).map(padded), &open::<Ticket>(folder.path())).unwrap();
    let db = &Database::open::<Ticket>(configuration()).unwrap();
    let first = || Ticket::find(db).order_by(|one| one.reference).limit(1_200);
    let read = || first().documents().unwrap();
    let mut documents = read();
    let engine = db.access().engine;
    assert!(engine.store.memory().reserved_bytes(Usage::Rows) > 0);
    assert_eq!(read(), documents);
    documents[1_100].contents.project = 777;
    documents[1_100].update(db).unwrap();
    assert_eq!(read(), documents);
    db.compact().unwrap();
    assert_eq!(read(), documents);
}

#[test]
fn an_update_in_batches_does_not_double_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let document = |reference| Ticket {
        long_description: "ж".repeat(900),
        ..ticket(reference)
    };
    Ticket::push_all((0..8_000).map(document), &open::<Ticket>(folder.path())).unwrap();
    let (before, db) = (file_bytes(folder.path()), open_small(folder.path()));
    let all = Ticket::find(&db).non_atomic();
    assert_eq!(all.update(|one| one.project.set(7)).unwrap(), 8_000);
    let after = file_bytes(folder.path());
    assert!(after < before + before / 2, "{before} to {after}");
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "counters")]
struct Counter {
    count: u32,
}

#[test]
fn an_update_in_batches_resumes_its_scan_and_changes_each_document_once() {
    let folder = tempfile::tempdir().unwrap();
    let db = &open::<Counter>(folder.path());
    Counter::push_all((0..22_000).map(|_| Counter { count: 0 }), db).unwrap();
    let most = Counter::find(db).limit(21_000).non_atomic();
    assert_eq!(most.update(|one| one.count.increment(1)).unwrap(), 21_000);
    let changed = Counter::find(db).filter(|one| one.count.eq(1)).count();
    assert_eq!(changed.unwrap(), 21_000);
}
