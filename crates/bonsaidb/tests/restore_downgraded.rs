//! Tests of the command `backup restore` in a program that is older than the backup.

use bonsaidb::core::connection::StorageConnection;
use bonsaidb::core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::{Error, SchemaChangeKind, Storage};
use bonsaidb_cli::BackupCommand;
use clap::Parser;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct OldNote;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [OldNote])]
struct Note;

impl From<OldNote> for Note {
    fn from(_: OldNote) -> Self {
        Self
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "pins")]
struct Pin;

#[derive(Debug, Schema)]
#[schema(name = "notes", collections = [Note, Pin])]
struct Newer;

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: BackupCommand,
}

fn open<S: Schema>() -> Storage {
    let configuration = StorageConfiguration::default().memory_only();
    Storage::open(configuration.with_schema::<S>().unwrap()).unwrap()
}

fn run(storage: &Storage, command: &[&str], folder: &TempDir) -> Result<(), Error> {
    let arguments = [&["backup"], command, &[folder.path().to_str().unwrap()]].concat();
    Arguments::try_parse_from(arguments)
        .unwrap()
        .command
        .execute(storage)
}

/// Returns a backup of the command `add`, and one of `Storage::backup`.
fn backups() -> [TempDir; 2] {
    let (storage, folders) = (
        open::<Newer>(),
        [(); 2].map(|()| tempfile::tempdir().unwrap()),
    );
    let db = storage.create_database::<Newer>("work", false).unwrap();
    Note.push_into(&db).unwrap();
    Pin.push_into(&db).unwrap();
    run(&storage, &["add"], &folders[0]).unwrap();
    storage.backup(folders[1].path()).unwrap();
    folders
}

#[test]
fn newer_versions_are_listed() {
    for backup in backups() {
        let storage = open::<OldNote>();
        run(&storage, &["restore"], &backup).unwrap();
        let items = storage
            .database::<OldNote>("work")
            .unwrap()
            .schema_changes()
            .unwrap();
        assert!(
            items
                .iter()
                .any(|item| item.kind == SchemaChangeKind::NewerVersion(2)
                    && item.collection == Some(Note::collection_name())),
            "{items:?}"
        );
    }
}

#[test]
fn unknown_collections_can_be_skipped() {
    for backup in backups() {
        let storage = open::<OldNote>();
        let db = storage.create_database::<OldNote>("work", false).unwrap();
        let error = run(&storage, &["restore"], &backup).unwrap_err();
        assert!(
            error.to_string().contains("skip_unknown_collections"),
            "{error}"
        );
        run(
            &storage,
            &["restore", "--skip-unknown-collections"],
            &backup,
        )
        .unwrap();
        assert_eq!(OldNote::all(&db).count().unwrap(), 1);
    }
}
