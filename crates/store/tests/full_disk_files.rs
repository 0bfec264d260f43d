//! Tests of checkpoints on a full disk while the WAL still has room.

use std::sync::Arc;
use std::thread;

use bonsaidb_store::{Database, Error, Import, Options, Read, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use crate::support::{content, get, open_in, open_with, put, small, try_put, with_seeds};

const DATA: &str = "data.btree";

fn fill(folder: &FaultyFolder, full_files: Option<&'static str>) {
    folder.set_faults(Faults {
        full_files,
        ..Faults::default()
    });
}

fn is_refused(error: &Error) {
    assert!(matches!(error, Error::CommitFailed { .. }), "{error:?}");
    assert!(error.is_disk_full(), "{error:?}");
    assert!(error.to_string().contains("free some space"), "{error}");
    assert!(!error.to_string().contains("reopen"), "{error}");
}

fn put_many(database: &Database, table: TableId, round: u8) {
    for number in 0..100_u8 {
        put(database, table, &[number, round], &vec![round; 500]);
    }
}

/// Regression: after a checkpoint failed on a full disk, all writes were rejected, including deletions.
#[test]
fn a_checkpoint_completes_after_space_is_freed() {
    for memory_bytes in [0, 1 << 20] {
        let folder = Arc::new(FaultyFolder::new(0));
        let options = small().memory_bytes(memory_bytes);
        let (store, database) = open_with(&folder, options).unwrap();
        let table = database.table("things").unwrap();
        put_many(&database, table, 1);
        database.compact().unwrap();
        let before = database.snapshot().unwrap();
        put_many(&database, table, 2);
        fill(&folder, Some(DATA));
        for round in 3..6 {
            is_refused(&database.compact().unwrap_err());
            put_many(&database, table, round);
            database
                .drop_table(database.table("other").unwrap())
                .unwrap();
            assert_eq!(get(&database, table, &[7, round]), Some(vec![round; 500]));
            assert_eq!(
                before.get(table, &[7, 1]).unwrap().as_deref(),
                Some(&[1; 500][..])
            );
            assert_eq!(before.get(table, &[7, 2]).unwrap(), None);
            let found = Arc::new(folder.crash_image(u64::from(round)));
            let (_store, found) = open_in(&found).unwrap();
            assert_eq!(content(&found, table), content(&database, table));
        }
        fill(&folder, None);
        database.compact().unwrap();
        assert_eq!(content(&database, table).len(), 500);
        assert_eq!(
            before.get(table, &[7, 1]).unwrap().as_deref(),
            Some(&[1; 500][..])
        );
        drop(before);
        // The file stays dirty, because the disk is full.
        fill(&folder, Some(DATA));
        store.close().unwrap();
        fill(&folder, None);
        let (_store, database) = open_in(&folder).unwrap();
        assert_eq!(content(&database, table).len(), 500);
        assert!(database.verify().unwrap().is_sound());
    }
}

#[test]
fn full_memtables_reject_writes_until_space_is_freed() {
    let folder = Arc::new(FaultyFolder::new(0));
    let options = || small().memtable_bytes_max(100_000);
    let (store, database) = open_with(&folder, options()).unwrap();
    let table = database.table("things").unwrap();
    fill(&folder, Some(DATA));
    let mut written = 0_u32;
    let error = loop {
        match try_put(&database, table, &written.to_be_bytes(), &[7; 1_000]) {
            Ok(_) => written += 1,
            Err(error) => break error,
        }
        assert!(written < 1_000, "nothing is refused");
    };
    is_refused(&error);
    is_refused(&try_put(&database, table, b"", b"").unwrap_err());
    assert!(written > 50, "{written}");
    assert_eq!(content(&database, table).len(), written as usize);
    fill(&folder, None);
    for number in written..500 {
        put(&database, table, &number.to_be_bytes(), &[7; 1_000]);
    }
    assert_eq!(content(&database, table).len(), 500);
    // Closing needs no space: the WAL has the missing commits.
    fill(&folder, Some(DATA));
    store.close().unwrap();
    let (_store, database) = open_with(&folder, options()).unwrap();
    assert_eq!(content(&database, table).len(), 500);
    is_refused(&database.compact().unwrap_err());
    fill(&folder, None);
    database.compact().unwrap();
    assert_eq!(content(&database, table).len(), 500);
}

#[test]
fn an_import_on_a_full_disk_fails_and_the_database_stays_usable() {
    let mut refusals = 0;
    with_seeds(20, |seed| {
        let folder = Arc::new(FaultyFolder::new(seed));
        let options = small()
            .memory_bytes([0, 1 << 20][usize::from(seed % 2 == 0)])
            .open_databases_max(1);
        let (store, database) = open_with(&folder, options).unwrap();
        let table = database.table("things").unwrap();
        let imported = database.table("imported").unwrap();
        put_many(&database, table, 1);
        let other = store.database("other").unwrap();
        let rows = |first: u8| {
            let mut rows = Import::default();
            for number in first..first + 100 {
                rows.put(
                    imported,
                    |key| key.push(number),
                    |value| value.extend([number; 500]),
                );
            }
            rows
        };
        folder.set_faults(Faults {
            room_bytes: Some(usize::try_from(seed % 20).unwrap() * 5_000),
            ..Faults::default()
        });
        let first = database.import(&mut rows(0));
        refusals += u32::from(first.is_err());
        match first {
            Ok(taken) => assert_eq!(taken, None),
            Err(error) => {
                is_refused(&error);
                let count = content(&database, imported).len();
                assert_eq!(count, 0);
                // This tries to evict the first database from the file cache.
                drop(other.snapshot().unwrap());
                assert_eq!(content(&database, imported).len(), count);
                fill(&folder, None);
                drop(other.snapshot().unwrap());
                assert_eq!(content(&database, imported).len(), count);
                put_many(&database, table, 2);
                database.compact().unwrap();
                assert_eq!(content(&database, imported).len(), count);
                let taken = database.import(&mut rows(0)).unwrap();
                assert_eq!(taken, None);
            }
        }
        fill(&folder, None);
        assert_eq!(database.import(&mut rows(100)).unwrap(), None);
        assert_eq!(content(&database, imported).len(), 200);
        let found = Arc::new(folder.restart(seed));
        let (_store, database) = open_in(&found).unwrap();
        assert_eq!(content(&database, imported).len(), 200);
    });
    assert!(refusals > 0);
}

#[test]
fn compaction_without_room_leaves_the_old_file_in_use() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = Store::open(Arc::clone(&folder) as _, Options::default()).unwrap();
    let database = store.database("test").unwrap();
    let table = database.table("things").unwrap();
    put_many(&database, table, 1);
    database.compact().unwrap();
    fill(&folder, Some("data.btree.compact"));
    is_refused(&database.compact().unwrap_err());
    assert!(folder.files().iter().all(|name| !name.ends_with("compact")));
    put_many(&database, table, 2);
    fill(&folder, None);
    database.compact().unwrap();
    assert_eq!(content(&database, table).len(), 200);
    assert!(database.verify().unwrap().is_sound());
}

