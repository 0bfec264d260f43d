//! Tests that a long document with a damaged chunk does not stop streams, migrations, view builds or its own overwrite.

use std::fs;
use std::path::Path;

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization,
    DefaultViewSerialization, Name, Qualified, Schematic, SerializedCollection, View,
    ViewMapResult, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const COUNT: u64 = 400;
/// The ids of the damaged documents. Two are adjacent.
const DAMAGED: [u64; 4] = [42, 43, 300, COUNT];

/// A note, with an eager view, or a lazy one, or none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Note<const VIEW: u8>(String);

const NONE: u8 = 0;
const LAZY: u8 = 1;
const EAGER: u8 = 2;

impl<const VIEW: u8> Collection for Note<VIEW> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("notes")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        if VIEW != NONE {
            schema.define_view(Ids::<VIEW>)?;
        }
        Ok(())
    }
}

impl<const VIEW: u8> DefaultSerialization for Note<VIEW> {}

#[derive(Clone, Debug)]
struct Ids<const VIEW: u8>;

impl<const VIEW: u8> View for Ids<VIEW> {
    type Collection = Note<VIEW>;
    type Key = u64;
    type Value = ();

    fn name(&self) -> Name {
        Name::new("ids")
    }
}

impl<const VIEW: u8> DefaultViewSerialization for Ids<VIEW> {}

impl<const VIEW: u8> ViewSchema for Ids<VIEW> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn update_policy(&self) -> ViewUpdatePolicy {
        match VIEW {
            LAZY => ViewUpdatePolicy::Lazy,
            _ => ViewUpdatePolicy::Eager,
        }
    }
}

impl<const VIEW: u8> CollectionMapReduce for Ids<VIEW> {
    fn map<'doc>(&self, note: CollectionDocument<Note<VIEW>>) -> ViewMapResult<'doc, Self> {
        note.header.emit_key(note.header.id)
    }
}

fn open<const VIEW: u8>(folder: &TempDir) -> Database {
    Database::open::<Note<VIEW>>(StorageConfiguration::new(folder.path())).unwrap()
}

fn note<const VIEW: u8>(id: u64) -> Note<VIEW> {
    let length = if DAMAGED.contains(&id) { 75_000 } else { 350 };
    Note(format!("{0}middle of note {id:03}{0}", "n".repeat(length)))
}

/// Returns a database with damaged notes. `use_before` runs before the damage.
fn damaged_notes<const VIEW: u8>(use_before: impl FnOnce(&Database)) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<VIEW>(&folder);
    Note::push_all((1..=COUNT).map(note::<VIEW>), &db).unwrap();
    use_before(&db);
    db.storage().close().unwrap();
    for id in DAMAGED {
        damage(folder.path(), &format!("middle of note {id:03}"));
    }
    folder
}

fn damage(folder: &Path, text: &str) {
    let file = folder.join("default/data.btree");
    let mut bytes = fs::read(&file).unwrap();
    let offsets = bytes.windows(text.len());
    let offsets = offsets
        .enumerate()
        .filter(|(_, found)| *found == text.as_bytes());
    let offsets = offsets.map(|(place, _)| place).collect::<Vec<_>>();
    assert!(!offsets.is_empty());
    for place in offsets {
        bytes[place] = b'E';
    }
    fs::write(file, bytes).unwrap();
}

/// Splits results into the ids of readable documents and the ids that errors name.
fn split<T>(
    items: impl Iterator<Item = Result<T, Error>>,
    id: impl Fn(T) -> u64,
) -> (Vec<u64>, Vec<u64>) {
    let [mut whole, mut damaged] = [const { Vec::new() }; 2];
    for item in items {
        match item {
            Ok(item) => whole.push(id(item)),
            Err(error) => {
                let error = error.to_string();
                let text = error.strip_prefix("document ").unwrap();
                let (id, rest) = text.split_once(' ').unwrap();
                assert!(rest.starts_with("of `private.notes` is damaged"), "{error}");
                damaged.push(id.parse().unwrap());
            }
        }
    }
    (whole, damaged)
}

fn whole() -> Vec<u64> {
    (1..=COUNT).filter(|id| !DAMAGED.contains(id)).collect()
}

#[test]
fn a_stream_continues_after_damaged_documents() {
    let folder = damaged_notes::<NONE>(|_| ());
    let db = open::<NONE>(&folder);
    let notes = || Note::<NONE>::all(&db);
    let ids = |note: CollectionDocument<Note<NONE>>| note.header.id;
    assert_eq!(
        split(notes().stream().unwrap(), ids),
        (whole(), DAMAGED.to_vec())
    );
    let (backwards, damaged) = split(notes().descending().stream().unwrap(), ids);
    assert!(backwards.into_iter().rev().eq(whole()));
    assert!(damaged.into_iter().rev().eq(DAMAGED));
    let bytes = db.collection::<Note<NONE>>().all().stream().unwrap();
    assert_eq!(split(bytes, |_| 0).1, DAMAGED);

    // The token of a damaged document resumes after it.
    let mut first = notes().stream().unwrap();
    assert!(first.by_ref().nth(41).unwrap().is_err());
    let mut rest = notes().after(&first.token()).stream().unwrap();
    assert!(rest.next().unwrap().is_err());
    assert_eq!(rest.next().unwrap().unwrap().header.id, 44);

    // `query` returns all documents or fails.
    let error = notes().query().unwrap_err().to_string();
    assert!(error.contains("document 42 of `private.notes`"), "{error}");
    assert_eq!(Note::<NONE>::list(..42, &db).query().unwrap().len(), 41);
}

