//! Tests that unrelated folders and files in a storage's path are neither opened as databases nor deleted.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{Folder, MemoryFolder};
use bonsaidb_testkit::strict::StrictFolder;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note;

fn configuration(path: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(path);
    configuration.with_schema::<Note>().unwrap()
}

/// Regression: creating `_Admin` found the file of `_admin`, and removed it as a leftover.
#[test]
fn names_that_differ_only_in_case_conflict() {
    let path = tempfile::tempdir().unwrap();
    let open = |folder: &Arc<StrictFolder>| {
        let folder = Arc::clone(folder) as Arc<dyn Folder>;
        Storage::open(configuration(path.path()).on_folder(folder)).unwrap()
    };
    let folder = Arc::new(StrictFolder::new(MemoryFolder::new()));
    let storage = open(&folder);
    let notes = storage.create_database::<Note>("Notes", false).unwrap();
    Note.push_into(&notes).unwrap();
    for name in ["_Admin", "_ADMIN", "notes", "NOTES"] {
        for only_if_needed in [false, true] {
            let refused = storage.create_database::<Note>(name, only_if_needed);
            let refused = refused.unwrap_err();
            assert!(
                matches!(&refused, Error::DatabaseNameAlreadyTaken(taken) if taken == name),
                "{refused}"
            );
        }
        let refused = storage.delete_database(name).unwrap_err();
        assert!(matches!(refused, Error::DatabaseNotFound(_)), "{refused}");
    }
    drop(notes);
    storage.close().unwrap();

    let storage = open(&folder);
    assert_eq!(storage.list_databases().unwrap().len(), 2);
    let notes = storage.database::<Note>("Notes").unwrap();
    assert_eq!(Note::all(&notes).count().unwrap(), 1);
}

/// Such a folder once opened as an empty storage; deleting a database of it then removed the old data.
#[test]
fn a_v05_folder_is_rejected_and_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    for database in ["_admin", "default"] {
        fs::create_dir(folder.path().join(database)).unwrap();
        let file = folder.path().join(database).join("documents.nebari");
        fs::write(file, "old").unwrap();
    }
    for configuration in [
        configuration(folder.path()),
        configuration(folder.path()).read_only(),
    ] {
        let error = Storage::open(configuration).unwrap_err().to_string();
        assert!(
            error.contains(&folder.path().display().to_string()),
            "{error}"
        );
        assert!(error.contains("0.5") && error.contains("backup"), "{error}");
    }
    for entry in fs::read_dir(folder.path()).unwrap() {
        let files = fs::read_dir(entry.unwrap().path()).unwrap();
        assert_eq!(files.count(), 1);
    }
}

/// Regression: without `_admin/data.btree`, the storage was taken for one of 0.5.
#[test]
fn old_files_do_not_block_the_recovery_of_an_interrupted_swap() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    let open = || drop(Storage::open(StorageConfiguration::new(&folder)).unwrap());
    open();
    fs::create_dir(path("old")).unwrap();
    fs::write(path("old/kv.nebari"), "").unwrap();
    fs::rename(path("_admin/data.btree"), path("_admin/data.btree.next")).unwrap();
    open();
}
