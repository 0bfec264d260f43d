//! Tests that an incremental backup stores exactly the changes since the previous one.

use std::path::Path;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::IncrementalBackups;
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::disk::copy_folder;

use super::contents::everything;
use super::fixtures::{Note, Office, note, open, push_long};
use crate::memory_location::MemoryLocation;

/// Returns the number of bytes that `act` stores.
fn stored_by<T>(backups: &MemoryLocation, act: impl FnOnce() -> T) -> (usize, T) {
    let bytes = || {
        backups
            .objects
            .lock()
            .unwrap()
            .values()
            .map(Vec::len)
            .sum::<usize>()
    };
    let before = bytes();
    let result = act();
    (bytes() - before, result)
}

#[test]
fn only_changes_are_stored() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    push_long(&db, 1, 10);
    db.set_key("expiring", &1)
        .expire_in(std::time::Duration::from_secs(3_600))
        .execute()
        .unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    let (first, _) = stored_by(&backups, || repository.add().unwrap());
    assert!(first > 5_000_000, "{first}");
    note("short").push_into(&db).unwrap();
    let (second, _) = stored_by(&backups, || repository.add().unwrap());
    assert!(second < 5_000, "{second}");

    // Another storage lacks the transaction log, but has the same contents.
    let other = open(&folder.path().join("other"));
    let repository = IncrementalBackups::new(&other, backups.clone());
    repository.restore().unwrap();
    let (third, _) = stored_by(&backups, || repository.add().unwrap());
    assert!(third < 2_000_000, "{third}");
    assert_eq!(repository.verify().unwrap(), []);
}

/// After the folder is replaced by an older copy, new transactions reuse the ids of the last backup.
#[test]
fn an_older_copy_does_not_continue_the_repository() {
    let folder = tempfile::tempdir().unwrap();
    let [path, copy, backups] = ["one", "copy", "backups"].map(|name| folder.path().join(name));
    let storage = open(&path);
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("first").push_into(&db).unwrap();
    IncrementalBackups::new(&storage, backups.clone())
        .add()
        .unwrap();
    drop(db);
    storage.close().unwrap();
    copy_folder(&path, &copy).unwrap();

    let write = |path: &Path, texts: [&str; 2]| {
        let storage = open(path);
        let db = storage.database::<Office>("work").unwrap();
        for text in texts {
            note(text).push_into(&db).unwrap();
        }
        IncrementalBackups::new(&storage, backups.clone())
            .add()
            .map(|_| everything(&storage))
    };
    let expected = write(&path, ["second", "third"]).unwrap();
    let error = write(&copy, ["other", "and another"]).unwrap_err();
    assert!(
        error.to_string().contains("a later state of this one"),
        "{error}"
    );
    let restored = open(&folder.path().join("restored"));
    IncrementalBackups::new(&restored, backups)
        .restore()
        .unwrap();
    assert_eq!(everything(&restored), expected);
}

/// Regression: other repositories evicted this one's mark, which forced a full copy.
#[test]
fn other_repositories_force_no_full_copy() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let random = &mut Random::new(1);
    let notes = (0..2_000).map(|_| note(format!("{:x}", random.number())));
    Note::push_all(notes, &db).unwrap();
    let [daily, hourly] = [MemoryLocation::default(), MemoryLocation::default()];
    let add = |backups: &MemoryLocation| {
        note("text").push_into(&db).unwrap();
        let add = || {
            IncrementalBackups::new(&storage, backups.clone())
                .add()
                .unwrap()
        };
        stored_by(backups, add).0
    };
    assert!(add(&daily) > 10_000);
    for _ in 0..20 {
        add(&hourly);
    }
    let bytes = add(&daily);
    assert!(bytes < 5_000, "{bytes}");
}
