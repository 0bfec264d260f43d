//! Tests that `verify` finds and names on-disk corruption.

use std::fs;
use std::path::Path;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(String);

fn open(folder: &Path) -> Storage {
    let configuration = StorageConfiguration::new(folder);
    Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap()
}

/// Returns a reopened storage with two databases of notes.
fn storage(folder: &Path) -> Storage {
    let storage = open(folder);
    for name in ["first", "second"] {
        let db = storage.create_database::<Note>(name, false).unwrap();
        for number in 1..=500 {
            let text = format!("note {number:03} {}", "text ".repeat(50));
            Note(text).push_into(&db).unwrap();
        }
    }
    storage.close().unwrap();
    open(folder)
}

#[test]
fn a_damaged_document_and_a_lost_database_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let storage = storage(folder.path());
    assert_eq!(storage.verify().unwrap(), []);
    let first = storage.database::<Note>("first").unwrap();
    assert_eq!(Note::all(&first).query().unwrap().len(), 500);

    // Cached pages are still intact.
    let file = folder.path().join("first/data.btree");
    let mut bytes = fs::read(&file).unwrap();
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(b"note 042 ") {
            bytes[at] = b'N';
        }
    }
    fs::write(&file, bytes).unwrap();
    // Windows may keep the name of an open file that is removed.
    fs::rename(
        folder.path().join("second/data.btree"),
        folder.path().join("lost"),
    )
    .unwrap();
    fs::remove_dir(folder.path().join("second")).unwrap();
    let problems = storage.verify().unwrap();
    let texts: Vec<_> = problems.iter().map(ToString::to_string).collect();
    assert_eq!(texts.len(), 2, "{texts:?}");
    let expected =
        "database `first`, collection `private.notes`: documents of `private.notes` between";
    assert!(texts[0].starts_with(expected), "{texts:?}");
    assert!(texts[1].starts_with("database `second`: "), "{texts:?}");
    assert!(texts[1].contains("missing"), "{texts:?}");
    assert_eq!(first.verify().unwrap(), problems[..1]);
}

#[cfg(feature = "async")]
#[tokio::test]
async fn async_programs_verify_as_well() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Note>();
    let storage = bonsaidb_local::AsyncStorage::open(configuration.unwrap())
        .await
        .unwrap();
    assert_eq!(storage.verify().await.unwrap(), []);
}
