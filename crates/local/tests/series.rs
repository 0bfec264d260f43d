//! Series of backups: each one brings back the moment that it was made at, and adds what has changed alone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::{fs, io, slice};

use crate::backups::{Memory, copy_folder};
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, PermissionGroup, User};
use bonsaidb_core::connection::{
    Bound, Connection, LowLevelConnection, Range, Sort, StorageConnection,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyRange, KeyValue, Output, Value};
use bonsaidb_core::schema::{
    Collection, NamedCollection, Qualified, Schema, SchemaName, SerializedCollection,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, KeyValuePersistence, StorageConfiguration};
use bonsaidb_local::{BackupLocation, BackupSeries, Database, Error, RestoreOptions, Storage};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(text)]
struct Note {
    text: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "tags", primary_key = String)]
struct Tag(u64);

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note, Tag])]
struct Office;

fn configuration(folder: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder).with_schema::<Office>();
    configuration.unwrap().with_schema::<Tag>().unwrap()
}

fn open(folder: &Path) -> Storage {
    Storage::open(configuration(folder)).unwrap()
}

fn note(text: impl Into<String>) -> Note {
    Note { text: text.into() }
}

/// Documents by collection, and keys by namespace.
#[derive(Debug, PartialEq)]
struct Contents {
    schema: SchemaName,
    documents: BTreeMap<String, Vec<(DocumentId, Vec<u8>)>>,
    keys: Vec<(&'static str, String, Option<Value>)>,
}

const NAMESPACES: [&str; 3] = ["", "a", "b"];

fn contents(database: &Database) -> Contents {
    let schematic = database.schematic();
    let documents = schematic.collections().filter_map(|collection| {
        // The list of databases is made anew.
        let is_list = collection.name.as_ref() == "databases";
        let all = Range {
            start: Bound::Unbounded,
            end: Bound::Unbounded,
        };
        let documents = database.list_from_collection(all, Sort::Ascending, None, collection);
        let documents = documents.unwrap().into_iter();
        let documents =
            documents.map(|document| (document.header.id, document.contents.into_vec()));
        (!is_list).then(|| (collection.encoded(), documents.collect()))
    });
    let mut keys = Vec::new();
    for namespace in NAMESPACES {
        let owner = Some(namespace.to_owned()).filter(|name| !name.is_empty());
        let range = KeyRange {
            namespace: owner.clone(),
            prefix: String::new(),
            after: None,
            limit: None,
        };
        for key in database.list_keys_in(range).unwrap() {
            let operation = KeyOperation {
                namespace: owner.clone(),
                key: key.clone(),
                command: Command::Get { delete: false },
            };
            let Output::Value(value) = database.execute_key_operation(operation).unwrap() else {
                panic!("no value of {key}");
            };
            keys.push((namespace, key, value));
        }
    }
    Contents {
        schema: schematic.name.clone(),
        documents: documents.collect(),
        keys,
    }
}

/// Everything there is in a storage.
fn everything(storage: &Storage) -> BTreeMap<String, Contents> {
    let databases = storage.list_databases().unwrap().into_iter();
    let databases = databases.map(|database| {
        let opened = if database.name == ADMIN_DATABASE_NAME {
            storage.admin()
        } else if database.schema == Office::schema_name() {
            storage.database::<Office>(&database.name).unwrap()
        } else {
            storage.database::<Tag>(&database.name).unwrap()
        };
        (database.name, contents(&opened))
    });
    databases.collect()
}

/// Writes, deletes, and leaves alone.
fn change(storage: &Storage, random: &mut Random) {
    let name = ["one", "two", "three"][random.below(3)];
    let exists = storage
        .list_databases()
        .unwrap()
        .iter()
        .any(|found| found.name == name);
    if !exists {
        if random.chance(70) {
            storage.create_database::<Office>(name, false).unwrap();
        } else {
            storage.create_database::<Tag>(name, false).unwrap();
        }
    } else if random.chance(3) {
        return storage.delete_database(name).unwrap();
    }
    let Ok(database) = storage.database::<Office>(name) else {
        let database = storage.database::<Tag>(name).unwrap();
        return change_tag(&database, random);
    };
    match random.below(10) {
        0..3 => {
            let mut transaction = Transaction::new();
            for _ in 0..random.below(20) {
                let text = "text ".repeat(random.below(100));
                transaction.push(Operation::push_serialized::<Note>(&note(text)).unwrap());
            }
            transaction.apply(&database).unwrap();
        }
        3..5 => {
            let notes = Note::all(&database).query().unwrap();
            if !notes.is_empty() {
                let mut note = notes[random.below(notes.len())].clone();
                if random.chance(50) {
                    note.delete(&database).unwrap();
                } else {
                    note.contents.text.push('!');
                    note.update(&database).unwrap();
                }
            }
        }
        5..7 => change_tag(&database, random),
        7 => {
            let user = format!("user-{}", random.below(5));
            match User::load(&user, &storage.admin()).unwrap() {
                None => drop(storage.create_user(&user).unwrap()),
                Some(user) => storage.delete_user(user.header.id).unwrap(),
            }
        }
        _ => {
            let namespace = NAMESPACES[random.below(3)];
            let key = format!("key-{}", random.below(20));
            let deletes = random.chance(30);
            let number = random.number();
            if namespace.is_empty() {
                change_key(&database, key, deletes, number);
            } else {
                change_key(
                    &database.with_key_namespace(namespace),
                    key,
                    deletes,
                    number,
                );
            }
        }
    }
}

fn change_tag(database: &Database, random: &mut Random) {
    let id = ["", "a/b", "Ünï", "\0", "$1", "z"][random.below(6)].to_owned();
    match Tag::get(&id, database).unwrap() {
        Some(tag) if random.chance(50) => tag.delete(database).unwrap(),
        _ => drop(Tag(random.number()).overwrite_into(&id, database).unwrap()),
    }
}

fn change_key(keys: &impl KeyValue, key: String, deletes: bool, number: u64) {
    if deletes {
        keys.delete_key(key).unwrap();
    } else if number.is_multiple_of(2) {
        keys.set_numeric_key(key, number).execute().unwrap();
    } else {
        keys.set_key(key, &number.to_string()).execute().unwrap();
    }
}

/// Adds backups between random changes, and compares what each of them brings back.
fn check_random_changes(seed: u64) {
    let random = &mut Random::new(seed);
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let open_again = |random: &mut Random| {
        // With few transactions in the record, some backups have to look at everything.
        let kept = if random.chance(30) { 5 } else { 1_000 };
        Storage::open(configuration(&path).transactions_kept(kept)).unwrap()
    };
    let mut storage = open_again(random);
    let mut expected = BTreeMap::new();
    for _ in 0..14 {
        for _ in 0..[0, 1, 10, 60][random.below(4)] {
            change(&storage, random);
        }
        if random.chance(20) {
            storage.close().unwrap();
            storage = open_again(random);
        }
        let added = BackupSeries::new(&storage, backups.clone()).add().unwrap();
        expected.insert(added.number, everything(&storage));
    }
    let series = BackupSeries::new(&storage, backups.clone());
    assert_eq!(series.verify().unwrap(), []);
    assert_eq!(series.list().unwrap().len(), expected.len());
    series.keep_last(5).unwrap();
    assert_eq!(series.verify().unwrap(), []);
    let kept = series.list().unwrap();
    assert_eq!(kept.len(), 5);
    for backup in kept.into_iter().map(Result::unwrap) {
        let restored = open(&folder.path().join(format!("restored-{}", backup.number)));
        let series = BackupSeries::new(&restored, backups.clone());
        let options = RestoreOptions::default();
        series.restore_backup(backup.number, &options).unwrap();
        let number = backup.number;
        assert_eq!(
            everything(&restored),
            expected[&number],
            "seed {seed}, backup {number}"
        );
    }
}

#[test]
fn every_backup_brings_back_its_moment() {
    with_seeds(6, check_random_changes);
}

/// About a megabyte each, which cannot be compressed.
fn push_long(database: &Database, seed: u64, count: usize) {
    let random = &mut Random::new(seed);
    for _ in 0..count {
        let text = (0..60_000).map(|_| format!("{:016x}", random.number()));
        note(text.collect::<String>()).push_into(database).unwrap();
    }
}

/// Returns how many bytes are stored while `act` does something.
fn stored_by<T>(backups: &Memory, act: impl FnOnce() -> T) -> (usize, T) {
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
fn only_what_has_changed_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    push_long(&db, 1, 10);
    db.set_key("expiring", &1)
        .expire_in(std::time::Duration::from_secs(3_600))
        .execute()
        .unwrap();
    let backups = Memory::default();
    let series = BackupSeries::new(&storage, backups.clone());
    let (first, _) = stored_by(&backups, || series.add().unwrap());
    assert!(first > 5_000_000, "{first}");
    note("short").push_into(&db).unwrap();
    let (second, _) = stored_by(&backups, || series.add().unwrap());
    assert!(second < 5_000, "{second}");

    // Another storage knows nothing of former transactions, but has the same to store.
    let other = open(&folder.path().join("other"));
    let series = BackupSeries::new(&other, backups.clone());
    series.restore().unwrap();
    let (third, _) = stored_by(&backups, || series.add().unwrap());
    assert!(third < 2_000_000, "{third}");
    assert_eq!(series.verify().unwrap(), []);
}

/// The folder is replaced by a copy, and other transactions get the ids that the last backup knows of.
#[test]
fn an_older_copy_that_goes_on_is_not_taken_for_the_same_database() {
    let folder = tempfile::tempdir().unwrap();
    let [path, copy, backups] = ["one", "copy", "backups"].map(|name| folder.path().join(name));
    let storage = open(&path);
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("first").push_into(&db).unwrap();
    BackupSeries::new(&storage, backups.clone()).add().unwrap();
    drop(db);
    storage.close().unwrap();
    copy_folder(&path, &copy).unwrap();

    let write = |path: &Path, texts: [&str; 2]| {
        let storage = open(path);
        let db = storage.database::<Office>("work").unwrap();
        for text in texts {
            note(text).push_into(&db).unwrap();
        }
        BackupSeries::new(&storage, backups.clone()).add().unwrap();
        everything(&storage)
    };
    write(&path, ["second", "third"]);
    let expected = write(&copy, ["other", "and another"]);
    let restored = open(&folder.path().join("restored"));
    BackupSeries::new(&restored, backups).restore().unwrap();
    assert_eq!(everything(&restored), expected);
}

#[test]
fn an_interrupted_backup_goes_on_and_halves_are_not_trusted() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    push_long(&db, 1, 20);
    let backups = Memory::default();
    let series = BackupSeries::new(&storage, backups.clone());
    let stored = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&stored);
    backups.set_hook(move |_| match count.fetch_add(1, Ordering::Relaxed) {
        0..8 => Ok(()),
        _ => Err(io::Error::other("the cable was pulled")),
    });
    let error = series.add().unwrap_err();
    assert!(matches!(error, Error::Backup(_)), "{error}");
    assert!(
        error.to_string().contains("the cable was pulled"),
        "{error}"
    );
    assert_eq!(series.list().unwrap(), []);
    // The last one was half written, and one was overwritten by zeros.
    let before = {
        let mut objects = backups.objects.lock().unwrap();
        let mut long = objects.values_mut().filter(|object| object.len() > 100_000);
        let half = long.next().unwrap();
        half.truncate(half.len() / 2);
        long.next().unwrap().fill(0);
        let whole = long.count();
        assert!(whole >= 3, "{whole}");
        objects.clone()
    };

    let loaded = Arc::new(Mutex::new(BTreeSet::new()));
    let names = Arc::clone(&loaded);
    backups.set_hook(move |name| {
        names.lock().unwrap().insert(name.to_owned());
        Ok(())
    });
    series.add().unwrap();
    backups.forget_hook();
    let after = backups.objects.lock().unwrap().clone();
    let changed = before
        .iter()
        .filter(|(path, object)| after[path] != **object);
    assert_eq!(changed.count(), 2);
    assert_eq!(series.verify().unwrap(), []);
    let restored = open(&folder.path().join("restored"));
    BackupSeries::new(&restored, backups).restore().unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

