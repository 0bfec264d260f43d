//! Tests that a database or storage with lost files is not mistaken for a new one.

use std::fs;
use std::path::Path;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error, Storage};
use bonsaidb_testkit::disk::copy_folder;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "others")]
struct Other;

#[test]
fn a_lost_database_folder_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let configuration = StorageConfiguration::new(folder.path());
        Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap()
    };
    let storage = open();
    for name in ["lost", "kept"] {
        let db = storage.create_database::<Note>(name, false).unwrap();
        Note.push_into(&db).unwrap();
    }
    storage.close().unwrap();
    fs::remove_dir_all(folder.path().join("lost")).unwrap();

    let storage = open();
    let kept = storage.database::<Note>("kept").unwrap();
    assert_eq!(Note::all(&kept).count().unwrap(), 1);
    let error = storage.database::<Note>("lost").unwrap_err().to_string();
    let path = folder.path().join("lost").display().to_string();
    assert!(error.contains(&path), "{error}");
    assert!(!folder.path().join("lost").exists());

    // It can be deleted and created again.
    storage.delete_database("lost").unwrap();
    let recreated = storage.create_database::<Note>("lost", false).unwrap();
    assert_eq!(Note::all(&recreated).count().unwrap(), 0);
}

fn open(folder: &Path) -> Result<Storage, Error> {
    let configuration = StorageConfiguration::new(folder);
    Storage::open(configuration.with_schema::<Note>().unwrap())
}

fn recover(folder: &Path) -> Storage {
    let configuration = StorageConfiguration::new(folder);
    let configuration = configuration.with_schema::<Note>().unwrap();
    let configuration = configuration.with_schema::<Other>().unwrap();
    Storage::recover(configuration).unwrap()
}

fn count(storage: &Storage, name: &str) -> u64 {
    let db = storage.database::<Note>(name).unwrap();
    Note::all(&db).count().unwrap()
}

/// The storage once opened as a new one, and put an empty `default` in the place of the old one.
#[test]
fn a_storage_without_its_catalog_is_not_treated_as_new() {
    for whole_folder in [true, false] {
        let folder = tempfile::tempdir().unwrap();
        let configuration = || StorageConfiguration::new(folder.path());
        let db = Database::open::<Note>(configuration()).unwrap();
        Note.push_into(&db).unwrap();
        drop(db);
        let storage = open(folder.path()).unwrap();
        storage.create_database::<Note>("other", false).unwrap();
        storage.close().unwrap();
        let admin = folder.path().join("_admin");
        if whole_folder {
            fs::remove_dir_all(&admin).unwrap();
        } else {
            fs::remove_file(admin.join("data.btree")).unwrap();
        }
        for configuration in [configuration(), configuration().read_only()] {
            let error = Database::open::<Note>(configuration).unwrap_err();
            let text = error.to_string();
            assert!(matches!(error, Error::MissingList { .. }), "{text}");
            assert!(text.contains("default, other"), "{text}");
            assert!(text.contains(&admin.display().to_string()), "{text}");
        }

        let storage = recover(folder.path());
        assert_eq!(storage.list_databases().unwrap().len(), 3);
        storage.close().unwrap();
        let storage = open(folder.path()).unwrap();
        assert_eq!(count(&storage, "default"), 1);
        assert_eq!(count(&storage, "other"), 0);
        // The catalog is complete, so a second recovery finds nothing.
        storage.close().unwrap();
        let databases = recover(folder.path()).list_databases().unwrap();
        assert_eq!(databases.len(), 3);
    }
}

/// As when `_admin` alone came from a backup.
#[test]
fn a_database_missing_from_an_older_catalog_is_not_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let admin = folder.path().join("_admin/data.btree");
    let storage = open(folder.path()).unwrap();
    storage.close().unwrap();
    let older = fs::read(&admin).unwrap();
    let storage = open(folder.path()).unwrap();
    let db = storage.create_database::<Note>("later", false).unwrap();
    Note.push_into(&db).unwrap();
    drop(db);
    storage.close().unwrap();
    fs::write(&admin, older).unwrap();
    let error = open(folder.path()).unwrap_err().to_string();
    assert!(error.contains("is older than its last writes"), "{error}");

    let accepting = StorageConfiguration::new(folder.path()).accept_missing_log(true);
    let storage = Storage::open(accepting.with_schema::<Note>().unwrap()).unwrap();
    assert_eq!(storage.list_databases().unwrap().len(), 1);
    for only_if_needed in [false, true] {
        let refused = storage.create_database::<Note>("later", only_if_needed);
        let text = refused.unwrap_err().to_string();
        assert!(text.contains("later"), "{text}");
    }
    assert!(storage.delete_database("later").is_err());
    storage.close().unwrap();
    let storage = recover(folder.path());
    assert_eq!(count(&storage, "later"), 1);
}

