//! Tests of the store's counters and health report.

use std::sync::Arc;

use bonsaidb_store::{DatabaseStatistics, Error, Statistics, Store, Writing};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use crate::support::{open_in, put, try_put};

fn of_test(statistics: &Statistics) -> &DatabaseStatistics {
    let mut databases = statistics.databases.iter();
    databases.find(|database| database.name == "test").unwrap()
}

#[test]
fn transactions_count_when_they_are_durable() {
    let (store, database) = open_in(&Arc::new(FaultyFolder::new(0))).unwrap();
    let table = database.table("things").unwrap();
    let before = store.statistics().unwrap();
    for key in [b"a", b"b", b"c"] {
        put(&database, table, key, b"value");
    }
    database.transact(|_| Ok::<_, Error>(())).unwrap(); // It writes nothing.
    let after = store.statistics().unwrap();
    assert_eq!(of_test(&after).commits, of_test(&before).commits + 3);
    assert_eq!(after.commits.count(), before.commits.count() + 3);
    assert_eq!(after.log_syncs.count(), before.log_syncs.count() + 3);
    assert!(of_test(&after).memtable_bytes > of_test(&before).memtable_bytes);
    assert!(after.log_bytes > 0 && of_test(&after).file_bytes > 0);
    assert_eq!(after.health.writing, Writing::Possible);
}

#[test]
fn a_retry_counts_as_a_conflict() {
    let (store, database) = open_in(&Arc::new(FaultyFolder::new(0))).unwrap();
    let table = database.table("things").unwrap();
    let mut is_first = true;
    let planned = database.transact(|plan| {
        plan.guard(table, b"a");
        if std::mem::take(&mut is_first) {
            std::thread::scope(|scope| {
                scope.spawn(|| put(&database, table, b"a", b"1"));
            });
        }
        plan.put(table, b"a".to_vec(), b"2".to_vec());
        Ok::<_, Error>(())
    });
    planned.unwrap();
    assert_eq!(of_test(&store.statistics().unwrap()).conflicts, 1);
}

#[test]
fn a_full_disk_is_reported_until_a_write_succeeds() {
    let disk = FaultyFolder::new(0);
    let (store, database) = open_in(&Arc::new(disk.clone())).unwrap();
    let table = database.table("things").unwrap();
    let with_room = |room_bytes| {
        disk.set_faults(Faults {
            room_bytes,
            ..Faults::default()
        });
    };
    with_room(Some(10));
    try_put(&database, table, b"a", &vec![0; 50_000]).unwrap_err();
    let full = store.statistics().unwrap();
    assert_eq!(full.health.writing, Writing::DiskFull);
    assert!(full.health.disk_free_bytes.unwrap() <= 10);
    with_room(None);
    put(&database, table, b"a", b"1");
    assert_eq!(store.health().unwrap().writing, Writing::Possible);
}

#[test]
fn a_wal_write_error_is_reported_as_a_failure() {
    let disk = FaultyFolder::new(0);
    let (store, database) = open_in(&Arc::new(disk.clone())).unwrap();
    let table = database.table("things").unwrap();
    disk.set_faults(Faults {
        error_at_call: Some(1),
        ..Faults::default()
    });
    try_put(&database, table, b"a", b"1").unwrap_err();
    let failed = store.statistics().unwrap();
    assert_eq!(failed.health.writing, Writing::Failed);
    assert!(of_test(&failed).has_failed);
    store.close().unwrap_err();
    assert!(matches!(store.statistics(), Err(Error::Closed)));
}

#[test]
fn closed_databases_are_included() {
    let disk = FaultyFolder::new(0);
    let (store, database) = open_in(&Arc::new(disk.clone())).unwrap();
    put(&database, database.table("things").unwrap(), b"a", b"1");
    drop(database);
    store.close().unwrap();
    let found = Arc::new(disk.restart(0));
    let store = Store::open(found, crate::support::small()).unwrap();
    let statistics = store.statistics().unwrap();
    assert!(of_test(&statistics).file_bytes > 0);
    assert_eq!(of_test(&statistics).commits, 0);
}
