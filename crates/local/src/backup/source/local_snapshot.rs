//! The snapshot of a database in this process, as a backup reads it.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bonsaidb_core as core;
use bonsaidb_core::Error::{CollectionNotFound, CollectionRenamed};
use bonsaidb_core::connection::{Range, Sort};
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::change::Change;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::limits::LIST_TRANSACTIONS_MAX_RESULTS;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_engine::catalog::step_records::StepRecords;
use bonsaidb_engine::changes::history;
use bonsaidb_engine::documents::packed;
use bonsaidb_engine::limits::PageCapacity;
use bonsaidb_engine::tables::{META_TABLE, has_rows, replicated_table, stored_collections};
use bonsaidb_engine::write::IdCounters;
use bonsaidb_engine::{cascades, usage};
use bonsaidb_store::{Read, Scope, Snapshot};

use super::unknown_collections::UnknownCollections;
use crate::changeset::{KEYS, split_key};
use crate::documents::{Collection, Documents, List, TypeRows};
use crate::kv::{Entry, KEYS_TABLE, KvSnapshot};
use crate::shards::Part;
use crate::snapshot_reader::{Presence, SnapshotInfo, SnapshotReader, Visitor};
use crate::{Database, Error, Result, varint};

/// The approximate size of one read.
const PAGE_BYTES: usize = 1 << 20;
/// Maps the id of a repository of incremental backups to its marks.
const MARKS_TABLE: &str = "backups";

/// A database and its snapshot.
pub struct LocalSnapshot {
    /// Dropped before the handle: the last one closes the storage.
    pub(super) kv: KvSnapshot<Entry>,
    unknown: UnknownCollections,
    taken_at: Timestamp,
    has_payers: bool,
    /// The metadata.
    pub info: SnapshotInfo,
    pub(super) database: Database,
}

impl LocalSnapshot {
    /// Takes a snapshot of the handle's own files, without routing.
    ///
    /// # Errors
    ///
    /// Fails if the database is closed, or its metadata cannot be read.
    pub fn take(database: Database) -> Result<Self> {
        let engine = &database.state;
        let kv = engine.key_value.full_snapshot()?;
        let snapshot = &kv.snapshot;
        let unknown = UnknownCollections::read(&engine.schematic, snapshot)?;
        let schematics = [&*engine.schematic, &unknown.schematic];
        let collections = schematics.iter().flat_map(|schematic| {
            schematic.collections().filter_map(|name| {
                Some((
                    name.clone(),
                    schematic.collection(name).ok()?.layout.clone(),
                ))
            })
        });
        let mut counters = Vec::new();
        for schematic in schematics {
            counters.extend(IdCounters::read_all(schematic, snapshot)?);
        }
        let is_unused = counters.is_empty()
            && kv.dirty_keys().next().is_none()
            && stored_collections(snapshot)
                .map(|(_, table)| table)
                .chain(snapshot.find_table(KEYS_TABLE, Scope::Replicated))
                .all(|table| matches!(has_rows(snapshot, table), Ok(false)));
        let (number, shards) = (0, database.shards());
        let info = SnapshotInfo {
            name: Part { number, shards }.name_in_backups(&engine.name),
            schema: engine.schematic.name.clone(),
            collections: collections.collect(),
            counters,
            types: recorded_types(snapshot)?,
            steps: StepRecords::read_for(snapshot, &engine.schematic)?,
            cascades: match cascades::read(snapshot, None, usize::MAX) {
                Err(error) if error.is_damaged_data() => Vec::new(),
                read => read?,
            },
            epoch: engine.transaction_log.epoch,
            transaction: snapshot.sequence().as_u64(),
            is_encrypted: engine.store.is_encrypted(),
            has_history: engine.transaction_log.history.is_some(),
            gaps: history::gaps(snapshot)?,
            is_unused,
            is_stale: false,
            node: None,
            #[cfg(feature = "replication")]
            fence: bonsaidb_engine::write::Fence::token(snapshot),
        };
        Ok(Self {
            has_payers: usage::has_payers(snapshot),
            kv,
            unknown,
            taken_at: Timestamp::now(),
            info,
            database,
        })
    }

    fn collection(&self, name: &CollectionName) -> Result<&Collection> {
        self.unknown
            .find(name)
            .map_or_else(|| self.database.state.stored_collection(name), Ok)
    }

    fn value(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let Some((container, id)) = split_key(key) else {
            return Ok(None);
        };
        if container == KEYS {
            let entry = self
                .kv
                .get(id)?
                .filter(|entry| !entry.has_expired(self.taken_at));
            return Ok(entry.map(|entry| entry.encode(None)));
        }
        let collection = match container.parse().map(|name| self.collection(&name)) {
            Err(_) | Ok(Err(Error::Core(CollectionNotFound | CollectionRenamed(..)))) => {
                return Ok(None);
            }
            Ok(collection) => collection?,
        };
        let reader = &self.kv.snapshot;
        let mut document = Documents { reader, collection }.get(&DocumentId::try_from(id)?)?;
        self.add_payers(collection, document.as_mut_slice())?;
        Ok(document.as_ref().map(document_value))
    }

