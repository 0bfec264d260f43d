//! Tests of database folders: valid names, foreign files, interrupted deletions and lost WAL segments.

use std::sync::Arc;

use bonsaidb_store::{DiskFolder, Error, Folder, OpenMode, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use crate::support::{get, open_in, open_with, put, small, try_put};

fn store(folder: &Arc<FaultyFolder>) -> Result<Store, Error> {
    Store::open(Arc::clone(folder) as Arc<dyn Folder>, small())
}

/// Regression: deleting a database removed every file in its folder.
#[test]
fn deleting_a_database_keeps_foreign_files() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    database.table("things").unwrap();
    folder.open("test/letter.txt", OpenMode::Create).unwrap();
    store.delete_database("test").unwrap();
    assert_eq!(folder.list("test").unwrap(), ["letter.txt"]);
    assert!(!store.database_exists("test").unwrap());
    assert_eq!(store.databases().unwrap(), [""; 0]);
    assert_eq!(
        crate::support::count_tables(&store.database("test").unwrap()),
        0
    );
    assert_eq!(store.databases().unwrap(), ["test"]);
}

/// Regression: after a crash, the lock file kept the WAL records of a deleted database from being purged.
#[test]
fn a_stray_file_is_not_a_database() {
    let temporary = tempfile::tempdir().unwrap();
    std::fs::write(temporary.path().join("lock"), "").unwrap();
    let folder = Arc::new(DiskFolder::new(temporary.path()));
    let (store, _) = open_in(&folder).unwrap();
    assert_eq!(store.databases().unwrap(), ["test"]);
    assert!(!store.database_exists("lock").unwrap());
}

/// A copy shares its WAL stream with the original, so replay would apply the writes of one to both.
#[test]
fn a_renamed_or_copied_folder_is_detected() {
    let folder = Arc::new(FaultyFolder::new(0));
    let table = {
        let (store, database) = open_in(&folder).unwrap();
        let table = database.table("things").unwrap();
        put(&database, table, b"a", b"1");
        store.close().unwrap();
        table
    };
    let content = folder.content("test/data.btree").unwrap();
    folder.set_content("copy/data.btree", content);
    for options in [small(), small().read_only(true)] {
        let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, options).unwrap();
        let error = store.database("copy").unwrap_err();
        let text = error.to_string();
        assert!(matches!(error, Error::OtherDatabase { database, .. } if database == "test"));
        assert!(
            text.replace('\\', "/").contains("copy/data.btree"),
            "{text}"
        );
        let database = store.database("test").unwrap();
        assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
        store.close().unwrap();
    }
}

/// Regression: checkpoints continued into the unlinked file, and the WAL purged their records.
/// Windows may keep the name of an open file.
#[cfg(unix)]
#[test]
fn removing_an_open_file_is_reported_and_its_wal_is_kept() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = Arc::new(DiskFolder::new(temporary.path()));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    let file = temporary.path().join("test/data.btree");
    let before = std::fs::read(&file).unwrap();
    put(&database, table, b"a", b"1");
    std::fs::remove_file(&file).unwrap();
    database.table("more").unwrap_err();
    let error = format!("{:?}", store.close().unwrap_err());
    assert!(error.contains("test/data.btree"), "{error}");
    drop((database, store));

    std::fs::write(&file, before).unwrap();
    let (_store, database) = open_in(&folder).unwrap();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
}

#[test]
fn a_failed_catalog_update_cancels_the_deletion() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    let refused = store.delete_listed_database("test", || Err(Error::Closed));
    assert!(matches!(refused, Err(Error::Closed)));
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    put(&database, table, b"b", b"2");
    assert_eq!(folder.list("test").unwrap(), ["data.btree"]);
    store
        .delete_listed_database("test", || Ok::<_, Error>(()))
        .unwrap();
    assert_eq!(folder.list("").unwrap(), ["_log"]);
}

/// Regression: a deletion that failed at a sync or an unlink still removed the database.
#[test]
fn a_deletion_that_fails_changes_nothing() {
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        let (store, database) = open_in(&folder).unwrap();
        let table = database.table("things").unwrap();
        folder.set_faults(Faults {
            error_at_call: Some(call),
            ..Faults::default()
        });
        let deleted = store.delete_database("test");
        if folder.failed_call().is_none() {
            break;
        }
        folder.set_faults(Faults::default());
        let is_there = store.database_exists("test").unwrap();
        assert_eq!(is_there, deleted.is_err(), "{call}: {deleted:?}");
        assert_eq!(try_put(&database, table, b"a", b"1").is_ok(), is_there);
        assert!(store.database("test").is_ok());
    }
}

