//! Tests of `Storage::backup` and `Storage::restore`, and the schema that they share.

mod consistency;
mod failures;
mod integrity;
mod minimal_location;
mod portable_names;
mod replacing;
mod restoring;
mod round_trips;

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
use bonsaidb_local::internal::FolderLocation;
use bonsaidb_local::{
    BackupLocation, Database, Error, IncrementalBackups, RestoreOptions, Storage,
};
use bonsaidb_store::MemoryFolder;
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::strict::StrictFolder;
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

fn in_memory() -> Storage {
    Storage::open(configuration(Path::new("")).memory_only()).unwrap()
}

fn strict_location() -> FolderLocation {
    FolderLocation(Arc::new(StrictFolder::new(MemoryFolder::new())))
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

/// Inserts more data than one restore batch holds. Each note becomes an object.
fn fill(db: &Database) {
    for number in 0..10 {
        let mut note = note(&number.to_string());
        note.filling = format!("NOTE-{number}-BEGINS{}", "-".repeat(2_000_000));
        note.push_into(db).unwrap();
    }
}

/// Returns the name of the object that has a text in a backup of the present data.
fn object_with(storage: &Storage, text: &str) -> String {
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let objects = backup.objects.lock().unwrap();
    let has_text = |object: &[u8]| object.windows(text.len()).any(|it| it == text.as_bytes());
    let (path, _) = objects.iter().find(|(_, object)| has_text(object)).unwrap();
    path.1[2].clone()
}

/// Returns a hook that fails for one object.
fn fail_at(object: &str) -> impl Fn(&str) -> io::Result<()> + use<> {
    let object = object.to_owned();
    move |name| {
        if name == object {
            return Err(io::Error::other("no room"));
        }
        Ok(())
    }
}

/// Stores a note as BonsaiDb 0.5 did.
fn store_v05(location: &impl BackupLocation, database: &str, id: u64, text: &str) {
    let name = bonsaidb_core::document::DocumentId::from_u64(id).to_string();
    let contents = <Note as SerializedCollection>::serialize(&note(text)).unwrap();
    let schema = Office::schema_name();
    let stored = location.store(&schema, database, "private.notes", &name, &contents);
    stored.unwrap();
}

/// Restores a backup in a new storage, and returns the texts in `work`.
fn restored_texts(location: &(impl BackupLocation + ?Sized)) -> Vec<String> {
    let storage = in_memory();
    storage.restore(location).unwrap();
    texts(&storage.database::<Office>("work").unwrap())
}
