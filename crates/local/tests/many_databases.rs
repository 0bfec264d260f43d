//! Tests of a storage with many idle databases.

use std::sync::Arc;

use bonsaidb_core::connection::{AccessPolicy, Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::FaultyFolder;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [Notes])]
struct Note(u32);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Note, key = u32, name = "notes")]
struct Notes;

impl CollectionMapReduce for Notes {
    fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
        note.header.emit_key(note.contents.0)
    }
}

const OPEN_MAX: usize = 8;

fn open(path: &std::path::Path, folder: &Arc<FaultyFolder>) -> Storage {
    let configuration = StorageConfiguration::new(path)
        .on_folder(Arc::clone(folder) as _)
        .open_databases_max(OPEN_MAX)
        .with_schema::<Note>()
        .unwrap();
    Storage::open(configuration).unwrap()
}

#[test]
fn idle_databases_are_closed_and_their_handles_stay_valid() {
    let path = tempfile::tempdir().unwrap();
    let folder = Arc::new(FaultyFolder::new(0));
    let storage = open(path.path(), &folder);
    let name = |number: u32| format!("database-{number}");
    let databases = (0..60)
        .map(|number| {
            storage
                .create_database::<Note>(&name(number), false)
                .unwrap()
        })
        .collect::<Vec<_>>();
    for round in 0..3 {
        for (number, database) in (0..).zip(&databases) {
            Note(number).push_into(database).unwrap();
            // A view keeps its last snapshot, which must not keep the file open.
            let view = database.view::<Notes>().with_key(&number);
            assert_eq!(view.query_with_docs().unwrap().len(), round + 1);
            // Trimming in the background keeps a few open for a moment.
            assert!(folder.open_files(".btree") <= 3 * OPEN_MAX);
        }
    }
    let view = databases[5].view::<Notes>();
    let view = view.with_access_policy(AccessPolicy::NoUpdate);
    assert_eq!(view.query_with_docs().unwrap().len(), 3);
    drop(databases);
    storage.close().unwrap();

    let storage = open(path.path(), &Arc::new(folder.restart(0)));
    for number in 0..60 {
        let database = storage.database::<Note>(&name(number)).unwrap();
        assert_eq!(Note::all(&database).count().unwrap(), 3);
    }
}
