//! Tests of full backups: snapshot consistency and atomic restore.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier, Mutex};
use std::thread;

use crate::memory_location::MemoryLocation;
use bonsaidb_core::Error as CoreError;
use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, NamedCollection, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, KeyValuePersistence, StorageConfiguration};
use bonsaidb_local::{BackupLocation, Database, Error, RestoreOptions, Storage};
use bonsaidb_testkit::disk::copy_folder;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(text, unique)]
struct Note {
    text: String,
    #[serde(default)]
    filling: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "tags", primary_key = String)]
struct Tag(u64);

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note, Tag])]
struct Office;

fn configuration(folder: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder).with_schema::<Office>();
    configuration.unwrap().with_schema::<()>().unwrap()
}

fn open(folder: &Path) -> Storage {
    Storage::open(configuration(folder)).unwrap()
}

fn note(text: &str) -> Note {
    let (text, filling) = (text.to_owned(), String::new());
    Note { text, filling }
}

/// The texts of all notes.
fn texts(db: &Database) -> Vec<String> {
    let notes = Note::all(db).query().unwrap().into_iter();
    notes.map(|note| note.contents.text).collect()
}

#[test]
fn a_restore_recovers_all_data() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    // Nothing of the key-value store is written before it is closed.
    let lazily = configuration(&folder.path().join("one"))
        .key_value_persistence(KeyValuePersistence::lazy([]));
    let storage = Storage::open(lazily).unwrap();
    let work = storage.create_database::<Office>("work", false).unwrap();
    let first = note("first").push_into(&work).unwrap();
    note("second").push_into(&work).unwrap();
    let odd = [
        "",
        ".",
        "..",
        "a/b",
        "$1",
        "Ünï",
        "\0",
        &"long/".repeat(1_000),
    ];
    for (number, id) in (0..).zip(odd) {
        Tag(number).insert_into(id, &work).unwrap();
    }
    work.set_key("unwritten", &"value").execute().unwrap();
    work.with_key_namespace("a")
        .with_key_namespace("b/c")
        .set_numeric_key("count", 7_u64)
        .execute()
        .unwrap();
    let keys = storage.create_database::<()>("keys", false).unwrap();
    keys.set_key("only", &true).execute().unwrap();
    let user = storage.create_user("mira").unwrap();
    let group = PermissionGroup::named("readers")
        .push_into(&storage.admin())
        .unwrap();
    storage
        .add_permission_group_to_user(user, group.header.id)
        .unwrap();
    storage.backup(&backup).unwrap();
    first.delete(&work).unwrap(); // Later, and not in it.

    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    drop(restored);
    let restored = open(&folder.path().join("other"));
    let work = restored.database::<Office>("work").unwrap();
    assert_eq!(texts(&work), ["first", "second"]);
    assert_eq!(
        Note::get(&first.header.id, &work)
            .unwrap()
            .unwrap()
            .contents,
        first.contents
    );
    assert_eq!(note("third").push_into(&work).unwrap().header.id, 3);
    for (number, id) in (0..).zip(odd) {
        assert_eq!(
            Tag::get(id, &work).unwrap().unwrap().contents,
            Tag(number),
            "{id}"
        );
    }
    assert_eq!(
        work.get_key("unwritten").into::<String>().unwrap().unwrap(),
        "value"
    );
    let inner = work.with_key_namespace("a");
    let inner = inner.with_key_namespace("b/c");
    assert_eq!(inner.get_key("count").into_u64().unwrap(), Some(7));
    let keys = restored.database::<()>("keys").unwrap();
    assert_eq!(keys.get_key("only").into().unwrap(), Some(true));
    let user = User::load("mira", &restored.admin()).unwrap().unwrap();
    assert_eq!(user.contents.groups, [group.header.id]);
    assert_eq!(restored.list_databases().unwrap().len(), 3);
}

