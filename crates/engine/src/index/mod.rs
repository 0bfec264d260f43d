//! The plug-in interface for types of secondary index, such as map/reduce views, and the helpers for incremental
//! indexing that they share.
//!
//! A kind implements three traits: [`IndexKind`] creates and opens tables, [`Index`] is one open index, and [`StoredIndex`] is one as a
//! snapshot shows it without the schema. The engine then builds, trims, replicates and verifies its indexes. Queries are specific to the
//! kind: the planner in [`query`](crate::query) finds their index by [`Indexes::of_type`].
//!
//! A lazy index stores an [`IndexPosition`], its *cursor*. It catches up by reading a [`Batch`], and committing the
//! batch's effects together with the next cursor. It rebuilds by [restarting](IndexPosition::restart) the cursor. Only
//! views can be eager, that is, written by transactions.

pub mod batch;
pub mod multi_get;
mod position;
pub(crate) mod single_flight;

use std::any::Any;
use std::sync::Arc;

pub use batch::{Batch, Changed, Interest, Replaced};
use bonsaidb_core::document::Header;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::{DamagedPage, Plan, Scope, Snapshot, TableId};
pub use position::IndexPosition;

use crate::Result;
use crate::context::Context;
use crate::documents::change_log::ChangePosition;
use crate::statistics::ViewStatistics;
use crate::tables::has_at_most;

/// The number of documents that may be written or indexed while an index pins a snapshot.
pub const CHANGES_MAX: u64 = 10_000;
/// Up to this many documents, an index that follows the writes takes them in one round: with neither a rebuild, nor a build on
/// another thread, which writers would outrun.
pub(crate) const ROUND_DOCUMENTS_MAX: usize = 32_768;

/// Returns whether a collection has few documents beyond the `changes` of a backlog. Their writers then wait for a build too.
pub(crate) fn fits_round(
    context: &Context,
    collection: &CollectionName,
    changes: u64,
) -> Result<bool> {
    let most = ROUND_DOCUMENTS_MAX.saturating_add(changes.try_into().unwrap_or(usize::MAX));
    let documents = context.collection(collection)?.documents;
    has_at_most(&context.store.snapshot()?, documents, most)
}

