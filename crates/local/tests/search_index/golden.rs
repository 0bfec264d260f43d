//! A stored index. A change of the format or of the analyzer fails here, unless it changes the index's version.

use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{DiskFolder, Options, Read, Scope, Store, TableId};
use bonsaidb_testkit::golden::{pack, unpack};

use super::model::{Model, refresh};
use super::schema::{ByTeam, Issue};
use crate::golden::golden;

fn open(folder: &Path) -> Database {
    Database::open::<ByTeam>(StorageConfiguration::new(folder)).unwrap()
}

/// Returns the main table of the index and its version, which also depends on the compiler's Unicode tables.
fn identity(folder: &Path) -> Option<(TableId, Vec<u8>)> {
    let store = Store::open(
        Arc::new(DiskFolder::new(folder)),
        Options::default().read_only(true),
    )
    .unwrap();
    let snapshot = store.database("default").unwrap().snapshot().unwrap();
    let table = snapshot.find_table("search/private.issues", Scope::Node)?;
    Some((table, snapshot.get(table, b"version").unwrap()?))
}

fn check(packed: &[u8]) {
    let (folder, mut model) = (tempfile::tempdir().unwrap(), Model::<ByTeam>::new(1));
    unpack(packed, folder.path());
    let (before, db) = (identity(folder.path()), open(folder.path()));
    for document in Issue::all(&db).query().unwrap() {
        model.oracle.insert(document.header.id, document.contents);
    }
    model.check(&db);
    model.write(&db, 200, 0); // This replaces documents.
    model.check(&db);
    drop(db);
    if let Some((table, version)) = before {
        let after = identity(folder.path()).unwrap();
        assert_eq!(
            after.0 == table,
            after.1 == version,
            "only another version is rebuilt"
        );
    }
}

#[test]
fn stored_indexes_agree_with_their_documents() {
    for packed in golden("search", make) {
        check(&packed);
    }
}

/// The fixture has two segments, deletions, postings of several blocks, and a backlog.
fn make() -> Vec<u8> {
    let (folder, mut model) = (tempfile::tempdir().unwrap(), Model::<ByTeam>::new(0));
    for (inserts, changes) in [(400, 0), (10, 10)] {
        let db = open(folder.path());
        model.write(&db, inserts, changes);
        refresh::<ByTeam>(&db);
    }
    model.write(&open(folder.path()), 3, 3);
    pack(folder.path())
}

#[test]
fn a_new_fixture_passes_the_same_checks() {
    check(&make());
}
