//! Tests of the transaction log: long records and retention.

use std::path::Path;
use std::time::Duration;

use bonsaidb_core::connection::{ChangesError, Connection, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Executed, Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "names", primary_key = String)]
struct Name {}

/// A mebibyte of ids in a transaction.
const DOCUMENTS: usize = 32;
const ID_BYTES: usize = 32 << 10;

fn id(number: usize) -> String {
    format!("{number:0ID_BYTES$}")
}

/// Rewrites the same documents. The transaction log records unchanged documents too.
fn write(database: &Database, transactions: usize) {
    for _ in 0..transactions {
        let mut transaction = Transaction::new();
        for number in 0..DOCUMENTS {
            let operation = Operation::overwrite_serialized::<Name, _>(&id(number), &Name {});
            transaction.push(operation.unwrap());
        }
        transaction.apply(database).unwrap();
    }
}

fn listed(database: &Database) -> Vec<Executed> {
    let mut all = Vec::<Executed>::new();
    loop {
        let after = all.last().map(|last| last.id + 1);
        let listed = database.list_executed_transactions(after, None).unwrap();
        if listed.is_empty() {
            return all;
        }
        all.extend(listed);
    }
}

fn open(path: &Path, recent: Duration) -> Database {
    let configuration = StorageConfiguration::new(path)
        .transactions_kept_bytes(8 << 20)
        .transactions_recent(recent, 16 << 20);
    Database::open::<Name>(configuration).unwrap()
}

/// Regression: a 32 MiB record was one value, which was reread whenever a neighbour was removed.
#[test]
fn a_chunked_record_is_listed_whole() {
    let folder = tempfile::tempdir().unwrap();
    let database = Database::open::<Name>(StorageConfiguration::new(folder.path())).unwrap();
    write(&database, 1);
    Name {}.insert_into(&"short".to_owned(), &database).unwrap();
    let all = listed(&database);
    let changes = |executed: &Executed| {
        let changes = executed.changes.documents().unwrap().documents.iter();
        changes
            .map(|document| document.id.deserialize().unwrap())
            .collect::<Vec<String>>()
    };
    assert_eq!(all.len(), 2);
    assert_eq!(changes(&all[0]), (0..DOCUMENTS).map(id).collect::<Vec<_>>());
    assert_eq!(changes(&all[1]), ["short"]);
    // A listing of large records is limited in bytes.
    write(&database, 20);
    let first = database.list_executed_transactions(None, None).unwrap();
    assert!((10..20).contains(&first.len()), "{}", first.len());
    assert_eq!(listed(&database).len(), 22);
}

/// Regression: retention counted only transactions, so their size was unbounded.
#[test]
fn the_size_limit_holds_across_reopening() {
    let folder = tempfile::tempdir().unwrap();
    let database = open(folder.path(), Duration::ZERO);
    write(&database, 6);
    database.compact().unwrap();
    assert_eq!(listed(&database).len(), 6);
    drop(database);
    let database = open(folder.path(), Duration::ZERO);
    write(&database, 6);
    let last = listed(&database).last().unwrap().id;
    database.compact().unwrap();
    let kept = listed(&database);
    // Each takes a bit more than a mebibyte.
    assert_eq!((kept.len(), kept.last().unwrap().id), (7, last));
}

#[test]
fn recent_transactions_are_retained() {
    let folder = tempfile::tempdir().unwrap();
    let database = open(folder.path(), Duration::from_secs(3_600));
    write(&database, 12);
    database.compact().unwrap();
    assert_eq!(listed(&database).len(), 12);
    write(&database, 12);
    database.compact().unwrap();
    assert_eq!(listed(&database).len(), 15);
    drop(database);
    let database = open(folder.path(), Duration::ZERO);
    database.compact().unwrap();
    assert_eq!(listed(&database).len(), 7);
}

/// The change feed reports trimmed changes, instead of skipping to the oldest retained one.
#[test]
fn reading_trimmed_changes_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).transactions_kept(10);
    let database = Database::open::<Name>(configuration).unwrap();
    for number in 0..40 {
        Name {}.insert_into(&number.to_string(), &database).unwrap();
        if number == 5 {
            // Later it may have been trimmed in the background.
            assert_eq!(
                database.changes_after(0).next_change().unwrap().id,
                listed(&database)[0].id
            );
        }
    }
    database.compact().unwrap();
    let oldest = listed(&database)[0].id;
    assert!(listed(&database).len() < 40);
    let trimmed = database.changes_after(oldest - 2).next_change();
    assert!(matches!(
        trimmed,
        Err(ChangesError::Trimmed { after, oldest_retained })
            if after == oldest - 2 && oldest_retained == oldest
    ));
    let kept = database.changes_after(oldest - 1).take(10);
    let kept = kept.map(|executed| executed.unwrap().id);
    assert_eq!(
        kept.collect::<Vec<_>>(),
        (oldest..oldest + 10).collect::<Vec<_>>()
    );
}

/// Regression: a waiter that resumed waiting between the closing of its database and of the storage hung forever.
#[test]
fn closing_wakes_change_feed_waiters() {
    for _ in 0..20 {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).with_schema::<Name>();
        let storage = Storage::open(configuration.unwrap()).unwrap();
        let database = storage.create_database::<Name>("names", false).unwrap();
        let follower = std::thread::spawn(move || database.changes_after(0).next_change());
        storage.close().unwrap();
        assert!(follower.join().unwrap().is_err());
    }
}