/// Regression: a copy without the `*.log` files silently lost the last transactions.
#[test]
fn a_crashed_storage_does_not_open_without_its_wal() {
    let folder = tempfile::tempdir().unwrap();
    let copy = tempfile::tempdir().unwrap();
    let db = Database::open::<Note>(StorageConfiguration::new(folder.path())).unwrap();
    Note.push_into(&db).unwrap();
    let vault_key = format!("vault-keys/{}", db.storage().unique_id());
    let keys = ["master-keys", &vault_key].into_iter();
    let keys = keys.filter(|_| cfg!(feature = "encryption"));
    let files = ["storage-id", "_admin/data.btree", "default/data.btree"].into_iter();
    for file in files.chain(keys) {
        let to = copy.path().join(file);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(folder.path().join(file), to).unwrap();
    }
    let error = open(copy.path()).unwrap_err().to_string();
    let log = copy.path().join("_log").display().to_string();
    assert!(error.contains(&log), "{error}");
    assert!(error.contains("_admin, default"), "{error}");
    assert!(!copy.path().join("_log").exists());

    let configuration = StorageConfiguration::new(copy.path()).accept_missing_log(true);
    let storage = Storage::recover(configuration.with_schema::<Note>().unwrap()).unwrap();
    storage.create_database::<Note>("default", true).unwrap();
    assert_eq!(count(&storage, "default"), 0);
}

/// Returns a crashed storage in which three documents of `notes` are only in the WAL.
fn crashed() -> tempfile::TempDir {
    let (folder, crashed) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let storage = open(folder.path()).unwrap();
    let db = storage.create_database::<Note>("notes", false).unwrap();
    Note::push_all([Note, Note, Note], &db).unwrap();
    copy_folder(folder.path(), crashed.path()).unwrap();
    crashed
}

/// Regression: blank segments passed for ones whose creation a crash had interrupted, which silently lost the last transactions.
#[test]
fn a_crashed_storage_does_not_open_with_an_emptied_wal() {
    for zeros in [0, 1 << 20] {
        let folder = crashed();
        for segment in fs::read_dir(folder.path().join("_log")).unwrap() {
            fs::write(segment.unwrap().path(), vec![0; zeros]).unwrap();
        }
        let error = open(folder.path()).unwrap_err().to_string();
        assert!(error.contains("_log is missing or incomplete"), "{error}");

        let configuration = StorageConfiguration::new(folder.path()).accept_missing_log(true);
        let storage = Storage::recover(configuration.with_schema::<Note>().unwrap()).unwrap();
        let db = storage.create_database::<Note>("notes", true).unwrap();
        Note.push_into(&db).unwrap();
        let again = tempfile::tempdir().unwrap();
        copy_folder(folder.path(), again.path()).unwrap();
        assert_eq!(count(&open(again.path()).unwrap(), "notes"), 1);
    }
}

/// Regression: a start without the file treated the database as deleted, and dropped its WAL records.
#[test]
fn a_file_that_is_put_back_after_a_crash_gets_its_last_writes() {
    for lost in ["notes", "notes/data.btree", "_admin"] {
        let (folder, away) = (crashed(), tempfile::tempdir().unwrap());
        let (place, away) = (folder.path().join(lost), away.path().join("away"));
        fs::rename(&place, &away).unwrap();
        for _ in 0..2 {
            let opened = open(folder.path()).and_then(|storage| {
                storage.create_database::<Note>("other", true)?;
                Ok(storage.database::<Note>("notes")?)
            });
            assert!(opened.is_err(), "{lost}");
        }
        fs::rename(&away, &place).unwrap();
        assert_eq!(count(&open(folder.path()).unwrap(), "notes"), 3, "{lost}");
    }
}