    fn add_payers(&self, collection: &Collection, documents: &mut [OwnedDocument]) -> Result<()> {
        for OwnedDocument { header, contents } in documents {
            let mut payer = None;
            if self.has_payers {
                self.kv
                    .snapshot
                    .visit_value(collection.documents, &header.id, &mut |row| {
                        payer = packed::payer(row);
                    })?;
            }
            usage::prepend_payer(payer, &mut contents.0);
        }
        Ok(())
    }
}

impl SnapshotReader for LocalSnapshot {
    fn info(&self) -> &SnapshotInfo {
        &self.info
    }

    fn visit_documents(
        &self,
        collection: &CollectionName,
        visit: &mut dyn FnMut(Page) -> Result<()>,
    ) -> Result<()> {
        let (reader, collection) = (&self.kv.snapshot, self.collection(collection)?);
        let mut list = List::new(Range::from(..), Sort::Ascending, None);
        loop {
            let mut capacity = PageCapacity::of(PAGE_BYTES);
            let mut page = Documents { reader, collection }.list(&mut list, &mut capacity)?;
            self.add_payers(collection, &mut page.documents)?;
            visit(page)?;
            if !capacity.is_full {
                return Ok(());
            }
        }
    }

    fn visit_keys(&self, visit: Visitor<'_, Entry>) -> Result<()> {
        let decode = |row: &[u8], value: &[u8]| Entry::decode(row, value).map(Some);
        self.kv.visit(Bound::Unbounded, decode, |key, entry| {
            if !matches!(entry, Ok(entry) if entry.has_expired(self.taken_at)) {
                visit(key, entry.cloned())?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }

    fn visit_values(&self, keys: &[Vec<u8>], visit: Visitor<'_, Option<Vec<u8>>>) -> Result<()> {
        keys.iter().try_for_each(|key| visit(key, self.value(key)))
    }

    fn presence(&self, keys: &[Vec<u8>]) -> Result<Vec<Presence>> {
        let states = keys.iter().map(|key| match self.value(key) {
            Ok(None) => Presence::Absent,
            Ok(Some(_)) => Presence::Intact,
            Err(_) => Presence::Damaged,
        });
        Ok(states.collect())
    }

    fn visit_history(
        &self,
        visit: &mut dyn FnMut(u64, Result<Vec<u8>>) -> Result<()>,
    ) -> Result<()> {
        let table = self.database.state.transaction_log.history;
        table.map_or(Ok(()), |table| {
            history::visit(&self.kv.snapshot, table, visit)
        })
    }

    fn transactions_after(&self, id: u64) -> Result<Change> {
        let log = &self.database.state.transaction_log;
        log.after(&self.kv.snapshot, id, None, LIST_TRANSACTIONS_MAX_RESULTS)
    }

    fn marks(&self, repository: &str) -> Result<Vec<u8>> {
        read_marks(&self.kv.snapshot, repository)
    }

    fn write_marks(&self, repository: &str, marks: &[u8]) -> Result<()> {
        let store = &self.database.state.store;
        store.derive(|plan| {
            plan.use_reserve(); // Without the mark, the next backup could not carry damaged data forward.
            let table = plan.table(MARKS_TABLE, Scope::Node)?;
            plan.put(table, repository.as_bytes().to_vec(), marks.to_vec());
            Ok::<_, Error>(())
        })?;
        Ok(store.flush()?)
    }
}

/// Returns the value of [`SnapshotInfo::types`].
fn recorded_types(snapshot: &Snapshot) -> Result<String> {
    let (meta, mut types) = (replicated_table(snapshot, META_TABLE), BTreeMap::new());
    for (name, _) in stored_collections(snapshot) {
        types.insert(name.encoded(), TypeRows::new(meta, &name).read(snapshot)?);
    }
    Ok(serde_json::to_string(&types).map_err(core::Error::internal)?)
}

/// Returns the marks of a repository. Damaged ones count as none.
pub fn read_marks(snapshot: &Snapshot, repository: &str) -> Result<Vec<u8>> {
    let Some(table) = snapshot.find_table(MARKS_TABLE, Scope::Node) else {
        return Ok(Vec::new());
    };
    match snapshot
        .get(table, repository.as_bytes())
        .map_err(Error::from)
    {
        Err(error) if error.is_damaged_data() => Ok(Vec::new()),
        marks => Ok(marks?.unwrap_or_default()),
    }
}

/// Returns the value of a document in a backup: its revision number as a varint, and its contents.
pub fn document_value(document: &OwnedDocument) -> Vec<u8> {
    let mut value = Vec::with_capacity(5 + document.contents.len());
    varint::push(document.header.revision.id.into(), &mut value);
    value.extend_from_slice(&document.contents);
    value
}
