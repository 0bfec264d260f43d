//! Tests of encryption at rest: no file reveals plaintext, and wrong keys are refused.
#![cfg(feature = "encryption")]

use std::path::Path;
use std::sync::Arc;

use bonsaidb_store::{Database, DiskFolder, Error, MasterKeys, Options, Store};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::files::{contents, files_with};

use crate::support::{content, get, open_with, put, small};

const MARKER: &[u8] = b"a secret of 27 characters..";

fn keys(numbers: &[u32]) -> MasterKeys {
    let keys = MasterKeys::new().unwrap();
    for number in numbers {
        keys.add(*number, &[u8::try_from(*number).unwrap(); 32]);
    }
    keys
}

fn options(numbers: &[u32], encrypts_all: bool) -> Options {
    small().master_keys(keys(numbers), encrypts_all)
}

fn open(path: &Path, options: Options) -> Result<(Store, Database), Error> {
    open_with(&Arc::new(DiskFolder::new(path)), options)
}

/// The files in which the marker can be read.
fn readable(path: &Path) -> Vec<String> {
    files_with(&DiskFolder::new(path), MARKER)
}

fn write_markers(database: &Database, round: u8) {
    let table = database.table("things").unwrap();
    for number in 0..50 {
        let key = [&[round, number], MARKER].concat();
        put(database, table, &key, MARKER);
        put(database, table, &[round, number], &MARKER.repeat(300));
    }
}

#[test]
fn no_file_contains_plaintext() {
    let folder = tempfile::tempdir().unwrap();
    let (store, database) = open(folder.path(), options(&[1], true)).unwrap();
    assert!(database.is_encrypted());
    write_markers(&database, 0);
    assert_eq!(readable(folder.path()), [""; 0], "in use");
    database.compact().unwrap();
    write_markers(&database, 1);
    assert_eq!(readable(folder.path()), [""; 0], "compacted");
    store.close().unwrap();
    assert_eq!(readable(folder.path()), [""; 0], "closed");
    let (_store, database) = open(folder.path(), options(&[1], false)).unwrap();
    assert!(database.is_encrypted());
    let table = database.table("things").unwrap();
    assert_eq!(content(&database, table).len(), 200);
}

#[test]
fn a_database_can_be_encrypted_later() {
    let folder = tempfile::tempdir().unwrap();
    let (store, database) = open(folder.path(), options(&[1], false)).unwrap();
    write_markers(&database, 0);
    assert!(!readable(folder.path()).is_empty(), "the log");
    database.encrypt().unwrap();
    assert!(database.is_encrypted());
    assert_eq!(readable(folder.path()), [""; 0], "encrypted");
    write_markers(&database, 1);
    assert_eq!(readable(folder.path()), [""; 0], "written since");
    store.close().unwrap();
    let (_store, database) = open(folder.path(), options(&[1], false)).unwrap();
    let table = database.table("things").unwrap();
    assert_eq!(content(&database, table).len(), 200);
    assert!(database.is_encrypted());
}

#[test]
fn a_wrong_or_missing_key_fails_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (store, database) = open(folder.path(), options(&[1], true)).unwrap();
    write_markers(&database, 0);
    store.close().unwrap();
    let closed = DiskFolder::new(folder.path().join("test"));
    let before = contents(&closed);
    let other = keys(&[]);
    other.add(1, &[7; 32]);
    for (options, message) in [
        (options(&[2], true), "master key 1 is not in the vault"),
        (small().master_keys(other, true), "is not the one"),
        (Options::default(), "the feature `encryption`"),
    ] {
        let error = open(folder.path(), options).unwrap_err();
        assert!(matches!(error, Error::Encrypted { .. }), "{error}");
        assert!(error.to_string().contains(message), "{error}");
    }
    assert!(contents(&closed) == before);
    open(folder.path(), options(&[1], false)).unwrap();
}

/// Replaying the WAL after a crash needs the key, as the file does.
#[test]
fn wal_records_need_their_key() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_with(&folder, options(&[1], true)).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"key", b"value");
    let crashed = Arc::new(folder.restart(0));
    let error = open_with(&crashed, options(&[2], true)).unwrap_err();
    assert!(matches!(error, Error::Encrypted { .. }), "{error}");
    let (_store, database) = open_with(&crashed, options(&[1], true)).unwrap();
    assert_eq!(
        get(&database, table, b"key").as_deref(),
        Some(&b"value"[..])
    );
}

#[test]
fn old_keys_cannot_decrypt_after_rotation() {
    let folder = Arc::new(FaultyFolder::new(0));
    let keys = keys(&[1]);
    let (store, database) = open_with(&folder, small().master_keys(keys.clone(), true)).unwrap();
    let closed = store.database("closed").unwrap();
    folder.set_content("a-file", b"of another program".to_vec());
    write_markers(&closed, 0);
    write_markers(&database, 0);
    keys.add(2, &[2; 32]);
    store.renew_keys().unwrap();
    keys.remove(1);
    write_markers(&database, 1);
    let copy = Arc::new(folder.fork());
    let error = open_with(&copy, options(&[1], true)).unwrap_err();
    assert!(error.to_string().contains("master key 2"), "{error}");
    let (_copied, database) = open_with(&copy, options(&[2], true)).unwrap();
    let table = database.table("things").unwrap();
    assert_eq!(content(&database, table).len(), 200);
    store.close().unwrap();
}

/// After a power loss at any call, the database is either unchanged or encrypted.
#[test]
fn encrypting_survives_a_power_loss() {
    let mut calls = 0;
    let mut was_encrypted = [0; 2];
    loop {
        let folder = Arc::new(FaultyFolder::new(calls));
        let (_store, database) = open_with(&folder, options(&[1], false)).unwrap();
        let table = database.table("things").unwrap();
        for number in 0..20 {
            put(&database, table, &[number], &MARKER.repeat(20));
        }
        let expected = content(&database, table);
        folder.set_faults(Faults {
            power_off_at_call: Some(calls + 1),
            ..Faults::default()
        });
        let is_done = database.encrypt().is_ok();
        let folder = Arc::new(folder.restart(calls));
        let (store, database) = open_with(&folder, options(&[1], false)).unwrap();
        assert!(content(&database, table) == expected, "after {calls} calls");
        assert!(!is_done || database.is_encrypted());
        // An encrypted database leaves no plaintext behind.
        assert!(!database.is_encrypted() || files_with(&*folder, MARKER).is_empty());
        was_encrypted[usize::from(database.is_encrypted())] += 1;
        database.encrypt().unwrap();
        assert!(content(&database, table) == expected, "after {calls} calls");
        store.close().unwrap();
        if is_done {
            break;
        }
        calls += 1 + calls / 20;
    }
    assert!(
        was_encrypted[0] > 5 && was_encrypted[1] > 0,
        "{was_encrypted:?}"
    );
}
