//! Tests of what a backup removes from its location, and of what it leaves.

use bonsaidb_core::connection::Connection;
use bonsaidb_testkit::files::{contents, files_with};

use super::*;

fn numbers(storage: &Storage, location: &FolderLocation) -> Vec<u32> {
    let listed = IncrementalBackups::new(storage, location.clone()).list();
    let listed = listed.unwrap().into_iter();
    listed.map(|backup| backup.unwrap().number).collect()
}

/// Regression: each document was a file, and a second backup wrote each of them twice.
#[test]
fn many_small_notes_give_a_handful_of_files() {
    let (storage, location) = (in_memory(), strict_location());
    let db = storage.create_database::<Office>("work", false).unwrap();
    Note::push_all((0..20_000).map(|id| note(&format!("note {id}"))), &db).unwrap();
    for round in 1..=3 {
        storage.backup(&location).unwrap();
        let files = contents(&*location.0);
        let bytes = files.values().map(Vec::len).sum::<usize>();
        assert!(files.len() <= 10, "{:?}", files.keys());
        assert!(bytes < 1_000_000, "{bytes}");
        assert_eq!(numbers(&storage, &location), [round]);
        note(&format!("round {round}")).push_into(&db).unwrap();
    }
    assert_eq!(restored_texts(&location).len(), 20_002);
}

#[test]
fn deleted_data_leaves_the_location_and_foreign_files_stay() {
    let (storage, location) = (in_memory(), strict_location());
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    let deleted = note("DOCUMENT").push_into(&db).unwrap();
    db.set_key("key", &"VALUE-OF-KEY").execute().unwrap();
    storage.backup(&location).unwrap();
    let has = |text| !files_with(&*location.0, text).is_empty();
    assert!(has("DOCUMENT") && has("VALUE-OF-KEY"));

    deleted.delete(&db).unwrap();
    db.delete_key("key").unwrap();
    let foreign = ["notes.txt", "bonsaidb.backups/series/objects/read me"];
    for path in foreign {
        location.0.replace_file(path, b"mine").unwrap();
    }
    storage.backup(&location).unwrap();
    assert!(!has("DOCUMENT") && !has("VALUE-OF-KEY"));
    assert!(foreign.iter().all(|path| location.0.exists(path).unwrap()));
    assert_eq!(restored_texts(&location), ["text"]);
}

#[test]
fn a_backup_does_not_inherit_the_damage_of_its_predecessor() {
    let (storage, location) = (in_memory(), strict_location());
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    storage.backup(&location).unwrap();
    let count = contents(&*location.0).len();
    for index in 0..count {
        let (path, mut bytes) = contents(&*location.0).into_iter().nth(index).unwrap();
        bytes.fill(b'x');
        location.0.replace_file(&path, &bytes).unwrap();
        storage.backup(&location).unwrap();
        assert_eq!(restored_texts(&location), ["text"], "{path}");
        assert_eq!(contents(&*location.0).len(), count, "{path}");
    }
}

#[test]
fn added_backups_and_their_history_stay() {
    let (folder, location) = (tempfile::tempdir().unwrap(), strict_location());
    let storage = Storage::open(configuration(folder.path()).keep_history(true)).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    let repository = IncrementalBackups::new(&storage, location.clone());
    repository.add().unwrap();
    let deleted = note("deleted").push_into(&db).unwrap();
    let before = db.last_transaction_id().unwrap().unwrap();
    deleted.delete(&db).unwrap();
    for _ in 0..2 {
        storage.backup(&location).unwrap();
    }
    assert_eq!(numbers(&storage, &location), [1, 3]);

    repository.add().unwrap();
    repository.restore_until("work", before, "then").unwrap();
    let then = storage.database::<Office>("then").unwrap();
    assert_eq!(texts(&then), ["deleted"]);
    assert_eq!(repository.verify().unwrap(), []);
}

#[test]
fn a_read_only_storage_replaces_its_backups() {
    let (folder, location) = (tempfile::tempdir().unwrap(), strict_location());
    let storage = open(folder.path());
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    storage.backup(&location).unwrap();
    storage.close().unwrap();
    let storage = Storage::open(configuration(folder.path()).read_only()).unwrap();
    for number in 2..=3 {
        storage.backup(&location).unwrap();
        assert_eq!(numbers(&storage, &location), [number]);
    }
    assert_eq!(restored_texts(&location), ["text"]);
}
