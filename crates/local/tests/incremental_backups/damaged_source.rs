//! Tests of incremental backups of a corrupt storage: only the corrupt data is lost, and it is reported.

use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error, IncrementalBackups, RestoreOptions, Storage};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", primary_key = String)]
struct Note(String);

/// A storage with one database, and its backup location.
struct Fixture {
    folder: TempDir,
    keeps_history: bool,
}

impl Fixture {
    fn new(keeps_history: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let fixture = Self {
            folder,
            keeps_history,
        };
        let storage = fixture.open();
        storage.create_database::<Note>("work", false).unwrap();
        fixture
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn open(&self) -> Storage {
        let configuration = StorageConfiguration::new(self.path("one")).with_schema::<Note>();
        Storage::open(configuration.unwrap().keep_history(self.keeps_history)).unwrap()
    }

    /// Closes the storage, corrupts each occurrence of a text, and reopens it.
    fn damage(&self, storage: Storage, text: &str) -> Storage {
        storage.close().unwrap();
        damage(&self.path("one").join("work/data.btree"), text);
        self.open()
    }

    fn repository(&self, storage: &Storage) -> IncrementalBackups<PathBuf> {
        IncrementalBackups::new(storage, self.path("backups"))
    }
}

/// Changes a text wherever it is in a file.
fn damage(file: &Path, text: &str) {
    let mut bytes = fs::read(file).unwrap();
    let offsets = bytes.windows(text.len()).enumerate();
    let offsets = offsets.filter(|(_, found)| *found == text.as_bytes());
    let offsets = offsets.map(|(place, _)| place).collect::<Vec<_>>();
    assert!(!offsets.is_empty(), "{text} is not in {}", file.display());
    for place in offsets {
        bytes[place + text.len() - 1] ^= 1;
    }
    fs::write(file, bytes).unwrap();
}

/// Returns contents that have a text in their second overflow chunk.
fn in_own_page(text: &str) -> String {
    format!("{0}{text}{0}", " ".repeat(75_000))
}

fn work(storage: &Storage) -> Database {
    storage.database::<Note>("work").unwrap()
}

/// Writes a note, and returns the id of the transaction.
fn write(storage: &Storage, id: &str, text: &str) -> u64 {
    let db = work(storage);
    Note(text.to_owned()).overwrite_into(id, &db).unwrap();
    db.last_transaction_id().unwrap().unwrap()
}

fn delete(storage: &Storage, id: &str) -> u64 {
    let db = work(storage);
    let note = Note::get(id, &db).unwrap().unwrap();
    note.delete(&db).unwrap();
    db.last_transaction_id().unwrap().unwrap()
}

/// Returns the notes of a database, and deletes it.
fn take(storage: &Storage, name: &str) -> Vec<(String, String)> {
    let db = storage.database::<Note>(name).unwrap();
    let notes = Note::all(&db).query().unwrap().into_iter();
    let notes = notes.map(|note| (note.header.id, note.contents.0));
    let notes = notes.collect();
    drop(db);
    storage.delete_database(name).unwrap();
    notes
}

fn texts(notes: &[(&str, &str)]) -> Vec<(String, String)> {
    let notes = notes.iter();
    notes
        .map(|(id, text)| ((*id).to_owned(), (*text).to_owned()))
        .collect()
}

/// Returns the message about the first damaged item.
fn first(incomplete: Result<impl std::fmt::Debug, Error>) -> String {
    match incomplete.unwrap_err() {
        Error::IncompleteBackup { first, .. } => first,
        error => panic!("{error}"),
    }
}

/// Regression: all backups failed until the record was trimmed.
#[test]
fn a_damaged_transaction_record_forces_one_full_copy() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    write(&storage, "a", "first");
    fixture.repository(&storage).add().unwrap();
    write(&storage, "deleted-and-damaged", "");
    delete(&storage, "deleted-and-damaged");
    write(&storage, "b", "second");
    let storage = fixture.damage(storage, "deleted-and-damaged");
    let repository = fixture.repository(&storage);
    let first = first(repository.add());
    assert!(first.contains("transaction log"), "{first}");
    assert!(first.contains("everything was copied"), "{first}");
    write(&storage, "c", "third");
    let last = repository.add().unwrap();
    assert_eq!(repository.verify().unwrap(), []);
    storage.delete_database("work").unwrap();
    let options = RestoreOptions::default().only("work");
    repository.restore_backup(last.number, &options).unwrap();
    let expected = texts(&[("a", "first"), ("b", "second"), ("c", "third")]);
    assert_eq!(take(&storage, "work"), expected);
}

