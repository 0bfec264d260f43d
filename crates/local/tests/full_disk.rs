//! Tests of a full disk: reads continue, and deletions succeed while the WAL has space.

use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const ITEMS: u64 = 5_000;
/// More than one indexing batch.
const MANY_ITEMS: u64 = 20_000;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [Lazy, Eager])]
struct Item(u64);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u64, value = u64)]
struct Lazy;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u64, value = u64)]
#[view_schema(policy = Eager)]
struct Eager;

impl CollectionMapReduce for Lazy {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        item.header.emit_key_and_value(item.contents.0, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

impl CollectionMapReduce for Eager {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        item.header.emit_key_and_value(item.contents.0, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

fn open(disk: &FaultyFolder, folder: &TempDir) -> Database {
    let configuration = StorageConfiguration::new(folder.path())
        .with_schema::<Item>()
        .unwrap()
        .on_folder(Arc::new(disk.clone()));
    let storage = Storage::open(configuration).unwrap();
    storage.create_database::<Item>("items", true).unwrap()
}

fn with_room(disk: &FaultyFolder, room_bytes: Option<usize>) {
    disk.set_faults(Faults {
        room_bytes,
        ..Faults::default()
    });
}

fn check_sums(db: &Database, expected: u64) {
    assert_eq!(db.view::<Lazy>().reduce().unwrap(), expected);
    assert_eq!(db.view::<Eager>().reduce().unwrap(), expected);
    assert_eq!(db.view::<Eager>().with_key(&7).reduce().unwrap(), 1);
    let grouped = db.view::<Eager>().reduce_grouped().unwrap();
    assert_eq!(grouped.len() as u64, expected);
}

/// Regression: a reduce failed on a full disk, because its reduce tree could not be written.
#[test]
fn a_reduce_succeeds_when_its_tree_cannot_be_stored() {
    let folder = tempfile::tempdir().unwrap();
    let disk = FaultyFolder::new(0);
    let db = open(&disk, &folder);
    Item::push_all((0..ITEMS).map(Item), &db).unwrap();
    assert_eq!(db.view::<Lazy>().query().unwrap().len() as u64, ITEMS);
    db.storage().close().unwrap();
    let db = open(&disk, &folder);
    with_room(&disk, Some(0));
    for _ in 0..2 {
        check_sums(&db, ITEMS);
    }
    with_room(&disk, None);
    check_sums(&db, ITEMS);
    Item(ITEMS).push_into(&db).unwrap();
    check_sums(&db, ITEMS + 1);
}

/// A large view build is bulk-loaded into the database file.
#[test]
fn a_view_build_succeeds_after_space_is_freed() {
    let folder = tempfile::tempdir().unwrap();
    let disk = FaultyFolder::new(0);
    let db = open(&disk, &folder);
    Item::push_all((0..MANY_ITEMS).map(Item), &db).unwrap();
    disk.set_faults(Faults {
        full_files: Some("data.btree"),
        ..Faults::default()
    });
    let refused = db.view::<Lazy>().query();
    assert!(matches!(refused, Err(Error::DiskFull(_))));
    assert_eq!(Item::all(&db).count().unwrap(), MANY_ITEMS);
    Item::get(&1, &db).unwrap().unwrap().delete(&db).unwrap();
    with_room(&disk, None);
    check_sums(&db, MANY_ITEMS - 1);
    let found = db.view::<Lazy>().query().unwrap();
    assert!(found.iter().map(|mapping| mapping.key).eq(1..MANY_ITEMS));
}

/// Regression: after a checkpoint had found the disk full, deletions failed too.
#[test]
fn documents_are_deleted_while_the_file_of_the_database_cannot_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let disk = FaultyFolder::new(0);
    let db = open(&disk, &folder);
    Item::push_all((0..ITEMS).map(Item), &db).unwrap();
    disk.set_faults(Faults {
        full_files: Some("data.btree"),
        ..Faults::default()
    });
    let error = db.compact().unwrap_err();
    assert!(error.to_string().contains("free some space"), "{error}");
    let deleted = db.view::<Eager>().with_key_range(1_000..).delete_docs();
    assert_eq!(deleted.unwrap(), ITEMS - 1_000);
    check_sums(&db, 1_000);
    with_room(&disk, None);
    db.compact().unwrap();
    check_sums(&db, 1_000);
    drop(db);
    check_sums(&open(&disk, &folder), 1_000);
}
