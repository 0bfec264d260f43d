//! Power-loss tests of `Storage::backup` and `IncrementalBackups`, on a disk with the strictest rules of all systems and without `syncfs`,
//! and after a failed `syncfs`.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::FolderLocation;
use bonsaidb_local::{Error, IncrementalBackups, Storage};
use bonsaidb_store::{Backing, EntryKind, Folder, OpenMode};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::seeds::fault_points;
use bonsaidb_testkit::strict::StrictFolder;

use super::fixtures::{Office, Tag};

type Operation = fn(&Storage, FolderLocation) -> Result<(), Error>;

fn in_memory() -> Storage {
    let configuration = StorageConfiguration::default().memory_only();
    Storage::open(configuration.with_schema::<Office>().unwrap()).unwrap()
}

fn location(disk: &FaultyFolder) -> FolderLocation {
    FolderLocation(Arc::new(StrictFolder::on_disk(disk)))
}

/// Sets all documents to the number of a round, and replaces the one with a long id.
fn write_round(storage: &Storage, round: u64) {
    let db = storage.create_database::<Office>("Work", true).unwrap();
    for tag in Tag::all(&db).query().unwrap() {
        tag.delete(&db).unwrap();
    }
    for id in ["Bob", "bob", &round.to_string().repeat(300)] {
        Tag(round).insert_into(id, &db).unwrap();
    }
}

/// Returns the round that a restore gives, or 0 if there is no finished backup.
fn restored_round(disk: &FaultyFolder, restore: Operation) -> u64 {
    let storage = in_memory();
    match restore(&storage, location(disk)) {
        Err(Error::NoBackup) => return 0,
        restored => restored.unwrap(),
    }
    let tags = Tag::all(&storage.database::<Office>("Work").unwrap())
        .query()
        .unwrap();
    let rounds = tags.iter().map(|tag| tag.contents.0).collect::<Vec<_>>();
    assert_eq!(rounds, [rounds[0]; 3]);
    rounds[0]
}

/// Cuts the power at each sync of two backups. The acknowledged one or the next survives, and a further one succeeds.
fn survives_power_loss(back_up: Operation, restore: Operation) {
    for sync in fault_points(1.., 2) {
        let (storage, disk) = (in_memory(), FaultyFolder::new(sync));
        disk.set_faults(Faults {
            power_off_at_sync: Some(sync),
            ..Faults::default()
        });
        let rounds = (1..=2).take_while(|round| {
            write_round(&storage, *round);
            let result = back_up(&storage, location(&disk));
            assert!(result.is_ok() || disk.is_off(), "{result:?}");
            result.is_ok()
        });
        let acknowledged = rounds.last().unwrap_or(0);
        let (was_cut, disk) = (disk.is_off(), disk.restart(sync));
        let found = restored_round(&disk, restore);
        assert!(
            found == acknowledged || found == acknowledged + 1,
            "sync {sync}"
        );
        write_round(&storage, 3);
        back_up(&storage, location(&disk)).unwrap();
        assert_eq!(
            restored_round(&disk.restart(sync), restore),
            3,
            "sync {sync}"
        );
        if !was_cut {
            break;
        }
    }
}

#[test]
fn a_replacing_backup_is_durable_before_it_is_finished() {
    survives_power_loss(
        |storage, location| storage.backup(&location),
        |storage, location| storage.restore(&location),
    );
}

#[test]
fn an_incremental_backup_is_durable_while_it_is_listed() {
    survives_power_loss(
        |storage, location| {
            let backups = IncrementalBackups::new(storage, location);
            backups.add()?;
            backups.keep_last(1).map(drop)
        },
        |storage, location| {
            let backups = IncrementalBackups::new(storage, location);
            assert!(backups.verify()?.is_empty());
            backups.restore()
        },
    );
}

/// A disk with `syncfs`, on which objects are not synced as they are written.
#[derive(Debug)]
struct BulkSync(Arc<dyn Folder>);

impl Folder for BulkSync {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        self.0.open(path, mode)
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        self.0.kind(path)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.0.list(path)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.0.create_folder(path)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.0.remove(path)
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.0.remove_folder(path)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        self.0.sync(path)
    }

    fn has_bulk_sync(&self) -> bool {
        true
    }

    fn locate(&self, path: &str) -> PathBuf {
        self.0.locate(path)
    }
}

/// Fails each sync of two backups, retries, and cuts the power.
fn survives_failed_sync(back_up: Operation, restore: Operation) {
    for sync in fault_points(1.., 2) {
        let (storage, disk) = (in_memory(), FaultyFolder::new(sync));
        disk.set_faults(Faults {
            error_at: Some(("sync", sync)),
            ..Faults::default()
        });
        let attempt = || {
            back_up(
                &storage,
                FolderLocation(Arc::new(BulkSync(location(&disk).0))),
            )
        };
        for round in 1..=2 {
            write_round(&storage, round);
            if attempt().is_err() {
                attempt().unwrap();
                let found = restored_round(&disk.crash_image(sync), restore);
                assert_eq!(found, round, "sync {sync}");
                break;
            }
        }
        if disk.failed_call().is_none() {
            break;
        }
    }
}

#[test]
fn a_replacing_backup_rewrites_the_objects_of_a_failed_one() {
    survives_failed_sync(
        |storage, location| storage.backup(&location),
        |storage, location| storage.restore(&location),
    );
}

#[test]
fn an_incremental_backup_rewrites_the_objects_of_a_failed_one() {
    survives_failed_sync(
        |storage, location| IncrementalBackups::new(storage, location).add().map(drop),
        |storage, location| IncrementalBackups::new(storage, location).restore(),
    );
}
