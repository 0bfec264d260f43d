//! The replicated state machine: the interface between a database and a consensus protocol such as Raft.
//!
//! The caller runs the protocol. It appends the same entries on each node, and reports the commit index. The leader
//! admits and proposes transactions, which complete when their entries are applied. Followers apply the changed rows,
//! and run no user code.
//!
//! ```text
//! leader     transact -> admitted -> proposed -> append, sync -> committed -> apply -> acknowledged
//! follower                                       append, sync -> committed -> apply
//! ```
//!
//! Replicated tables are identical on all nodes. Applying entries logs a record with the node-local writes and the
//! applied index, so a crash leaves the state after some entry.

mod apply;
mod opening;
mod snapshot_format;
mod snapshot_receiver;
mod snapshot_sender;

use std::sync::Arc;

pub use self::apply::LocalEffects;
pub use self::snapshot_format::BlockHash;
pub use self::snapshot_receiver::SnapshotReceiver;
pub use self::snapshot_sender::{RaftSnapshot, RaftSnapshotMeta};
use crate::error::{Error, Result};
use crate::fs::OpenMode;
use crate::ids::LogIndex;
use crate::instance::Instance;
use crate::raft_log::{EntryId, Members, Proposal, RaftLog, last_entry, read_members};
use crate::registry::Registry;
use crate::txn::Quorum;

/// The consensus protocol's handle of a replicated database; see [`Store::replica`](crate::Store::replica). Other code
/// uses an ordinary [`Database`](crate::Database), which accepts transactions on the leader.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Instance>,
    raft_log: Arc<RaftLog>,
    _store: Arc<Registry>,
}

impl Replica {
    fn quorum(&self) -> &Quorum {
        let quorum = self.inner.pipeline.quorum();
        quorum.expect("a database with a Raft log has a quorum")
    }

    /// Returns this node's Raft log.
    pub fn entries(&self) -> &RaftLog {
        &self.raft_log
    }

    /// Sets the callback that receives each admitted write set, in order. It must be quick, and not use the database.
    pub fn on_propose(&self, propose: impl Fn(Proposal) + Send + Sync + 'static) {
        self.quorum().on_propose(Box::new(propose));
    }

    /// Returns the last entry that is applied.
    ///
    /// # Errors
    ///
    /// Read errors.
    pub fn applied(&self) -> Result<EntryId> {
        last_entry(&*self.inner.file.published()?)
    }

    /// Returns the index of the last entry that is applied. Unlike [`applied`](Self::applied), it reads nothing.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::DatabaseDeleted`].
    pub fn applied_index(&self) -> Result<LogIndex> {
        let pipeline = &self.inner.pipeline;
        let published = pipeline.published(false)?;
        Ok(published
            .unwrap_or_else(|| pipeline.last_published())
            .progress
            .index)
    }

    /// Returns a Raft snapshot of the applied state, for a follower that needs purged entries. The follower calls
    /// [`Store::receive`](crate::Store::receive).
    ///
    /// # Errors
    ///
    /// Read errors.
    pub fn snapshot(&self) -> Result<RaftSnapshot> {
        let published = self.inner.file.published()?;
        let last = last_entry(&published)?;
        Ok(RaftSnapshot::new(
            published,
            last,
            self.inner.files.is_encrypted(),
        ))
    }

    /// Returns the applied membership and the id of its entry.
    ///
    /// # Errors
    ///
    /// Read errors.
    pub fn members(&self) -> Result<Option<Members>> {
        read_members(&*self.inner.file.published()?)
    }

    /// Estimates the size of the database in bytes: its file and its memtables. It does not resume a suspended
    /// database.
    pub fn bytes(&self) -> u64 {
        let file = self
            .inner
            .files
            .open_data_file(OpenMode::Read)
            .ok()
            .flatten();
        let stored = file.and_then(|file| file.allocated_bytes().ok());
        stored.unwrap_or(0) + self.inner.pipeline.last_published().memtable_bytes() as u64
    }

