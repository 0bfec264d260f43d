//! Tests of document versions: indexes after an upgrade, and reads after a downgrade.

use std::ops::Bound;
use std::path::Path;

use bonsaidb_core::connection::{AccessPolicy, Connection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, Qualified, ReduceResult, SerializedCollection,
    View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Defines a program with a lazy, an eager and a unique view. The programs differ only in their document type.
macro_rules! program {
    (
        $name:ident,
        $(#[$previous:meta])* { $($field:ident: $type:ty),* },
        |$note:ident| $key:expr
    ) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "notes", views = [Lazily, Eagerly, Uniquely])]
            $(#[$previous])*
            pub struct Note {
                $(pub $field: $type),*
            }

            program! { view Lazily, Lazy, |$note| $key }
            program! { view Eagerly, Eager, |$note| $key }
            program! { view Uniquely, Unique, |$note| $key }

            /// The keys of all views, which are the same, and their reduced values.
            pub fn keys(db: &Database, policy: AccessPolicy) -> Vec<String> {
                let eager = keys_of::<Eagerly>(db, policy);
                assert_eq!(keys_of::<Uniquely>(db, policy), eager);
                assert_eq!(keys_of::<Lazily>(db, policy), eager);
                eager
            }

            fn keys_of<V>(db: &Database, policy: AccessPolicy) -> Vec<String>
            where
                V: bonsaidb_core::schema::SerializedView<Key = String, Value = u64>,
            {
                let view = || db.view::<V>().with_access_policy(policy);
                let found = view().query().unwrap();
                assert_eq!(view().reduce().unwrap(), found.len() as u64);
                found.into_iter().map(|mapping| mapping.key).collect()
            }
        }
    };
    (view $view:ident, $policy:ident, |$note:ident| $key:expr) => {
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Note, key = String, value = u64)]
        #[view_schema(policy = $policy)]
        pub struct $view;

        impl CollectionMapReduce for $view {
            fn map<'doc>(&self, document: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                let $note = document.contents;
                document.header.emit_key_and_value($key, 1)
            }

            fn reduce(&self, ones: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                Ok(ones.iter().map(|one| one.value).sum())
            }
        }
    };
}

program!(first, { text: String }, |note| note.text);
program!(second, #[collection(previous = [first::Note])] { title: String }, |note| note.title);

impl From<first::Note> for second::Note {
    fn from(note: first::Note) -> Self {
        let title = note.text.to_uppercase();
        Self { title }
    }
}

fn open<C: Collection + 'static>(folder: &Path) -> Database {
    Database::open::<C>(StorageConfiguration::new(folder)).unwrap()
}

/// Notes of the first program, all views of which are up to date.
fn written(folder: &Path, texts: &[&str]) {
    let db = open::<first::Note>(folder);
    for text in texts {
        let text = (*text).to_owned();
        first::Note { text }.push_into(&db).unwrap();
    }
    assert_eq!(first::keys(&db, AccessPolicy::UpdateBefore), texts);
}

#[test]
fn views_index_converted_documents_without_a_rewrite() {
    let folder = tempfile::tempdir().unwrap();
    written(folder.path(), &["a", "b"]);
    let db = open::<second::Note>(folder.path());
    assert_eq!(second::keys(&db, AccessPolicy::UpdateBefore), ["A", "B"]);
    let title = "B".to_owned();
    let refused = second::Note { title }.push_into(&db).unwrap_err().error;
    assert!(refused.is_unique_key_error::<second::Uniquely, _>(&db));

    // No view is built twice, and the migration changes no entry.
    drop(db);
    let db = open::<second::Note>(folder.path());
    assert_eq!(second::keys(&db, AccessPolicy::NoUpdate), ["A", "B"]);
    let migrated = second::Note::migrate(&db).run().unwrap();
    assert_eq!((migrated.converted, migrated.current), (2, 0));
    assert_eq!(second::keys(&db, AccessPolicy::UpdateBefore), ["A", "B"]);
}

#[test]
fn an_older_program_reads_unchanged_documents() {
    let folder = tempfile::tempdir().unwrap();
    written(folder.path(), &["a", "b"]);
    let db = open::<second::Note>(folder.path());
    assert_eq!(second::keys(&db, AccessPolicy::UpdateBefore), ["A", "B"]);
    drop(db);
    let db = open::<first::Note>(folder.path());
    assert_eq!(first::keys(&db, AccessPolicy::UpdateBefore), ["a", "b"]);
    drop(db);

    let db = open::<second::Note>(folder.path());
    let mut note = second::Note::get(&2, &db).unwrap().unwrap();
    note.contents.title = "C".to_owned();
    note.update(&db).unwrap();
    drop(db);
    let db = open::<first::Note>(folder.path());
    assert!(first::Note::get(&1, &db).unwrap().is_some());
    let refused = first::Note::get(&2, &db).unwrap_err().to_string();
    assert!(refused.contains("version 2"), "{refused}");
    assert!(refused.contains("versions up to 1"), "{refused}");
    let migrated = first::Note::migrate(&db).run().unwrap();
    assert_eq!((migrated.current, migrated.unreadable), (1, 1));
    drop(db);
    let db = open::<second::Note>(folder.path());
    assert_eq!(second::Note::get(&2, &db).unwrap(), Some(note));
    assert_eq!(second::keys(&db, AccessPolicy::UpdateBefore), ["A", "C"]);
}

#[test]
fn untyped_readers_see_contents_and_version() {
    let folder = tempfile::tempdir().unwrap();
    written(folder.path(), &["a"]);
    let db = open::<second::Note>(folder.path());
    let title = "b".to_owned();
    second::Note { title }.push_into(&db).unwrap();
    drop(db);
    let storage = Storage::open(StorageConfiguration::new(folder.path()).read_only()).unwrap();
    let database = bonsaidb_maintenance::inspect::Inspection::new(&storage, "default").unwrap();
    let collection = &database.collections().unwrap()[0];
    assert_eq!(collection.version, 2);
    assert_eq!(collection.format.as_deref(), Some("pot"));
    let notes = CollectionName::private("notes");
    let documents = database.documents(&notes, Bound::Unbounded, 9).unwrap();
    let documents = documents
        .iter()
        .map(|document| (document.version, document.contents.json()));
    let expected = [(1, json!({ "text": "a" })), (2, json!({ "title": "b" }))];
    assert_eq!(documents.collect::<Vec<_>>(), expected);
}
