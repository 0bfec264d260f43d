//! Tests of ids, revisions and cursors after a database is restored or re-created, and of the check that a backup
//! location belongs to the storage.

use std::path::PathBuf;

use bonsaidb::core::connection::{ChangesError, Connection, StorageConnection};
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::{BackupLocation, Database, IncrementalBackups, Storage};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(u32);

fn open(folder: &TempDir, name: &str) -> Storage {
    let configuration = StorageConfiguration::new(folder.path().join(name));
    Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap()
}

fn notes(storage: &Storage) -> Database {
    storage.create_database::<Note>("notes", true).unwrap()
}

fn repository(storage: &Storage, folder: &TempDir) -> IncrementalBackups<PathBuf> {
    IncrementalBackups::new(storage, folder.path().join("series"))
}

/// Returns a storage whose last note and last user were deleted, and whose first note was updated.
fn populated_storage(folder: &TempDir) -> Storage {
    let storage = open(folder, "used");
    let db = notes(&storage);
    let mut stored = Note::push_all([1, 2, 3].map(Note), &db).unwrap();
    stored[2].delete(&db).unwrap();
    stored[0].contents.0 = 7;
    stored[0].update(&db).unwrap();
    storage.create_user("ada").unwrap();
    storage.delete_user("ada").unwrap();
    storage
}

#[test]
fn restores_keep_counters_and_revisions_and_start_a_new_epoch() {
    let folder = tempdir().unwrap();
    let (original, plain) = (populated_storage(&folder), folder.path().join("plain"));
    let db = notes(&original);
    let header = Note::get(&1, &db).unwrap().unwrap().header;
    let last = db.last_transaction_id().unwrap().unwrap();
    let mut stream = Note::all(&db).stream().unwrap();
    stream.next().unwrap().unwrap();
    let token = stream.token();
    original.backup(&plain).unwrap();
    repository(&original, &folder).add().unwrap();

    let restored = [open(&folder, "of-plain"), open(&folder, "of-series")];
    restored[0].restore(&plain).unwrap();
    repository(&restored[1], &folder).restore().unwrap();
    for storage in restored {
        let db = notes(&storage);
        assert_eq!(Note::get(&1, &db).unwrap().unwrap().header, header);
        assert_eq!(Note(4).push_into(&db).unwrap().header.id, 4);
        assert_eq!(storage.create_user("bo").unwrap(), 2);
        assert!(db.last_transaction_id().unwrap() > Some(last));
        let followed = db.changes_after(last).next().unwrap();
        assert!(
            matches!(followed, Err(ChangesError::OtherHistory { .. })),
            "{followed:?}"
        );
        let paged = Note::all(&db).after(&token).query().unwrap_err();
        assert!(
            paged.to_string().contains("restored or recreated"),
            "{paged}"
        );
    }
}

#[test]
fn a_recreated_database_rejects_old_cursors() {
    let folder = tempdir().unwrap();
    let storage = populated_storage(&folder);
    let last = notes(&storage).last_transaction_id().unwrap().unwrap();
    storage.delete_database("notes").unwrap();
    let db = notes(&storage);
    for number in 0..9 {
        Note(number).push_into(&db).unwrap();
    }
    assert!(matches!(
        db.changes_after(last).next().unwrap(),
        Err(ChangesError::OtherHistory { .. })
    ));
}

#[test]
fn only_a_descendant_continues_or_prunes_a_repository() {
    let folder = tempdir().unwrap();
    let original = populated_storage(&folder);
    for _ in 0..2 {
        repository(&original, &folder).add().unwrap();
    }
    // As a server on a volume that was not mounted.
    let empty = open(&folder, "empty");
    notes(&empty);
    let foreign = repository(&empty, &folder);
    assert!(
        foreign.check_lineage().is_err() && foreign.add().is_err() && foreign.keep_last(1).is_err()
    );
    assert_eq!(foreign.list().unwrap().len(), 2);

    let heir = open(&folder, "heir");
    repository(&heir, &folder).restore().unwrap();
    assert_eq!(repository(&heir, &folder).add().unwrap().number, 3);
    assert!(repository(&original, &folder).add().is_err());
}

#[test]
fn a_backup_does_not_replace_that_of_another_storage() {
    let folder = tempdir().unwrap();
    let (original, location) = (populated_storage(&folder), folder.path().join("plain"));
    original.backup(&location).unwrap();
    assert!(open(&folder, "empty").backup(&location).is_err());
    original.backup(&location).unwrap();

    let heir = open(&folder, "heir");
    heir.restore(&location).unwrap();
    assert_eq!(Note::all(&notes(&heir)).count().unwrap(), 2);
    heir.backup(&location).unwrap();
}

#[test]
fn a_backup_does_not_replace_a_later_one_or_hide_one_of_v05() {
    let folder = tempdir().unwrap();
    let (original, location) = (populated_storage(&folder), folder.path().join("plain"));
    original.backup(&location).unwrap();
    let stale = open(&folder, "stale");
    stale.restore(&location).unwrap();
    Note(4).push_into(&notes(&original)).unwrap();
    original.backup(&location).unwrap();
    assert!(stale.backup(&location).is_err());

    // BonsaiDb 0.5 writes a file for each document.
    let location = folder.path().join("v05");
    let contents = <Note as SerializedCollection>::serialize(&Note(1)).unwrap();
    let schema = <Note as bonsaidb::core::schema::Schema>::schema_name();
    location
        .store(&schema, "notes", "private.notes", "7$1", &contents)
        .unwrap();
    let admin = "khonsulabs.bonsaidb-admin".parse().unwrap();
    location
        .store(&admin, "_admin", "bonsaidb.databases", "7$1", b"")
        .unwrap();
    let migrated = open(&folder, "migrated");
    assert!(migrated.backup(&location).is_err());
    migrated.restore(&location).unwrap();
    migrated.backup(&location).unwrap();
}