/// Regression: on a full disk, only a checkpoint could free WAL segments, but it waited for more writes.
#[test]
fn a_full_wal_triggers_checkpoints_and_deletes_segments() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put_many(&database, table, 1);
    put_many(&database, table, 2);
    let logs = || {
        folder
            .files()
            .iter()
            .filter(|name| name.starts_with("_log/0"))
            .count()
    };
    assert_eq!(logs(), 2);
    fill(&folder, Some(".log"));
    is_refused(&try_put(&database, table, b"a", &vec![1; 50_000]).unwrap_err());
    while logs() > 1 {
        thread::yield_now();
    }
    assert_eq!(content(&database, table).len(), 200);
}

#[test]
fn a_failed_database_creation_leaves_no_files() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let before = folder.files();
    folder.set_faults(Faults {
        room_bytes: Some(10_000),
        ..Faults::default()
    });
    let error = store.database("other").unwrap_err();
    assert!(error.is_disk_full(), "{error:?}");
    assert_eq!(folder.files(), before);
    fill(&folder, None);
    store.database("other").unwrap();
    drop(database);
}

/// Fills a small disk, and deletes most of its rows while a snapshot pins their pages.
fn delete_under_a_snapshot() -> (Store, Database, TableId, bonsaidb_store::Snapshot) {
    let folder = Arc::new(FaultyFolder::new(0));
    folder.set_faults(Faults {
        capacity_bytes: Some(3 << 20),
        ..Faults::default()
    });
    let (store, database) = open_with(&folder, Options::default()).unwrap();
    let table = database.table("things").unwrap();
    crate::support::node_table(&database, "derived").unwrap();
    let mut keys = 0_u32..;
    for _ in 0..3 {
        keys.find(|key| try_put(&database, table, &key.to_be_bytes(), &[1; 9_000]).is_err());
    }
    let snapshot = database.snapshot().unwrap();
    let deleted = database.transact(|plan| {
        plan.use_reserve();
        (0..150_u32).for_each(|key| plan.delete(table, key.to_be_bytes().to_vec()));
        Ok::<_, Error>(())
    });
    deleted.unwrap();
    (store, database, table, snapshot)
}

/// Regression: an indexer made room while its own snapshot pinned the freed pages, and nobody tried again.
#[test]
fn deletions_make_room_after_a_derived_write_could_not() {
    let (_store, database, table, snapshot) = delete_under_a_snapshot();
    let derived = crate::support::find_table(&database, "derived").unwrap();
    let _ = database.derive(|plan| {
        plan.put(derived, b"a".to_vec(), Vec::new());
        Ok::<_, Error>(())
    });
    drop(snapshot);
    put(&database, table, b"new", &vec![2; 300_000]);
}

#[test]
fn a_write_after_deletions_waits_for_a_short_reader() {
    let (_store, database, table, snapshot) = delete_under_a_snapshot();
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(std::time::Duration::from_millis(300));
            drop(snapshot);
        });
        put(&database, table, b"new", &vec![2; 300_000]);
    });
}