#[test]
fn a_damaged_page_of_the_history_loses_only_earlier_states() {
    let fixture = Fixture::new(true);
    let storage = fixture.open();
    write(&storage, "a", "what a was before");
    write(&storage, "b", "second");
    fixture.repository(&storage).add().unwrap();
    let before = write(&storage, "c", "third");
    let after = write(&storage, "a", "later");
    let storage = fixture.damage(storage, "what a was before");
    delete(&storage, "b");
    let repository = fixture.repository(&storage);
    let damage = first(repository.add());
    assert!(damage.contains("history"), "{damage}");

    let error = repository
        .restore_until("work", before, "before")
        .unwrap_err();
    assert!(matches!(error, Error::StateNotInBackups { .. }), "{error}");
    write(&storage, "b", "again");
    repository.add().unwrap(); // The page is reported once.
    repository.restore_until("work", after, "after").unwrap();
    let expected = texts(&[("a", "later"), ("b", "second"), ("c", "third")]);
    assert_eq!(take(&storage, "after"), expected);
    storage.close().unwrap(); // Its checkpoint appends to the history.
}

#[test]
fn history_continues_after_an_unreadable_transaction() {
    let fixture = Fixture::new(true);
    let storage = fixture.open();
    write(&storage, "a", "first");
    fixture.repository(&storage).add().unwrap();
    let before = write(&storage, "b", "second");
    // In the record and in the history.
    write(&storage, "deleted-and-damaged", "");
    let after = delete(&storage, "deleted-and-damaged");
    let storage = fixture.damage(storage, "deleted-and-damaged");
    delete(&storage, "a");
    let repository = fixture.repository(&storage);
    first(repository.add());
    let error = repository
        .restore_until("work", before, "before")
        .unwrap_err();
    assert!(matches!(error, Error::StateNotInBackups { .. }), "{error}");
    repository.restore_until("work", after, "after").unwrap();
    let expected = texts(&[("a", "first"), ("b", "second")]);
    assert_eq!(take(&storage, "after"), expected);
}

/// Regression: the restored state had the later contents.
#[test]
fn a_damaged_before_image_is_reported_as_missing() {
    let fixture = Fixture::new(true);
    let storage = fixture.open();
    write(&storage, "a", &in_own_page("to be damaged"));
    write(&storage, "b", "second");
    let storage = fixture.damage(storage, "to be damaged");
    let before = write(&storage, "c", "third");
    write(&storage, "a", "whole again");
    let repository = fixture.repository(&storage);
    repository.add().unwrap();
    let damage = first(repository.restore_until("work", before, "before"));
    assert!(
        damage.starts_with("document `a` of `private.notes`"),
        "{damage}"
    );
    let expected = texts(&[("b", "second"), ("c", "third")]);
    assert_eq!(take(&storage, "before"), expected);
}

/// Regression: the first deletion could not be undone.
#[test]
fn the_state_before_the_first_transaction_with_history_can_be_restored() {
    let mut fixture = Fixture::new(false);
    let storage = fixture.open();
    write(&storage, "a", "first");
    storage.close().unwrap();
    fixture.keeps_history = true;
    let storage = fixture.open();
    let deletion = delete(&storage, "a");
    let repository = fixture.repository(&storage);
    repository.add().unwrap();
    repository
        .restore_until("work", deletion - 1, "before")
        .unwrap();
    assert_eq!(take(&storage, "before"), texts(&[("a", "first")]));
}

