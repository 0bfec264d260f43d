//! Tests of backups on S3: restoring, replacing, and error messages.

use std::collections::BTreeSet;
use std::fs;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, Qualified, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{BackupLocation, Error, Storage};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::server::{BUCKET, Server};

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", primary_key = u64)]
struct Note(String);

fn storage() -> (TempDir, Storage) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path());
    let configuration = configuration.with_schema::<Note>().unwrap();
    (folder, Storage::open(configuration).unwrap())
}

const NOTES: u64 = 50;

#[test]
fn a_backup_is_restored_with_long_documents_and_odd_names() {
    let server = Server::start();
    let backups = server.backups().path("weekly/52");
    let (_folder, storage) = storage();
    let notes = storage.create_database::<Note>("notes", false).unwrap();
    // The last document needs a multipart upload, also when it is compressed.
    let noise = |number: u64| format!("{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let long = (0..640 << 10).map(noise).collect::<String>();
    let texts = (0..NOTES).map(|number| number.to_string());
    let mut transaction = Transaction::new();
    for (number, text) in (0..).zip(texts.chain([long.clone()])) {
        let insertion = Operation::insert_serialized::<Note>(Some(&number), &Note(text));
        transaction.push(insertion.unwrap());
    }
    transaction.apply(&notes).unwrap();
    let names = ["100 %", "a/b", "\n", "é", &"x".repeat(500)];
    for name in names {
        notes.set_key(name, &name).execute().unwrap();
    }
    storage.backup(&backups).unwrap();

    // A document deleted before the next backup is not restored.
    Note::get(&7, &notes)
        .unwrap()
        .unwrap()
        .delete(&notes)
        .unwrap();
    notes.delete_key(names[4]).unwrap();
    storage.backup(&backups).unwrap();

    let (_folder, restored) = self::storage();
    restored.restore(&backups).unwrap();
    let notes = restored.database::<Note>("notes").unwrap();
    assert_eq!(Note::all(&notes).count().unwrap(), NOTES);
    assert!(Note::get(&7, &notes).unwrap().is_none());
    let read = |id| Note::get(&id, &notes).unwrap().unwrap().contents.0;
    assert_eq!(read(8), "8");
    assert!(read(NOTES) == long);
    for name in &names[..4] {
        let value: Option<String> = notes.get_key(*name).into().unwrap();
        assert_eq!(value.as_deref(), Some(*name));
    }
    let value: Option<String> = notes.get_key(names[4]).into().unwrap();
    assert_eq!(value, None);
}

#[test]
fn listings_are_paginated() {
    let server = Server::start();
    let schema = Note::schema_name();
    let folder = server.file(&format!("{}/notes/numbers", schema.encoded()));
    fs::create_dir_all(&folder).unwrap();
    let numbers = (0..2_500).map(|number| number.to_string());
    let numbers = numbers.collect::<BTreeSet<_>>();
    for number in &numbers {
        fs::write(folder.join(number), number).unwrap();
    }
    let backups = server.backups();
    assert_eq!(
        backups.list_schemas().unwrap(),
        std::slice::from_ref(&schema)
    );
    assert_eq!(backups.list_databases(&schema).unwrap(), ["notes"]);
    let listed = backups.list_stored(&schema, "notes", "numbers").unwrap();
    assert_eq!(listed.len(), numbers.len());
    assert_eq!(listed.into_iter().collect::<BTreeSet<_>>(), numbers);
    let removed = backups.retain(&schema, "notes", "numbers", &|name| name == "7");
    removed.unwrap();
    let listed = backups.list_stored(&schema, "notes", "numbers").unwrap();
    assert_eq!(listed, ["7"]);
    let loaded = backups.load(&schema, "notes", "numbers", "7").unwrap();
    assert_eq!(loaded, b"7");
}

#[test]
fn errors_name_their_cause() {
    let server = Server::start();
    let (_folder, storage) = storage();
    storage.create_database::<Note>("notes", false).unwrap();
    let place = format!("`nowhere` in bucket `{BUCKET}` at {}", server.endpoint);
    let error = storage.restore(&server.backups().path("nowhere"));
    let error = error.unwrap_err();
    assert!(matches!(error, Error::Backup(_)), "{error:?}");
    assert!(error.to_string().contains(&place), "{error}");

    let refused = server.backups().credentials("gardener", "brown thumbs");
    let error = storage.backup(&refused).unwrap_err();
    assert!(matches!(error, Error::Backup(_)), "{error:?}");
    assert!(
        error.to_string().contains("SignatureDoesNotMatch"),
        "{error}"
    );
}

#[test]
fn a_failed_upload_is_reported_before_anything_counts_as_durable() {
    let server = Server::start();
    let refused = server.backups().credentials("gardener", "brown thumbs");
    let schema = Note::schema_name();
    refused.store(&schema, "notes", "c", "first", b"1").unwrap();
    let error = refused.store_durably(&schema, "notes", "c", "second", b"2");
    let text = error.unwrap_err().to_string();
    assert!(text.contains("/notes/c/first` in bucket"), "{text}");
}

#[test]
fn after_a_failure_the_same_location_can_be_used_again() {
    let server = Server::start();
    let backups = server.backups();
    let schema = Note::schema_name();
    let container = server.file(&format!("{}/notes/c", schema.encoded()));
    // Folders that the files of objects cannot replace.
    let in_the_way = ["first", "second"].map(|name| container.join(name));
    for folder in &in_the_way {
        fs::create_dir_all(folder.join("full")).unwrap();
    }
    let store = |name| backups.store(&schema, "notes", "c", name, b"1");
    store("first").unwrap();
    store("second").unwrap();
    let error = (0..).find_map(|_| store("third").err()).unwrap();
    assert!(error.to_string().contains("/notes/c/"), "{error}");
    for folder in &in_the_way {
        fs::remove_dir_all(folder).unwrap();
    }
    let stored = backups.store_durably(&schema, "notes", "c", "first", b"2");
    stored.unwrap();
    let loaded = backups.load(&schema, "notes", "c", "first").unwrap();
    assert_eq!(loaded, b"2");
}