fn log_bytes(folder: &Path) -> u64 {
    let segments = fs::read_dir(folder.join("_log")).unwrap();
    let segments = segments
        .map(Result::unwrap)
        .filter(|file| file.path().extension().is_some());
    let lengths = segments.map(|file| file.metadata().unwrap().len());
    lengths.sum()
}

#[test]
fn the_wal_is_kept_until_a_lost_database_is_deleted() {
    let folder = crashed();
    fs::remove_dir_all(folder.path().join("notes")).unwrap();
    open(folder.path()).unwrap().close().unwrap();
    assert!(log_bytes(folder.path()) > 200);
    let storage = open(folder.path()).unwrap();
    storage.delete_database("notes").unwrap();
    storage.close().unwrap();
    assert!(log_bytes(folder.path()) < 200, "more than a header");
}

/// Like [`crashed`], but with the file of a deleted database of the same name, which has one document. Also returns the
/// correct file.
fn crashed_with_a_former_file() -> (tempfile::TempDir, Vec<u8>) {
    let (folder, crashed) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let storage = open(folder.path()).unwrap();
    // Write WAL groups whose numbers are reused after closing.
    let db = storage.create_database::<Note>("earlier", false).unwrap();
    for _ in 0..20 {
        Note.push_into(&db).unwrap();
    }
    let db = storage.create_database::<Note>("notes", false).unwrap();
    Note.push_into(&db).unwrap();
    storage.close().unwrap();
    let former = fs::read(folder.path().join("notes/data.btree")).unwrap();

    let storage = open(folder.path()).unwrap();
    storage.delete_database("notes").unwrap();
    let db = storage.create_database::<Note>("notes", false).unwrap();
    Note::push_all([Note, Note, Note], &db).unwrap();
    copy_folder(folder.path(), crashed.path()).unwrap();
    let file = crashed.path().join("notes/data.btree");
    let right = fs::read(&file).unwrap();
    fs::write(&file, former).unwrap();
    (crashed, right)
}

/// Regression: the stale file was accepted, and the WAL records of its successor were dropped.
#[test]
fn a_stale_file_is_rejected_while_the_wal_has_writes_of_its_successor() {
    let (folder, right) = crashed_with_a_former_file();
    for _ in 0..2 {
        let storage = open(folder.path()).unwrap();
        storage.create_database::<Note>("other", true).unwrap();
        let error = storage.database::<Note>("notes").unwrap_err().to_string();
        assert!(error.contains("replaced by older ones"), "{error}");
    }
    fs::write(folder.path().join("notes/data.btree"), right).unwrap();
    assert_eq!(count(&open(folder.path()).unwrap(), "notes"), 3);
}

#[test]
fn a_stale_file_opens_if_the_loss_is_accepted() {
    let (folder, _) = crashed_with_a_former_file();
    let configuration = StorageConfiguration::new(folder.path()).accept_missing_log(true);
    let storage = Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap();
    assert_eq!(count(&storage, "notes"), 1);
    storage.close().unwrap();
    assert!(log_bytes(folder.path()) < 200, "more than a header");
}

#[test]
fn deleting_a_rejected_database_frees_the_wal() {
    let (folder, _) = crashed_with_a_former_file();
    let storage = open(folder.path()).unwrap();
    assert!(storage.database::<Note>("notes").is_err());
    storage.delete_database("notes").unwrap();
    storage.close().unwrap();
    assert!(log_bytes(folder.path()) < 200, "more than a header");
}

/// A new id replaced the lost one, and the error then blamed the vault.
#[test]
fn a_lost_storage_id_is_reported_and_not_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(folder.path()).unwrap();
    let db = storage.create_database::<Note>("notes", false).unwrap();
    Note.push_into(&db).unwrap();
    #[cfg(feature = "encryption")]
    storage.change_vault_key().unwrap(); // The retired key is stored under another id.
    let id = storage.unique_id().as_u64().to_string();
    storage.close().unwrap();

    let file = folder.path().join("storage-id");
    fs::remove_file(&file).unwrap();
    let writable = StorageConfiguration::new(folder.path());
    for configuration in [writable.clone().read_only(), writable.clone(), writable] {
        let error = Storage::open(configuration).unwrap_err().to_string();
        assert!(error.contains("storage-id is missing"), "{error}");
        assert_eq!(error.contains(&id), cfg!(feature = "encryption"), "{error}");
        assert_eq!(fs::read(&file).unwrap_or_default(), b"");
    }
    // A guess is not stored either.
    drop(Storage::open(
        StorageConfiguration::new(folder.path()).unique_id(7),
    ));
    assert_eq!(fs::read(&file).unwrap(), b"");

    fs::write(&file, id + "\n").unwrap();
    assert_eq!(count(&open(folder.path()).unwrap(), "notes"), 1);
}

