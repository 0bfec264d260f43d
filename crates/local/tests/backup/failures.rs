//! Tests of backups and restores with I/O errors, crashes and corrupt data.

use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::*;

#[test]
fn a_location_failure_is_reported_and_leaves_no_partial_restore() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    fill(&db);
    let object = object_with(&storage, "NOTE-8-BEGINS");
    backup.set_hook(fail_at(&object));
    let check = |error: Error| {
        let text = error.to_string();
        assert!(matches!(error, Error::Backup(_)), "{text}");
        assert!(
            text.contains(&format!("`{object}` in `series/objects`: no room")),
            "{text}"
        );
    };
    check(storage.backup(&backup).unwrap_err());
    backup.clear_hook();
    storage.backup(&backup).unwrap();

    let other = open(&folder.path().join("other"));
    backup.set_hook(fail_at(&object));
    check(other.restore(&backup).unwrap_err());
    assert_eq!(other.list_databases().unwrap().len(), 1);
    other.create_database::<Office>("work", false).unwrap();
    check(other.restore(&backup).unwrap_err());
    let db = other.database::<Office>("work").unwrap();
    assert_eq!(Note::all(&db).count().unwrap(), 0);
    backup.clear_hook();
    other.restore(&backup).unwrap();
    assert_eq!(texts(&db).len(), 10);
}

#[test]
fn a_restore_is_atomic_even_across_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    fill(&storage.create_database::<Office>("work", false).unwrap());
    storage.backup(&backup).unwrap();
    let object = object_with(&storage, "NOTE-8-BEGINS");

    let (path, crashed) = (folder.path().join("other"), folder.path().join("crashed"));
    let other = open(&path);
    let (handle, crash) = (other.clone(), crashed.clone());
    backup.set_hook(move |name| {
        if name == object {
            let error = handle.database::<Office>("work").unwrap_err();
            assert!(matches!(error, CoreError::DatabaseNotFound(_)), "{error}");
            let error = handle.create_database::<Office>("work", true).unwrap_err();
            assert!(
                matches!(error, CoreError::DatabaseNameAlreadyTaken(_)),
                "{error}"
            );
            copy_folder(&path, &crash)?;
        }
        Ok(())
    });
    other.restore(&backup).unwrap();
    backup.clear_hook();
    assert_eq!(texts(&other.database::<Office>("work").unwrap()).len(), 10);

    let crashed = Storage::recover(configuration(&crashed)).unwrap();
    assert_eq!(crashed.list_databases().unwrap().len(), 1);
    crashed.restore(&backup).unwrap();
    assert_eq!(
        texts(&crashed.database::<Office>("work").unwrap()).len(),
        10
    );
}

#[test]
fn an_interrupted_backup_keeps_the_previous_one_or_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    fill(&db);
    storage.backup(&backup).unwrap();
    note("eleventh").push_into(&db).unwrap();
    // A folder in the place of a file fails as a full disk does.
    let object = object_with(&storage, "eleventh");
    let blocked = backup.join("bonsaidb.backups/series/objects").join(&object);
    std::fs::create_dir(&blocked).unwrap();
    let error = storage.backup(&backup).unwrap_err();
    assert!(error.to_string().contains(&object), "{error}");

    let second = open(&folder.path().join("second"));
    second.restore(&backup).unwrap();
    assert_eq!(texts(&second.database::<Office>("work").unwrap()).len(), 10);

    // A first backup has no predecessor to keep.
    let first = MemoryLocation::default();
    first.set_hook(fail_at(&object));
    storage.backup(&first).unwrap_err();
    let other = open(&folder.path().join("other"));
    let error = other.restore(&first).unwrap_err();
    assert!(matches!(error, Error::NoBackup), "{error}");
    assert_eq!(other.list_databases().unwrap().len(), 1);
    // A second attempt completes the backup.
    std::fs::remove_dir(&blocked).unwrap();
    storage.backup(&backup).unwrap();
    let third = open(&folder.path().join("third"));
    third.restore(&backup).unwrap();
    assert_eq!(texts(&third.database::<Office>("work").unwrap()).len(), 11);
}

