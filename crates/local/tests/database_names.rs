//! Tests of database names that are no portable folder names.

use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{DiskFolder, Folder, MemoryFolder};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::strict::StrictFolder;
use serde::{Deserialize, Serialize};

const NAMES: [&str; 8] = ["a", "a.", "a..", "nul", "AUX", "com1.x", "_log.", "_admin."];

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "labels")]
struct Label(String);

fn open(folder: impl Folder) -> Storage {
    let configuration = StorageConfiguration::default().on_folder(Arc::new(folder));
    let configuration = configuration.default_encryption_key(KeyId::Master);
    Storage::open(configuration.with_schema::<Label>().unwrap()).unwrap()
}

fn fill(storage: &Storage) {
    for name in NAMES {
        let db = storage.create_database::<Label>(name, false).unwrap();
        Label(name.to_owned()).push_into(&db).unwrap();
    }
}

fn check_and_delete(storage: &Storage) {
    storage.change_master_key().unwrap(); // It finds the databases by their folders.
    let taken = storage.create_database::<Label>("aux", false);
    assert!(matches!(taken, Err(Error::DatabaseNameAlreadyTaken(_))));
    for name in NAMES {
        let db = storage.create_database::<Label>(name, true).unwrap();
        db.compact().unwrap();
        assert_eq!(Label::get(&1, &db).unwrap().unwrap().contents.0, name);
        storage.delete_database(name).unwrap();
    }
}

#[test]
fn devices_and_trailing_dots_work_on_every_system() {
    let disk = FaultyFolder::new(0);
    let storage = open(StrictFolder::on_disk(&disk));
    fill(&storage);
    check_and_delete(&open(StrictFolder::on_disk(&disk.crash_image(0))));

    let folder = tempfile::tempdir().unwrap();
    fill(&open(DiskFolder::new(folder.path())));
    check_and_delete(&open(DiskFolder::new(folder.path())));
}

/// Regression: such a database made backups or key rotations fail.
#[test]
fn files_that_the_storage_writes_later_are_reserved() {
    let storage = open(StrictFolder::new(MemoryFolder::new()));
    for name in ["backup-lineage", "backup-lineage.new", "Master-Keys.NEW"] {
        let refused = storage.create_database::<Label>(name, true);
        assert!(
            matches!(refused, Err(Error::InvalidDatabaseName(_))),
            "{name}"
        );
    }
}
