//! Power-loss tests of both kinds of backup, on a disk with the strictest rules of all systems and without `syncfs`.

use std::sync::Arc;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Error, FolderLocation, Storage};
use bonsaidb_maintenance::IncrementalBackups;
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
        Err(Error::NoBackup | Error::UnfinishedBackup) => return 0,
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
        let disk = disk.restart(sync);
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
        if acknowledged == 2 {
            break;
        }
    }
}

#[test]
fn a_full_backup_is_durable_before_it_is_finished() {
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