/// The catalog is a table of another database, as in a storage. After any power loss, a listed database is complete,
/// and an unlisted one leaves no files.
#[test]
fn an_interrupted_deletion_is_completed_or_rolled_back() {
    let (mut kept, mut gone) = (0, 0);
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        let (listed, table) = {
            let store = store(&folder).unwrap();
            let list = store.database("list").unwrap();
            let listed = list.table("listed").unwrap();
            put(&list, listed, b"test", b"");
            let database = store.database("test").unwrap();
            let table = database.table("things").unwrap();
            put(&database, table, b"a", b"1");
            folder.set_faults(Faults {
                power_off_at_call: Some(call),
                ..Faults::default()
            });
            let deleted = store.delete_listed_database("test", || {
                list.transact(|plan| {
                    plan.delete(listed, b"test".to_vec());
                    Ok::<_, Error>(())
                })
                .map(|_| ())
            });
            if deleted.is_ok() && !folder.is_off() {
                break;
            }
            (listed, table)
        };
        let found = Arc::new(folder.restart(call));
        let store = store(&found).unwrap();
        let list = store.database("list").unwrap();
        let is_listed = get(&list, listed, b"test").is_some();
        store
            .finish_deletions(|name| Ok::<_, Error>(name == "test" && is_listed))
            .unwrap();
        assert_eq!(store.database_exists("test").unwrap(), is_listed, "{call}");
        if is_listed {
            kept += 1;
            let database = store.database("test").unwrap();
            assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
        } else {
            gone += 1;
            let files = found.files();
            let left = files.iter().any(|file| file.starts_with("test/"));
            assert!(!left, "{call}: {files:?}");
        }
        store.close().unwrap();
        let logs = found.files().into_iter();
        assert_eq!(logs.filter(|file| file.starts_with("_log/0")).count(), 1);
    }
    assert!(kept > 2 && gone > 2, "{kept} kept, {gone} gone");
}

fn without_log(folder: &FaultyFolder) -> Arc<FaultyFolder> {
    let copy = folder.fork();
    for file in copy.files() {
        if file.starts_with("_log/") {
            copy.remove(&file).unwrap();
        }
    }
    copy.set_faults(Faults::default());
    Arc::new(copy)
}

/// Regression: a store without its WAL opened, and silently lacked all commits since the last checkpoint.
#[test]
fn a_crashed_store_needs_its_wal() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    store.database("other").unwrap();
    // The WAL exists before the first write.
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    store.close().unwrap();
    let closed = without_log(&folder);
    let (store, database) = open_in(&closed).unwrap();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    put(&database, table, b"b", b"2");
    put(&database, table, b"d", b"4");

    let lost = without_log(&closed);
    for read_only in [true, false] {
        let options = small().read_only(read_only);
        let error = open_with(&lost, options).map(drop).unwrap_err();
        let text = error.to_string();
        assert!(
            matches!(&error, Error::MissingLog { databases, .. } if databases == &["test"]),
            "{text}"
        );
        assert!(text.contains("_log"), "{text}");
        let counts = lost.counts();
        assert_eq!((counts.bytes, counts.syncs), (0, 0));
    }
    let options = || small().accept_missing_log(true);
    let (read_only, database) = open_with(&lost, options().read_only(true)).unwrap();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    read_only.close().unwrap();
    let (accepting, database) = open_with(&lost, options()).unwrap();
    assert_eq!(get(&database, table, b"b"), None);
    put(&database, table, b"c", b"3");
    accepting.close().unwrap();
    // An old WAL that is put back must not be replayed.
    for file in closed.files() {
        if file.starts_with("_log/") {
            lost.set_content(&file, closed.content(&file).unwrap());
        }
    }
    let (_store, database) = open_in(&lost).unwrap();
    assert_eq!(get(&database, table, b"d"), None);
    assert_eq!(get(&database, table, b"c").as_deref(), Some(&b"3"[..]));
    store.close().unwrap();
}