#[test]
fn damage_is_found_without_restoring_and_mended_by_the_next_backup() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("first").push_into(&db).unwrap();
    let backups = Memory::default();
    let series = BackupSeries::new(&storage, backups.clone());
    series.add().unwrap();
    note("second").push_into(&db).unwrap();
    series.add().unwrap();
    let whole = backups.objects.lock().unwrap().clone();
    let mut damaged = BTreeSet::new();
    for (path, object) in &whole {
        let mut changed = object.clone();
        changed[object.len() / 2] ^= 1;
        backups
            .objects
            .lock()
            .unwrap()
            .insert(path.clone(), changed);
        let found = series.verify().unwrap();
        assert!(!found.is_empty(), "{path:?}");
        assert!(
            found[0].to_string().contains(&path.1[2]) || path.1[1] == "backups",
            "{}",
            found[0]
        );
        damaged.extend(found.iter().map(|backup| backup.number));

        backups.objects.lock().unwrap().remove(path);
        if path.1[1] == "objects" {
            assert!(!series.verify().unwrap().is_empty(), "{path:?}");
            let last = series.add().unwrap().number;
            let found = series.verify().unwrap();
            assert!(
                found.iter().all(|backup| backup.number < last),
                "{path:?}: {found:?}"
            );
        }
        *backups.objects.lock().unwrap() = whole.clone();
    }
    assert_eq!(damaged, BTreeSet::from([1, 2]));
    assert_eq!(series.verify().unwrap(), []);
}

