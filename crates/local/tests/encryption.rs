//! Tests of encryption at rest: plaintext leaks, and missing, wrong or rotated keys.
#![cfg(feature = "encryption")]

use std::borrow::Cow;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit, KeyId};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::pubsub::PubSub;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, SerializedView, View, ViewMapResult,
    ViewSchema,
};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::vault::{self, LocalVaultKeyStorage};
use bonsaidb_local::{Database, Error, Storage};
use bonsaidb_store::DiskFolder;
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::files::{contents, files_with};
use bonsaidb_testkit::seeds::with_seeds;
use bonsaidb_testkit::strict::StrictFolder;
use serde::{Deserialize, Serialize};

/// The plaintext to search for in files. Every stored item contains it.
const MARKER: &str = "0-secret-0";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "letters", primary_key = String, views = [ByWriter])]
struct Letter {
    writer: String,
    text: String,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Letter, key = String, value = String, name = "by-writer")]
struct ByWriter;

impl CollectionMapReduce for ByWriter {
    fn map<'doc>(&self, letter: CollectionDocument<Letter>) -> ViewMapResult<'doc, Self> {
        let Letter { writer, text } = letter.contents;
        letter.header.emit_key_and_value(writer, text)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "diary", encryption_key = Some(KeyId::Master))]
struct Entry {
    text: String,
}

fn configuration(path: &Path) -> StorageConfiguration {
    StorageConfiguration::new(path)
        .with_schema::<Letter>()
        .unwrap()
        .with_schema::<Entry>()
        .unwrap()
}

/// Returns the files that contain the marker.
fn readable(path: &Path) -> Vec<String> {
    files_with(&DiskFolder::new(path), MARKER)
}

/// Stores the marker in every kind of data.
fn write(db: &Database, round: u32) {
    for number in 0..30 {
        let letter = Letter {
            writer: format!("writer {MARKER} {number}"),
            text: format!("text {MARKER} ").repeat(number * 200),
        };
        letter
            .insert_into(&format!("id {MARKER} {round} {number}"), db)
            .unwrap();
    }
    assert_eq!(ByWriter::entries(db).query().unwrap().len() % 30, 0);
    db.set_key(format!("key {MARKER} {round}"), &format!("value {MARKER}"))
        .execute()
        .unwrap();
    db.publish(&format!("topic {MARKER}"), &format!("message {MARKER}"))
        .unwrap();
}

fn check(db: &Database, rounds: usize) {
    assert_eq!(Letter::all(db).query().unwrap().len(), rounds * 30);
    assert_eq!(ByWriter::entries(db).query().unwrap().len(), rounds * 30);
    let value = db.get_key(format!("key {MARKER} 0")).into::<String>();
    assert_eq!(value.unwrap(), Some(format!("value {MARKER}")));
}

#[test]
fn nothing_can_be_read_without_keys() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let encrypted = || configuration(path).default_encryption_key(KeyId::Master);
    let storage = Storage::open(encrypted()).unwrap();
    let db = storage.create_database::<Letter>("letters", true).unwrap();
    write(&db, 0);
    storage.create_user(&format!("user-{MARKER}")).unwrap();
    assert_eq!(readable(path), [""; 0], "in use, as after a crash");
    db.compact().unwrap();
    write(&db, 1);
    assert_eq!(readable(path), [""; 0], "compacted");
    drop(db);
    storage.close().unwrap();
    assert_eq!(readable(path), [""; 0], "closed");
    // Without the option, existing databases stay encrypted.
    let storage = Storage::open(configuration(path)).unwrap();
    let db = storage.database::<Letter>("letters").unwrap();
    check(&db, 2);
    write(&db, 2);
    assert_eq!(readable(path), [""; 0], "without the option");
}

#[test]
fn existing_data_is_encrypted_on_open() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let storage = Storage::open(configuration(path)).unwrap();
    let db = storage.create_database::<Letter>("letters", true).unwrap();
    write(&db, 0);
    drop(db);
    storage.close().unwrap();
    assert!(!readable(path).is_empty());
    let encrypted = configuration(path).default_encryption_key(KeyId::Master);
    let storage = Storage::open(encrypted).unwrap();
    let db = storage.database::<Letter>("letters").unwrap();
    assert_eq!(readable(path), [""; 0]);
    check(&db, 1);
}

/// Any handle of an old file would delay its delete.
#[test]
fn encryption_after_a_crash_leaves_no_plaintext_where_deletes_are_delayed() {
    with_seeds(2, |seed| {
        let folder = tempfile::tempdir().unwrap();
        let on =
            |disk| configuration(folder.path()).on_folder(Arc::new(StrictFolder::on_disk(disk)));
        let disk = FaultyFolder::new(seed);
        let storage = Storage::open(on(&disk)).unwrap();
        write(
            &storage.create_database::<Letter>("letters", true).unwrap(),
            0,
        );
        let crashed = disk.fork();
        let storage = Storage::open(on(&crashed).default_encryption_key(KeyId::Master)).unwrap();
        assert_eq!(files_with(&crashed.crash_image(seed), MARKER), [""; 0]);
        let db = storage.database::<Letter>("letters").unwrap();
        check(&db, 1);
        db.compact().unwrap();
        check(&db, 1);
    });
}

#[test]
fn a_collection_can_require_encryption() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let storage = Storage::open(configuration(path)).unwrap();
    let text = format!("text {MARKER}");
    let diary = storage.create_database::<Entry>("diary", true).unwrap();
    let stored = Entry { text: text.clone() }.push_into(&diary).unwrap();
    assert_eq!(readable(path), [""; 0]);
    let letters = storage.create_database::<Letter>("letters", true).unwrap();
    let writer = text.clone();
    Letter { writer, text }
        .insert_into(&"id".to_owned(), &letters)
        .unwrap();
    assert!(!readable(path).is_empty());
    let found = Entry::get(&stored.header.id, &diary).unwrap().unwrap();
    assert_eq!(found.contents, stored.contents);
}

