//! Tests of the key-value store with invalid input, and with more data than fits in memory.

use std::fs;
use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::{
    Command, KeyOperation, KeyStatus, KeyTransaction, KeyValue, SetCommand, Timestamp, Value,
};
use bonsaidb_local::config::{Builder, KeyValuePersistence, StorageConfiguration};
use bonsaidb_local::{Database, Storage};

fn open(folder: &tempfile::TempDir) -> Database {
    let persistence = KeyValuePersistence::lazy([]);
    let configuration = StorageConfiguration::new(folder.path()).key_value_persistence(persistence);
    Database::open::<()>(configuration).unwrap()
}

#[test]
fn extreme_expirations_are_accepted() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(&folder);
    let set = |key: &str, expiration| {
        let set = SetCommand {
            value: Value::from(1_u64),
            expiration: Some(expiration),
            keep_existing_expiration: false,
            check: None,
            return_previous_value: false,
        };
        db.execute_key_operation(KeyOperation {
            namespace: None,
            key: key.to_owned(),
            command: Command::Set(set),
        })
        .unwrap();
    };
    let time = |seconds, nanos| Timestamp { seconds, nanos };
    set("never", Timestamp::MAX);
    set("far", time(u64::MAX, u32::MAX));
    set("past", Timestamp::MIN);
    // More nanoseconds than a second has.
    set("past-by-nanoseconds", time(0, u32::MAX));
    let long = db.set_numeric_key("long", 1_u64).expire_in(Duration::MAX);
    long.execute().unwrap();
    let before = SystemTime::UNIX_EPOCH - Duration::from_secs(1);
    let before = db.set_numeric_key("before-1970", 1_u64).expire_at(before);
    before.execute().unwrap();
    for _ in 0..2 {
        let keys = db.list_keys("").query().unwrap();
        assert_eq!(keys, ["far", "long", "never"]);
        db.compact_key_value_store().unwrap();
    }
}

#[test]
fn empty_names_and_names_with_nul_are_valid() {
    let folder = tempfile::tempdir().unwrap();
    let names = ["", "\0", "a", "a\0", "a\0b", "\0a"];
    for _ in 0..2 {
        let db = open(&folder);
        for (number, name) in (0_u64..).zip(names) {
            let namespace = db.with_key_namespace(name);
            for key in names {
                namespace.set_numeric_key(key, number).execute().unwrap();
            }
        }
        for (number, name) in (0_u64..).zip(names) {
            let namespace = db.with_key_namespace(name);
            let mut listed = namespace.list_keys("").query().unwrap();
            listed.sort_unstable();
            let mut expected = names.to_vec();
            expected.sort_unstable();
            assert_eq!(listed, expected);
            let values = namespace.get_keys(names).unwrap();
            assert!(
                values
                    .iter()
                    .all(|value| *value == Some(Value::from(number)))
            );
        }
    }
}

#[test]
fn entries_can_exceed_the_memory_budget() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(&folder);
    // 150 MB, of which 64 may be in memory.
    let value = |number: u64| vec![u8::try_from(number % 251).unwrap(); 100_000];
    for number in 0..1_500 {
        let key = format!("{number:05}");
        db.set_binary_key(key, &value(number)).execute().unwrap();
    }
    for number in (0..15).map(|step| 1_499 - step * 97) {
        let read = db.get_key(format!("{number:05}")).query().unwrap();
        assert_eq!(read, Some(Value::from(value(number))));
    }
    assert_eq!(db.list_keys("000").query().unwrap().len(), 100);
    drop(db);
    assert_eq!(open(&folder).list_keys("").query().unwrap().len(), 1_500);
}

/// The expiry thread works in batches, and removes all entries.
#[test]
fn many_entries_expire_at_once() {
    const ENTRIES: u64 = 20_000;
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    let soon = SystemTime::now() + Duration::from_millis(1_500);
    for number in 0..ENTRIES {
        let set = db.set_numeric_key(number.to_string(), number);
        set.expire_at(soon).execute().unwrap();
    }
    db.compact_key_value_store().unwrap();
    db.set_numeric_key("stays", 1_u64).execute().unwrap();
    while SystemTime::now() < soon {
        std::thread::yield_now();
    }
    assert_eq!(db.list_keys("").query().unwrap(), ["stays"]);
    let mut deleted = 0;
    for executed in db.changes_after(0) {
        let executed = executed.unwrap();
        let keys = executed.changes.keys().unwrap();
        deleted += keys.iter().filter(|key| key.deleted).count() as u64;
        if deleted == ENTRIES {
            break;
        }
    }
}