/// The path of an object of a series in a folder.
fn path_of(backups: &Path, container: &str, name: &str) -> PathBuf {
    let series = backups.join("bonsaidb.backups/series");
    series.join(container).join(name)
}

/// One damaged manifest hid all backups, and nothing was removed any more.
#[test]
fn a_backup_that_is_damaged_is_named_and_the_others_go_on() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let backups = folder.path().join("backups");
    let series = BackupSeries::new(&storage, backups.clone());
    let add = |count| {
        for _ in 0..count {
            note("text").push_into(&db).unwrap();
            series.add().unwrap();
        }
    };
    let numbers = || {
        let listed = series.list().unwrap().into_iter();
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

    // What it needs is not known, so that stays with it.
    let objects = || {
        fs::read_dir(path_of(&backups, "objects", ""))
            .unwrap()
            .count()
    };
    let before = objects();
    assert_eq!(series.keep_last(2).unwrap(), slice::from_ref(&damaged));
    assert_eq!(numbers(), [Ok(2), Err(damaged.clone()), Ok(4)]);
    assert_eq!(objects(), before);
    assert_eq!(series.verify().unwrap(), [damaged]);
    add(2);
    assert_eq!(series.keep_last(2).unwrap(), []);
    assert_eq!(numbers(), [Ok(5), Ok(6)]);
    assert!(!manifest.exists());
    assert_eq!(series.verify().unwrap(), []);
}