#[test]
fn a_folder_has_a_file_for_each_document() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let stored = note("text").push_into(&db).unwrap();
    let other = note("other").push_into(&db).unwrap();
    db.set_key("key", &1_u8).execute().unwrap();
    storage.backup(&backup).unwrap();
    let work = backup.join("private.office/work");
    let contents = std::fs::read(work.join("private.notes/7$1")).unwrap();
    assert_eq!(
        <Note as SerializedCollection>::deserialize(&contents).unwrap(),
        stored.contents
    );
    assert!(work.join("_kv/._key._key").exists());

    // The next one takes its place, with what was deleted since, and leaves other files alone.
    other.delete(&db).unwrap();
    db.delete_key("key").unwrap();
    std::fs::write(work.join("private.notes/no id$"), "mine").unwrap();
    std::fs::write(backup.join("notes.txt"), "mine").unwrap();
    storage.backup(&backup).unwrap();
    assert!(!work.join("private.notes/7$2").exists() && !work.join("_kv/._key._key").exists());
    assert!(work.join("private.notes/no id$").exists());
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    assert_eq!(
        texts(&restored.database::<Office>("work").unwrap()),
        ["text"]
    );
    restored
        .restore(&folder.path().join("missing"))
        .unwrap_err();
}

/// Each transaction has a note and a tag with the same number, in two databases one after the other.
#[test]
fn a_backup_is_a_snapshot_under_concurrent_writes() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let names = ["a", "b"];
    let databases = names.map(|name| storage.create_database::<Office>(name, false).unwrap());
    let has_enough = AtomicBool::new(false);
    let backup = MemoryLocation::default();
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0_u64.. {
                let mut transaction = Transaction::new();
                let text = number.to_string();
                transaction.push(Operation::push_serialized::<Note>(&note(&text)).unwrap());
                let tag = Operation::insert_serialized::<Tag>(Some(&text), &Tag(number)).unwrap();
                transaction.push(tag);
                for db in &databases {
                    transaction.clone().apply(db).unwrap();
                }
                if has_enough.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        while Note::all(&databases[1]).count().unwrap() < 20 {}
        storage.backup(&backup).unwrap();
        has_enough.store(true, Ordering::Relaxed);
    });
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    let counts = names.map(|name| {
        let db = restored.database::<Office>(name).unwrap();
        let texts = texts(&db);
        for text in &texts {
            assert!(Tag::get(text, &db).unwrap().is_some(), "{text}");
        }
        assert_eq!(Tag::all(&db).count().unwrap(), texts.len() as u64);
        texts.len()
    });
    assert!(counts[1] >= 20 && counts[0] >= counts[1], "{counts:?}");
}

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

    // Beside what is there, if the ids are free. A unique view counts as well.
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
        matches!(&error, Error::Core(CoreError::SchemaNotRegistered(name)) if *name == Office::schema_name()),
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

    // Two that differ in case alone, as published versions allowed, which have no list of databases.
    backup
        .objects
        .lock()
        .unwrap()
        .retain(|path, _| path.1[1] != "_backup");
    let upper = backup
        .objects
        .lock()
        .unwrap()
        .iter()
        .filter(|(path, _)| path.1[0] == "work")
        .map(|(path, object)| {
            let mut path = path.clone();
            "Work".clone_into(&mut path.1[0]);
            (path, object.clone())
        })
        .collect::<Vec<_>>();
    backup.objects.lock().unwrap().extend(upper);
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
fn foreign_objects_are_skipped_and_damaged_kv_entries_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("one").push_into(&db).unwrap();
    storage.backup(&backup).unwrap();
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

/// More than is inserted at once.
fn fill(db: &Database) {
    for number in 0..10 {
        let mut note = note(&number.to_string());
        note.filling = "-".repeat(2_000_000);
        note.push_into(db).unwrap();
    }
}

