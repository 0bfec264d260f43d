//! Tests of document compression: it follows the configuration, and data stays readable after that changes.
#![cfg(feature = "compression")]

use std::fs;
use std::path::Path;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::keyvalue::{KeyValue, Value};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, Compression, StorageConfiguration};
use serde::{Deserialize, Serialize};

const SENTENCE: &str = "Rain fell on the harbour all night, and the boats stayed where they were. ";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "note", primary_key = u32, views = [ByTitle, ByTitleAtOnce, ByTitleOnce])]
struct Note {
    title: String,
    text: String,
}

macro_rules! with_text {
    ($view:ident, $name:literal, $policy:ident) => {
        /// Has the texts as its values.
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Note, key = String, value = String, name = $name)]
        #[view_schema(policy = $policy)]
        struct $view;

        impl CollectionMapReduce for $view {
            fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                let Note { title, text } = note.contents;
                note.header.emit_key_and_value(title, text)
            }

            /// The longest text.
            fn reduce(&self, texts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                let longest = texts.iter().max_by_key(|text| text.value.len());
                Ok(longest.map(|text| text.value.clone()).unwrap_or_default())
            }
        }
    };
}

with_text!(ByTitle, "by-title", Lazy);
with_text!(ByTitleAtOnce, "by-title-at-once", Eager);
with_text!(ByTitleOnce, "by-title-once", Unique);

/// Returns a note whose text ranges from empty to several chunks.
fn note(id: u32) -> Note {
    Note {
        title: format!("note {id}"),
        text: SENTENCE.repeat([0, 1, 2, 30, 1_000, 3_000][id as usize % 6]),
    }
}

fn add(database: &Database, ids: std::ops::Range<u32>) {
    for id in ids {
        assert!(Note::insert(&id, note(id), database).is_ok());
        let key = format!("key {id}");
        let value = note(id).text.into_bytes();
        database.set_binary_key(&key, &value).execute().unwrap();
    }
    database.compact_key_value_store().unwrap();
}

fn check(database: &Database, count: u32) {
    for id in 0..count {
        let found = Note::get(&id, database).unwrap().unwrap();
        assert!(found.contents == note(id), "{id}");
        let value = database.get_key(format!("key {id}")).query().unwrap();
        assert!(
            value == Some(Value::from(note(id).text.into_bytes())),
            "{id}"
        );
    }
    let texts = (0..count).map(|id| (note(id).title, note(id).text));
    let mut texts = texts.collect::<Vec<_>>();
    texts.sort();
    let longest = texts.iter().map(|(_, text)| text.len()).max().unwrap_or(0);
    macro_rules! check {
        ($view:ty) => {
            let found = database.view::<$view>().query().unwrap().into_iter();
            assert!(found.map(|one| (one.key, one.value)).eq(texts.clone()));
            assert_eq!(database.view::<$view>().reduce().unwrap().len(), longest);
        };
    }
    check!(ByTitle);
    check!(ByTitleAtOnce);
    check!(ByTitleOnce);
    assert_eq!(database.verify().unwrap(), []);
}

/// How often the sentence is in the files of a folder.
fn sentences(folder: &Path) -> usize {
    let entries = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let count = entries.map(|path| {
        if path.is_dir() {
            return sentences(&path);
        }
        let bytes = fs::read(path).unwrap();
        let starts = bytes.windows(SENTENCE.len());
        starts.filter(|bytes| *bytes == SENTENCE.as_bytes()).count()
    });
    count.sum()
}

#[test]
fn compressed_data_is_readable_under_any_later_configuration() {
    let folder = tempfile::tempdir().unwrap();
    let plain = || StorageConfiguration::new(folder.path());
    let compressed = || plain().default_compression(Compression::Lz4);
    let mut count = 0;
    for configuration in [compressed(), plain(), compressed(), plain().read_only()] {
        let is_read_only = configuration.read_only;
        let database = Database::open::<Note>(configuration).unwrap();
        check(&database, count);
        if !is_read_only {
            add(&database, count..count + 6);
            count += 6;
            check(&database, count);
            database.compact().unwrap();
        }
        drop(database);
        if count == 6 {
            // Most compressed texts contain only their first sentence literally.
            let stored = sentences(folder.path());
            assert!((1..100).contains(&stored), "{stored} sentences");
        }
    }
}

#[test]
fn documents_and_entries_are_replaced_and_deleted_under_another_configuration() {
    let folder = tempfile::tempdir().unwrap();
    let plain = || StorageConfiguration::new(folder.path());
    let compressed = || plain().default_compression(Compression::Lz4);
    let database = Database::open::<Note>(compressed()).unwrap();
    add(&database, 0..12);
    drop(database);
    let database = Database::open::<Note>(plain()).unwrap();
    for id in 0..12 {
        let mut found = Note::get(&id, &database).unwrap().unwrap();
        let before = found.header.revision;
        // The same contents change nothing, however they are stored.
        found.update(&database).unwrap();
        assert_eq!(found.header.revision, before);
        if id < 6 {
            found.contents.text = note(id + 1).text;
            found.update(&database).unwrap();
            found.contents.text = note(id).text;
            found.update(&database).unwrap();
        } else {
            found.delete(&database).unwrap();
            database.delete_key(format!("key {id}")).unwrap();
        }
    }
    check(&database, 6);
    drop(database);
    check(&Database::open::<Note>(compressed()).unwrap(), 6);
}
