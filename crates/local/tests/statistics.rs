//! Tests of the monitoring counters that `Storage::statistics` reports.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::pubsub::{PubSub, Subscriber};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::statistics::{DatabaseStatistics, ViewStatistics};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [Lengths])]
struct Note(String);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Note, key = u64, value = (), name = "lengths")]
struct Lengths;

impl CollectionMapReduce for Lengths {
    fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
        match note.contents.0.len() {
            0 => Err(Error::other("notes", "there is no text")),
            length => note.header.emit_key(length as u64),
        }
    }
}

fn notes(storage: &Storage) -> DatabaseStatistics {
    let databases = storage.statistics().unwrap().databases;
    let mut databases = databases.into_iter();
    databases.find(|database| database.name == "notes").unwrap()
}

fn lengths(storage: &Storage) -> ViewStatistics {
    notes(storage).views.pop().unwrap()
}

#[test]
fn views_report_their_lag_and_errors() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Note>();
    let storage = Storage::open(configuration.unwrap()).unwrap();
    let database = storage.create_database::<Note>("notes", false).unwrap();
    for text in ["one", "three"] {
        Note(text.to_owned()).push_into(&database).unwrap();
    }
    assert_eq!(lengths(&storage).behind_documents, 2);
    database.view::<Lengths>().query().unwrap();
    assert_eq!(lengths(&storage).behind_documents, 0);
    assert_eq!(lengths(&storage).errors, 0);
    Note(String::new()).push_into(&database).unwrap();
    database.view::<Lengths>().query().unwrap_err();
    assert_eq!(lengths(&storage).behind_documents, 1);
    assert_eq!(lengths(&storage).errors, 1);
    assert_eq!(notes(&storage).commits, 3);
}

#[test]
fn dropped_messages_are_counted() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Note>();
    let configuration = configuration.unwrap().subscriber_bytes(1_000);
    let storage = Storage::open(configuration).unwrap();
    let database = storage.create_database::<Note>("notes", false).unwrap();
    let subscriber = database.create_subscriber().unwrap();
    subscriber.subscribe_to(&"topic").unwrap();
    for _ in 0..10 {
        database.publish(&"topic", &"x".repeat(400)).unwrap();
    }
    let lost = subscriber.receiver().lost();
    assert!(lost > 0);
    assert_eq!(storage.statistics().unwrap().messages_lost, lost);
}

#[test]
fn a_completed_backup_is_recorded() {
    let (folder, place) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    assert!(storage.statistics().unwrap().last_backup.is_none());
    storage
        .backup(&folder.path().join("storage-id"))
        .unwrap_err(); // This is a file.
    assert!(storage.statistics().unwrap().last_backup.is_none());
    storage.backup(&place.path().join("backup")).unwrap();
    assert!(storage.statistics().unwrap().last_backup.is_some());
}

#[test]
fn statistics_need_the_permission_to_list_databases() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    let anonymous = storage.with_effective_permissions(Permissions::default());
    let refused = anonymous.unwrap().statistics().unwrap_err();
    assert!(refused.to_string().contains("ListDatabases"), "{refused}");
}
