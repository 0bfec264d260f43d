//! Tests that a damaged page of an encrypted database is rejected as a whole, and stops neither `verify` nor backups.
#![cfg(feature = "encryption")]

use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::vault::LocalVaultKeyStorage;
use bonsaidb_local::{Database, Error, IncrementalBackups, RestoreOptions, Storage};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const COUNT: u64 = 1_200;
const PAGE_BYTES: usize = 4_096;
const FILE: &str = "storage/work/data.btree";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(String);

fn open(folder: &Path) -> Storage {
    let vault_key = LocalVaultKeyStorage::new(folder.join("vault-key")).unwrap();
    let configuration = StorageConfiguration::new(folder.join("storage"))
        .vault_key_storage(vault_key)
        .default_encryption_key(KeyId::Master);
    Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap()
}

fn note(id: u64) -> Note {
    Note(format!("{id} {}", "text ".repeat(100)))
}

/// Changes a byte in each of these pages of the database, or changes it back.
fn damage(folder: &Path, pages: &[usize]) {
    let file = folder.join(FILE);
    let mut bytes = fs::read(&file).unwrap();
    for page in pages {
        bytes[page * PAGE_BYTES + 1_000] ^= 1;
    }
    fs::write(file, bytes).unwrap();
}

fn problems(folder: &Path) -> Vec<String> {
    let storage = open(folder);
    let problems = storage.verify().unwrap();
    storage.close().unwrap();
    problems.iter().map(ToString::to_string).collect()
}

/// An encrypted database with three damaged pages that had documents.
fn damaged_storage() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(folder.path());
    let db = storage.create_database::<Note>("work", false).unwrap();
    Note::push_all((1..=COUNT).map(note), &db).unwrap();
    db.set_key("color", &"green").execute().unwrap();
    drop(db);
    storage.close().unwrap();
    let length = fs::metadata(folder.path().join(FILE)).unwrap().len();
    let count = usize::try_from(length).unwrap() / PAGE_BYTES;
    let mut pages = Vec::new();
    for page in (count / 10..count).step_by(count / 7) {
        // Not all pages are in use, and some have no documents.
        let has_documents = |page: &usize| {
            damage(folder.path(), &[*page]);
            let problems = problems(folder.path());
            damage(folder.path(), &[*page]);
            problems.len() == 1 && problems[0].contains(": documents of `private.notes` between ")
        };
        pages.extend((page..page + 10).find(has_documents));
    }
    assert!(pages.len() >= 3, "{pages:?} of {count}");
    damage(folder.path(), &pages[..3]);
    folder
}

/// The ids between which documents are damaged.
fn gap(text: &str) -> (u64, u64) {
    let (_, ids) = text.split_once(" between ").unwrap();
    let (ids, _) = ids.split_once(" are damaged").unwrap();
    let (after, before) = ids.split_once(" and ").unwrap();
    (after.parse().unwrap(), before.parse().unwrap())
}

#[test]
fn damaged_pages_are_reported_and_the_rest_is_backed_up() {
    let folder = damaged_storage();
    let problems = problems(folder.path());
    assert_eq!(problems.len(), 3, "{problems:#?}");
    let gaps = problems.iter().map(|text| gap(text)).collect::<Vec<_>>();
    let is_lost = |id: &u64| gaps.iter().any(|(after, before)| after < id && id < before);
    let whole = (1..=COUNT).filter(|id| !is_lost(id)).collect::<Vec<_>>();
    assert!(whole.len() > 1_100, "{gaps:?}");

    let storage = open(folder.path());
    let db = storage.database::<Note>("work").unwrap();
    let (mut read, mut errors) = (Vec::new(), Vec::new());
    for found in Note::all(&db).stream().unwrap() {
        match found {
            Ok(note) => read.push(note.header.id),
            Err(error) => errors.push(gap(&error.to_string())),
        }
    }
    assert_eq!((&read, &errors), (&whole, &gaps));
    // Resuming after an error does not repeat it.
    let mut first = Note::all(&db).stream().unwrap();
    assert!(first.by_ref().any(|found| found.is_err()));
    let rest = Note::all(&db).after(&first.token()).stream().unwrap();
    assert_eq!(rest.map(|found| u8::from(found.is_err())).sum::<u8>(), 2);

    let error = Note::all(&db).query().unwrap_err().to_string();
    assert_eq!(gap(&error), gaps[0]);
    Note::get(&(gaps[0].0 + 1), &db).unwrap_err();
    let behind = Note::list(gaps[2].1.., &db).query().unwrap();
    assert_eq!(behind.len() as u64, COUNT + 1 - gaps[2].1);

    let backup = tempfile::tempdir().unwrap();
    let copied = storage.backup(&backup.path().to_path_buf());
    let Err(Error::IncompleteBackup { count, first }) = copied else {
        panic!("{copied:?}");
    };
    assert_eq!((count, gap(&first)), (3, gaps[0]));
    let other = tempfile::tempdir().unwrap();
    let restored = open(other.path());
    restored.restore(&backup.path().to_path_buf()).unwrap();
    let db = restored.database::<Note>("work").unwrap();
    let notes = Note::all(&db).query().unwrap();
    assert!(notes.iter().map(|note| note.header.id).eq(whole));
    assert!(
        notes
            .iter()
            .all(|found| found.contents == note(found.header.id))
    );
    let color = db.get_key("color").into::<String>().unwrap();
    assert_eq!(color.as_deref(), Some("green"));
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(self::files(&path));
        } else {
            files.push(path);
        }
    }
    files
}

/// Regression: incremental backups omitted a whole database while one of its pages was damaged.
#[test]
fn incremental_backups_store_the_readable_data_and_continue() {
    let folder = damaged_storage();
    let storage = open(folder.path());
    let db = storage.database::<Note>("work").unwrap();
    let ids = |db: &Database| {
        let notes = Note::all(db).stream().unwrap();
        let notes = notes.filter_map(Result::ok);
        notes.map(|note| note.header.id).collect::<Vec<_>>()
    };
    let backups = tempfile::tempdir().unwrap();
    let repository = IncrementalBackups::new(&storage, backups.path().to_path_buf());
    for name in ["first", "second"] {
        let added = repository.add();
        let Err(Error::IncompleteBackup { count: 3, .. }) = added else {
            panic!("{added:?}");
        };
        let options = RestoreOptions::default().only("work").rename("work", name);
        let last = repository.list().unwrap().pop().unwrap().unwrap();
        repository.restore_backup(last.number, &options).unwrap();
        let restored = storage.database::<Note>(name).unwrap();
        assert_eq!(ids(&restored), ids(&db));
        storage.delete_database(name).unwrap();
        note(COUNT + 1).push_into(&db).unwrap();
    }

    // A full copy continues past the pages too.
    let objects = files(backups.path()).into_iter();
    let largest = objects.max_by_key(|object| fs::metadata(object).unwrap().len());
    fs::remove_file(largest.unwrap()).unwrap();
    let added = repository.add();
    let Err(Error::IncompleteBackup { count: 3, .. }) = added else {
        panic!("{added:?}");
    };
}
