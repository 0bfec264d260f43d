//! Tests of the file cache, with more databases than open files.

use std::sync::Arc;
use std::thread;

use bonsaidb_store::{Database, Folder, Import, Read, Store};
use bonsaidb_testkit::disk::FaultyFolder;

use crate::support::{content, get, put, small};

const OPEN_MAX: usize = 4;
/// Work in the background keeps a few open for a moment.
const SEEN_MAX: usize = 3 * OPEN_MAX;

fn open(folder: &Arc<FaultyFolder>) -> Store {
    let options = small().open_databases_max(OPEN_MAX);
    Store::open(Arc::clone(folder) as Arc<dyn Folder>, options).unwrap()
}

fn databases(store: &Store, count: usize) -> Vec<Database> {
    let names = (0..count).map(|number| format!("database-{number}"));
    names.map(|name| store.database(&name).unwrap()).collect()
}

#[test]
fn handles_stay_valid_while_files_are_evicted_and_reopened() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = open(&folder);
    let databases = databases(&store, 40);
    let tables = databases.iter().map(|one| one.table("things").unwrap());
    let tables = tables.collect::<Vec<_>>();
    for round in 0..5_u8 {
        for (database, table) in databases.iter().zip(&tables) {
            put(database, *table, &[round], &[round]);
            assert_eq!(content(database, *table).len(), usize::from(round) + 1);
        }
        assert!(folder.open_files(".btree") <= SEEN_MAX, "{round}");
    }
    store.close().unwrap();
    let store = open(&Arc::new(folder.restart(0)));
    for (number, table) in tables.iter().enumerate() {
        let database = store.database(&format!("database-{number}")).unwrap();
        assert_eq!(content(&database, *table).len(), 5);
        assert!(database.verify().unwrap().is_sound());
    }
}

#[test]
fn a_snapshot_keeps_its_database_open_and_its_state() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = open(&folder);
    let database = store.database("held").unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    let snapshot = database.snapshot().unwrap();
    put(&database, table, b"a", b"2");
    let others = databases(&store, 10 * OPEN_MAX);
    for other in &others {
        other.table("things").unwrap();
    }
    assert_eq!(
        snapshot.get(table, b"a").unwrap().as_deref(),
        Some(&b"1"[..])
    );
    drop(snapshot);
    for other in &others {
        other.table("others").unwrap();
    }
    assert!(folder.open_files(".btree") <= SEEN_MAX);
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"2"[..]));
}

/// Regression: if no other database could be evicted, a newly opened one was evicted at once, in a loop.
#[test]
fn a_database_can_be_used_while_all_others_are_in_use() {
    let store = open(&Arc::new(FaultyFolder::new(0)));
    let last = store.database("last").unwrap();
    let table = last.table("things").unwrap();
    let others = databases(&store, 3 * OPEN_MAX);
    let held = others.iter().map(|other| other.snapshot().unwrap());
    let _held = held.collect::<Vec<_>>();
    put(&last, table, b"a", b"1");
    assert_eq!(content(&last, table).len(), 1);
}

/// Regression: a snapshot from before a checkpoint was overlooked, and its database was closed.
#[test]
fn a_snapshot_from_before_a_checkpoint_keeps_its_database_open() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = open(&folder);
    let database = store.database("held").unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    let snapshot = database.snapshot().unwrap();
    let mut rows = Import::default();
    rows.put(table, |key| key.push(b'b'), |value| value.push(b'2'));
    assert_eq!(database.import(&mut rows).unwrap(), None);
    databases(&store, 10 * OPEN_MAX);
    assert_eq!(
        snapshot.get(table, b"a").unwrap().as_deref(),
        Some(&b"1"[..])
    );
    assert_eq!(snapshot.get(table, b"b").unwrap(), None);
}

/// Regression: a file that an import reopened was not tracked, and never closed.
#[test]
fn imports_do_not_keep_files_open() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = open(&folder);
    let databases = databases(&store, 10 * OPEN_MAX);
    let tables = databases.iter().map(|one| one.table("things").unwrap());
    let tables = tables.collect::<Vec<_>>();
    for (database, table) in databases.iter().zip(tables) {
        let mut rows = Import::default();
        rows.put(table, |key| key.push(b'a'), |value| value.push(b'1'));
        assert_eq!(database.import(&mut rows).unwrap(), None);
    }
    assert!(folder.open_files(".btree") <= SEEN_MAX);
}

/// Any operation may race with the suspension of its database.
#[test]
fn threads_that_use_many_databases_lose_nothing() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = open(&folder);
    let databases = databases(&store, 12);
    let table = databases
        .iter()
        .map(|one| one.table("things").unwrap())
        .max();
    let table = table.unwrap();
    thread::scope(|scope| {
        for thread in 0..4_u8 {
            let databases = &databases;
            scope.spawn(move || {
                for round in 0..60_u8 {
                    let database =
                        &databases[(usize::from(round) * 7 + usize::from(thread) * 5) % 12];
                    put(database, table, &[thread, round], &[1; 100]);
                    match round % 20 {
                        3 => database.compact().unwrap(),
                        5 => database.flush().unwrap(),
                        7 => assert!(database.verify().unwrap().is_sound()),
                        _ => assert!(get(database, table, &[thread, round]).is_some()),
                    }
                }
            });
        }
    });
    let count = |one: &Database| content(one, table).len();
    assert_eq!(databases.iter().map(count).sum::<usize>(), 4 * 60);
    let found = Arc::new(folder.restart(1));
    let store = open(&found);
    let found = (0..12).map(|number| store.database(&format!("database-{number}")).unwrap());
    assert_eq!(found.map(|one| count(&one)).sum::<usize>(), 4 * 60);
}
