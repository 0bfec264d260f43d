//! Tests of vault keys on S3: opening a storage, and error messages.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_keystorage_s3::S3VaultKeyStorage;
use bonsaidb_keystorage_s3::aws_sdk_s3::config::Region;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Error, Storage, vault};
use serde::{Deserialize, Serialize};

use crate::server::Server;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(String);

fn open(path: &Path, keys: S3VaultKeyStorage) -> Result<Storage, Error> {
    let configuration = StorageConfiguration::new(path)
        .with_schema::<Note>()?
        .default_encryption_key(KeyId::Master)
        .vault_key_storage(keys);
    Storage::open(configuration)
}

/// Makes a storage with a note in it, and returns the name of its key.
fn create(path: &Path, keys: S3VaultKeyStorage) -> String {
    let storage = open(path, keys).unwrap();
    let notes = storage.create_database::<Note>("notes", false).unwrap();
    Note("Water the tree".to_owned()).push_into(&notes).unwrap();
    drop(notes);
    let id = storage.unique_id().to_string();
    storage.close().unwrap();
    id
}

#[track_caller]
fn has_note(storage: &Storage) {
    let notes = storage.database::<Note>("notes").unwrap();
    let notes = Note::all(&notes).query().unwrap();
    assert_eq!(notes[0].contents.0, "Water the tree");
}

/// Returns the key storage's error from opening a storage.
#[track_caller]
fn refusal(path: &Path, keys: S3VaultKeyStorage) -> String {
    match open(path, keys) {
        Err(Error::Vault(vault::Error::VaultKeyStorage(text))) => text,
        other => panic!("{other:?}"),
    }
}

fn files(path: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(path).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.display().to_string(), fs::read(&path).unwrap());
        }
    }
    found
}

#[test]
fn a_storage_reopens_with_its_key_on_s3_even_after_rotation() {
    let server = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let mut keys = server.keys().path("home/garden");
    keys.region = Some(Region::new("eu-central-1"));
    let id = create(folder.path(), keys.clone());
    let file = server.file(&format!("home/garden/{id}"));
    let key = fs::read(&file).unwrap();
    assert!(!folder.path().join("vault-keys").exists());

    let storage = open(folder.path(), keys.clone()).unwrap();
    has_note(&storage);
    storage.change_vault_key().unwrap();
    storage.close().unwrap();
    assert_ne!(fs::read(&file).unwrap(), key);
    has_note(&open(folder.path(), keys).unwrap());
}

#[test]
fn without_its_key_a_storage_is_refused_and_not_changed() {
    let server = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let id = create(folder.path(), server.keys());
    let before = files(folder.path());
    let is_refused = |keys| {
        let error = open(folder.path(), keys).unwrap_err();
        let is_missing = matches!(error, Error::Vault(vault::Error::VaultKeyNotFound));
        assert!(is_missing, "{error:?}");
        assert!(files(folder.path()) == before);
    };
    is_refused(server.keys().path("elsewhere"));
    let away = server.file("away");
    fs::rename(server.file(&id), &away).unwrap();
    is_refused(server.keys());
    fs::rename(&away, server.file(&id)).unwrap();
    has_note(&open(folder.path(), server.keys()).unwrap());
}

#[test]
fn errors_name_their_cause() {
    let server = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let id = create(folder.path(), server.keys());
    let before = files(folder.path());
    let place = format!("`{id}` in bucket `keys` at {}", server.endpoint);

    let wrong = server.keys().credentials("gardener", "brown thumbs");
    let text = refusal(folder.path(), wrong);
    assert!(text.starts_with(&place), "{text}");
    assert!(text.contains("credentials"), "{text}");
    assert!(text.contains("SignatureDoesNotMatch"), "{text}");

    let other = S3VaultKeyStorage::new("locks")
        .endpoint(&server.endpoint)
        .credentials("gardener", "green thumbs");
    let text = refusal(folder.path(), other);
    let missing = format!("there is no bucket `locks` at {}", server.endpoint);
    assert!(text.starts_with(&missing), "{text}");

    let text = refusal(folder.path(), server.keys().endpoint("http://127.0.0.1:1"));
    assert!(text.contains("`keys` at http://127.0.0.1:1 "), "{text}");
    assert!(text.contains("Connection refused"), "{text}");

    let text = refusal(folder.path(), server.keys().path("a//b"));
    assert!(text.contains("a//b"), "{text}");

    let key = fs::read(server.file(&id)).unwrap();
    let long = vec![0; 1 << 20];
    for damaged in [&key[..key.len() / 2], &[], &long] {
        fs::write(server.file(&id), damaged).unwrap();
        let text = refusal(folder.path(), server.keys());
        assert!(text.starts_with(&place), "{text}");
    }
    fs::write(server.file(&id), key).unwrap();
    assert!(files(folder.path()) == before);
    has_note(&open(folder.path(), server.keys()).unwrap());
}

#[test]
fn requests_are_retried_three_times() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let count = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&count);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            counted.fetch_add(1, Ordering::SeqCst);
            let answer = "HTTP/1.1 503 Slow Down\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
            stream.write_all(answer.as_bytes()).unwrap();
        }
    });
    let keys = S3VaultKeyStorage::new("keys")
        .endpoint(endpoint)
        .credentials("gardener", "green thumbs");
    let folder = tempfile::tempdir().unwrap();
    let text = refusal(folder.path(), keys);
    assert!(text.contains("503"), "{text}");
    assert_eq!(count.load(Ordering::SeqCst), 4);
}

#[test]
fn a_storage_can_be_opened_in_async_code() {
    let server = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build();
    runtime.unwrap().block_on(async {
        create(folder.path(), server.keys());
        has_note(&open(folder.path(), server.keys()).unwrap());
    });
}