/// Regression: a full copy skipped damaged documents, which were then lost when older backups were pruned.
#[test]
fn the_last_copy_of_a_damaged_document_stays_in_the_backups() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    write(&storage, "a", "what is there of a");
    write(&storage, "b", "second");
    work(&storage)
        .set_key("key", &"what is there of the key")
        .execute()
        .unwrap();
    fixture.repository(&storage).add().unwrap();
    write(&storage, "deleted-and-damaged", "");
    delete(&storage, "deleted-and-damaged");
    let storage = fixture.damage(storage, "what is there of a");
    let storage = fixture.damage(storage, "what is there of the key");
    // Everything is copied.
    let storage = fixture.damage(storage, "deleted-and-damaged");
    let repository = fixture.repository(&storage);
    first(repository.add());
    let restored = || {
        assert_eq!(repository.keep_last(1).unwrap(), []);
        assert_eq!(repository.verify().unwrap(), []);
        let options = RestoreOptions::default()
            .only("work")
            .rename("work", "last");
        let last = repository.list().unwrap().pop().unwrap().unwrap();
        repository.restore_backup(last.number, &options).unwrap();
        let key = storage
            .database::<Note>("last")
            .unwrap()
            .get_key("key")
            .into()
            .unwrap();
        assert_eq!(key, Some("what is there of the key".to_owned()));
        take(&storage, "last")
    };
    assert_eq!(
        restored(),
        texts(&[("a", "what is there of a"), ("b", "second")])
    );

    // The pages of the documents and of the key are reported each time, and new ones are copied.
    write(&storage, "c", "third");
    let is_incomplete = |expected| {
        let added = repository.add();
        matches!(added, Err(Error::IncompleteBackup { count, .. }) if count == expected)
    };
    assert!(is_incomplete(2));
    let expected = texts(&[("a", "what is there of a"), ("b", "second"), ("c", "third")]);
    assert_eq!(restored(), expected);
}

#[test]
fn a_database_whose_file_is_lost_stays_in_the_backups() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    write(&storage, "a", "first");
    fixture.repository(&storage).add().unwrap();
    storage.close().unwrap();
    fs::remove_file(fixture.path("one/work/data.btree")).unwrap();
    let storage = fixture.open();
    let repository = fixture.repository(&storage);
    first(repository.add());
    assert_eq!(repository.keep_last(1).unwrap(), []);
    storage.delete_database("work").unwrap();
    assert!(first(repository.restore()).contains("may lack its last writes"));
    assert_eq!(take(&storage, "work"), texts(&[("a", "first")]));
}

/// Regression: on one machine, the copy from before the damage passed for a current one.
#[test]
fn a_copy_that_was_carried_forward_replaces_no_database() {
    for is_full in [false, true] {
        let fixture = Fixture::new(false);
        let [file, aside, full] =
            ["one/work/data.btree", "aside", "full"].map(|name| fixture.path(name));
        let back_up = |storage: &Storage| {
            if is_full {
                storage.backup(&full)
            } else {
                fixture.repository(storage).add().map(drop)
            }
        };
        let storage = fixture.open();
        write(&storage, "a", "first");
        back_up(&storage).unwrap();
        write(&storage, "a", "second");
        storage.close().unwrap();
        fs::rename(&file, &aside).unwrap();
        let storage = fixture.open();
        first(back_up(&storage));
        storage.close().unwrap();
        fs::rename(&aside, &file).unwrap();

        let (storage, options) = (fixture.open(), RestoreOptions::default().replace());
        let restored = if is_full {
            storage.restore_with(&full, &options)
        } else {
            fixture.repository(&storage).restore_backup(2, &options)
        };
        let error = restored.unwrap_err().to_string();
        assert!(error.contains("may lack its last writes"), "{error}");
        assert_eq!(take(&storage, "work"), texts(&[("a", "second")]));
    }
}