#[test]
#[cfg(unix)]
fn no_write_succeeds_after_the_folder_has_left() {
    let changes: [fn(&Path, &Path); 4] = [
        |path, _| fs::remove_dir_all(path).unwrap(),
        |path, _| fs::remove_file(path.join("storage-id")).unwrap(),
        |path, aside| fs::rename(path, aside).unwrap(),
        |path, aside| {
            fs::rename(path, aside).unwrap();
            drop(Database::open::<Note>(StorageConfiguration::new(path)).unwrap());
        },
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let above = tempfile::tempdir().unwrap();
        let (path, aside) = (above.path().join("notes"), above.path().join("aside"));
        let open = |path| Database::open::<Note>(StorageConfiguration::new(path)).unwrap();
        let db = open(&path);
        Note.push_into(&db).unwrap();
        change(&path, &aside);
        let error = Note.push_into(&db).unwrap_err().to_string();
        assert!(error.contains(" while in use"), "{error}");
        drop(db);
        if index > 1 {
            assert!(Note::get(&1, &open(&aside)).unwrap().is_some());
            assert_eq!(Note::all(&open(&path)).count().unwrap(), 0);
        }
    }
}

#[test]
#[cfg(unix)]
fn a_removed_wal_takes_no_write_and_closing_saves_the_earlier_ones() {
    let folder = tempfile::tempdir().unwrap();
    let mut configuration = StorageConfiguration::new(&folder);
    let db = Database::open::<Note>(configuration.clone()).unwrap();
    Note.push_into(&db).unwrap();
    fs::remove_dir_all(folder.path().join("_log")).unwrap();
    for _ in 0..2 {
        let error = Note.push_into(&db).unwrap_err().to_string();
        assert!(error.contains("removed while in use"), "{error}");
    }
    drop(db);
    configuration.accept_missing_log = true;
    let db = Database::open::<Note>(configuration).unwrap();
    assert_eq!(Note::all(&db).count().unwrap(), 1);
}

/// Regression: writes were acknowledged until the next checkpoint.
#[test]
#[cfg(unix)]
fn a_removed_database_file_takes_no_write_and_a_backup_saves_the_earlier_ones() {
    let plain = |folder: &Path| StorageConfiguration::new(folder);
    #[cfg(feature = "encryption")]
    let encrypted = |folder: &Path| {
        plain(folder).default_encryption_key(bonsaidb_core::document::KeyId::Master)
    };
    let all: &[&dyn Fn(&Path) -> _] = &[
        &plain,
        #[cfg(feature = "encryption")]
        &encrypted,
    ];
    for (configuration, is_compacted) in all.iter().flat_map(|one| [(one, false), (one, true)]) {
        let [folder, backup, restored] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let db = Database::open::<Note>(configuration(folder.path())).unwrap();
        Note.push_into(&db).unwrap();
        if is_compacted {
            db.compact().unwrap();
        }
        Note.push_into(&db).unwrap();
        fs::remove_file(folder.path().join("default/data.btree")).unwrap();
        // One writer's check must not exclude that of another.
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for _ in 0..200 {
                        let error = Note.push_into(&db).unwrap_err().to_string();
                        assert!(error.contains("removed while in use"), "{error}");
                    }
                });
            }
        });

        db.storage().backup(&backup.path().to_owned()).unwrap();
        let configuration = plain(restored.path()).with_schema::<Note>().unwrap();
        let storage = Storage::open(configuration).unwrap();
        storage.restore(&backup.path().to_owned()).unwrap();
        let db = storage.database::<Note>("default").unwrap();
        assert_eq!(Note::all(&db).count().unwrap(), 2);
    }
}