    /// Returns whether a snapshot or a checkpoint is in use, after releasing cached snapshots.
    pub fn has_readers(&self) -> bool {
        self.inner.file.release_snapshots();
        self.inner.pipeline.has_readers() || self.inner.files.open_count() > 1
    }

    /// Returns whether transactions are admitted.
    pub fn is_leading(&self) -> bool {
        self.quorum().is_leading()
    }

    /// Returns the term in which transactions are admitted, if they are.
    pub fn leading_term(&self) -> Option<u64> {
        self.quorum().leading_term()
    }

    /// Starts to admit transactions as the leader of `term`. Returns false while an entry is unapplied, because plans
    /// must see all of them.
    pub fn lead(&self, term: u64) -> bool {
        let _admission = self.inner.pipeline.admission_lock();
        let last = self.inner.pipeline.last_index();
        let is_current =
            last == self.raft_log.last().index && last.as_u64() == self.quorum().committed();
        if is_current {
            self.quorum().lead(term);
        }
        is_current
    }

    /// Sets whether this node expects to become the leader. Transactions then wait for that, up to 3 seconds.
    pub fn expect_lead(&self, is_awaited: bool) {
        self.quorum().expect_lead(is_awaited);
    }

    /// Stops admitting transactions. Proposals stay queued until they are committed or displaced.
    pub fn follow(&self) {
        let _admission = self.inner.pipeline.admission_lock();
        self.quorum().follow();
    }

    /// Stops admitting transactions, and fails all pending ones with [`Error::Undecided`]. Their writes stay queued
    /// until they are committed or displaced.
    pub fn abandon(&self) {
        self.quorum().abandon();
    }

    /// Retries the writes that a full disk has stalled. On success all entries are durable, and more can be applied.
    ///
    /// # Errors
    ///
    /// Write errors.
    pub fn resume(&self) -> Result<()> {
        self.inner.pipeline.check_usable()?;
        self.raft_log.sync()?;
        if self.inner.pipeline.is_stalled() {
            self.inner.checkpointer.flush_frozen()?;
        }
        Ok(())
    }

    /// Checkpoints the applied state, so that a copy of the file needs no WAL. Rolls back queued writes, so the Raft group must
    /// have stopped permanently.
    ///
    /// # Errors
    ///
    /// Write errors, also when the disk is full.
    pub fn complete_file(&self) -> Result<()> {
        self.follow();
        let database = self.inner.name.clone();
        self.inner.pipeline.roll_back(
            self.quorum().committed(),
            &Arc::new(Error::Undecided { database }),
        );
        let _file_lock = self.inner.file.lock_file()?;
        self.inner.files.restore_name()?;
        self.inner.checkpointer.flush_locked()?;
        let btree = &self.inner.pipeline.last_published().stored.btree;
        btree.set_wal_time(crate::ids::WalTime::default(), false);
        btree.distrust_header();
        btree.mark_clean()
    }

    /// Purges checkpointed entries through `index`. A follower that lacks them then needs a snapshot.
    pub fn purge(&self, index: LogIndex) {
        self.raft_log
            .purge(index.min(self.inner.pipeline.stored_index()));
    }

    /// Lets the WAL drop purged entries, and applied ones that retain its oldest segments. The latter stay in memory.
    /// Also removes an obsolete partial snapshot. Call it regularly, even when idle. Costs at most one sync.
    ///
    /// # Errors
    ///
    /// Those of [`RaftLog::sync`].
    pub fn trim_log(&self) -> Result<()> {
        self.raft_log
            .discard_interrupted_snapshot(&self.inner.files, Some(self.raft_log.last()));
        let stored = self.inner.pipeline.stored_index();
        let (record, index) = self.raft_log.overdue();
        if stored < index {
            self.inner.checkpointer.request_checkpoint();
        }
        self.raft_log.release(stored, record)
    }
}
