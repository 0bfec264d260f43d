//! Tests of the I/O cost and crash safety of opening, closing and creating databases.

use std::sync::Arc;

use bonsaidb_store::{Database, Error, Folder, Scope, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use crate::support::{content, get, open_in, put, small, try_put};

fn power_off_at(call: u64) -> Faults {
    Faults {
        power_off_at_call: Some(call),
        ..Faults::default()
    }
}

fn put_and_close(folder: &Arc<FaultyFolder>, value: &[u8]) -> TableId {
    let (store, database) = open_in(folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", value);
    store.close().unwrap();
    table
}

/// A file was once dirty whenever it was, and closed with a commit: five syncs for nothing.
#[test]
fn a_database_that_is_only_read_is_not_written() {
    let folder = Arc::new(FaultyFolder::new(0));
    let table = put_and_close(&folder, b"1");
    folder.set_faults(Faults::default());
    let (store, database) = open_in(&folder).unwrap();
    assert_eq!(database.table("things").unwrap(), table);
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    store.close().unwrap();
    let counts = folder.counts();
    assert_eq!((counts.syncs, counts.bytes), (0, 0));
}

#[test]
fn closing_leaks_no_space() {
    let folder = Arc::new(FaultyFolder::new(0));
    let lengths = (0..60).map(|number| {
        put_and_close(&folder, &vec![number; 300_000]);
        folder.content("test/data.btree").unwrap().len()
    });
    let lengths = lengths.collect::<Vec<_>>();
    let early = lengths[..10].iter().max();
    assert!(lengths[10..].iter().max() <= early, "{lengths:?}");
}

#[test]
fn a_power_loss_during_close_loses_nothing() {
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        put_and_close(&folder, b"1");
        let (store, database) = open_in(&folder).unwrap();
        let table = database.table("things").unwrap();
        put(&database, table, b"b", b"2");
        folder.set_faults(power_off_at(call));
        let is_closed = store.close().is_ok() && !folder.is_off();
        for seed in 0..10 {
            let found = Arc::new(folder.restart(seed));
            for _ in 0..2 {
                let (store, database) = open_in(&found).unwrap();
                assert!(database.verify().unwrap().is_sound());
                assert_eq!(content(&database, table).len(), 2, "{call}, {seed}");
                store.close().unwrap();
            }
        }
        if is_closed {
            assert!(call > 5, "only {call} calls");
            break;
        }
    }
}

fn fill(database: &Database) -> Result<(), Error> {
    let table = database.table("things")?;
    let node = database.derive(|plan| plan.table("node", Scope::Node))?;
    try_put(database, table, b"a", b"1")?;
    try_put(database, node, b"b", b"2")?;
    Ok(())
}

/// A crash once left a database with some of its tables.
#[test]
fn creating_a_database_is_atomic() {
    let (mut there, mut absent) = (0, 0);
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, small()).unwrap();
        folder.set_faults(power_off_at(call));
        let created = store.database_or_create("test", false, fill);
        let found = Arc::new(folder.restart(call));
        let store = Store::open(Arc::clone(&found) as Arc<dyn Folder>, small()).unwrap();
        if store.database_exists("test").unwrap() {
            there += 1;
            let database = store
                .database_or_create("test", false, |_| Err(Error::Closed))
                .unwrap();
            let rows = |name| {
                content(
                    &database,
                    crate::support::find_table(&database, name).unwrap(),
                )
            };
            assert_eq!((rows("things").len(), rows("node").len()), (1, 1), "{call}");
        } else {
            absent += 1;
            assert!(created.is_err(), "{call}");
        }
        if created.is_ok() {
            break;
        }
    }
    assert!(there > 0 && absent > 2, "{there} there, {absent} absent");
}

#[test]
fn a_failed_initialization_creates_no_database() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, small()).unwrap();
    let refused = store.database_or_create("test", false, |database| {
        fill(database)?;
        Err(Error::ReadOnly)
    });
    assert!(matches!(refused, Err(Error::ReadOnly)));
    assert_eq!(folder.list("").unwrap(), [""; 0]);
    let database = store.database("test").unwrap();
    assert_eq!(crate::support::count_tables(&database), 0);
}