/// Their objects were to be removed.
#[test]
fn backups_are_not_damaged_because_their_place_fails_for_a_moment() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    storage.create_database::<Office>("work", false).unwrap();
    let backups = Memory::default();
    let series = BackupSeries::new(&storage, backups.clone());
    series.add().unwrap();
    backups.set_hook(|_| Err(io::ErrorKind::TimedOut.into()));
    let unreadable = series.verify().unwrap();
    assert!(!unreadable[0].is_damaged, "{}", unreadable[0]);
    assert_eq!(series.list().unwrap(), [Err(unreadable[0].clone())]);
    assert_eq!(series.keep_last(1).unwrap(), unreadable);
    backups.forget_hook();
    assert_eq!(series.verify().unwrap(), []);
    let is_object = |path: &(SchemaName, [String; 3])| path.1[1] == "objects";
    backups
        .objects
        .lock()
        .unwrap()
        .retain(|path, _| !is_object(path));
    assert!(series.verify().unwrap()[0].is_damaged);
}

/// Other series pushed out what this one knows its last backup by, and it copied everything.
#[test]
fn other_series_do_not_make_one_begin_anew() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let random = &mut Random::new(1);
    let notes = (0..2_000).map(|_| note(format!("{:x}", random.number())));
    Note::push_all(notes, &db).unwrap();
    let [daily, hourly] = [Memory::default(), Memory::default()];
    let add = |backups: &Memory| {
        note("text").push_into(&db).unwrap();
        let add = || BackupSeries::new(&storage, backups.clone()).add().unwrap();
        stored_by(backups, add).0
    };
    assert!(add(&daily) > 10_000);
    for _ in 0..20 {
        add(&hourly);
    }
    let bytes = add(&daily);
    assert!(bytes < 5_000, "{bytes}");
}

#[test]
fn a_backup_that_is_not_there_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let series = BackupSeries::new(&storage, folder.path().join("missing"));
    assert_eq!(series.list().unwrap(), []);
    assert!(matches!(series.restore().unwrap_err(), Error::Backup(_)));
    series.add().unwrap();
    let missing = series.restore_backup(2, &RestoreOptions::default());
    assert!(matches!(missing.unwrap_err(), Error::Backup(_)));
}

/// Keys of another type would be read as other ids.
#[test]
fn documents_are_not_restored_under_keys_of_another_type() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tags", primary_key = u64)]
    struct Numbered(u64);

    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Note, Numbered])]
    struct LaterOffice;

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    Tag(1).insert_into("12345678", &db).unwrap();
    let backups = folder.path().join("backups");
    BackupSeries::new(&storage, backups.clone()).add().unwrap();
    let other = StorageConfiguration::new(folder.path().join("other"));
    let other = Storage::open(other.with_schema::<LaterOffice>().unwrap()).unwrap();
    let error = BackupSeries::new(&other, backups).restore().unwrap_err();
    assert!(matches!(error, Error::ChangedPrimaryKey { .. }), "{error}");
    assert_eq!(other.list_databases().unwrap().len(), 1);
}

#[test]
fn groups_of_users_come_back() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let user = storage.create_user("mira").unwrap();
    let group = PermissionGroup::named("readers")
        .push_into(&storage.admin())
        .unwrap();
    let backups = folder.path().join("backups");
    let series = BackupSeries::new(&storage, backups.clone());
    series.add().unwrap();
    storage
        .add_permission_group_to_user(user, group.header.id)
        .unwrap();
    series.add().unwrap();
    let restored = open(&folder.path().join("other"));
    BackupSeries::new(&restored, backups).restore().unwrap();
    let user = User::load("mira", &restored.admin()).unwrap().unwrap();
    assert_eq!(user.contents.groups, [group.header.id]);
}

/// Changes something in a transaction of its own.
fn change_once(db: &Database, random: &mut Random) {
    let before = db.last_transaction_id().unwrap();
    let notes = Note::all(db).query().unwrap();
    match random.below(6) {
        0 | 1 => {
            let mut transaction = Transaction::new();
            for _ in 0..=random.below(3) {
                let text = "long ".repeat(random.below(3) * 10_000);
                transaction.push(Operation::push_serialized::<Note>(&note(text)).unwrap());
            }
            // The same document again: what it was before the first change counts.
            if let Some(first) = notes.first() {
                for text in ["once", "twice"] {
                    let id = first.header.id;
                    let operation = Operation::overwrite_serialized::<Note, _>(&id, &note(text));
                    transaction.push(operation.unwrap());
                }
            }
            transaction.apply(db).unwrap();
        }
        2 | 3 if !notes.is_empty() => {
            let mut note = notes[random.below(notes.len())].clone();
            if random.chance(50) {
                note.delete(db).unwrap();
            } else {
                note.contents.text = random.number().to_string();
                note.update(db).unwrap();
            }
        }
        4 if db.get_key("key").query().unwrap().is_some() => _ = db.delete_key("key").unwrap(),
        _ => drop(
            db.set_numeric_key("key", random.number())
                .execute()
                .unwrap(),
        ),
    }
    // Keys are written after the answer.
    while db.last_transaction_id().unwrap() == before {
        std::thread::yield_now();
    }
}

