//! The interface through which a backup reads one snapshot of a database, on this machine or on another cluster node.
//!
//! Each call may be a network request, so lookups come in batches and scans are streams.

#![allow(missing_docs, clippy::missing_errors_doc)] // internal

use std::collections::BTreeMap;

use bonsaidb_core::internal::request::change::Change;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, SchemaName};
use bonsaidb_engine::catalog::step_records::StepRecords;
use bonsaidb_engine::changes::gaps::Gap;
use bonsaidb_engine::kv::Entry;
use bonsaidb_engine::write::IdCounters;
use serde::{Deserialize, Serialize};

use crate::Result;

/// The metadata of a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(clippy::struct_excessive_bools)] // independent facts
pub struct SnapshotInfo {
    /// The name in backups.
    pub name: String,
    pub schema: SchemaName,
    /// The layout of each collection's ids, including the stored collections that the schema lacks.
    pub collections: BTreeMap<CollectionName, KeyLayout>,
    pub counters: Vec<IdCounters>,
    /// The recorded types by encoded collection name, as JSON.
    pub types: String,
    pub steps: StepRecords,
    pub cascades: Vec<bonsaidb_engine::cascades::Target>,
    /// The epoch, which distinguishes the database from others that had its name.
    pub epoch: u64,
    /// The last included transaction.
    pub transaction: u64,
    pub is_encrypted: bool,
    pub has_history: bool,
    /// The gaps before the transactions of that history.
    pub gaps: Vec<Gap>,
    /// Whether it has no documents, entries or id counters.
    pub is_unused: bool,
    /// Whether it may lack acknowledged writes, because no quorum has confirmed it.
    pub is_stale: bool,
    /// The cluster node that has this replica.
    pub node: Option<u64>,
    /// The token of the fence, if a restore has stopped its writes.
    #[cfg(feature = "replication")]
    pub fence: Option<u64>,
}

/// The number of items that a backup could not read in the replicas of one database, by node.
pub type DamageCounts = BTreeMap<u64, u64>;

/// The state of a document or an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Presence {
    Absent,
    Intact,
    Damaged,
}

/// A callback for the rows of a scan: a key, and its value or the damage.
pub type Visitor<'a, T> = &'a mut dyn FnMut(&[u8], Result<T>) -> Result<()>;

/// A snapshot. Expired key-value entries are absent. A remote one fails as unavailable when its node is lost.
pub trait SnapshotReader: Send + Sync {
    fn info(&self) -> &SnapshotInfo;

    /// Visits the pages of a collection, which report damaged documents. A damaged page counts as one.
    fn visit_documents(
        &self,
        collection: &CollectionName,
        visit: &mut dyn FnMut(Page) -> Result<()>,
    ) -> Result<()>;

    /// Visits the key-value entries, by their row keys.
    fn visit_keys(&self, visit: Visitor<'_, Entry>) -> Result<()>;

    /// Visits the values of changeset keys, in the encoding of incremental backups.
    fn visit_values(&self, keys: &[Vec<u8>], visit: Visitor<'_, Option<Vec<u8>>>) -> Result<()>;

    /// Returns the state of each changeset key.
    fn presence(&self, keys: &[Vec<u8>]) -> Result<Vec<Presence>>;

    /// Visits the before-images of each transaction in the history.
    fn visit_history(
        &self,
        visit: &mut dyn FnMut(u64, Result<Vec<u8>>) -> Result<()>,
    ) -> Result<()>;

    /// Returns a page of the transaction log.
    fn transactions_after(&self, id: u64) -> Result<Change>;

    /// Returns the marks that a repository of incremental backups has left in this replica.
    fn marks(&self, repository: &str) -> Result<Vec<u8>>;

    /// Replaces those marks, durably.
    fn write_marks(&self, repository: &str, marks: &[u8]) -> Result<()>;
}
