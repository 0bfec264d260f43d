//! Tests of views over documents that do not decode, and their fixtures.

mod reindexing;
mod skipping;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AccessPolicy, Connection, LowLevelConnection};
use bonsaidb_core::document::{BorrowedDocument, CollectionDocument, Document, DocumentId, Emit};
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization,
    DefaultViewSerialization, MapReduce, Name, Qualified, ReduceResult, Schematic,
    SerializedCollection, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::fault_points;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const LAZY: u8 = 0;
const EAGER: u8 = 1;
const UNIQUE: u8 = 2;
/// Added to a policy, for tests that do not count.
const UNCOUNTED: u8 = 4;

/// One collection in successive programs: with a view of the given policy, or with none.
#[derive(Debug, Serialize, Deserialize)]
struct Note<const POLICY: u8>(u64);

/// Without a view.
type Plain = Note<3>;

impl<const POLICY: u8> Collection for Note<POLICY> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("notes")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        if POLICY <= UNIQUE {
            schema.define_view(Numbers::<POLICY>)?;
        }
        Ok(())
    }
}

impl<const POLICY: u8> DefaultSerialization for Note<POLICY> {}

#[derive(Clone, Debug)]
struct Numbers<const POLICY: u8>;

impl<const POLICY: u8> View for Numbers<POLICY> {
    type Collection = Note<POLICY>;
    type Key = u64;
    type Value = u64;

    fn name(&self) -> Name {
        Name::new("numbers")
    }
}

impl<const POLICY: u8> DefaultViewSerialization for Numbers<POLICY> {}

impl<const POLICY: u8> ViewSchema for Numbers<POLICY> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn update_policy(&self) -> ViewUpdatePolicy {
        match POLICY % UNCOUNTED {
            LAZY => ViewUpdatePolicy::Lazy,
            EAGER => ViewUpdatePolicy::Eager,
            _ => ViewUpdatePolicy::Unique,
        }
    }
}

impl<const POLICY: u8> CollectionMapReduce for Numbers<POLICY> {
    fn map<'doc>(&self, note: CollectionDocument<Note<POLICY>>) -> ViewMapResult<'doc, Self> {
        if note.contents.0 == u64::MAX {
            return Err(Error::other("serialization", "injected failure"));
        }
        note.header.emit_key_and_value(note.contents.0, 1)
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

fn open<C: Collection + 'static>(folder: &TempDir) -> Database {
    Database::open::<C>(StorageConfiguration::new(folder.path())).unwrap()
}

/// Stores `bytes` under `id`, whatever they are.
fn write(db: &Database, id: u64, bytes: &[u8]) -> Result<(), Error> {
    let (id, name) = (DocumentId::from_u64(id), Plain::collection_name());
    let write = Operation::overwrite(name, id, bytes.to_vec());
    db.apply_transaction(Transaction::from(write)).map(drop)
}

/// Stores the notes 1 to `count`, with undecodable bytes at `unreadable`.
fn write_notes(db: &Database, count: u64, unreadable: u64) {
    let mut transaction = Transaction::new();
    for number in 1..=count {
        let contents = match number {
            _ if number == unreadable => b"?".to_vec(),
            _ => <Plain as SerializedCollection>::serialize(&Note(number)).unwrap(),
        };
        let id = DocumentId::from_u64(number);
        transaction.push(Operation::overwrite(Plain::collection_name(), id, contents));
    }
    db.apply_transaction(transaction).unwrap();
}

fn numbers<const POLICY: u8>(db: &Database) -> Vec<u64> {
    let mappings = db
        .view::<Numbers<POLICY>>()
        .skip_unreadable()
        .query()
        .unwrap();
    mappings.iter().map(|mapping| mapping.key).collect()
}

/// Returns the ids of the documents that views skip.
fn skipped(db: &Database) -> Vec<u64> {
    let documents = db.unreadable_documents().unwrap();
    let ids = documents
        .iter()
        .map(|document| document.id.deserialize_as::<u64>().ok());
    ids.map(Option::unwrap).collect()
}

fn text(length: usize) -> Vec<u8> {
    bonsaidb_core::serialization::to_vec(&"t".repeat(length)).unwrap()
}
