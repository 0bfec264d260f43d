//! Tests that a sharded database is created, opened, recovered and deleted atomically across its shards.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::{Databases, StorageFiles};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Serialize};

use super::fixtures::{COUNT, Item, configuration, expect_filled, filled, in_memory, refused};

#[test]
fn users_see_no_shards_and_cannot_change_their_number() {
    let storage = in_memory();
    filled(&storage);
    assert_eq!(storage.list_databases().unwrap().len(), 2);
    storage.database::<Item>("items_1of3").unwrap_err();
    storage.delete_database("items_1of3").unwrap_err();
    storage
        .create_database::<Item>("other_1of3", true)
        .unwrap_err();
    let create = |shards| storage.create_sharded_database::<Item>("items", shards, true);
    refused(create(0), "1 to 64");
    refused(create(65), "1 to 64");
    refused(create(4), "cannot become 4");
    create(3).unwrap();
    expect_filled(&storage, "items", 3);
}

#[test]
fn a_unique_view_is_refused_at_creation_and_later() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items")]
    #[index(amount, unique)]
    struct Later {
        amount: u64,
    }

    let folder = tempfile::tempdir().unwrap();
    filled(&Storage::open(configuration(&folder)).unwrap());
    let later = Storage::open(
        StorageConfiguration::new(&folder)
            .with_schema::<Later>()
            .unwrap(),
    )
    .unwrap();
    refused(later.database::<Later>("items"), "unique view");
    refused(
        later.create_sharded_database::<Later>("new", 2, false),
        "unique view",
    );
    assert_eq!(later.list_databases().unwrap().len(), 2);
    drop(later);
    expect_filled(
        &Storage::open(configuration(&folder).read_only()).unwrap(),
        "items",
        3,
    );
}

#[test]
fn a_stale_handle_does_not_reach_a_recreated_database() {
    let storage = in_memory();
    let former = filled(&storage);
    storage.delete_database("items").unwrap();
    filled(&storage);
    let error = Item::default().push_into(&former).unwrap_err().error;
    assert!(matches!(error, Error::DatabaseNotFound(_)), "{error}");
}

#[test]
fn a_lost_catalog_is_rebuilt_and_a_lost_shard_is_detected() {
    let folder = tempfile::tempdir().unwrap();
    let recover_without = |lost: &[&str]| {
        for name in lost {
            fs::remove_dir_all(folder.path().join(name)).unwrap();
        }
        Storage::recover(configuration(&folder)).unwrap()
    };
    filled(&recover_without(&[]));
    expect_filled(&recover_without(&["_admin"]), "items", 3);

    let storage = recover_without(&["_admin", "items_2of3"]);
    let db = storage.database::<Item>("items").unwrap();
    refused(Item::all(&db).count(), "items_2of3");
    refused(db.verify(), "items_2of3");
    assert_eq!(storage.verify().unwrap()[0].database, "items_2of3");
    for id in 0..COUNT {
        assert_eq!(
            Item::get(&id, &db).is_err(),
            DocumentId::from_u64(id).shard(3) == 2
        );
    }
    storage.delete_database("items").unwrap();
}

/// Cuts the power at every `step`th call of `work`, and returns the recovered storages.
fn interrupted(
    before: &FaultyFolder,
    path: &Path,
    step: usize,
    work: fn(&Storage) -> Result<(), Error>,
) -> impl Iterator<Item = Storage> {
    (1..).step_by(step).map_while(move |call| {
        let disk = before.fork();
        let storage = open(&disk, path);
        disk.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let done = work(&storage);
        assert!(done.is_ok() || disk.is_off());
        let is_off = disk.is_off();
        drop(storage);
        is_off.then(|| open(&disk.restart(call), path))
    })
}

fn open(disk: &FaultyFolder, path: &Path) -> Storage {
    Storage::open(configuration(path).on_folder(Arc::new(disk.clone()))).unwrap()
}

#[test]
fn a_power_loss_leaves_all_shards_or_none() {
    let folder = tempfile::tempdir().unwrap();
    let (disk, path) = (FaultyFolder::new(0), folder.path());
    drop(open(&disk, path));
    let create = |storage: &Storage| {
        storage
            .create_sharded_database::<Item>("items", 2, true)
            .map(drop)
    };
    let creations = interrupted(&disk, path, 13, create).inspect(|storage| {
        assert!([0, 3].contains(&Databases(storage).catalog_entries().unwrap().len()));
        let db = storage.create_database::<Item>("items", true).unwrap();
        assert_eq!(Item::all(&db).count().unwrap(), 0);
        assert_eq!(
            StorageFiles(storage).store().databases().unwrap().len(),
            Databases(storage).catalog_entries().unwrap().len() + 1
        );
    });
    assert!(creations.count() > 3);

    filled(&open(&disk, path));
    let mut seen = [false; 2];
    for storage in interrupted(&disk, path, 2, |storage| storage.delete_database("items")) {
        let is_deleted = Databases(&storage).catalog_entries().unwrap().is_empty();
        seen[usize::from(is_deleted)] = true;
        if is_deleted {
            assert_eq!(
                StorageFiles(&storage).store().databases().unwrap(),
                ["_admin"]
            );
        } else {
            expect_filled(&storage, "items", 3);
        }
    }
    assert_eq!(seen, [true; 2]);
}