/// A damaged document or entry must neither stop the backup nor replace its copy from an earlier backup.
#[test]
fn damaged_data_is_skipped_and_reported() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let backup = folder.path().join("backup");
    let storage = open(&path);
    let db = storage.create_database::<Office>("work", false).unwrap();
    // Each gets a page of its own.
    let marked = |mark: &str| format!("{mark}{}", "x".repeat(21_000));
    for text in ["first", "DAMAGED-NOTE", "third"] {
        note(&marked(text)).push_into(&db).unwrap();
    }
    for key in ["a", "b", "c"] {
        let value = if key == "b" { "DAMAGED-VALUE" } else { key };
        db.set_key(key, &marked(value)).execute().unwrap();
    }
    storage.backup(&backup).unwrap();
    drop(db);
    storage.close().unwrap();

    let file = path.join("work/data.btree");
    let mut bytes = std::fs::read(&file).unwrap();
    for mark in [&b"DAMAGED-NOTE"[..], b"DAMAGED-VALUE"] {
        let locations = 0..bytes.len() - mark.len();
        let locations = locations.filter(|at| bytes[*at..].starts_with(mark));
        let locations = locations.collect::<Vec<_>>();
        assert!(!locations.is_empty());
        for at in locations {
            bytes[at] = b'd';
        }
    }
    std::fs::write(&file, bytes).unwrap();
    let storage = open(&path);
    let error = storage.backup(&backup).unwrap_err();
    assert!(
        matches!(
            &error,
            Error::IncompleteBackup { count: 2, first } if first.contains("between 1 and 3")
        ),
        "{error}"
    );
    let other = open(&folder.path().join("other"));
    other.restore(&backup).unwrap();
    let db = other.database::<Office>("work").unwrap();
    assert_eq!(texts(&db).len(), 3);
    assert_eq!(db.list_keys("").query().unwrap(), ["a", "b", "c"]);

    // The last complete backup stays, beside one incomplete one.
    storage.backup(&backup).unwrap_err();
    let listed = IncrementalBackups::new(&storage, backup).list().unwrap();
    assert!(listed.into_iter().map(|one| one.unwrap().number).eq([1, 3]));
}

#[test]
fn an_unopenable_database_does_not_stop_the_backup_of_others() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let backup = folder.path().join("backup");
    let storage = open(&path);
    for name in ["a", "b"] {
        let db = storage.create_database::<Office>(name, false).unwrap();
        note("before").push_into(&db).unwrap();
    }
    storage.backup(&backup).unwrap();
    let db = storage.database::<Office>("b").unwrap();
    note("after").push_into(&db).unwrap();
    drop(db);
    storage.close().unwrap();
    std::fs::remove_file(path.join("a/data.btree")).unwrap();

    let storage = open(&path);
    let error = storage.backup(&backup).unwrap_err();
    assert!(
        matches!(error, Error::IncompleteBackup { count: 1, .. }),
        "{error}"
    );
    let restored = open(&folder.path().join("other"));
    let error = restored.restore(&backup).unwrap_err().to_string();
    assert!(
        error.contains("`a` had no quorum during the backup or was damaged"),
        "{error}"
    );
    for (name, expected) in [("a", &["before"][..]), ("b", &["before", "after"])] {
        let db = restored.database::<Office>(name).unwrap();
        assert_eq!(texts(&db), expected);
    }
}

#[test]
fn a_failed_listing_does_not_hide_the_previous_backup() {
    let disk = FaultyFolder::new(0);
    let backup = FolderLocation(Arc::new(disk.clone()));
    in_memory().backup(&backup).unwrap();
    let foreign = in_memory();
    for call in 1..=4 {
        disk.set_faults(Faults {
            error_at: Some(("list", call)),
            ..Faults::default()
        });
        foreign.backup(&backup).unwrap_err();
    }
}