/// A function that plans the creation of the wanted tables of one scope, and the removal of the kind's others.
pub type TableUpdate = Box<dyn Fn(&mut Plan<'_>, Scope) -> Result<()>>;

/// A kind of index, such as map/reduce views.
pub trait IndexKind: Sync {
    /// Returns whether a table holds short rows of this kind, which the store should prefix-compress.
    fn packs_table(&self, _name: &str) -> bool {
        false
    }

    /// Returns whether an index of this kind reads the change log of `collection`. A log without readers is not written.
    fn follows_changes(&self, schematic: &Schematic, collection: &CollectionName) -> bool;

    /// Prepares the migration of the tables to `schematic`; `None` drops all indexes. User code runs here, and not in the plan.
    fn table_update(&self, schematic: Option<&Schematic>) -> TableUpdate;

    /// Opens the indexes of the schema. A read-only database or a replica may lack their tables.
    fn open(&self, context: &Context, snapshot: &Snapshot) -> Result<Vec<Arc<dyn Index>>>;

    /// Lists the indexes in a snapshot, by name.
    fn stored(&self, snapshot: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>>;

    /// Adds node-local rows to a log entry from another leader, which wrote to the tables `_written`.
    /// Only a kind with replicated tables needs this.
    #[cfg(feature = "replication")]
    fn apply_remote_entry(
        &self,
        _plan: &mut Plan<'_>,
        _entry: &bonsaidb_store::Entry,
        _written: &[TableId],
    ) -> Result<(), bonsaidb_store::Error> {
        Ok(())
    }
}

/// An open index. Any thread may call any method at any time.
pub trait Index: Any + Send + Sync {
    /// Returns the name, which includes the collection and is unique across kinds.
    fn name(&self) -> &ViewName;

    /// Builds or updates the index until it has every write committed before the call. Stops with an error when the storage closes.
    fn catch_up(&self, context: &Context) -> Result<()>;

    /// Returns whether a build is due that is too long for a query to wait for. The engine then starts it in the background.
    fn needs_long_build(&self, context: &Context) -> Result<bool>;

    /// Returns the first change that the change log must retain for this index. An index that is far behind may restart its cursor instead.
    fn first_change_needed(&self, context: &Context) -> Result<Option<ChangePosition>>;

    /// Returns the position that the index has reached in a snapshot, or `None` if it has no tables there.
    fn position(&self, snapshot: &Snapshot) -> Result<Option<IndexPosition>>;

    /// Counts the documents and changes after that position, up to `limit`.
    fn backlog(&self, snapshot: &Snapshot, limit: u64) -> Result<u64> {
        self.position(snapshot)?.map_or(Ok(0), |position| {
            position.documents_behind(snapshot, &self.name().collection, !self.is_eager(), limit)
        })
    }

    /// Returns the counters. There is no snapshot while the file of the database is closed.
    fn statistics(&self, snapshot: Option<&Snapshot>) -> ViewStatistics;

    /// Prepares the replacement of a damaged page: puts its own rows into it, or commits a state that needs none of them.
    /// Returns the replicated tables whose rows it has supplied.
    fn repair(&self, context: &Context, page: &mut DamagedPage) -> Result<Vec<TableId>>;

    /// Blocks until a running update has ended.
    fn wait_until_idle(&self);

    /// Returns whether transactions write the index, and so wait until it is built.
    fn is_eager(&self) -> bool {
        false
    }

    /// Returns whether catching up would free much space, because most indexed documents are deleted.
    fn is_mostly_deleted(&self, _context: &Context) -> Result<bool> {
        Ok(false)
    }

    /// Returns whether the engine catches the index up in the background, and delays writers that outrun it.
    fn follows_writes(&self) -> bool;

    /// Catches up for that purpose, with a backlog of so many `changes`. Returns false at once if the index needs a long build
    /// instead: one that is out of proportion to these changes. It also asks for other long work that way.
    fn follow(&self, context: &Context, changes: u64) -> Result<bool>;

    /// Returns whether the index reads the [rows that changes have replaced](crate::documents::replaced).
    fn reads_replaced_rows(&self) -> bool {
        false
    }

    /// Removes or merges auxiliary rows. The engine calls this periodically, and before a compaction.
    fn trim(&self, _context: &Context) -> Result<()> {
        Ok(())
    }

    /// Rewrites the index in its smallest form. The engine calls this before a compaction.
    fn compact(&self, _context: &Context) -> Result<()> {
        Ok(())
    }

    /// Counts transactions that another leader has written.
    fn count_remote_writes(&self, _count: u64) {}

    /// Returns whether this instance stays in use, instead of `_successor`, after the leader has changed the replicated tables.
    fn can_replace(&self, _successor: &dyn Index) -> bool {
        true
    }

    /// Releases the snapshots that were pinned before this [change count](Context::change_count).
    fn release_before(&self, _change_count: u64) {}

    /// Frees what it can derive again. The file of the database is about to close.
    fn release_memory(&self) {}

    /// Releases all pinned snapshots, and pins no more.
    fn close(&self) {}
}

/// An index as a snapshot shows it, for tools that may lack the schema.
pub trait StoredIndex {
    /// Returns the name.
    fn name(&self) -> &ViewName;

    /// Returns the approximate size of all its tables, in bytes.
    fn bytes(&self, snapshot: &Snapshot) -> Result<u64>;

    /// Counts the documents and changes that are not indexed yet, up to `limit`.
    fn documents_behind(&self, snapshot: &Snapshot, limit: u64) -> Result<u64>;

    /// Returns the documents that could not be indexed and have not changed since, each with the reason.
    fn skipped(&self, _snapshot: &Snapshot) -> Result<Vec<(Header, String)>> {
        Ok(Vec::new())
    }

    /// Compares the index with its documents, and appends a sentence for each problem. `progress` receives numbers of rows read.
    fn verify(
        &self,
        snapshot: &Snapshot,
        schematic: Option<&Schematic>,
        progress: &mut dyn FnMut(u64),
        problems: &mut Vec<String>,
    ) -> Result<()>;
}

/// The open indexes of a database, of all kinds.
#[derive(Clone)]
pub struct Indexes(Arc<[Arc<dyn Index>]>);

impl Indexes {
    /// Opens all indexes. Those of `previous` stay in use where they can, so that each index keeps a single writer; the rest are closed.
    pub fn open(
        kinds: &[&dyn IndexKind],
        context: &Context,
        snapshot: &Snapshot,
        previous: Option<&Self>,
    ) -> Result<Self> {
        let mut indexes = Vec::new();
        for kind in kinds {
            indexes.extend(kind.open(context, snapshot)?);
        }
        for previous in previous.into_iter().flat_map(Self::iter) {
            match indexes
                .iter_mut()
                .find(|index| index.name() == previous.name())
            {
                Some(index) if previous.can_replace(&**index) => *index = Arc::clone(previous),
                _ => previous.close(),
            }
        }
        Ok(Self(indexes.into()))
    }

    /// Returns all indexes.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn Index>> {
        self.0.iter()
    }

    /// Returns the indexes of one kind.
    pub fn of_type<T: Index>(&self) -> impl Iterator<Item = Arc<T>> {
        self.iter()
            .filter_map(|index| Arc::downcast(Arc::clone(index) as _).ok())
    }

    /// Releases the snapshots that were pinned before this [change count](Context::change_count).
    pub fn release_before(&self, change_count: u64) {
        self.iter()
            .for_each(|index| index.release_before(change_count));
    }

    /// Blocks until all running updates have ended. The caller has stopped the jobs, so that no new one proceeds.
    pub fn wait_until_idle(&self) {
        self.iter().for_each(|index| index.wait_until_idle());
    }

    /// Releases all pinned snapshots permanently.
    pub fn close(&self) {
        self.iter().for_each(|index| index.close());
    }
}
