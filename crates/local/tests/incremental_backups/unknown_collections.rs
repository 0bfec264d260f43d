//! Tests of backups and restores by a program whose schema lacks a stored collection. Its documents used to be left out,
//! with at most a warning in the log.

use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{
    BackupLocation, Error, IncrementalBackups, RestoreOptions, SchemaChangeKind, Storage,
};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::fixtures::Tag;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "pins")]
struct Pin(u8);

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Tag])]
struct Older;

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Tag, Pin])]
struct Newer;

fn open<S: Schema>(path: &Path) -> Storage {
    Storage::open(StorageConfiguration::new(path).with_schema::<S>().unwrap()).unwrap()
}

/// Backups by `Storage::backup` and `IncrementalBackups` of one tag and the pins 1 and 5, which the older program has made. Pin 9 is deleted.
struct Backups(TempDir);

impl Backups {
    fn new(shards: u16) -> Self {
        let it = Self(tempfile::tempdir().unwrap());
        let storage = open::<Newer>(&it.path("storage"));
        let db = match shards {
            1 => storage.create_database::<Newer>("work", false),
            _ => storage.create_sharded_database::<Newer>("work", shards, false),
        }
        .unwrap();
        Tag(1).insert_into("a", &db).unwrap();
        let pins = [1, 5, 9].map(|id| Pin(id).insert_into(&u64::from(id), &db).unwrap());
        pins[2].delete(&db).unwrap();
        storage.close().unwrap();

        let storage = open::<Older>(&it.path("storage"));
        for _ in 0..2 {
            storage.backup(&it.path("full")).unwrap();
            IncrementalBackups::new(&storage, it.path("incremental"))
                .add()
                .unwrap();
        }
        it
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn restore(
        &self,
        kind: &str,
        storage: &Storage,
        options: &RestoreOptions,
    ) -> Result<(), Error> {
        match kind {
            "full" => storage.restore_with(&self.path(kind), options),
            _ => IncrementalBackups::new(storage, self.path(kind)).restore_backup(2, options),
        }
    }

    fn assert_refused_unless_skipped(&self, kind: &str, storage: &Storage) {
        let options = RestoreOptions::default();
        let error = self.restore(kind, storage, &options).unwrap_err();
        assert!(error.to_string().contains("`private.pins`"), "{error}");
        // This would conflict if the tag was restored already.
        self.restore(kind, storage, &options.skip_unknown_collections())
            .unwrap();
        let db = storage.database::<Older>("work").unwrap();
        assert_eq!(Tag::all(&db).count().unwrap(), 1);
    }
}

#[test]
fn a_new_database_keeps_and_reports_them() {
    for (shards, kind) in [
        (1, "full"),
        (1, "incremental"),
        (4, "full"),
        (4, "incremental"),
    ] {
        let it = Backups::new(shards);
        let storage = open::<Older>(&it.path("restored"));
        it.restore(kind, &storage, &RestoreOptions::default())
            .unwrap();
        let changes = storage.database::<Older>("work").unwrap().schema_changes();
        let changes = changes.unwrap().into_iter();
        let unknown = changes.filter(|one| one.kind == SchemaChangeKind::UnknownCollection);
        assert_eq!(
            unknown.map(|one| one.collection).collect::<Vec<_>>(),
            [Some(Pin::collection_name())]
        );
        storage.close().unwrap();

        let db = open::<Newer>(&it.path("restored"))
            .database::<Newer>("work")
            .unwrap();
        assert_eq!(Pin::all(&db).count().unwrap(), 2);
        assert_eq!(Pin::get(&5, &db).unwrap().unwrap().contents.0, 5);
        let next = Pin(0).push_into(&db).unwrap().header.id;
        assert!(shards > 1 || next == 10, "{next}");
    }
}

#[test]
fn an_existing_database_refuses_them() {
    for kind in ["full", "incremental"] {
        let it = Backups::new(1);
        let storage = open::<Older>(&it.path("restored"));
        storage.create_database::<Older>("work", false).unwrap();
        it.assert_refused_unless_skipped(kind, &storage);
    }
}

#[test]
fn a_backup_without_the_types_of_ids_is_refused() {
    let it = Backups::new(1);
    fs::remove_dir_all(it.path("full")).unwrap();
    // A backup of 0.5 has only the documents.
    for (collection, id) in [("private.tags", "a"), ("private.pins", "7$1")] {
        let contents = <Tag as SerializedCollection>::serialize(&Tag(1)).unwrap();
        it.path("full")
            .store(&Older::schema_name(), "work", collection, id, &contents)
            .unwrap();
    }
    it.assert_refused_unless_skipped("full", &open::<Older>(&it.path("restored")));
}