#[test]
fn a_stream_of_mappings_with_documents_continues_after_damaged_ones() {
    let folder = damaged_notes::<LAZY>(|db| {
        db.view::<Ids<LAZY>>().query().unwrap();
    });
    let db = open::<LAZY>(&folder);
    let view = || db.view::<Ids<LAZY>>();
    assert_eq!(view().query().unwrap().len() as u64, COUNT);
    let found = view().stream_with_collection_docs().unwrap();
    assert_eq!(
        split(found, |(mapping, _)| mapping.key),
        (whole(), DAMAGED.to_vec())
    );
    let found = view().stream_with_docs().unwrap();
    assert_eq!(
        split(found, |(mapping, _)| mapping.key),
        (whole(), DAMAGED.to_vec())
    );
    assert!(view().query_with_docs().is_err());
}

#[test]
fn a_migration_counts_damaged_documents_and_continues() {
    let folder = damaged_notes::<NONE>(|_| ());
    let migrated = Note::<NONE>::migrate(&open::<NONE>(&folder)).run().unwrap();
    assert_eq!(migrated.current, COUNT - 4);
    assert_eq!(migrated.unreadable, 4);
    let ids = migrated.errors.iter().map(|(id, _)| *id);
    assert!(ids.eq(DAMAGED));
}

fn a_view_over_damaged_documents<const VIEW: u8>() {
    let folder = damaged_notes::<NONE>(|_| ());
    let db = open::<VIEW>(&folder);
    let keys = || {
        let mappings = db.view::<Ids<VIEW>>().skip_unreadable().query().unwrap();
        mappings.iter().map(|one| one.key).collect::<Vec<_>>()
    };
    let left_out = || {
        let documents = db.unreadable_documents().unwrap();
        let ids = documents
            .iter()
            .map(|one| one.id.deserialize_as::<u64>().unwrap());
        ids.collect::<Vec<_>>()
    };
    assert_eq!(keys(), whole());
    assert_eq!(left_out(), DAMAGED);
    assert!(db.view::<Ids<VIEW>>().query().is_err());
    // Overwrite the damaged documents, as from a backup.
    for id in DAMAGED {
        note::<VIEW>(id).overwrite_into(&id, &db).unwrap();
    }
    assert!(left_out().is_empty());
    assert!(keys().into_iter().eq(1..=COUNT));
    for id in DAMAGED {
        let stored = Note::<VIEW>::get(&id, &db).unwrap().unwrap();
        assert_eq!(stored.contents, note(id));
    }
    db.compact().unwrap(); // Until a checkpoint, the file has the damaged pages.
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn a_view_skips_damaged_documents_until_they_are_overwritten() {
    a_view_over_damaged_documents::<LAZY>();
    a_view_over_damaged_documents::<EAGER>();
}

/// The damaged document has more chunks than its replacement.
#[test]
fn nothing_is_left_of_a_damaged_document_that_is_overwritten() {
    let folder = damaged_notes::<LAZY>(|_| ());
    let db = open::<LAZY>(&folder);
    Note::<LAZY>("short".to_owned())
        .overwrite_into(&COUNT, &db)
        .unwrap();
    let first = Note::<LAZY>::get(&COUNT, &db).unwrap().unwrap();
    first.delete(&db).unwrap();
    for id in &DAMAGED[..3] {
        note::<LAZY>(*id).overwrite_into(id, &db).unwrap();
    }
    db.compact().unwrap(); // Until a checkpoint, the file has the damaged pages.
    assert_eq!(db.verify().unwrap(), []);
    assert_eq!(
        db.view::<Ids<LAZY>>().query().unwrap().len() as u64,
        COUNT - 1
    );
}

#[test]
fn a_stream_of_mappings_with_documents_continues_after_a_damaged_page() {
    let folder = damaged_notes::<EAGER>(|_| ());
    damage(folder.path(), "middle of note 200");
    let db = open::<EAGER>(&folder);
    let found = db.view::<Ids<EAGER>>().stream_with_docs().unwrap();
    let (whole, damaged) = split(found, |(mapping, _)| mapping.key);
    assert!(damaged.contains(&200) && damaged.len() < 30, "{damaged:?}");
    assert_eq!((whole.len() + damaged.len()) as u64, COUNT);
}