#[test]
fn the_state_after_each_transaction_can_be_restored() {
    for seed in 0..3 {
        let random = &mut Random::new(seed);
        let folder = tempfile::tempdir().unwrap();
        let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
        let open = || Storage::open(configuration(&path).keep_history(true)).unwrap();
        let mut storage = open();
        storage.create_database::<Office>("work", false).unwrap();
        let mut states = BTreeMap::new();
        for _ in 0..40 {
            let db = storage.database::<Office>("work").unwrap();
            change_once(&db, random);
            let last = db.last_transaction_id().unwrap().unwrap();
            states.insert(last, contents(&db));
            drop(db);
            if random.chance(20) {
                BackupSeries::new(&storage, backups.clone()).add().unwrap();
            }
            if random.chance(10) {
                storage.close().unwrap();
                storage = open();
            }
        }
        let series = BackupSeries::new(&storage, backups.clone());
        let last = *states.last_key_value().unwrap().0;
        series.add().unwrap();
        assert_eq!(series.verify().unwrap(), []);
        for (transaction, state) in &states {
            series
                .restore_until("work", *transaction, "before")
                .unwrap();
            let before = storage.database::<Office>("before").unwrap();
            assert_eq!(contents(&before), *state, "seed {seed}, {transaction}");
            drop(before);
            storage.delete_database("before").unwrap();
        }
        let error = series.restore_until("work", last, "work").unwrap_err();
        assert!(error.to_string().contains("already taken"), "{error}");
        let error = series.restore_until("work", last + 1, "later").unwrap_err();
        assert!(
            matches!(error, Error::StateNotInBackups { transaction, .. } if transaction == last + 1),
            "{error}"
        );
    }
}

/// A slow place, such as one far away, had the others wait.
#[test]
fn a_backup_to_another_place_does_not_wait() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let slow = Memory::default();
    let other = BackupSeries::new(&storage, folder.path().join("backups"));
    let meanwhile = other.clone();
    slow.set_hook(move |_| meanwhile.add().map(drop).map_err(io::Error::other));
    BackupSeries::new(&storage, slow.clone()).add().unwrap();
    assert!(!other.list().unwrap().is_empty());
}

/// Each write keeps what it replaces, which is what the one before it has written.
#[test]
fn history_is_complete_when_threads_write_the_same_document() {
    const THREADS: u64 = 4;
    const WRITES: u64 = 8;
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let storage = Storage::open(configuration(&path).keep_history(true)).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    let before = db.last_transaction_id().unwrap().unwrap_or(0);
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let db = &db;
            scope.spawn(move || {
                for number in 0..WRITES {
                    let tag = Tag(thread * WRITES + number);
                    tag.overwrite_into("contended", db).unwrap();
                }
            });
        }
    });
    let series = BackupSeries::new(&storage, backups);
    series.add().unwrap();
    let executed = db.list_executed_transactions(Some(before + 1), None);
    let states = executed.unwrap().into_iter().map(|executed| {
        series.restore_until("work", executed.id, "then").unwrap();
        let then = storage.database::<Office>("then").unwrap();
        let tag = Tag::get("contended", &then).unwrap().unwrap();
        drop(then);
        storage.delete_database("then").unwrap();
        tag.contents.0
    });
    let states = states.collect::<Vec<_>>();
    assert_eq!(states.len() as u64, THREADS * WRITES);
    for thread in 0..THREADS {
        let written = thread * WRITES..(thread + 1) * WRITES;
        let found = states
            .iter()
            .copied()
            .filter(|state| written.contains(state));
        assert!(found.eq(written.clone()), "{states:?}");
    }
    let now = Tag::get("contended", &db).unwrap().unwrap();
    assert_eq!(states.last(), Some(&now.contents.0));
}

#[test]
fn the_state_of_a_deleted_database_is_not_that_of_a_new_one() {
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let storage = Storage::open(configuration(&path).keep_history(true)).unwrap();
    let series = BackupSeries::new(&storage, backups);
    let fill = |count| {
        let db = storage.create_database::<Office>("work", false).unwrap();
        for number in 0..count {
            note(format!("note {number}")).push_into(&db).unwrap();
        }
        series.add().unwrap();
        db.last_transaction_id().unwrap().unwrap()
    };
    let last = fill(20);
    storage.delete_database("work").unwrap();
    assert!(fill(5) < last);
    let error = series.restore_until("work", last, "before").unwrap_err();
    assert!(matches!(error, Error::StateNotInBackups { .. }), "{error}");
}

#[test]
fn keys_that_were_not_written_yet_do_not_belong_to_a_transaction() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let open = || {
        let configuration = configuration(&path).keep_history(true);
        Storage::open(configuration.key_value_persistence(KeyValuePersistence::lazy([]))).unwrap()
    };
    let storage = open();
    let db = storage.create_database::<Office>("work", false).unwrap();
    db.set_numeric_key("key", 1_u64).execute().unwrap();
    drop(db);
    storage.close().unwrap(); // This writes it.
    let storage = open();
    let db = storage.database::<Office>("work").unwrap();
    note("text").push_into(&db).unwrap();
    let last = db.last_transaction_id().unwrap().unwrap();
    db.set_numeric_key("key", 2_u64).execute().unwrap();

    let series = BackupSeries::new(&storage, folder.path().join("backups"));
    let backup = series.add().unwrap();
    series.restore_until("work", last, "until").unwrap();
    let options = RestoreOptions::default().only("work").rename("work", "all");
    series.restore_backup(backup.number, &options).unwrap();
    for (name, value) in [("until", 1), ("all", 2)] {
        let db = storage.database::<Office>(name).unwrap();
        assert_eq!(db.get_key("key").into_u64().unwrap(), Some(value), "{name}");
        assert_eq!(Note::all(&db).count().unwrap(), 1);
    }
}

