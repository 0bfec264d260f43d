//! Writes to documents of a later version. An overwrite used to destroy them without an error.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::expr::syntax::{Update, UpdateStep};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, Compression, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

use super::{error, open, refusal};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Old {
    #[natural_id]
    id: u64,
    text: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [Old])]
struct New {
    #[natural_id]
    id: u64,
    lines: Vec<String>,
}

impl From<Old> for New {
    fn from(Old { id, text }: Old) -> Self {
        Self {
            id,
            lines: vec![text],
        }
    }
}

/// It declares no format, like a collection that is implemented by hand.
#[derive(Collection)]
#[collection(name = "notes", serialization = None)]
struct Raw;

fn old(id: u64) -> Old {
    Old {
        id,
        text: "old".to_owned(),
    }
}

fn folder_of_newer_program() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    New::from(old(1)).push_into(&open::<New>(&folder)).unwrap();
    folder
}

#[test]
fn every_write_path_refuses() {
    let folder = folder_of_newer_program();
    let db = open::<Old>(&folder);
    let stored = db.collection::<Old>().get(&1).unwrap().unwrap();
    let mut patch = Update::default();
    patch
        .changes
        .push(UpdateStep::MergePatch(r#"{"text":"x"}"#.into()));
    let mut both = Transaction::new();
    old(2).push_in_transaction(&mut both).unwrap();
    both.push(Operation::update(
        Old::collection_name(),
        stored.header.clone(),
        <Old as SerializedCollection>::serialize(&old(1)).unwrap(),
    ));

    for newer in [
        refusal(both.apply(&db)),
        refusal(old(1).overwrite_into(&1, &db)),
        refusal(Old::update_fields(&1, &db, |n| n.text.set("x"))),
        refusal(Old::update_fields(&1, &db, |_| patch.into())),
        refusal(Old::find(&db).update(|n| n.text.set("x"))),
        refusal(db.transact(|tx| Ok(old(1).overwrite_into(&1, tx)?))),
    ] {
        assert_eq!(
            newer.to_string(),
            "document 1 of `private.notes` has version 2, and this program writes version 1: \
             update the program (in a cluster, on every node) to change it"
        );
    }
    assert!(matches!(
        error(old(1).push_into(&db)),
        Error::DocumentConflict(..)
    ));
    for unreadable in [
        error(db.transact(|tx| tx.get_mut::<Old>(&1).map(|note| note.text.clear()))),
        error(Old::find(&db).filter(|n| n.text.ne("x")).delete()),
    ] {
        assert!(
            unreadable.to_string().contains("newer program"),
            "{unreadable}"
        );
    }
    assert_eq!(Old::all(&db).headers().unwrap(), [stored.header]);
}

#[test]
fn every_row_format_shows_its_version() {
    for compression in [None, Some(Compression::Lz4)] {
        let mut configuration = StorageConfiguration::default().memory_only();
        configuration.default_compression = compression;
        let db = Database::open::<New>(configuration).unwrap();
        for (id, length) in (1..).zip([1, 2, 5_000, 40_000, 200_000]) {
            let long = Old {
                id,
                text: "a".repeat(length),
            };
            long.clone().push_into(&db).unwrap();
            old(id).overwrite_into(&id, &db).unwrap();
            New::from(long).overwrite_into(&id, &db).unwrap();
            assert_eq!(refusal(old(id).overwrite_into(&id, &db)).stored_version, 2);
        }
    }
}

#[test]
fn an_explicit_deletion_frees_the_id() {
    let folder = folder_of_newer_program();
    let db = open::<Old>(&folder);
    assert!(db.transact(|tx| Old::delete(&1, tx)).unwrap());
    old(1).push_into(&db).unwrap();
}

#[test]
fn a_restored_document_is_protected() {
    let (folder, backup) = (folder_of_newer_program(), tempfile::tempdir().unwrap());
    open::<New>(&folder)
        .storage()
        .backup(backup.path())
        .unwrap();
    let restored = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(&restored)
        .with_schema::<Old>()
        .unwrap();
    Storage::open(configuration)
        .unwrap()
        .restore(backup.path())
        .unwrap();
    refusal(old(1).overwrite_into(&1, &open::<Old>(&restored)));
}

#[test]
fn raw_bytes_have_a_version_only_if_a_program_declared_one() {
    let overwrite = |db: &Database, bytes: &[u8]| {
        Transaction::from(Operation::overwrite(
            Raw::collection_name(),
            bonsaidb_core::document::DocumentId::from_u64(1),
            bytes.to_vec(),
        ))
        .apply(db)
    };
    let unversioned = tempfile::tempdir().unwrap();
    let db = open::<Raw>(&unversioned);
    overwrite(&db, b"\xffver\x09\x00 by chance").unwrap();
    overwrite(&db, b"other").unwrap();

    let versioned = folder_of_newer_program();
    for _opening in 0..2 {
        refusal(overwrite(&open::<Raw>(&versioned), b"other"));
    }
}

#[test]
fn a_session_learns_only_what_it_may_read() {
    let folder = folder_of_newer_program();
    let overwrite = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Overwrite));
    let permissions = Permissions::from(Statement::for_any().allowing(&overwrite));
    let db = open::<Old>(&folder)
        .with_effective_permissions(permissions)
        .unwrap();
    assert_eq!(refusal(old(1).overwrite_into(&1, &db)).id, None);
    assert!(matches!(
        error(db.schema_changes()),
        Error::PermissionDenied(_)
    ));
}
