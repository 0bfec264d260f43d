//! A randomized test: each backup restores the state at its creation.

use std::collections::BTreeMap;

use bonsaidb_core::admin::User;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::Builder;
use bonsaidb_local::{Database, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;

use super::contents::{NAMESPACES, everything};
use super::fixtures::{Note, Office, Tag, configuration, note, open};

/// Makes random writes and deletions.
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

/// Adds backups between random changes, and checks the restore of each.
fn check_random_changes(seed: u64) {
    let random = &mut Random::new(seed);
    let folder = tempfile::tempdir().unwrap();
    let [path, backups] = ["one", "backups"].map(|name| folder.path().join(name));
    let open_again = |random: &mut Random| {
        // With a short transaction log, some backups need a full scan.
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
        let added = IncrementalBackups::new(&storage, backups.clone())
            .add()
            .unwrap();
        expected.insert(added.number, everything(&storage));
    }
    let repository = IncrementalBackups::new(&storage, backups.clone());
    assert_eq!(repository.verify().unwrap(), []);
    assert_eq!(repository.list().unwrap().len(), expected.len());
    repository.keep_last(5).unwrap();
    assert_eq!(repository.verify().unwrap(), []);
    let kept = repository.list().unwrap();
    assert_eq!(kept.len(), 5);
    for backup in kept.into_iter().map(Result::unwrap) {
        let restored = open(&folder.path().join(format!("restored-{}", backup.number)));
        let repository = IncrementalBackups::new(&restored, backups.clone());
        let options = RestoreOptions::default();
        repository.restore_backup(backup.number, &options).unwrap();
        let number = backup.number;
        assert_eq!(
            everything(&restored),
            expected[&number],
            "seed {seed}, backup {number}"
        );
    }
}

#[test]
fn every_backup_restores_its_snapshot() {
    with_seeds(1, check_random_changes);
}
