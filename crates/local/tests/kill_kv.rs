//! Crash tests of the key-value store under each persistence policy. The recovered state is a consistent point in time,
//! not before the last flush, and agrees with the documents.
//!
//! The test runs its own binary as the child process. `KILL_ROUNDS=n` sets the number of rounds for each policy.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{
    Builder, KeyValuePersistence, PersistenceThreshold, StorageConfiguration,
};
use bonsaidb_testkit::process;
use serde::{Deserialize, Serialize};

const FOLDER: &str = "BONSAIDB_KILLED_KEYS_FOLDER";
const POLICY: &str = "BONSAIDB_KILLED_KEYS_WAY";
const ROUNDS: u64 = 2;
const POLICIES: u64 = 4;
/// How many keys there are beside the number of the last change.
const KEYS: u64 = 7;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "entries")]
struct Entry(u64);

fn open(folder: &Path, way: u64) -> Database {
    let persistence = match way {
        0 => KeyValuePersistence::immediate(),
        1 => KeyValuePersistence::lazy([PersistenceThreshold::after_changes(50)]),
        2 => KeyValuePersistence::lazy([
            PersistenceThreshold::after_changes(1).and_duration(Duration::from_millis(5))
        ]),
        _ => KeyValuePersistence::lazy([]),
    };
    let configuration = StorageConfiguration::new(folder)
        .memtable_bytes(100_000)
        .log_segment_bytes(50_000)
        .key_value_persistence(persistence);
    Database::open::<Entry>(configuration).unwrap()
}

/// The process that is killed.
fn writer() {
    let folder = std::env::var(FOLDER).unwrap();
    let way = std::env::var(POLICY).unwrap().parse().unwrap();
    let db = &open(Path::new(&folder), way);
    let begin = db.get_key("last").into_u64().unwrap().unwrap_or(0);
    thread::scope(|scope| {
        scope.spawn(move || {
            for number in begin + 1.. {
                let both = KeyTransaction::new()
                    .set(format!("key-{}", number % KEYS), number)
                    .set("last", number);
                db.execute_key_transaction(both).unwrap();
                if number % 500 == 0 {
                    db.compact_key_value_store().unwrap();
                    println!("written {number}");
                }
            }
        });
        scope.spawn(move || {
            loop {
                let entry = Operation::push_serialized::<Entry>(&Entry(1)).unwrap();
                let entry = Transaction::new().with(entry);
                let count = KeyTransaction::new().increment("entries", 1_u64);
                let applied = db.apply_transaction_with_keys(entry, count).unwrap();
                let count = applied.unwrap().keys;
                println!("entries {count:?}");
            }
        });
    });
}

#[test]
fn kv_state_after_a_kill_is_a_consistent_snapshot() {
    if process::is_child() {
        return writer();
    }
    let rounds = std::env::var("KILL_ROUNDS").map_or(ROUNDS, |rounds| rounds.parse().unwrap());
    for way in 0..POLICIES {
        let folder = tempfile::tempdir().unwrap();
        for round in 0..rounds {
            let mut child = process::this_test()
                .env(FOLDER, folder.path())
                .env(POLICY, way.to_string())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap();
            let (mut written, mut entries) = (0, 0);
            let mut wanted = 40 + (round * POLICIES + way) % 20 * 23;
            for line in BufReader::new(child.stdout.take().unwrap()).lines() {
                let line = line.unwrap();
                if let Some((_, number)) = line.split_once("written ") {
                    written = number.parse().unwrap();
                } else if line.contains("entries ") {
                    entries += 1;
                } else {
                    continue;
                }
                wanted = u64::saturating_sub(wanted, 1);
                if wanted == 0 {
                    child.kill().unwrap();
                }
            }
            child.wait().unwrap();
            assert_eq!(wanted, 0, "the writer ended before it was killed");
            check(&open(folder.path(), way), written, entries);
        }
    }
}

fn check(db: &Database, written: u64, entries: u64) {
    let number = |key: &str| db.get_key(key).into_u64().unwrap().unwrap_or(0);
    let last = number("last");
    assert!(last >= written, "{last} of {written}");
    for key in 0..KEYS {
        let newest = (last.saturating_sub(KEYS - 1)..=last).find(|number| number % KEYS == key);
        let expected = newest.filter(|newest| *newest > 0).unwrap_or(0);
        assert_eq!(number(&format!("key-{key}")), expected, "{key} of {last}");
    }
    let stored = Entry::all(db).count().unwrap();
    assert_eq!(number("entries"), stored);
    assert!(stored >= entries, "{stored} of {entries}");
    let rows = db.list_keys("").query().unwrap();
    assert!(rows.len() as u64 <= KEYS + 2);
}