/// Regression: databases that were not opened when the loss was accepted were rejected later.
#[test]
fn a_missing_wal_is_accepted_once_for_all_databases() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_in(&folder).unwrap();
    database.table("things").unwrap();
    let lost = without_log(&folder);
    let options = small().accept_missing_log(true);
    let accepting = Store::open(Arc::clone(&lost) as Arc<dyn Folder>, options).unwrap();
    accepting.close().unwrap();
    open_in(&lost).unwrap();
}

/// Regression: closing marked such a file as clean.
#[test]
fn a_database_whose_final_checkpoint_failed_needs_its_wal() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    folder.set_faults(Faults {
        error_at: Some(("write", 1)),
        ..Faults::default()
    });
    assert!(store.close().is_err());
    folder.set_faults(Faults::default());
    let error = open_in(&without_log(&folder)).map(drop).unwrap_err();
    assert!(matches!(error, Error::MissingLog { .. }), "{error}");
    let (_store, database) = open_in(&folder).unwrap();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
}

/// Deletes the first WAL segment, with all records of `test`, after another database has filled later ones.
fn without_first_segment() -> (Arc<FaultyFolder>, TableId) {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_with(&folder, small().log_segment_bytes(1_200)).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    let busy = store.database("busy").unwrap();
    let busy_table = busy.table("things").unwrap();
    // Few enough that the first segment is retained.
    for number in 0..2 {
        put(&busy, busy_table, b"a", &[number; 900]);
    }
    let found = Arc::new(folder.fork());
    let segments = found.files().into_iter();
    let mut segments = segments.filter(|file| file.starts_with("_log/0"));
    found.remove(&segments.next().unwrap()).unwrap();
    (found, table)
}

/// The remaining segments have no record of the database. It once opened as if nothing were lost.
#[test]
fn a_missing_segment_fails_the_databases_that_need_it() {
    let (found, table) = without_first_segment();
    for _ in 0..3 {
        let error = open_in(&found).map(drop).unwrap_err();
        assert!(
            matches!(&error, Error::MissingLog { databases, .. } if databases == &["test"]),
            "{error}"
        );
    }
    // A failed open does not mark the file as clean.
    let error = open_in(&without_log(&found)).map(drop).unwrap_err();
    assert!(matches!(error, Error::MissingLog { .. }), "{error}");

    for _ in 0..2 {
        let options = small().accept_missing_log(true);
        let (_store, database) = open_with(&found, options).unwrap();
        let things = database.table("things").unwrap();
        assert_eq!(things, table);
        put(&database, things, b"b", b"2");
    }
    let (_store, database) = open_in(&found).unwrap();
    assert_eq!(get(&database, table, b"a"), None);
    assert_eq!(get(&database, table, b"b").as_deref(), Some(&b"2"[..]));
}

/// Regression: a copy without the active segment opened as if that had been empty.
#[test]
fn a_missing_last_wal_segment_is_detected() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    let first = Arc::new(folder.fork());
    drop((store, database));
    let (store, database) = open_in(&first).unwrap();
    put(&database, table, b"b", b"2");
    let found = Arc::new(first.fork());
    drop((store, database));
    let mut segments = found.files().into_iter();
    let last = segments.rfind(|file| file.starts_with("_log/0"));
    let last = last.unwrap();
    for is_empty in [true, false] {
        if is_empty {
            found.set_content(&last, Vec::new());
        } else {
            found.remove(&last).unwrap();
        }
        for read_only in [true, false] {
            let error = open_with(&found, small().read_only(read_only)).map(drop);
            let error = error.unwrap_err();
            assert!(
                matches!(&error, Error::MissingLog { databases, .. } if databases == &["test"]),
                "{error}"
            );
        }
    }
    let options = small().accept_missing_log(true);
    let accepting = Store::open(Arc::clone(&found) as Arc<dyn Folder>, options).unwrap();
    accepting.close().unwrap();
    let (_store, database) = open_in(&found).unwrap();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    assert_eq!(get(&database, table, b"b"), None);
    put(&database, table, b"c", b"3");
}

#[test]
fn a_store_with_its_wal_opens_after_any_power_loss() {
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        folder.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let written = open_in(&folder).and_then(|(store, database)| {
            try_put(&database, database.table("things")?, b"a", b"1")?;
            store.close()
        });
        if !folder.is_off() {
            written.unwrap();
            break;
        }
        drop(open_in(&Arc::new(folder.restart(call))).unwrap());
    }
}