#[test]
fn keys_that_were_not_written_before_a_crash_are_as_they_are_in_the_next_backup() {
    let folder = tempfile::tempdir().unwrap();
    let [path, crashed, restored] =
        ["one", "crashed", "restored"].map(|name| folder.path().join(name));
    let lazily = configuration(&path).key_value_persistence(KeyValuePersistence::lazy([]));
    let storage = Storage::open(lazily).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    db.set_key("key", &1).execute().unwrap();
    // The program is killed when everything is stored but the last object.
    let place = Memory::default();
    let copied = crashed.clone();
    place.set_hook(move |name| {
        if name == "000001" {
            copy_folder(&path, &copied)?;
        }
        Ok(())
    });
    BackupSeries::new(&storage, place.clone()).add().unwrap();
    place.forget_hook();

    let storage = open(&crashed);
    BackupSeries::new(&storage, place.clone()).add().unwrap();
    let restored = open(&restored);
    BackupSeries::new(&restored, place).restore().unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

/// A folder that fails at one call, having done nothing, half or all of it.
#[derive(Clone)]
struct Failing {
    folder: PathBuf,
    calls_left: Arc<AtomicUsize>,
    done: Done,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Done {
    Nothing,
    Half,
    All,
}

impl Failing {
    fn fails(&self) -> bool {
        self.calls_left.fetch_sub(1, Ordering::Relaxed) == 0
    }

    fn call<T>(&self, act: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        if self.fails() {
            if self.done == Done::All {
                act()?;
            }
            return Err(io::Error::other("the cable was pulled"));
        }
        act()
    }
}

impl BackupLocation for Failing {
    type Error = io::Error;

    fn store(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        let store = |object| self.folder.store(schema, database, container, name, object);
        if self.done == Done::Half && self.calls_left.load(Ordering::Relaxed) == 0 {
            store(&object[..object.len() / 2])?;
        }
        self.call(|| store(object))
    }

    fn store_durably(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        self.call(|| {
            self.folder
                .store_durably(schema, database, container, name, object)
        })
    }

    fn retain(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> io::Result<()> {
        self.call(|| self.folder.retain(schema, database, container, is_kept))
    }

    fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
        self.call(|| self.folder.list_schemas())
    }

    fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
        self.call(|| self.folder.list_databases(schema))
    }

    fn list_stored(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
    ) -> io::Result<Vec<String>> {
        self.call(|| self.folder.list_stored(schema, database, container))
    }

    fn load(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
    ) -> io::Result<Vec<u8>> {
        self.call(|| self.folder.load(schema, database, container, name))
    }
}

#[test]
fn whatever_call_fails_all_backups_that_are_listed_are_whole() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(&folder.path().join("one")).keep_history(true));
    let storage = storage.unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    for done in [Done::Nothing, Done::Half, Done::All] {
        let backups = folder.path().join(format!("{done:?}"));
        let whole = BackupSeries::new(&storage, backups.clone());
        let mut failures = 0;
        loop {
            note("before").push_into(&db).unwrap();
            let number = whole.add().unwrap().number;
            note("after").push_into(&db).unwrap();
            let calls_left = Arc::new(AtomicUsize::new(failures));
            let failing = BackupSeries::new(
                &storage,
                Failing {
                    folder: backups.clone(),
                    calls_left: Arc::clone(&calls_left),
                    done,
                },
            );
            // Some failures do no harm, such as of a former backup that cannot be read.
            let _ = failing.add().and_then(|_| failing.keep_last(2));
            assert_eq!(whole.verify().unwrap(), [], "{done:?}, {failures}");
            let backups = whole.list().unwrap();
            let mut backups = backups.iter().flatten();
            assert!(backups.any(|backup| backup.number == number));
            if calls_left.load(Ordering::Relaxed) <= failures {
                break; // None has failed.
            }
            failures += 1;
        }
        assert!(failures > 10, "{failures}");
        let number = whole.add().unwrap().number;
        let restored = open(&folder.path().join(format!("restored-{done:?}")));
        let series = BackupSeries::new(&restored, backups);
        let options = RestoreOptions::default();
        series.restore_backup(number, &options).unwrap();
        assert_eq!(everything(&restored), everything(&storage));
    }
}

