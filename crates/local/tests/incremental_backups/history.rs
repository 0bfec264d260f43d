//! Tests of point-in-time restore to the state after any transaction.

use std::collections::BTreeMap;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, KeyValuePersistence};
use bonsaidb_local::{Database, Error, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::fault_points;

use super::contents::contents;
use super::fixtures::{Note, Office, Tag, configuration, note};

/// Changes something in a transaction of its own.
fn change_once(db: &Database, random: &mut Random) {
    let before = db.last_transaction_id().unwrap();
    let notes = Note::all(db).query().unwrap();
    match random.below(6) {
        0 | 1 => {
            let mut transaction = Transaction::new();
            for _ in 0..=random.below(3) {
                let text = "long ".repeat(random.below(3) * 10_000);
                transaction.push(Operation::push_serialized::<Note>(&note(text)).unwrap());
            }
            // Change the same document twice: the first before-image counts.
            if let Some(first) = notes.first() {
                for text in ["once", "twice"] {
                    let id = first.header.id;
                    let operation = Operation::overwrite_serialized::<Note, _>(&id, &note(text));
                    transaction.push(operation.unwrap());
                }
            }
            transaction.apply(db).unwrap();
        }
        2 | 3 if !notes.is_empty() => {
            let mut note = notes[random.below(notes.len())].clone();
            if random.chance(50) {
                note.delete(db).unwrap();
            } else {
                note.contents.text = random.number().to_string();
                note.update(db).unwrap();
            }
        }
        4 if db.get_key("key").query().unwrap().is_some() => _ = db.delete_key("key").unwrap(),
        _ => drop(
            db.set_numeric_key("key", random.number())
                .execute()
                .unwrap(),
        ),
    }
    // Key-value changes are committed after they are acknowledged.
    while db.last_transaction_id().unwrap() == before {
        std::thread::yield_now();
    }
}

#[test]
fn the_state_after_each_transaction_can_be_restored() {
    for seed in fault_points(0..3, 3) {
        let random = &mut Random::new(seed);
        let folder = tempfile::tempdir().unwrap();
        let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
        let open = || Storage::open(configuration(&path).keep_history(true)).unwrap();
        let mut storage = open();
        storage.create_database::<Office>("work", false).unwrap();
        let mut states = BTreeMap::new();
        for _ in 0..40 {
            let db = storage.database::<Office>("work").unwrap();
            change_once(&db, random);
            let last = db.last_transaction_id().unwrap().unwrap();
            states.insert(last, contents(&db));
            drop(db);
            if random.chance(20) {
                IncrementalBackups::new(&storage, backups.clone())
                    .add()
                    .unwrap();
            }
            if random.chance(10) {
                storage.close().unwrap();
                storage = open();
            }
        }
        let repository = IncrementalBackups::new(&storage, backups.clone());
        let last = *states.last_key_value().unwrap().0;
        repository.add().unwrap();
        assert_eq!(repository.verify().unwrap(), []);
        for (transaction, state) in &states {
            repository
                .restore_until("work", *transaction, "before")
                .unwrap();
            let before = storage.database::<Office>("before").unwrap();
            assert_eq!(contents(&before), *state, "seed {seed}, {transaction}");
            drop(before);
            storage.delete_database("before").unwrap();
        }
        let error = repository.restore_until("work", last, "work").unwrap_err();
        assert!(error.to_string().contains("already taken"), "{error}");
        let error = repository
            .restore_until("work", last + 1, "later")
            .unwrap_err();
        assert!(
            matches!(
                error,
                Error::StateNotInBackups { transaction, .. } if transaction == last + 1
            ),
            "{error}"
        );
    }
}

/// Each write's before-image is the value of the previous write.
#[test]
fn history_is_complete_when_threads_write_the_same_document() {
    const THREADS: u64 = 4;
    const WRITES: u64 = 8;
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let storage = Storage::open(configuration(&path).keep_history(true)).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    let before = db.last_transaction_id().unwrap().unwrap_or(0);
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let db = &db;
            scope.spawn(move || {
                for number in 0..WRITES {
                    let tag = Tag(thread * WRITES + number);
                    tag.overwrite_into("contended", db).unwrap();
                }
            });
        }
    });
    let repository = IncrementalBackups::new(&storage, backups);
    repository.add().unwrap();
    let executed = db.list_executed_transactions(Some(before + 1), None);
    let states = executed.unwrap().into_iter().map(|executed| {
        repository
            .restore_until("work", executed.id, "then")
            .unwrap();
        let then = storage.database::<Office>("then").unwrap();
        let tag = Tag::get("contended", &then).unwrap().unwrap();
        drop(then);
        storage.delete_database("then").unwrap();
        tag.contents.0
    });
    let states = states.collect::<Vec<_>>();
    assert_eq!(states.len() as u64, THREADS * WRITES);
    for thread in 0..THREADS {
        let written = thread * WRITES..(thread + 1) * WRITES;
        let found = states
            .iter()
            .copied()
            .filter(|state| written.contains(state));
        assert!(found.eq(written.clone()), "{states:?}");
    }
    let now = Tag::get("contended", &db).unwrap().unwrap();
    assert_eq!(states.last(), Some(&now.contents.0));
}

