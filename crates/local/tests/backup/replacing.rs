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
    for index in 0..count - 1 {
        let mut objects = contents(&*location.0);
        objects.retain(|path, _| path.contains("/objects/"));
        let (path, mut bytes) = objects.into_iter().nth(index).unwrap();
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

const SERIES: &str = "bonsaidb.backups/series";

/// Returns a storage with a note.
fn with_note(configuration: StorageConfiguration) -> Storage {
    let storage = Storage::open(configuration).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    storage
}

fn in_memory_with_note() -> Storage {
    with_note(configuration(Path::new("")).memory_only())
}

/// Removes the manifest of the first backup, as if it was not copied yet. Returns a function that puts it back.
fn hide_manifest(location: &FolderLocation) -> impl FnOnce() + use<> {
    let files = contents(&*location.0);
    let name = str::from_utf8(&files[&format!("{SERIES}/backups/000001")]).unwrap();
    let path = format!("{SERIES}/objects/{name}");
    location.0.remove(&path).unwrap();
    let folder = Arc::clone(&location.0);
    move || folder.replace_file(&path, &files[&path]).unwrap()
}

#[test]
fn an_added_backup_without_its_manifest_keeps_its_objects() {
    let (storage, location) = (in_memory_with_note(), strict_location());
    let repository = IncrementalBackups::new(&storage, location.clone());
    repository.add().unwrap();
    let put_back = hide_manifest(&location);
    storage.delete_database("work").unwrap();
    for _ in 0..2 {
        storage.backup(&location).unwrap();
    }
    put_back();
    assert_eq!(numbers(&storage, &location), [1, 3]);
    assert_eq!(repository.verify().unwrap(), []);
}

#[test]
fn a_foreign_backup_without_its_manifest_is_not_replaced() {
    let location = strict_location();
    in_memory_with_note().backup(&location).unwrap();
    let put_back = hide_manifest(&location);
    let error = in_memory().backup(&location).unwrap_err().to_string();
    assert!(error.contains("of another storage"), "{error}");
    put_back();
    assert_eq!(restored_texts(&location), ["text"]);
}

/// Two commands may have one folder open for reading.
#[test]
fn of_two_overlapping_backups_of_a_read_only_storage_one_fails() {
    let (folder, location) = (tempfile::tempdir().unwrap(), MemoryLocation::default());
    with_note(configuration(folder.path())).close().unwrap();
    let open = || Storage::open(configuration(folder.path()).read_only()).unwrap();
    let (first, second) = (open(), Mutex::new(Some((open(), location.clone()))));
    // The second one has claimed a number when it fails.
    let is_second = AtomicBool::new(false);
    location.set_hook(move |name| {
        if name.len() == 64 {
            if is_second.swap(false, Ordering::Relaxed) {
                return Err(io::Error::other("still running"));
            }
            let second = second.lock().unwrap().take();
            if let Some((storage, location)) = second {
                is_second.store(true, Ordering::Relaxed);
                storage.backup(&location).unwrap_err();
            }
        }
        Ok(())
    });
    let error = first.backup(&location).unwrap_err().to_string();
    assert!(error.contains("adds backups to this location"), "{error}");
    first.backup(&location).unwrap();
    assert_eq!(restored_texts(&location), ["text"]);
}

#[test]
fn the_files_of_interrupted_writes_are_removed() {
    let (storage, location) = (in_memory_with_note(), strict_location());
    storage.backup(&location).unwrap();
    let partial = format!("{SERIES}/objects/$$new0123456789abcdef");
    location.0.replace_file(&partial, b"half").unwrap();
    storage.backup(&location).unwrap();
    assert!(!location.0.exists(&partial).unwrap());
}

#[test]
fn a_replaceable_backup_takes_no_place_of_the_added_ones() {
    let (storage, location) = (in_memory_with_note(), strict_location());
    let repository = IncrementalBackups::new(&storage, location.clone());
    for _ in 0..3 {
        assert!(!repository.add().unwrap().is_replaceable);
    }
    storage.backup(&location).unwrap();
    repository.keep_last(2).unwrap();
    assert_eq!(numbers(&storage, &location), [2, 3, 4]);
}

#[test]
fn an_unrelated_folder_is_no_backup_of_v05() {
    let location = strict_location();
    location.0.create_folder("example.com/www").unwrap();
    in_memory_with_note().backup(&location).unwrap();
    assert_eq!(restored_texts(&location), ["text"]);
}

#[test]
fn a_truncated_reference_is_not_skipped_for_older_data() {
    let location = strict_location();
    store_v05(&location, "work", 1, "of 0.5");
    let storage = in_memory();
    storage.restore(&location).unwrap();
    storage.backup(&location).unwrap();
    let reference = format!("{SERIES}/backups/000001");
    location.0.replace_file(&reference, b"").unwrap();
    let error = in_memory().restore(&location).unwrap_err().to_string();
    assert!(error.contains("`000001`"), "{error}");
}

#[test]
fn a_carried_database_is_restored_as_its_new_backup_says() {
    use bonsaidb_core::document::KeyId;
    use bonsaidb_local::vault::LocalVaultKeyStorage;

    for ends_plain in [true, false] {
        let (folder, location) = (tempfile::tempdir().unwrap(), strict_location());
        let at = |name: &str| folder.path().join(name);
        let with_keys = |name: &str| {
            let keys = LocalVaultKeyStorage::new(at("keys")).unwrap();
            configuration(&at(name)).vault_key_storage(keys)
        };
        let back_up = |storage: &Storage, is_plain: bool| {
            if is_plain {
                return storage.backup(&location);
            }
            let repository = IncrementalBackups::new(storage, location.clone());
            repository.add().map(drop)
        };
        let storage = with_note(with_keys("one").default_encryption_key(KeyId::Master));
        back_up(&storage, !ends_plain).unwrap();
        storage.close().unwrap();
        std::fs::remove_file(at("one/work/data.btree")).unwrap();
        back_up(&Storage::open(with_keys("one")).unwrap(), ends_plain).unwrap_err();

        let restored = Storage::open(with_keys("other")).unwrap();
        let error = restored.restore(&location).unwrap_err();
        assert!(matches!(error, Error::IncompleteBackup { .. }), "{error}");
        restored.close().unwrap();
        let file = std::fs::read(at("other/work/data.btree")).unwrap();
        assert_eq!(file.starts_with(b"BonsaiEn"), !ends_plain);
    }
}
