//! Tests of the number of fsync calls at open and close, which dominate the time of short-lived storages.

use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(u32);

/// Opens a database, and closes it with its storage. Returns how many syncs that took.
fn syncs(folder: &Arc<FaultyFolder>, path: &Path, with_a_note: bool) -> u64 {
    folder.set_faults(Faults::default());
    let configuration = StorageConfiguration::new(path).on_folder(Arc::clone(folder) as _);
    let database = Database::open::<Note>(configuration).unwrap();
    if with_a_note {
        Note(1).push_into(&database).unwrap();
    }
    database.storage().close().unwrap();
    folder.counts().syncs
}

#[test]
fn opening_and_closing_takes_few_syncs() {
    let folder = Arc::new(FaultyFolder::new(0));
    let path = tempfile::tempdir().unwrap();
    let syncs = |with_a_note| syncs(&folder, path.path(), with_a_note);
    // Trimming in the background may add one now and then.
    let new = syncs(false);
    assert!(new <= 17, "a new storage: {new}");
    assert_eq!(syncs(false), 0, "nothing is written");
    let written = syncs(true);
    assert!(written <= 7, "one document is written: {written}");
    assert_eq!(syncs(false), 0, "nothing is written");
}