#[test]
fn a_transaction_of_many_keys_is_atomic() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(&folder);
    let all = (0..10_000).fold(KeyTransaction::new(), |all, number| {
        all.increment(format!("{}", number % 5_000), 1_u64)
    });
    let outputs = db.execute_key_transaction(all).unwrap().unwrap();
    assert_eq!(outputs.len(), 10_000);
    assert_eq!(db.get_key("4999").into_u64().unwrap(), Some(2));
    assert!(
        db.execute_key_transaction(KeyTransaction::new())
            .unwrap()
            .is_some()
    );
}

/// Flushing and closing must finish under continuous writes.
#[test]
fn busy_writers_block_neither_compaction_nor_closing() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<()>();
    let storage = Storage::open(configuration.unwrap()).unwrap();
    let db = storage.create_database::<()>("keys", false).unwrap();
    let other = storage.create_database::<()>("other", false).unwrap();
    let writers = [(); 2].map(|()| {
        let db = db.clone();
        std::thread::spawn(move || {
            let mut count = 0;
            while db.increment_key_by("n", 1_u64).execute().is_ok() {
                count += 1;
            }
            count
        })
    });
    for _ in 0..5 {
        db.compact_key_value_store().unwrap();
    }
    // The writers do not starve the flushes of other databases.
    other.set_numeric_key("k", 1_u64).execute().unwrap();
    other.changes_after(0).next_change().unwrap();
    storage.close().unwrap();
    let counted = writers.map(|writer| writer.join().unwrap());
    assert!(db.get_key("n").query().is_err());
    drop((db, other));
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    let db = db.storage().database::<()>("keys").unwrap();
    // Acknowledged changes are present.
    let written = db.get_key("n").into_u64().unwrap().unwrap();
    assert_eq!(written, counted.iter().sum::<u64>());
}

#[test]
fn an_expired_entry_is_removed_without_further_writes() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    let soon = db.set_numeric_key("soon", 1_u64);
    soon.expire_in(Duration::from_millis(300))
        .execute()
        .unwrap();
    let far = db.set_numeric_key("far", 1_u64);
    far.expire_in(Duration::from_secs(3_600)).execute().unwrap();
    let deleted = db.changes_after(0).find_map(|executed| {
        let executed = executed.unwrap();
        let keys = executed.changes.keys().unwrap();
        keys.iter()
            .find(|key| key.deleted)
            .map(|key| key.key.clone())
    });
    assert_eq!(deleted.as_deref(), Some("soon"));
}

#[test]
fn changes_are_written_also_after_a_large_value() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    db.set_binary_key("large", &vec![1; 65 << 20])
        .execute()
        .unwrap();
    db.set_numeric_key("small", 1_u64).execute().unwrap();
    let mut changes = db.changes_after(0);
    let is_small = |executed: &bonsaidb_core::transaction::Executed| {
        executed
            .changes
            .keys()
            .unwrap()
            .iter()
            .any(|key| key.key == "small")
    };
    while !is_small(&changes.next_change().unwrap()) {}
    let too_long = db.set_binary_key("k", &vec![1; (256 << 20) + 1]).execute();
    assert!(too_long.is_err());
    assert_eq!(db.get_key("k").query().unwrap(), None);
}

/// A change of the page would stop all checkpoints.
#[test]
fn a_damaged_key_is_refused_and_others_work() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(&folder);
    for key in ["a", "b", "c"] {
        // Each gets a page of its own.
        db.set_key(key, &key.repeat(21_000)).execute().unwrap();
    }
    db.storage().close().unwrap();
    let file = folder.path().join("default/data.btree");
    let mut bytes = fs::read(&file).unwrap();
    let at = bytes
        .windows(9)
        .position(|found| found == [b'b'; 9])
        .unwrap();
    bytes[at] ^= 1;
    fs::write(&file, bytes).unwrap();

    let db = open(&folder);
    db.get_key("b").query().unwrap_err();
    db.set_key("b", &"new").execute().unwrap_err();
    db.delete_key("b").unwrap_err();
    assert_eq!(
        db.set_key("a", &"new").execute().unwrap(),
        KeyStatus::Updated
    );
    db.storage().close().unwrap();
    let value = open(&folder).get_key("a").into::<String>().unwrap();
    assert_eq!(value.as_deref(), Some("new"));
}
