//! Tests that the batches of the key-value store stay bounded, and that no acknowledged change blocks its flushes permanently.

use std::sync::Arc;

use bonsaidb_core::keyvalue::{Command, KeyOperation, SetCommand, Timestamp, Value};
use bonsaidb_store::{Options, Store};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::store::now;
use super::tables::Row;
use super::{Entry, row_key_of};
use crate::sync::WaitPolicy;
use crate::testing::TestDatabase;
use crate::{Error, Result};

const MIB: usize = 1 << 20;

/// Opens a database with history, and without flushes in the background.
fn open(disk: &FaultyFolder, options: Options) -> TestDatabase {
    let store = Store::open(Arc::new(disk.clone()), options).unwrap();
    TestDatabase::open_in::<()>(store, |options| {
        options.keeps_history = Some(true);
        options.kv_flusher.stop();
    })
}

fn value(bytes: usize) -> Value {
    Value::Bytes(vec![1; bytes].into())
}

fn set(bytes: usize) -> Command {
    Command::Set(SetCommand::new(value(bytes)))
}

fn execute(db: &TestDatabase, key: usize, command: Command, wait: WaitPolicy) -> Result<()> {
    let mut operation = KeyOperation {
        namespace: None,
        key: key.to_string(),
        command,
    };
    db.key_value.execute(&mut operation, wait).map(drop)
}

/// Stores values of 1 MiB each, past the cache.
fn store_values(db: &TestDatabase, count: usize, expiration: Option<Timestamp>) {
    let value = value(MIB);
    let entry = Entry { value, expiration };
    for key in 0..count {
        let key = row_key_of(None, &key.to_string()).unwrap();
        let row = || Row {
            key: &key,
            entry: Some(&entry),
            stored_expiration: None,
        };
        let tables = &db.key_value.tables;
        db.store
            .transact(|plan| tables.plan_entries(plan, [row()].into_iter()))
            .unwrap();
    }
}

fn stored_keys(db: &TestDatabase, count: usize) -> usize {
    let read = |key: &usize| {
        let key = row_key_of(None, &key.to_string()).unwrap();
        db.key_value.tables.read(&key).unwrap().is_some()
    };
    (0..count).filter(read).count()
}

fn commits(db: &TestDatabase) -> u64 {
    db.store.snapshot().unwrap().sequence().as_u64()
}

/// Regression: the flush was refused for its size, and so was each later write.
#[test]
fn a_flush_may_exceed_the_limit_of_a_transaction() {
    let options = Options::default().transaction_bytes_max(100_000);
    let db = open(&FaultyFolder::new(0), options);
    for (command, stored) in [(set(50_000), 5), (Command::Delete, 0)] {
        for key in 0..5 {
            execute(&db, key, command.clone(), WaitPolicy::Block).unwrap();
        }
        db.key_value.flush().unwrap();
        assert_eq!(stored_keys(&db, 5), stored);
    }
}

/// Regression: deletions counted as small, although their flush holds each former value.
#[test]
fn before_images_apply_back_pressure() {
    let options = Options::default().memory_bytes(32 * MIB);
    let db = open(&FaultyFolder::new(0), options);
    store_values(&db, 12, None);
    let delete = |key| execute(&db, key, Command::Delete, WaitPolicy::NoSync);
    let refused = (0..12).map(delete).find_map(Result::err);
    assert!(matches!(refused, Some(Error::FlushNeeded)), "{refused:?}");
    db.key_value.flush().unwrap();
    delete(11).unwrap();
}

#[test]
fn large_values_expire_in_several_flushes() {
    let options = Options::default().memory_bytes(32 * MIB);
    let db = open(&FaultyFolder::new(0), options);
    store_values(&db, 12, Some(Timestamp::MIN));
    let before = commits(&db);
    db.key_value.run_due_work();
    db.key_value.flush().unwrap();
    assert_eq!(stored_keys(&db, 12), 0);
    assert!(commits(&db) - before >= 3);
}

/// Regression: each read deleted its expired entry, and no back-pressure applies to reads.
#[test]
fn reads_of_expired_values_do_not_grow_a_full_batch() {
    let options = Options::default().memory_bytes(32 * MIB);
    let db = open(&FaultyFolder::new(0), options);
    store_values(&db, 12, Some(Timestamp::MIN));
    for key in 0..12 {
        let read = db.key_value.get(None, &key.to_string(), WaitPolicy::Block);
        assert_eq!(read.unwrap(), None);
    }
    db.key_value.flush().unwrap();
    assert!((8..12).contains(&stored_keys(&db, 12)));
}

/// Regression: the same batch was refused for its size each time.
#[test]
fn a_leader_deletes_large_expired_values_in_several_transactions() {
    let options = Options::default().transaction_bytes_max(8 * MIB);
    let db = open(&FaultyFolder::new(0), options);
    store_values(&db, 12, Some(Timestamp::MIN));
    let (tables, snapshot) = (&db.key_value.tables, db.store.snapshot().unwrap());
    // A scan reads the values, so it must not go beyond the batch.
    assert_eq!(tables.expired(&snapshot, now()).unwrap().0.len(), 4);
    tables.remove_expired().unwrap();
    assert_eq!(stored_keys(&db, 12), 0);
}

#[test]
fn a_value_that_does_not_fit_on_the_disk_can_be_deleted() {
    let disk = FaultyFolder::new(0);
    let db = open(&disk, Options::default());
    let execute = |key, command| execute(&db, key, command, WaitPolicy::Block);
    execute(0, set(10)).unwrap();
    db.key_value.flush().unwrap();
    disk.set_faults(Faults {
        capacity_bytes: Some(8 * MIB),
        ..Faults::default()
    });
    execute(1, set(6 * MIB)).unwrap();
    db.key_value.flush().unwrap_err();
    execute(2, set(10)).unwrap_err();
    execute(0, Command::Delete).unwrap_err();

    execute(1, Command::Delete).unwrap();
    execute(2, set(10)).unwrap();
    db.key_value.flush().unwrap();
    assert_eq!(stored_keys(&db, 3), 2);
}

#[test]
fn no_deletion_is_acknowledged_after_a_failed_sync() {
    let disk = FaultyFolder::new(0);
    let db = open(&disk, Options::default());
    let execute = |command| execute(&db, 0, command, WaitPolicy::Block);
    execute(set(10)).unwrap();
    db.key_value.flush().unwrap();
    disk.set_faults(Faults {
        error_at: Some(("sync", 1)),
        ..Faults::default()
    });
    execute(set(20)).unwrap();
    db.key_value.flush().unwrap_err();
    execute(Command::Delete).unwrap_err();
}

/// Regression: it was answered from a replica that may be stale.
#[test]
#[cfg(feature = "replication")]
fn a_stopped_node_refuses_a_transaction_that_only_reads() {
    use bonsaidb_core::keyvalue::KeyTransaction;
    use bonsaidb_store::Error::NotLeading;

    let db = open(&FaultyFolder::new(0), Options::default());
    db.storage.replicate("test", None).unwrap();
    for reads in [KeyTransaction::new(), KeyTransaction::new().get("0")] {
        let result = db.key_value.execute_all(&reads.into(), WaitPolicy::Block);
        let is_refused = matches!(result, Err(Error::Store(NotLeading { .. })));
        assert!(is_refused, "{result:?}");
    }
}
