//! Replacing and deleting files where open ones cannot be renamed over, deletes are delayed, and other programs hold files.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::thread;

use bonsaidb_store::{Database, Error, Folder, Journal, Options, Read, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::files::files_with;
use bonsaidb_testkit::strict::{Sharing, StrictFolder};

use crate::support::{get, open_with, put, small, try_put, with_seeds};

const FILE: &str = "test/data.btree";
const NEXT: &str = "test/data.btree.next";
const FIRST_SEGMENT: &str = "_log/0000000000000001.log";
const SECRET: &[u8] = b"a value to search for";

/// A database with one row in its file, which no cache has.
struct Fixture {
    disk: FaultyFolder,
    folder: Arc<StrictFolder>,
    store: Store,
    database: Database,
    table: TableId,
}

impl Fixture {
    fn new() -> Self {
        Self::with(StrictFolder::without_retries)
    }

    fn with(configure: impl FnOnce(StrictFolder) -> StrictFolder) -> Self {
        let disk = FaultyFolder::new(0);
        let folder = Arc::new(configure(StrictFolder::new(disk.clone())));
        let options = small()
            .memory_bytes(0)
            .open_databases_max(1)
            .manual_checkpoints();
        let (store, database) = open_with(&folder, options).unwrap();
        let table = database.table("things").unwrap();
        put(&database, table, b"first", SECRET);
        database.compact().unwrap();
        Self {
            disk,
            folder,
            store,
            database,
            table,
        }
    }

    /// Checks that the database takes a write and a checkpoint, which survive a loss of power.
    fn assert_usable(&self) {
        put(&self.database, self.table, b"later", SECRET);
        // This suspends the database.
        self.store.database("other").unwrap();
        assert_eq!(get(&self.database, self.table, b"first").unwrap(), SECRET);
        assert_eq!(self.store.databases().unwrap(), ["other", "test"]);
        self.assert_recovers(0, b"later");
    }

    /// Checks a reader and then a writer after a loss of power. Returns whether the swap was between its renames.
    fn assert_recovers(&self, seed: u64, key: &[u8]) -> bool {
        let disk = self.disk.crash_image(seed);
        let before = disk.files();
        for read_only in [true, false] {
            assert_eq!(disk.files(), before);
            let (_store, database) = open_strictly(&disk, small().read_only(read_only));
            assert_eq!(get(&database, self.table, key).unwrap(), SECRET);
            assert!(database.verify().unwrap().is_sound());
        }
        assert_eq!(disk.list("test").unwrap(), ["data.btree"]);
        !before.contains(&FILE.to_owned())
    }

    fn rotate_wal(&self) {
        put(&self.database, self.table, b"large", &vec![1; 70_000]);
    }
}

fn open_strictly(disk: &FaultyFolder, options: Options) -> (Store, Database) {
    open_with(&Arc::new(StrictFolder::new(disk.clone())), options).unwrap()
}

#[test]
fn snapshots_outlive_compactions() {
    with_seeds(10, |seed| {
        let it = Fixture::with(|folder| folder.with_scanner(seed));
        let snapshots = [0, 1, 2].map(|round| {
            put(&it.database, it.table, b"round", &[round]);
            it.database.compact().unwrap();
            (round, it.database.snapshot().unwrap())
        });
        for (round, snapshot) in snapshots {
            assert_eq!(snapshot.get(it.table, b"round").unwrap().unwrap(), [round]);
        }
        it.assert_usable();
        assert_eq!(it.folder.list("test").unwrap(), ["data.btree"]);
    });
}

/// Regression: a refused rename poisoned the database.
#[test]
fn a_refused_rename_fails_the_compaction_alone() {
    for held in ["test/data.btree.compact", FILE, NEXT] {
        let it = Fixture::new();
        let hold = it.folder.hold(held);
        for _ in 0..2 {
            let error = it.database.compact().unwrap_err();
            assert!(
                matches!(&error, Error::Io { path, .. } if path.ends_with(held)),
                "{error}"
            );
            it.assert_usable();
        }
        drop(hold);
        it.database.compact().unwrap();
        assert_eq!(it.folder.list("test").unwrap(), ["data.btree"]);
    }
}

#[test]
fn a_leftover_replacement_does_not_revive_a_deleted_database() {
    let it = Fixture::new();
    let holds = [FILE, NEXT].map(|path| it.folder.hold(path));
    it.database.compact().unwrap_err();
    it.assert_usable();
    assert!(it.folder.exists(NEXT).unwrap());
    drop(holds);
    let unregister = || {
        it.store
            .database_exists("test")
            .map(|exists| assert!(!exists))
    };
    it.store.delete_listed_database("test", unregister).unwrap();
    assert!(!it.folder.exists("test").unwrap());
}

/// Regression: the outdated replacement hid the loss, and became the database.
#[test]
fn a_leftover_replacement_does_not_stand_in_for_a_lost_file() {
    for is_open in [false, true] {
        let it = Fixture::new();
        let holds = [FILE, NEXT].map(|path| it.folder.hold(path));
        it.database.compact().unwrap_err();
        drop(holds);
        put(&it.database, it.table, b"later", SECRET);
        if is_open {
            it.disk.remove(FILE).unwrap();
            it.store.close().unwrap_err();
        } else {
            it.store.close().unwrap();
            it.disk.remove(FILE).unwrap();
        }
        it.disk.sync("test").unwrap();
        for read_only in [true, false] {
            let opened = open_with(
                &Arc::new(it.disk.crash_image(0)),
                small().read_only(read_only),
            );
            assert!(matches!(opened, Err(Error::Corrupted { .. })), "{opened:?}");
        }
    }
}

#[test]
fn a_compaction_survives_a_power_loss_or_an_error_at_any_call() {
    let (mut between_renames, mut poisoned) = (0, Vec::new());
    for loses_power in [true, false] {
        for call in 1.. {
            let it = Fixture::new();
            let _old = it.database.snapshot().unwrap();
            it.disk.set_faults(Faults {
                power_off_at_call: loses_power.then_some(call),
                error_at_call: Some(call),
                ..Faults::default()
            });
            drop(it.database.compact());
            if let Some(failed) = it.disk.failed_call() {
                match try_put(&it.database, it.table, b"a", b"") {
                    Ok(_) => it.assert_usable(),
                    Err(_) => poisoned.push(failed.action),
                }
            } else if !it.disk.is_off() {
                break;
            }
            for seed in 0..4 {
                between_renames += u32::from(it.assert_recovers(seed, b"first"));
            }
        }
    }
    assert!(between_renames > 0);
    assert_eq!(poisoned, ["sync"], "only that of the commit point");
}

#[test]
fn a_database_exists_throughout_its_compaction() {
    let it = Fixture::new();
    thread::scope(|scope| {
        let compactions = scope.spawn(|| (0..100).for_each(|_| it.database.compact().unwrap()));
        while !compactions.is_finished() {
            assert!(it.store.database_exists("test").unwrap());
        }
    });
}

#[test]
fn a_cancelled_compaction_frees_the_name_of_its_file() {
    let it = Fixture::new();
    let _hold = it
        .folder
        .hold_sharing("test/data.btree.compact", Sharing::All);
    it.database
        .compact_with(&mut |_| ControlFlow::Break(()))
        .unwrap_err();
    it.database.compact().unwrap();
}

/// Regression: the names of the first database's files were still taken.
#[test]
fn a_name_is_reused_while_the_files_of_deleted_databases_are_open() {
    let it = Fixture::new();
    let mut open = Vec::new();
    for round in 0..3 {
        let database = it.store.database("test").unwrap();
        let (mut journal, records) = Journal::open(&database, round, 0).unwrap();
        assert!(records.is_empty());
        journal.append(0, |bytes| bytes.extend(SECRET)).unwrap();
        let spills = [(); 2].map(|()| database.spill_file().unwrap());
        open.push((journal, spills, it.folder.hold_sharing(FILE, Sharing::All)));
        it.store.delete_database("test").unwrap();
    }
    let crashed = it.disk.crash_image(0);
    drop(open_strictly(&crashed, small()));
    assert!(crashed.files().iter().all(|file| !file.contains("removed")));
    drop(open);
    assert_eq!(
        it.disk.files(),
        [FIRST_SEGMENT, "_log/manifest", "_log/reserve"]
    );
}

#[test]
fn a_deletion_removes_the_folder_or_changes_nothing() {
    let it = Fixture::new();
    let hold = it.folder.hold(FILE);
    it.store.delete_database("test").unwrap_err();
    it.assert_usable();
    drop(hold);
    it.store.delete_database("test").unwrap();
    assert!(!it.folder.exists("test").unwrap());
}

/// Regression: the WAL failed permanently, or forgot the segment.
#[test]
fn a_held_segment_stops_no_write_and_is_removed_later() {
    let it = Fixture::new();
    let hold = it.folder.hold_sharing(FIRST_SEGMENT, Sharing::Read);
    (0..3).for_each(|_| it.rotate_wal());
    it.database.compact().unwrap();
    assert_eq!(
        it.folder
            .list("_log")
            .unwrap()
            .iter()
            .filter(|name| name.starts_with('0'))
            .count(),
        2
    );
    it.assert_recovers(0, b"first");
    drop(hold);
    it.rotate_wal();
    it.database.compact().unwrap();
    assert_eq!(files_with(&it.disk, SECRET), [FILE]);
}

/// Regression: encryption succeeded although a plaintext segment could not be removed.
#[cfg(feature = "encryption")]
#[test]
fn encryption_fails_while_plaintext_cannot_be_removed() {
    for held in [FIRST_SEGMENT, FILE, NEXT] {
        let it = Fixture::new();
        let hold = it.folder.hold(held);
        it.database.encrypt().unwrap_err();
        it.assert_usable();
        drop(hold);
        it.database.encrypt().unwrap();
        it.store.renew_keys().unwrap();
        assert_eq!(files_with(&it.disk.crash_image(0), SECRET), [""; 0]);
    }
}

/// Regression: the second call looked for trash in `aux`.
#[cfg(feature = "encryption")]
#[test]
fn a_repeated_encryption_removes_the_plaintext_in_an_escaped_folder() {
    let it = Fixture::new();
    let database = it.store.database("aux").unwrap();
    database.encrypt().unwrap();
    let folder: &dyn Folder = &*it.folder;
    folder
        .replace_file("+aux+/removed-0123456789abcdef.tmp", SECRET)
        .unwrap();
    database.encrypt().unwrap();
    assert_eq!(folder.list("+aux+").unwrap(), ["data.btree"]);
}

/// The old snapshot delays the delete, so a loss of power always brings the plaintext back.
#[cfg(feature = "encryption")]
#[test]
fn opening_the_store_removes_the_plaintext_of_an_encrypted_database() {
    for call in 1.. {
        let it = Fixture::new();
        let _old = it.database.snapshot().unwrap();
        it.disk.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let is_done = it.database.encrypt().is_ok();
        it.assert_recovers(call, b"first");
        let disk = Arc::new(it.disk.restart(call));
        let encrypted = bonsaidb_store::find_encrypted(&*disk, |_| true).unwrap();
        let store = Store::open(disk.clone(), small()).unwrap();
        store.finish_deletions(|_| Ok::<_, Error>(true)).unwrap();
        assert_eq!(
            store.is_plain_database("test").unwrap(),
            encrypted.is_none()
        );
        assert_eq!(files_with(&*disk, SECRET).is_empty(), encrypted.is_some());
        if is_done {
            return assert!(encrypted.is_some());
        }
    }
}

#[test]
fn a_salvage_follows_an_interrupted_swap() {
    with_seeds(10, |seed| {
        let it = Fixture::new();
        let _hold = it.folder.hold(NEXT);
        it.database.compact().unwrap_err();
        let disk = it.disk.restart(seed);
        let folder: Arc<dyn Folder> = Arc::new(StrictFolder::new(disk.clone()).with_scanner(seed));
        let mark = bonsaidb_store::Mark {
            table: "",
            key: b"",
        };
        bonsaidb_store::salvage(&folder, "test", &small(), &|_, _| true, mark).unwrap();
        let (_store, database) = open_strictly(&disk, small());
        assert_eq!(get(&database, it.table, b"first").unwrap(), SECRET);
    });
}

/// Only Windows has real share modes.
#[cfg(windows)]
#[test]
fn a_compaction_outlasts_a_brief_foreign_handle_but_not_a_lasting_one() {
    use std::os::windows::fs::OpenOptionsExt;

    const SHARE_READ_WRITE: u32 = 3;
    let root = tempfile::tempdir().unwrap();
    let folder = Arc::new(bonsaidb_store::DiskFolder::new(root.path()));
    let (_store, database) = open_with(&folder, small()).unwrap();
    let _old = database.snapshot().unwrap();
    let hold = std::fs::File::options()
        .read(true)
        .share_mode(SHARE_READ_WRITE)
        .open(folder.locate(FILE))
        .unwrap();
    assert!(matches!(database.compact(), Err(Error::Io { .. })));
    thread::scope(|scope| {
        let compaction = scope.spawn(|| database.compact().unwrap());
        while !compaction.is_finished() && !folder.exists(NEXT).unwrap() {
            thread::yield_now();
        }
        thread::sleep(std::time::Duration::from_millis(50));
        drop(hold);
    });
    database.table("things").unwrap();
}