#[test]
fn a_restore_warns_of_documents_that_the_backup_could_not_read() {
    let fixture = Fixture::new(false);
    let (storage, full) = (fixture.open(), fixture.path("full"));
    write(&storage, "a", &in_own_page("to be damaged"));
    let storage = fixture.damage(storage, "to be damaged");
    first(fixture.repository(&storage).add());
    first(storage.backup(&full));
    let (sender, notes) = std::sync::mpsc::channel();
    let options = RestoreOptions::default().replace().send_notes(sender);
    fixture
        .repository(&storage)
        .restore_backup(1, &options)
        .unwrap();
    storage.restore_with(&full, &options).unwrap();
    assert_eq!(
        notes
            .try_iter()
            .filter(|note| note.contains("older or missing"))
            .count(),
        2
    );
}

#[test]
fn recent_writes_to_a_damaged_page_hide_none_of_its_documents() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    for id in ["a", "b", "c", "d"] {
        write(&storage, id, "in the page");
    }
    fixture.repository(&storage).add().unwrap();
    write(&storage, "deleted-and-damaged", "");
    delete(&storage, "deleted-and-damaged");
    let storage = fixture.damage(storage, "deleted-and-damaged"); // Everything is copied.
    write(&storage, "c", "in the WAL");
    delete(&storage, "d");
    // A crash, and damage.
    bonsaidb_testkit::disk::copy_folder(&fixture.path("one"), &fixture.path("crashed")).unwrap();
    storage.close().unwrap();
    fs::remove_dir_all(fixture.path("one")).unwrap();
    fs::rename(fixture.path("crashed"), fixture.path("one")).unwrap();
    damage(&fixture.path("one/work/data.btree"), "in the page");

    let storage = fixture.open();
    let repository = fixture.repository(&storage);
    first(repository.add());
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "last");
    repository.restore_backup(2, &options).unwrap();
    assert_eq!(
        take(&storage, "last"),
        texts(&[
            ("a", "in the page"),
            ("b", "in the page"),
            ("c", "in the WAL")
        ])
    );
}

/// Regression: the next backup retried only the last key of the page, and called itself complete.
#[test]
fn a_page_that_is_readable_again_is_copied_whole() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    for id in ["a", "b", "c"] {
        write(&storage, id, "in page 0");
    }
    work(&storage).set_key("intact", &1).execute().unwrap();
    let storage = fixture.damage(storage, "in page 0");
    first(fixture.repository(&storage).add());
    let storage = fixture.damage(storage, "in page 1"); // Flips the bits back.
    let repository = fixture.repository(&storage);
    repository.add().unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "last");
    repository.restore_backup(2, &options).unwrap();
    assert_eq!(take(&storage, "last").len(), 3);
}

/// Regression: such a storage cannot write marks, so each backup took the last one for that of another database.
#[test]
fn backups_of_a_read_only_storage_carry_damaged_documents_forward() {
    let fixture = Fixture::new(false);
    let storage = fixture.open();
    write(&storage, "a", "in page 0");
    storage.close().unwrap();
    let configuration = StorageConfiguration::new(fixture.path("one")).with_schema::<Note>();
    let configuration = configuration.unwrap().read_only();
    let add = || {
        fixture
            .repository(&Storage::open(configuration.clone()).unwrap())
            .add()
    };
    add().unwrap();
    damage(&fixture.path("one").join("work/data.btree"), "in page 0");
    first(add());
    first(add());
    let storage = fixture.open();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "last");
    fixture
        .repository(&storage)
        .restore_backup(3, &options)
        .unwrap();
    assert_eq!(take(&storage, "last"), texts(&[("a", "in page 0")]));
}
