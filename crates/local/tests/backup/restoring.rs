//! Tests of restoring a backup: selection, renaming, conflicts and invalid input.

use super::*;

#[test]
fn restoring_over_documents_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("one").push_into(&db).unwrap();
    let second = note("two").push_into(&db).unwrap();
    storage.backup(&backup).unwrap();
    second.delete(&db).unwrap();
    let error = storage.restore(&backup).unwrap_err();
    assert!(
        matches!(&error, Error::Core(CoreError::DocumentConflict(..))),
        "{error}"
    );
    assert!(error.to_string().contains("document 1 "), "{error}");
    assert_eq!(texts(&db), ["one"]);

    // A restore merges into existing documents, unless ids or unique keys conflict.
    Note::get(&1, &db).unwrap().unwrap().delete(&db).unwrap();
    let blocking = note("two").push_into(&db).unwrap();
    let error = storage.restore(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::UniqueKeyViolation { .. })),
        "{error}"
    );
    assert_eq!(texts(&db), ["two"]);
    blocking.delete(&db).unwrap();
    note("three").push_into(&db).unwrap();
    storage.restore(&backup).unwrap();
    assert_eq!(texts(&db), ["one", "two", "three"]);
}

#[test]
fn an_unregistered_schema_fails_before_anything_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    storage
        .create_database::<Office>("work", false)
        .unwrap()
        .set_key("a", &1)
        .execute()
        .unwrap();
    storage.create_user("mira").unwrap();
    storage.backup(&backup).unwrap();
    let other = Storage::open(StorageConfiguration::new(folder.path().join("other"))).unwrap();
    let error = other.restore(&backup).unwrap_err();
    assert!(
        matches!(
            &error,
            Error::Core(CoreError::SchemaNotRegistered(name)) if *name == Office::schema_name()
        ),
        "{error}"
    );
    assert!(User::load("mira", &other.admin()).unwrap().is_none());
}

#[test]
fn a_database_can_be_restored_alone_and_under_another_name() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    for name in ["work", "home"] {
        let db = storage.create_database::<Office>(name, false).unwrap();
        note(name).push_into(&db).unwrap();
    }
    storage.backup(&backup).unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "before");
    storage.restore_with(&backup, &options).unwrap();
    assert_eq!(
        texts(&storage.database::<Office>("before").unwrap()),
        ["work"]
    );
    assert_eq!(storage.list_databases().unwrap().len(), 4);

    // Version 0.5 allowed names that differ only in case.
    let backup = MemoryLocation::default();
    for name in ["work", "home", "Work"] {
        store_v05(&backup, name, 1, name);
    }
    let other = open(&folder.path().join("other"));
    let error = other.restore(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::DatabaseNameAlreadyTaken(_))),
        "{error}"
    );
    assert_eq!(other.list_databases().unwrap().len(), 1);
    let options = RestoreOptions::default().rename("Work", "work-2");
    other.restore_with(&backup, &options).unwrap();
    assert_eq!(other.list_databases().unwrap().len(), 4);
    let error = other
        .restore_with(&backup, &RestoreOptions::default().only("nothing"))
        .unwrap_err();
    assert!(matches!(error, Error::NotInBackup { database, .. } if database == "nothing"));
}

#[test]
fn in_a_backup_of_v05_foreign_objects_are_skipped_and_damaged_kv_entries_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    store_v05(&backup, "work", 1, "one");
    let schema = Office::schema_name();
    backup
        .store(&schema, "work", "private.notes", "read me$", b"text")
        .unwrap();
    backup
        .store(&schema, "work", "_kv", "read me", b"text")
        .unwrap();
    let other = open(&folder.path().join("other"));
    other.restore(&backup).unwrap();
    assert_eq!(texts(&other.database::<Office>("work").unwrap()), ["one"]);

    backup
        .store(&schema, "work", "_kv", "._key._a", b"text")
        .unwrap();
    let third = open(&folder.path().join("third"));
    let error = third.restore(&backup).unwrap_err();
    assert!(matches!(error, Error::Backup(_)), "{error}");
    assert!(
        error
            .to_string()
            .contains("`._key._a` in `_kv` of database `work`"),
        "{error}"
    );
    assert_eq!(third.list_databases().unwrap().len(), 1);
}

#[test]
fn kv_entries_and_documents_restore_atomically_into_an_existing_database() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let mut note = note("text");
    note.filling = "-".repeat(2_000_000); // The entry is in a later object.
    let note = note.push_into(&db).unwrap();
    db.set_key("key", &"before").execute().unwrap();
    let object = object_with(&storage, "before");
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let key = || db.get_key("key").into::<String>().unwrap().unwrap();

    db.set_key("key", &"after").execute().unwrap();
    storage.restore(&backup).unwrap_err();
    assert_eq!(key(), "after");
    note.delete(&db).unwrap();
    backup.set_hook(fail_at(&object));
    storage.restore(&backup).unwrap_err();
    assert_eq!((Note::all(&db).count().unwrap(), &*key()), (0, "after"));
    backup.clear_hook();
    storage.restore(&backup).unwrap();
    assert_eq!((Note::all(&db).count().unwrap(), &*key()), (1, "before"));
}

#[test]
fn an_empty_location_and_unknown_database_names_are_errors() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path().join("backups");
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    storage.backup(&backups.join("monday")).unwrap();
    let error = storage.restore(&backups).unwrap_err();
    assert!(matches!(error, Error::NoBackup), "{error}");

    let options = RestoreOptions::default().rename("wrok", "before");
    let error = storage.restore_with(&backups.join("monday"), &options);
    let error = error.unwrap_err().to_string();
    assert_eq!(
        error,
        "the backup has no database `wrok`: it has _admin, work"
    );
}

/// Regression: loading 100,000 documents sequentially from a remote location took an hour.
#[test]
fn the_objects_of_v05_are_loaded_concurrently() {
    let texts = (0..80).map(|number| number.to_string());
    let texts = texts.collect::<Vec<_>>();
    let backup = MemoryLocation::default();
    for (id, text) in (1..).zip(&texts) {
        store_v05(&backup, "work", id, text);
    }
    // No load returns until ten are in flight.
    let ten = Barrier::new(10);
    backup.set_hook(move |name| {
        if name.contains('$') {
            ten.wait();
        }
        Ok(())
    });
    assert_eq!(restored_texts(&backup), texts);
}
