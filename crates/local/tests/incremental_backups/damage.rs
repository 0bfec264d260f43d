//! Tests that corrupt incremental backups are reported, and that later backups still succeed.

use std::collections::BTreeSet;
use std::{fs, io, slice};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{SchemaName, SerializedCollection};
use bonsaidb_local::IncrementalBackups;

use super::fixtures::{Office, note, open};
use super::locations::path_of;
use crate::memory_location::MemoryLocation;

#[test]
fn verify_finds_damage_and_the_next_backup_repairs_it() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("first").push_into(&db).unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    note("second").push_into(&db).unwrap();
    repository.add().unwrap();
    let whole = backups.objects.lock().unwrap().clone();
    let mut damaged = BTreeSet::new();
    for (path, object) in whole.iter().filter(|(path, _)| path.1[1] != "claims") {
        let mut changed = object.clone();
        changed[object.len() / 2] ^= 1;
        backups
            .objects
            .lock()
            .unwrap()
            .insert(path.clone(), changed);
        let found = repository.verify().unwrap();
        assert!(!found.is_empty(), "{path:?}");
        assert!(
            found[0].to_string().contains(&path.1[2]) || path.1[1] == "backups",
            "{}",
            found[0]
        );
        damaged.extend(found.iter().map(|backup| backup.number));

        backups.objects.lock().unwrap().remove(path);
        if path.1[1] == "objects" {
            assert!(!repository.verify().unwrap().is_empty(), "{path:?}");
            let last = repository.add().unwrap().number;
            let found = repository.verify().unwrap();
            assert!(
                found.iter().all(|backup| backup.number < last),
                "{path:?}: {found:?}"
            );
        }
        *backups.objects.lock().unwrap() = whole.clone();
    }
    assert_eq!(damaged, BTreeSet::from([1, 2]));
    assert_eq!(repository.verify().unwrap(), []);
}

/// Regression: one damaged manifest hid all backups, and stopped pruning.
#[test]
fn a_damaged_backup_is_reported_and_others_stay_usable() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let backups = folder.path().join("backups");
    let repository = IncrementalBackups::new(&storage, backups.clone());
    let add = |count| {
        for _ in 0..count {
            note("text").push_into(&db).unwrap();
            repository.add().unwrap();
        }
    };
    let numbers = || {
        let listed = repository.list().unwrap().into_iter();
        let numbers = listed.map(|backup| backup.map(|backup| backup.number));
        numbers.collect::<Vec<_>>()
    };
    add(4);
    let name = fs::read_to_string(path_of(&backups, "backups", "000003")).unwrap();
    let manifest = path_of(&backups, "objects", &name);
    fs::write(&manifest, "no manifest").unwrap();
    let listed = numbers();
    let damaged = listed[2].clone().unwrap_err();
    assert!(damaged.is_damaged && damaged.number == 3, "{damaged}");
    assert!(damaged.detail.contains(&name), "{damaged}");
    assert_eq!(listed, [Ok(1), Ok(2), Err(damaged.clone()), Ok(4)]);

    // Its objects are unknown, so all objects are retained.
    let objects = || {
        fs::read_dir(path_of(&backups, "objects", ""))
            .unwrap()
            .count()
    };
    let before = objects();
    assert_eq!(repository.keep_last(2).unwrap(), slice::from_ref(&damaged));
    assert_eq!(numbers(), [Ok(2), Err(damaged.clone()), Ok(4)]);
    assert_eq!(objects(), before);
    assert_eq!(repository.verify().unwrap(), [damaged]);
    add(2);
    assert_eq!(repository.keep_last(2).unwrap(), []);
    assert_eq!(numbers(), [Ok(5), Ok(6)]);
    assert!(!manifest.exists());
    assert_eq!(repository.verify().unwrap(), []);
}

/// Regression: a transient failure was reported as damage.
#[test]
fn a_transient_location_failure_is_not_damage() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    storage.create_database::<Office>("work", false).unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    backups.set_hook(|_| Err(io::ErrorKind::TimedOut.into()));
    let unreadable = repository.verify().unwrap();
    assert!(!unreadable[0].is_damaged, "{}", unreadable[0]);
    assert_eq!(repository.list().unwrap(), [Err(unreadable[0].clone())]);
    repository.keep_last(1).unwrap_err();
    backups.clear_hook();
    assert_eq!(repository.verify().unwrap(), []);
    let is_object = |path: &(SchemaName, [String; 3])| path.1[1] == "objects";
    backups
        .objects
        .lock()
        .unwrap()
        .retain(|path, _| !is_object(path));
    assert!(repository.verify().unwrap()[0].is_damaged);
}

#[test]
fn errors_name_the_database_or_the_backup_that_is_missing() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    let earlier = backups.objects.lock().unwrap().clone();
    note("text").push_into(&db).unwrap();
    repository.add().unwrap();
    let mut objects = backups.objects.lock().unwrap();
    let (_, manifest) = objects
        .iter()
        .find(|(path, _)| path.1[2] == "000002")
        .unwrap();
    let manifest = manifest.clone();
    objects.retain(|path, _| {
        path.1[1] != "objects" || earlier.contains_key(path) || path.1[2].as_bytes() == manifest
    });
    drop(objects);
    let options = bonsaidb_local::RestoreOptions::default().replace();
    let restore = |number| {
        repository
            .restore_backup(number, &options)
            .unwrap_err()
            .to_string()
    };
    for error in [restore(2), repository.verify().unwrap().remove(0).detail] {
        assert!(error.starts_with("database `work`"), "{error}");
    }
    assert!(restore(7).contains("there is no backup 7"));
}

#[test]
fn a_failed_read_of_a_manifest_does_not_skip_its_backup() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(folder.path());
    storage.create_database::<Office>("work", false).unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    let objects = backups.objects.lock().unwrap().clone();
    let (_, manifest) = objects
        .into_iter()
        .find(|(path, _)| path.1[1] == "backups")
        .unwrap();
    backups.set_hook(move |name| {
        if name.as_bytes() == manifest {
            return Err(io::Error::other("no answer"));
        }
        Ok(())
    });
    for error in [
        repository.restore_until("work", 0, "copy").unwrap_err(),
        repository.add().unwrap_err(),
    ] {
        assert!(error.to_string().contains("no answer"), "{error}");
    }
}