#[test]
fn only_the_master_key_is_supported() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "odd", encryption_key = Some(KeyId::Id(Cow::Borrowed("own"))))]
    struct Odd(u32);

    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Odd>(StorageConfiguration::new(folder.path())).unwrap();
    let refused = Odd(1).push_into(&db).unwrap_err().error.to_string();
    assert!(
        refused.contains("vault") && refused.contains("`own`"),
        "{refused}"
    );
    Odd::get(&1, &db).unwrap_err();
    let key = KeyId::Id(Cow::Borrowed("own"));
    let configuration = StorageConfiguration::new(folder.path().join("other"));
    let refused = Storage::open(configuration.default_encryption_key(key)).unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::Encryption(_))),
        "{refused}"
    );
}

#[test]
fn missing_and_wrong_keys_fail_and_change_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = &folder.path().join("data");
    let keys = |name: &str| LocalVaultKeyStorage::new(folder.path().join(name)).unwrap();
    let open = |name| Storage::open(configuration(path).vault_key_storage(keys(name)));
    let storage = open("keys").unwrap();
    let id = storage.unique_id();
    storage.close().unwrap();
    assert!(!path.join("vault-keys").exists());
    let before = contents(&DiskFolder::new(path));

    let refused = open("other").unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::VaultKeyNotFound)),
        "{refused}"
    );

    // Use another storage's key under this storage's id.
    let other = folder.path().join("elsewhere");
    let elsewhere = configuration(&other).unique_id(id.as_u64());
    drop(Storage::open(elsewhere.vault_key_storage(keys("wrong"))).unwrap());
    let refused = open("wrong").unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::Encryption(_))),
        "{refused}"
    );
    assert!(refused.to_string().contains("master-keys"), "{refused}");

    fs::write(folder.path().join("wrong").join(id.to_string()), "no key").unwrap();
    let refused = open("wrong").unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::VaultKeyStorage(_))),
        "{refused}"
    );

    fs::rename(path.join("master-keys"), folder.path().join("aside")).unwrap();
    let refused = open("keys").unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::Initializing(_))),
        "{refused}"
    );
    assert!(
        refused.to_string().contains("master-keys is missing"),
        "{refused}"
    );
    fs::rename(folder.path().join("aside"), path.join("master-keys")).unwrap();

    assert!(contents(&DiskFolder::new(path)) == before);
    open("keys").unwrap().close().unwrap();
}

#[test]
fn old_keys_cannot_decrypt_after_rotation() {
    let folder = tempfile::tempdir().unwrap();
    let path = &folder.path().join("data");
    let encrypted = || {
        let keys = LocalVaultKeyStorage::new(folder.path().join("keys")).unwrap();
        configuration(path)
            .vault_key_storage(keys)
            .default_encryption_key(KeyId::Master)
    };
    let storage = Storage::open(encrypted()).unwrap();
    let db = storage.create_database::<Letter>("letters", true).unwrap();
    write(&db, 0);
    let vault_key = folder
        .path()
        .join("keys")
        .join(storage.unique_id().to_string());
    let former = [vault_key.clone(), path.join("master-keys")].map(|path| fs::read(path).unwrap());

    storage.change_vault_key().unwrap();
    storage.change_master_key().unwrap();
    write(&db, 1);
    drop(db);
    storage.close().unwrap();
    let storage = Storage::open(encrypted()).unwrap();
    check(&storage.database::<Letter>("letters").unwrap(), 2);
    storage.close().unwrap();

    let current = [vault_key.clone(), path.join("master-keys")].map(|path| fs::read(path).unwrap());
    fs::write(&vault_key, &former[0]).unwrap();
    let refused = Storage::open(encrypted()).unwrap_err();
    assert!(
        matches!(refused, Error::Vault(vault::Error::Encryption(_))),
        "{refused}"
    );
    fs::write(path.join("master-keys"), &former[1]).unwrap();
    let refused = Storage::open(encrypted()).unwrap_err();
    assert!(refused.to_string().contains("master key 2"), "{refused}");
    fs::write(&vault_key, &current[0]).unwrap();
    fs::write(path.join("master-keys"), &current[1]).unwrap();
    check(
        &Storage::open(encrypted())
            .unwrap()
            .database::<Letter>("letters")
            .unwrap(),
        2,
    );
}

#[test]
fn a_read_only_storage_needs_its_keys_and_writes_none() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let encrypted = || configuration(path).default_encryption_key(KeyId::Master);
    let storage = Storage::open(encrypted()).unwrap();
    write(
        &storage.create_database::<Letter>("letters", true).unwrap(),
        0,
    );
    storage.close().unwrap();
    let before = contents(&DiskFolder::new(path));
    let storage = Storage::open(configuration(path).read_only()).unwrap();
    check(&storage.database::<Letter>("letters").unwrap(), 1);
    storage.change_master_key().unwrap_err();
    drop(storage);
    assert!(contents(&DiskFolder::new(path)) == before);
}

#[test]
fn enabling_encryption_covers_unused_databases() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    write(
        &storage.create_database::<Letter>("letters", false).unwrap(),
        0,
    );
    storage.close().unwrap();
    assert!(!readable(folder.path()).is_empty());
    // Not even its schema is registered.
    Storage::open(StorageConfiguration::new(folder.path()).default_encryption_key(KeyId::Master))
        .unwrap()
        .close()
        .unwrap();
    assert_eq!(readable(folder.path()), [""; 0]);
}
