//! Tests that unrelated folders and files in a storage's path are neither opened as databases nor deleted.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{Folder, MemoryFolder};
use bonsaidb_testkit::hooked::{FolderHooks, HookedFolder};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note;

fn configuration(path: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(path);
    configuration.with_schema::<Note>().unwrap()
}

/// A case-insensitive, case-preserving file system, as on macOS and Windows.
#[derive(Debug, Default)]
struct IgnoresCase {
    spellings: Mutex<BTreeMap<String, String>>,
}

impl FolderHooks for IgnoresCase {
    /// Returns the path in its original case.
    fn resolve(&self, path: &str) -> String {
        let mut spellings = self.spellings.lock().unwrap();
        let mut found = String::new();
        for part in path.split('/') {
            let given = format!("{found}{part}");
            let first = spellings.entry(given.to_lowercase()).or_insert(given);
            found = format!("{first}/");
        }
        found.pop();
        found
    }
}

/// Regression: creating `_Admin` found the file of `_admin`, and removed it as a leftover.
#[test]
fn names_that_differ_only_in_case_conflict() {
    let path = tempfile::tempdir().unwrap();
    let open = |folder: &Arc<HookedFolder<MemoryFolder, IgnoresCase>>| {
        let folder = Arc::clone(folder) as Arc<dyn Folder>;
        Storage::open(configuration(path.path()).on_folder(folder)).unwrap()
    };
    let folder = Arc::new(HookedFolder {
        inner: MemoryFolder::default(),
        hooks: IgnoresCase::default(),
    });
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
