//! The read side of a backup: it takes a consistent snapshot of each database, and iterates over its documents and
//! key-value entries.

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::request::Scope;

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::connection::{self, HasSession, Page, Range, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::permissions::bonsai::{DatabaseAction, DocumentAction, KeyValueAction};
use bonsaidb_core::request::{Needs, Resource};
use bonsaidb_core::schema::{CollectionName, SchemaName, Schematic};
use bonsaidb_engine::limits::PageCapacity;
use bonsaidb_engine::write::IdCounters;
use bonsaidb_store::{self as store, Read, Snapshot};

use super::location::Container;
use super::unknown_collections::UnknownCollections;
use crate::documents::{Collection, Documents, List};
use crate::kv::{Entry, KvSnapshot};
use bonsaidb_engine::Engine;

use crate::shards::{self, Part};
use crate::{Database, Error, Result, Storage};

/// The number of snapshots that are taken together. Each keeps its file open until it is copied.
const SNAPSHOT_BATCH: usize = 64;

/// The approximate size of one read.
const PAGE_BYTES: usize = 1 << 20;

/// A database and its snapshot.
pub struct Source {
    /// Dropped before the handle: the last one closes the storage.
    kv_snapshot: KvSnapshot<Entry>,
    unknown: UnknownCollections,
    taken_at: Timestamp,
    /// The name in backups.
    name: String,
    database: Database,
}

impl Source {
    /// Returns the local databases, and the names of those on other nodes. Fails unless the handle may read all of
    /// their data.
    pub fn list(storage: &Storage) -> Result<(Vec<connection::Database>, BTreeSet<String>)> {
        let mut databases = storage
            .catalog()
            .list_parts(storage.list_databases()?, Part::name_in_backups)?;
        let elsewhere = storage.databases_elsewhere()?;
        databases
            .retain(|database| !elsewhere.contains(shards::name::catalog_name(&database.name)));
        if let Some(first) = elsewhere.first() {
            tracing::warn!(
                count = elsewhere.len(),
                first,
                "the backup lacks databases that are on other nodes"
            );
        }
        for database in &databases {
            let schematic = storage
                .registry()
                .schema_of(shards::name::catalog_name(&database.name), &database.schema)?;
            check_readable(storage, &database.name, &schematic)?;
        }
        Ok((databases, elsewhere))
    }

    /// Calls `copy` with the snapshot of each database, or its error. Skips databases that are deleted meanwhile.
    pub fn visit_all(
        storage: &Storage,
        databases: &[connection::Database],
        mut copy: impl FnMut(&connection::Database, Result<Self>) -> Result<()>,
    ) -> Result<()> {
        for databases in databases.chunks(SNAPSHOT_BATCH) {
            let opened = databases.iter().map(|database| {
                let opened = storage.open_by_name(shards::name::catalog_name(&database.name));
                (database, opened)
            });
            let opened = opened.collect::<Vec<_>>();
            // Open all first, so that the snapshots are as close in time as possible.
            let sources = opened
                .into_iter()
                .map(|(database, opened)| (database, opened.and_then(Self::take)));
            for (database, source) in sources.collect::<Vec<_>>() {
                if let Ok(source) = &source {
                    check_readable(storage, &database.name, &source.unknown.schematic)?;
                }
                if !source.as_ref().is_err_and(is_deletion) {
                    match copy(database, source) {
                        Err(error) if is_deletion(&error) => {}
                        copied => copied?,
                    }
                }
            }
        }
        Ok(())
    }

    fn take(database: Database) -> Result<Self> {
        if let Some(cluster) = database.cluster_for(Scope::Replica) {
            return Self::take(cluster.local_replica(&database)?);
        }
        let engine = &database.state;
        let kv_snapshot = engine.key_value.full_snapshot()?;
        Ok(Self {
            unknown: UnknownCollections::read(&engine.schematic, &kv_snapshot.snapshot)?,
            kv_snapshot,
            taken_at: Timestamp::now(),
            name: Part {
                number: 0,
                shards: database.shards(),
            }
            .name_in_backups(&engine.name),
            database,
        })
    }

    fn schematics(&self) -> impl Iterator<Item = &Schematic> {
        [&*self.engine().schematic, &self.unknown.schematic].into_iter()
    }

    fn collection(&self, name: &CollectionName) -> Result<&Collection> {
        self.unknown
            .find(name)
            .map_or_else(|| self.engine().collection(name), Ok)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn schema(&self) -> &SchemaName {
        &self.engine().schematic.name
    }

    pub fn engine(&self) -> &Arc<Engine> {
        &self.database.state
    }

    pub fn snapshot(&self) -> &Snapshot {
        &self.kv_snapshot.snapshot
    }

    pub fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container {
            schema: self.schema(),
            database: self.name(),
            name,
        }
    }

    pub fn key_layout(&self, collection: &CollectionName) -> Result<&KeyLayout> {
        let layout = self
            .schematics()
            .find_map(|schematic| schematic.collection_key_layout(collection));
        layout.ok_or(Error::Core(core::Error::CollectionNotFound))
    }

    /// The collections of the schema and the unknown ones, by name.
    pub fn collections(&self) -> Vec<CollectionName> {
        let collections = self.schematics().flat_map(Schematic::collections).cloned();
        let mut collections = collections.collect::<Vec<_>>();
        collections.sort_unstable();
        collections
    }

    /// Returns the pages of a collection, which report damaged documents.
    /// With `needs_ids`, it fails at a damaged page, whose document ids are unknown.
    pub fn documents(
        &self,
        collection: &CollectionName,
        needs_ids: bool,
    ) -> Result<impl Iterator<Item = Result<Page>>> {
        let (reader, collection) = (self.snapshot(), self.collection(collection)?);
        let mut list = List::new(Range::from(..), Sort::Ascending, None);
        list.fails_at_damaged_pages = needs_ids;
        let mut has_more = true;
        Ok(std::iter::from_fn(move || {
            let mut capacity = has_more.then(|| PageCapacity::of(PAGE_BYTES))?;
            let page = Documents { reader, collection }.list(&mut list, &mut capacity);
            has_more = page.is_ok() && capacity.is_full;
            Some(page)
        }))
    }

    /// Returns the id counters of the collections.
    pub fn counters(&self) -> Vec<IdCounters> {
        self.schematics()
            .flat_map(|schematic| IdCounters::read_all(schematic, self.snapshot()))
            .collect()
    }

    /// Returns a document, given the encoded name of its collection.
    pub fn document(&self, collection: &str, id: &[u8]) -> Result<Option<OwnedDocument>> {
        let Ok(collection) = collection.parse() else {
            return Ok(None);
        };
        let collection = match self.collection(&collection) {
            Err(Error::Core(core::Error::CollectionNotFound)) => return Ok(None),
            collection => collection?,
        };
        let reader = &self.kv_snapshot.snapshot;
        Documents { reader, collection }.get(&DocumentId::try_from(id)?)
    }

    /// Whether a document exists, even if it is damaged.
    pub fn has_document(&self, collection: &CollectionName, id: &DocumentId) -> bool {
        let collection = self.collection(collection);
        collection.is_ok_and(|collection| {
            let found =
                self.kv_snapshot
                    .snapshot
                    .visit_value(collection.documents, id, &mut |_| ());
            found.unwrap_or(true)
        })
    }

    /// Whether an entry with this row key exists, even if it is damaged.
    pub fn has_key(&self, row: &[u8]) -> bool {
        match self.entry(row) {
            Ok(entry) => entry.is_some_and(|entry| !entry.has_expired(self.taken_at)),
            Err(_) => true,
        }
    }

    /// Returns an entry of the key-value store, given the key of its row.
    pub fn entry(&self, row: &[u8]) -> Result<Option<Entry>> {
        self.kv_snapshot.get(row)
    }

    /// Returns the committed entry, ignoring buffered changes.
    pub fn stored_entry(&self, row: &[u8]) -> Result<Option<Entry>> {
        self.kv_snapshot.stored(row)
    }

    /// Returns the row keys that have buffered, uncommitted changes.
    pub fn dirty_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.kv_snapshot.dirty_keys()
    }

    /// Calls `copy` with the row key of each unexpired entry, and the entry or its damage.
    pub fn visit_keys(
        &self,
        mut copy: impl FnMut(&[u8], Result<Entry>) -> Result<()>,
    ) -> Result<()> {
        let start = Bound::Unbounded;
        let decode = |row: &[u8], value: &[u8]| Entry::decode(row, value).map(Some);
        self.kv_snapshot.visit(start, decode, |key, entry| {
            if !matches!(entry, Ok(entry) if entry.has_expired(self.taken_at)) {
                copy(key, entry.cloned())?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }
}

/// Fails unless the handle may read these collections of a database, and its key-value store.
fn check_readable(storage: &Storage, database: &str, schematic: &Schematic) -> Result<()> {
    let check =
        |needs: Needs<'_>| needs.check(storage.session(), shards::name::base_name(database));
    for collection in schematic.collections() {
        let action = DatabaseAction::Document(DocumentAction::List);
        check(Needs::action(action, Resource::Collection(collection)))?;
    }
    let action = DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation);
    Ok(check(Needs::action(action, Resource::KeyValue))?)
}

/// Whether a database was deleted meanwhile.
fn is_deletion(error: &Error) -> bool {
    matches!(
        error,
        Error::Core(core::Error::DatabaseNotFound(_))
            | Error::Store(store::Error::DatabaseDeleted(_))
    )
}