#[test]
fn a_location_failure_is_reported_and_leaves_no_partial_restore() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    fill(&db);
    let fail = |name: &str| match name {
        "7$9" => Err(io::Error::other("no room")),
        _ => Ok(()),
    };
    backup.set_hook(fail);
    let check = |error: Error| {
        let text = error.to_string();
        assert!(matches!(error, Error::Backup(_)), "{text}");
        assert!(
            text.contains("`7$9` in `private.notes` of database `work`: no room"),
            "{text}"
        );
    };
    check(storage.backup(&backup).unwrap_err());
    backup.clear_hook();
    storage.backup(&backup).unwrap();

    let other = open(&folder.path().join("other"));
    backup.set_hook(fail);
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

    let (path, crashed) = (folder.path().join("other"), folder.path().join("crashed"));
    let other = open(&path);
    let (handle, crash) = (other.clone(), crashed.clone());
    backup.set_hook(move |name| {
        if name == "7$9" {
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
fn progress_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let reports = Arc::<Mutex<Vec<_>>>::default();
    let sink = Arc::clone(&reports);
    let configuration = configuration(&folder.path().join("one"))
        .on_backup_progress(move |progress| sink.lock().unwrap().push(progress.clone()));
    let storage = Storage::open(configuration).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    fill(&db);
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "again");
    for database in ["work", "again"] {
        let reports = std::mem::take(&mut *reports.lock().unwrap());
        let about = reports
            .iter()
            .filter(|progress| progress.database == database);
        let counts = about
            .clone()
            .map(|progress| progress.copied)
            .collect::<Vec<_>>();
        assert!(counts.is_sorted() && counts.len() > 2, "{reports:?}");
        assert_eq!(counts.last(), Some(&10));
        assert_eq!(about.filter(|progress| progress.is_complete).count(), 1);
        if database == "work" {
            storage.restore_with(&backup, &options).unwrap();
        }
    }
}

#[test]
fn backup_and_restore_need_permissions() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("secret").push_into(&db).unwrap();
    let backup = MemoryLocation::default();
    let limited = storage
        .with_effective_permissions(Permissions::default())
        .unwrap();
    let error = limited.backup(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::PermissionDenied(_))),
        "{error}"
    );
    assert!(backup.objects.lock().unwrap().is_empty());
    storage.backup(&backup).unwrap();
    storage.delete_database("work").unwrap();
    let error = limited.restore(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::PermissionDenied(_))),
        "{error}"
    );
    let unlimited = storage
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    unlimited
        .restore_with(&backup, &RestoreOptions::default().only("work"))
        .unwrap();
    assert_eq!(
        texts(&storage.database::<Office>("work").unwrap()),
        ["secret"]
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
    // A folder in the place of a file fails as a full disk does.
    let blocked = backup.join("private.office/work/private.notes/7$9");
    std::fs::remove_file(&blocked).unwrap();
    std::fs::create_dir(&blocked).unwrap();
    let error = storage.backup(&backup).unwrap_err();
    assert!(error.to_string().contains("7$9"), "{error}");

    let second = open(&folder.path().join("second"));
    second.restore(&backup).unwrap();
    assert_eq!(texts(&second.database::<Office>("work").unwrap()).len(), 10);

    // A first backup has none before it.
    let first = MemoryLocation::default();
    first.set_hook(|name| {
        if name.contains("7$9") {
            Err(std::io::ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    });
    storage.backup(&first).unwrap_err();
    let other = open(&folder.path().join("other"));
    let error = other.restore(&first).unwrap_err();
    assert!(matches!(error, Error::UnfinishedBackup), "{error}");
    assert_eq!(other.list_databases().unwrap().len(), 1);
    // Made again, it is whole.
    std::fs::remove_dir(&blocked).unwrap();
    storage.backup(&backup).unwrap();
    let third = open(&folder.path().join("third"));
    third.restore(&backup).unwrap();
    assert_eq!(texts(&third.database::<Office>("work").unwrap()).len(), 10);
}

#[test]
fn empty_databases_are_restored_and_deleted_ones_are_not() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    storage.backup(&backup).unwrap();
    open(&folder.path().join("none")).restore(&backup).unwrap();

    storage.create_database::<Office>("empty", false).unwrap();
    for name in ["before", "first", "second"] {
        let db = storage.create_database::<Office>(name, false).unwrap();
        note(name).push_into(&db).unwrap();
        Tag(1).insert_into(name, &db).unwrap();
    }
    storage.backup(&backup).unwrap();
    storage.delete_database("before").unwrap();
    // One is deleted while it is copied, the other one before its turn.
    let handle = storage.clone();
    backup.set_hook(move |name| {
        if name == "first" {
            handle.delete_database("first").unwrap();
            handle.delete_database("second").unwrap();
        }
        Ok(())
    });
    storage.backup(&backup).unwrap();
    backup.clear_hook();
    let other = open(&folder.path().join("other"));
    other.restore(&backup).unwrap();
    let mut names = other.list_databases().unwrap();
    names.retain(|database| database.name != "_admin");
    assert_eq!(names.len(), 1, "{names:?}");
    assert_eq!(texts(&other.database::<Office>("empty").unwrap()).len(), 0);
}

/// A damaged document or key must not keep the others from being copied, nor take the place of what an earlier backup has of it.
#[test]
fn damaged_data_is_skipped_and_reported() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let backup = MemoryLocation::default();
    let storage = open(&path);
    let db = storage.create_database::<Office>("work", false).unwrap();
    let marked = |mark: &str| format!("{mark}{}", "x".repeat(100));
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

    let file = path.join("work/data.redb");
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
        matches!(&error, Error::IncompleteBackup { count: 2, first } if first.contains('2')),
        "{error}"
    );
    let other = open(&folder.path().join("other"));
    other.restore(&backup).unwrap();
    let db = other.database::<Office>("work").unwrap();
    assert_eq!(texts(&db).len(), 3);
    assert_eq!(db.list_keys("").query().unwrap(), ["a", "b", "c"]);
}