#[cfg(feature = "encryption")]
#[test]
fn backups_of_encrypted_storages_are_encrypted_unless_they_are_to_be_plain() {
    use bonsaidb_core::document::KeyId;
    use bonsaidb_local::vault::{self, LocalVaultKeyStorage};

    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str, keys: Option<&str>| {
        let configuration = configuration(&folder.path().join(name));
        let configuration = configuration.default_encryption_key(KeyId::Master);
        Storage::open(match keys {
            Some(keys) => {
                let keys = LocalVaultKeyStorage::new(folder.path().join(keys)).unwrap();
                configuration.vault_key_storage(keys)
            }
            None => configuration,
        })
        .unwrap()
    };
    let is_readable = |backups: &Memory| {
        let objects = backups.objects.lock().unwrap();
        let mut bytes = objects.values().flat_map(|object| object.windows(8));
        bytes.any(|bytes| bytes == b"a secret" || bytes == b"notebook")
    };
    let storage = open("one", Some("keys"));
    let db = storage
        .create_database::<Office>("notebook", false)
        .unwrap();
    note("a secret").push_into(&db).unwrap();
    let backups = Memory::default();
    let series = BackupSeries::new(&storage, backups.clone());
    let first = series.add().unwrap();
    note("a secret, too").push_into(&db).unwrap();
    series.add().unwrap();
    assert_eq!(series.verify().unwrap(), []);
    assert!(!is_readable(&backups));

    let restored = open("other", Some("keys"));
    BackupSeries::new(&restored, backups.clone())
        .restore()
        .unwrap();
    assert_eq!(everything(&restored), everything(&storage));
    // It has a vault key of its own, and adds what that opens.
    BackupSeries::new(&restored, backups.clone()).add().unwrap();
    assert_eq!(series.verify().unwrap(), []);

    let stranger = open("stranger", Some("other keys"));
    let error = BackupSeries::new(&stranger, backups.clone())
        .restore()
        .unwrap_err();
    assert!(error.to_string().contains("vault key"), "{error}");

    // What another key is for does not stay in use.
    storage.change_vault_key().unwrap();
    let last = series.add().unwrap();
    let damaged = series.verify().unwrap();
    assert!(damaged.iter().any(|backup| backup.number == first.number));
    assert!(damaged.iter().all(|backup| backup.number < last.number));
    assert!(!is_readable(&backups));

    let plain = Memory::default();
    BackupSeries::new(&storage, plain.clone())
        .plain()
        .add()
        .unwrap();
    assert!(is_readable(&plain));
    BackupSeries::new(&stranger, plain).restore().unwrap();

    // A key that is lost together with the storage opens nothing.
    let beside = open("beside", None);
    beside.create_database::<Office>("work", false).unwrap();
    let error = BackupSeries::new(&beside, Memory::default())
        .add()
        .unwrap_err();
    assert!(
        matches!(error, Error::Vault(vault::Error::VaultKeyBeside)),
        "{error}"
    );
}

/// No backup could be read while one key could not.
#[cfg(all(feature = "encryption", unix))]
#[test]
fn a_key_that_cannot_be_read_hides_what_it_is_for_alone() {
    use bonsaidb_core::document::KeyId;
    use bonsaidb_local::vault::LocalVaultKeyStorage;

    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str| {
        let keys = LocalVaultKeyStorage::new(folder.path().join("keys")).unwrap();
        let configuration = configuration(&folder.path().join(name)).vault_key_storage(keys);
        Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
    };
    let storage = open("one");
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    let backups = folder.path().join("backups");
    let series = BackupSeries::new(&storage, backups.clone());
    series.add().unwrap();
    storage.change_vault_key().unwrap();
    series.add().unwrap();
    let key = path_of(&backups, "keys", "000001");
    fs::remove_file(&key).unwrap();
    std::os::unix::fs::symlink("nowhere", &key).unwrap();

    let listed = series.list().unwrap();
    let unreadable = listed[0].clone().unwrap_err();
    assert!(
        !unreadable.is_damaged && unreadable.detail.contains("key `000001`"),
        "{unreadable}"
    );
    assert!(listed[1].is_ok());
    assert_eq!(series.verify().unwrap(), [unreadable]);
    let restored = open("other");
    BackupSeries::new(&restored, backups).restore().unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

/// What was plain does not stay in use, also of a database that cannot be copied any more.
#[cfg(feature = "encryption")]
#[test]
fn a_lost_database_of_a_plain_backup_is_encrypted_in_the_next_one() {
    use bonsaidb_core::document::KeyId;
    use bonsaidb_local::vault::LocalVaultKeyStorage;

    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let keys = LocalVaultKeyStorage::new(folder.path().join("keys")).unwrap();
        let configuration = configuration(&folder.path().join("one")).vault_key_storage(keys);
        Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
    };
    let storage = open();
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    let expected = contents(&db);
    let backups = folder.path().join("backups");
    BackupSeries::new(&storage, backups.clone())
        .plain()
        .add()
        .unwrap();
    drop(db);
    storage.close().unwrap();
    fs::remove_file(folder.path().join("one/work/data.redb")).unwrap();

    let storage = open();
    let series = BackupSeries::new(&storage, backups.clone());
    let error = series.add().unwrap_err();
    assert!(
        matches!(error, Error::IncompleteBackup { count: 1, .. }),
        "{error}"
    );
    assert_eq!(series.keep_last(1).unwrap(), []);
    for object in fs::read_dir(path_of(&backups, "objects", "")).unwrap() {
        let object = fs::read(object.unwrap().path()).unwrap();
        assert_eq!(object[8] & 2, 2, "it is not encrypted");
    }
    storage.delete_database("work").unwrap();
    let options = RestoreOptions::default().only("work");
    series.restore_backup(2, &options).unwrap();
    assert_eq!(
        contents(&storage.database::<Office>("work").unwrap()),
        expected
    );
}

