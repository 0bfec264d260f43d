//! Tests that a view error names its view and its document.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [Lengths])]
struct Note(String);

#[derive(Clone, View, ViewSchema)]
#[view(collection = Note, key = (), value = u64, name = "lengths")]
struct Lengths;

impl CollectionMapReduce for Lengths {
    fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
        let length = note.contents.0.len() as u64;
        if length == 0 {
            return Err(Error::other("notes", "there is no text"));
        }
        note.header.emit_value(length)
    }
}

/// The same collection in a later program, which changed the view without raising its version.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [Words])]
struct LaterNote(String);

#[derive(Clone, View, ViewSchema)]
#[view(collection = LaterNote, key = (), value = Vec<String>, name = "lengths")]
struct Words;

impl CollectionMapReduce for Words {
    fn map<'doc>(&self, note: CollectionDocument<LaterNote>) -> ViewMapResult<'doc, Self> {
        let words = note.contents.0.split(' ').map(str::to_owned);
        note.header.emit_value(words.collect())
    }
}

#[test]
fn a_map_error_names_the_view_and_the_document() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Note>(StorageConfiguration::new(folder.path())).unwrap();
    Note("text".to_owned()).push_into(&db).unwrap();
    Note(String::new()).push_into(&db).unwrap();
    let error = db.view::<Lengths>().query().unwrap_err();
    assert_eq!(
        error.to_string(),
        "notes: the map function of view `private.notes.lengths`, for document 2: there is no text"
    );
}

#[test]
fn the_error_of_an_index_blames_no_map_function() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tags")]
    #[index(name, unique)]
    struct Tag {
        name: String,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Tag>(StorageConfiguration::new(folder.path())).unwrap();
    let error = db.collection::<Tag>().push_bytes(vec![7]).unwrap_err();
    let expected = "the index `private.tags.by-name`, for document 1";
    assert!(error.to_string().contains(expected), "{error}");
}

#[test]
fn values_of_a_former_type_are_indexed_again() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<Note>(configuration()).unwrap();
    Note("some text".to_owned()).push_into(&db).unwrap();
    assert_eq!(db.view::<Lengths>().query().unwrap()[0].value, 9);
    db.storage().close().unwrap();

    let db = Database::open::<LaterNote>(configuration()).unwrap();
    assert_eq!(
        db.view::<Words>().query().unwrap()[0].value,
        ["some", "text"]
    );
}