#[cfg(feature = "encryption")]
#[test]
fn backups_are_plaintext_and_restores_follow_the_configuration() {
    use bonsaidb_core::document::KeyId;

    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let open = |name: &str| {
        let configuration = configuration(&folder.path().join(name));
        let configuration = configuration.default_encryption_key(KeyId::Master);
        #[cfg(feature = "compression")]
        let configuration =
            configuration.default_compression(bonsaidb_local::config::Compression::Lz4);
        Storage::open(configuration).unwrap()
    };
    let storage = open("one");
    let db = storage.create_database::<Office>("work", false).unwrap();
    let secret = note(&"a secret, ".repeat(100)).push_into(&db).unwrap();
    db.set_key("key", &"a secret, ".repeat(100))
        .execute()
        .unwrap();
    storage.backup(&backup).unwrap();
    let file = backup.join("private.office/work/private.notes/7$1");
    let plain = <Note as SerializedCollection>::serialize(&secret.contents).unwrap();
    assert_eq!(std::fs::read(file).unwrap(), plain);

    let other = open("other");
    other.restore(&backup).unwrap();
    let db = other.database::<Office>("work").unwrap();
    assert_eq!(texts(&db), [&*secret.contents.text]);
    drop(db);
    other.close().unwrap();
    let stored = std::fs::read(folder.path().join("other/work/data.redb")).unwrap();
    assert!(!stored.windows(8).any(|bytes| bytes == b"a secret"));
}

#[cfg(feature = "async")]
#[tokio::test(flavor = "multi_thread")]
async fn the_async_api_backs_up_and_restores() {
    use bonsaidb_core::connection::AsyncStorageConnection;
    use bonsaidb_local::AsyncStorage;

    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str| AsyncStorage::open(configuration(&folder.path().join(name)));
    let storage = open("one").await.unwrap();
    let db = storage
        .create_database::<Office>("work", false)
        .await
        .unwrap();
    let stored = note("text").push_into_async(&db).await.unwrap();
    let backup = MemoryLocation::default();
    storage.backup(backup.clone()).await.unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "again");
    storage.restore_with(backup.clone(), options).await.unwrap();
    let again = storage.database::<Office>("again").await.unwrap();
    let found = Note::get_async(&stored.header.id, &again).await.unwrap();
    assert_eq!(found.unwrap().contents, stored.contents);
    let other = open("other").await.unwrap();
    other.restore(backup).await.unwrap();
    let db = other.database::<Office>("work").await.unwrap();
    assert_eq!(Note::all_async(&db).count().await.unwrap(), 1);
}