#[cfg(feature = "encryption")]
#[test]
fn a_storage_that_is_to_be_encrypted_has_no_plain_backups() {
    use bonsaidb_core::document::KeyId;

    let folder = tempfile::tempdir().unwrap();
    let configuration = configuration(&folder.path().join("one"));
    let storage = Storage::open(configuration.clone()).unwrap();
    storage.create_database::<Office>("work", false).unwrap();
    storage.close().unwrap();
    // Its databases are encrypted when they are opened, which is for the backup here.
    let configuration = configuration.default_encryption_key(KeyId::Master);
    let storage = Storage::open(configuration).unwrap();
    let series = BackupSeries::new(&storage, folder.path().join("backups"));
    let error = series.add().unwrap_err().to_string();
    assert!(error.contains("vault_key_storage"), "{error}");
    assert_eq!(series.list().unwrap(), []);
}

/// Backups have tokens and private keys, and every user of the machine could read them.
#[test]
#[cfg(unix)]
fn backups_are_for_their_owner_alone() {
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("storage"));
    let backups = folder.path().join("backups");
    BackupSeries::new(&storage, backups.clone()).add().unwrap();
    let mut paths = vec![backups];
    while let Some(path) = paths.pop() {
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{}", path.display());
        if path.is_dir() {
            let entries = fs::read_dir(&path).unwrap();
            paths.extend(entries.map(|entry| entry.unwrap().path()));
        }
    }
}

/// Collects the fields of warnings.
#[derive(Clone, Default)]
struct Warnings(Arc<Mutex<Vec<String>>>);

impl tracing::Subscriber for Warnings {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() == tracing::Level::WARN
    }

    fn event(&self, event: &tracing::Event<'_>) {
        let mut fields = Vec::new();
        event.record(
            &mut |_: &tracing::field::Field, value: &dyn std::fmt::Debug| {
                fields.push(format!("{value:?}"));
            },
        );
        self.0.lock().unwrap().push(fields.join(" "));
    }

    fn new_span(&self, _: &tracing::span::Attributes<'_>) -> tracing::Id {
        tracing::Id::from_u64(1)
    }

    fn record(&self, _: &tracing::Id, _: &tracing::span::Record<'_>) {}

    fn record_follows_from(&self, _: &tracing::Id, _: &tracing::Id) {}

    fn enter(&self, _: &tracing::Id) {}

    fn exit(&self, _: &tracing::Id) {}
}

/// How many warnings of this thread have all these words while it does something.
fn count_warnings(words: &[&str], work: impl FnOnce()) -> usize {
    // With one subscriber alone, a thread without any can turn a warning off for all.
    let _second = tracing::Dispatch::new(Warnings::default());
    let warnings = Warnings::default();
    tracing::subscriber::with_default(warnings.clone(), work);
    let warnings = warnings.0.lock().unwrap();
    let has_words = |warning: &&String| words.iter().all(|word| warning.contains(word));
    warnings.iter().filter(has_words).count()
}

/// Its documents were left out of backups, and of what was restored, without a word.
#[test]
fn a_collection_that_the_schema_lacks_is_warned_of_once() {
    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Note])]
    struct WithoutTags;

    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let without_tags = |name: &str| {
        let configuration = StorageConfiguration::new(path(name)).with_schema::<WithoutTags>();
        Storage::open(configuration.unwrap()).unwrap()
    };
    let storage = open(&path("storage"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    for id in ["a", "b"] {
        Tag(1).insert_into(&id.to_owned(), &db).unwrap();
    }
    BackupSeries::new(&storage, path("whole")).add().unwrap();
    storage.close().unwrap();

    let series = BackupSeries::new(&without_tags("restored"), path("whole"));
    let restore = || series.restore().unwrap();
    assert_eq!(
        count_warnings(&["not restored", "work", "tags"], restore),
        1
    );
    let series = BackupSeries::new(&without_tags("storage"), path("part"));
    let add = || drop(series.add().unwrap());
    assert_eq!(count_warnings(&["backup lacks", "work", "tags"], add), 1);
}

/// The other shards were left empty without a word.
#[test]
fn restoring_one_shard_is_warned_of() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let storage = open(&path("storage"));
    storage
        .create_sharded_database::<Tag>("tags", 2, false)
        .unwrap();
    let backup = BackupSeries::new(&storage, path("backups")).add().unwrap();
    let series = BackupSeries::new(&open(&path("restored")), path("backups"));
    let options = RestoreOptions::default().only("tags_1of2");
    let restore = || series.restore_backup(backup.number, &options).unwrap();
    assert_eq!(count_warnings(&["other shards", "tags"], restore), 1);
}

/// The newest backup was taken without a word, also of a node that was behind.
#[test]
fn a_later_transaction_in_an_older_backup_is_warned_of() {
    let folder = tempfile::tempdir().unwrap();
    let restored = open(&folder.path().join("restored"));
    let [ahead, behind] = [("ahead", 2), ("behind", 1)].map(|(name, notes)| {
        let storage = open(&folder.path().join(name));
        let db = storage.create_database::<Office>("work", false).unwrap();
        for _ in 0..notes {
            note("text").push_into(&db).unwrap();
        }
        let backups = folder.path().join(format!("{name}-backups"));
        BackupSeries::new(&storage, backups.clone()).add().unwrap();
        BackupSeries::new(&restored, backups)
    });
    let options = RestoreOptions::default().only("work");
    let restore = || behind.restore_together(&[ahead], &options).unwrap();
    assert_eq!(count_warnings(&["later transaction", "work"], restore), 1);
}