#[test]
fn history_distinguishes_a_recreated_database() {
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let storage = Storage::open(configuration(&path).keep_history(true)).unwrap();
    let repository = IncrementalBackups::new(&storage, backups);
    let fill = |count| {
        let db = storage.create_database::<Office>("work", false).unwrap();
        for number in 0..count {
            note(format!("note {number}")).push_into(&db).unwrap();
        }
        repository.add().unwrap();
        db.last_transaction_id().unwrap().unwrap()
    };
    let last = fill(20);
    storage.delete_database("work").unwrap();
    fill(5);
    repository.restore_until("work", last, "before").unwrap();
    let before = storage.database::<Office>("before").unwrap();
    assert_eq!(Note::all(&before).count().unwrap(), 20);
}

#[test]
fn only_an_explicit_setting_deletes_the_history() {
    for setting in [None, Some(false)] {
        let folder = tempfile::tempdir().unwrap();
        let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
        let open = |setting: Option<bool>| {
            let keep = |keep| configuration(&path).keep_history(keep);
            Storage::open(setting.map_or_else(|| configuration(&path), keep)).unwrap()
        };
        let mut transactions = Vec::new();
        for setting in [Some(true), setting] {
            let storage = open(setting);
            let db = storage.create_database::<Office>("work", true).unwrap();
            for _ in 0..2 {
                note("text").push_into(&db).unwrap();
                transactions.push(db.last_transaction_id().unwrap().unwrap());
            }
        }

        let storage = open(None);
        let repository = IncrementalBackups::new(&storage, backups);
        repository.add().unwrap();
        for (count, transaction) in (1..4).zip(transactions) {
            let name = format!("after-{count}");
            let restored = repository.restore_until("work", transaction, &name);
            if setting.is_some() {
                assert!(matches!(restored, Err(Error::StateNotInBackups { .. })));
                continue;
            }
            restored.unwrap();
            let db = storage.database::<Office>(&name).unwrap();
            assert_eq!(Note::all(&db).count().unwrap(), count);
        }
    }
}

#[test]
fn a_replacing_restore_keeps_the_history_on() {
    let folder = tempfile::tempdir().unwrap();
    let [path, full, backups] = ["one", "full", "backups"].map(|name| folder.path().join(name));
    let storage = Storage::open(configuration(&path).keep_history(true)).unwrap();
    let db = storage.create_database::<Office>("work", true).unwrap();
    note("text").push_into(&db).unwrap();
    storage.close().unwrap();

    let storage = Storage::open(configuration(&path)).unwrap();
    storage.backup(&full).unwrap();
    let options = bonsaidb_local::RestoreOptions::default().replace();
    storage.restore_with(&full, &options).unwrap();
    let db = storage.database::<Office>("work").unwrap();
    note("text").push_into(&db).unwrap();
    let transaction = db.last_transaction_id().unwrap().unwrap();
    note("text").push_into(&db).unwrap();

    let repository = IncrementalBackups::new(&storage, backups);
    repository.add().unwrap();
    repository
        .restore_until("work", transaction, "old")
        .unwrap();
    let old = storage.database::<Office>("old").unwrap();
    assert_eq!(Note::all(&old).count().unwrap(), 2);
}

#[test]
fn unflushed_kv_changes_belong_to_no_transaction() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let open = || {
        let configuration = configuration(&path).keep_history(true);
        Storage::open(configuration.key_value_persistence(KeyValuePersistence::lazy([]))).unwrap()
    };
    let storage = open();
    let db = storage.create_database::<Office>("work", false).unwrap();
    db.set_numeric_key("key", 1_u64).execute().unwrap();
    drop(db);
    storage.close().unwrap(); // Closing flushes the key-value store.
    let storage = open();
    let db = storage.database::<Office>("work").unwrap();
    note("text").push_into(&db).unwrap();
    let last = db.last_transaction_id().unwrap().unwrap();
    db.set_numeric_key("key", 2_u64).execute().unwrap();

    let repository = IncrementalBackups::new(&storage, folder.path().join("backups"));
    let backup = repository.add().unwrap();
    repository.restore_until("work", last, "until").unwrap();
    let options = RestoreOptions::default().only("work").rename("work", "all");
    repository.restore_backup(backup.number, &options).unwrap();
    for (name, value) in [("until", 1), ("all", 2)] {
        let db = storage.database::<Office>(name).unwrap();
        assert_eq!(db.get_key("key").into_u64().unwrap(), Some(value), "{name}");
        assert_eq!(Note::all(&db).count().unwrap(), 1);
    }
}