/// An eager view refuses to have them written, but not restored.
#[test]
fn documents_that_an_eager_view_cannot_read_are_restored() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Plain {
        number: u64,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Plain, Tag])]
    struct FormerOffice;

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let former = StorageConfiguration::new(&path).with_schema::<FormerOffice>();
    let storage = Storage::open(former.unwrap()).unwrap();
    let db = storage
        .create_database::<FormerOffice>("work", false)
        .unwrap();
    Plain { number: 1 }.push_into(&db).unwrap();
    drop(db);
    storage.close().unwrap();
    let storage = open(&path);
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    let db = restored.database::<Office>("work").unwrap();
    assert_eq!(Note::all(&db).count().unwrap(), 1);
    Note::by_text(&db).count().unwrap_err();
    note("text").overwrite_into(&1, &db).unwrap();
    note("text").push_into(&db).unwrap_err(); // The view is unique, as it was.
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
    std::fs::remove_file(path.join("a/data.redb")).unwrap();

    let storage = open(&path);
    let error = storage.backup(&backup).unwrap_err();
    assert!(
        matches!(error, Error::IncompleteBackup { count: 1, .. }),
        "{error}"
    );
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    for (name, expected) in [("a", &["before"][..]), ("b", &["before", "after"])] {
        let db = restored.database::<Office>(name).unwrap();
        assert_eq!(texts(&db), expected);
    }
}

#[test]
fn kv_entries_and_documents_restore_atomically_into_an_existing_database() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let note = note("text").push_into(&db).unwrap();
    db.set_key("key", &"before").execute().unwrap();
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let key = || db.get_key("key").into::<String>().unwrap().unwrap();

    db.set_key("key", &"after").execute().unwrap();
    storage.restore(&backup).unwrap_err();
    assert_eq!(key(), "after");
    note.delete(&db).unwrap();
    backup.set_hook(|name| match name {
        "._key._key" => Err(io::Error::other("no cable")),
        _ => Ok(()),
    });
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

/// One after the other, 100,000 documents took an hour from a place that is far away.
#[test]
fn objects_are_loaded_concurrently() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let texts = (0..80).map(|number| number.to_string());
    let texts = texts.collect::<Vec<_>>();
    Note::push_all(texts.iter().map(|text| note(text)), &db).unwrap();
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    // None of ten returns before the last of them is asked for.
    let ten = Barrier::new(10);
    backup.set_hook(move |name| {
        if name.contains('$') {
            ten.wait();
        }
        Ok(())
    });
    let options = RestoreOptions::default().only("work");
    let other = open(&folder.path().join("other"));
    other.restore_with(&backup, &options).unwrap();
    assert_eq!(
        self::texts(&other.database::<Office>("work").unwrap()),
        texts
    );
}

#[test]
fn documents_and_kv_entries_share_one_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let has_enough = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0_u64.. {
                let mut transaction = Transaction::new();
                let tag = Operation::overwrite_serialized::<Tag, _>("last", &Tag(number)).unwrap();
                transaction.push(tag);
                let keys = KeyTransaction::new().set("last", number);
                db.apply_transaction_with_keys(transaction, keys).unwrap();
                if has_enough.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        while Tag::get("last", &db).unwrap().is_none() {}
        for round in 0..20 {
            let backup = MemoryLocation::default();
            storage.backup(&backup).unwrap();
            let name = format!("copy-{round}");
            let options = RestoreOptions::default().only("work").rename("work", &name);
            storage.restore_with(&backup, &options).unwrap();
            let copy = storage.database::<Office>(&name).unwrap();
            let tag = Tag::get("last", &copy).unwrap().unwrap().contents.0;
            assert_eq!(copy.get_key("last").into_u64().unwrap(), Some(tag));
        }
        has_enough.store(true, Ordering::Relaxed);
    });
}
