//! The application of committed Raft entries to a replica.
//!
//! A leader's own proposals are queued already, and are only published. Entries of another leader are applied in
//! batches: a batch is one write set, with one WAL record and one published version. The resulting rows do not depend on
//! how the entries are batched.

use std::sync::Arc;

use super::Replica;
use crate::error::{Error, Result};
use crate::ids::{LogIndex, TableId};
use crate::raft_log::{Content, Entry};
use crate::txn::{LeasePolicy, Plan, WriteKind};
use crate::wal::for_each_write;

/// The largest batch of several entries. Applying it takes about a millisecond.
const BATCH_BYTES: usize = 128 << 10;

/// A callback that adds node-local writes to an entry from another leader. Its plan has the tables of that entry, and not yet its rows.
pub type LocalEffects<'a> = &'a dyn Fn(&mut Plan<'_>, &Entry) -> Result<()>;

impl Replica {
    /// Applies the committed entries through `up_to`. `local_effects` adds node-local rows to entries from another
    /// leader.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](crate::Database::transact) and of `local_effects`. A prefix of the entries stays applied.
    pub fn apply(&self, up_to: LogIndex, local_effects: LocalEffects<'_>) -> Result<()> {
        self.apply_through(up_to, local_effects, true)
    }

    /// Like [`apply`](Self::apply), for a thread that must not wait.
    ///
    /// # Errors
    ///
    /// Also [`Error::WouldBlock`] if the entries are large, or would wait for a checkpoint or another writer.
    pub fn try_apply(&self, up_to: LogIndex, local_effects: LocalEffects<'_>) -> Result<()> {
        self.apply_through(up_to, local_effects, false)
    }

    fn apply_through(
        &self,
        up_to: LogIndex,
        local_effects: LocalEffects<'_>,
        may_block: bool,
    ) -> Result<()> {
        let entries = self
            .raft_log
            .read(LogIndex::from(self.quorum().committed()), up_to);
        let (own, foreign) = entries.split_at(self.count_own_proposals(&entries));
        if let Some(last) = own.last() {
            self.quorum().commit(last.id.index);
        }
        let applied = self.apply_foreign(foreign, local_effects, may_block);
        // Waiters wake once, and find their writes published.
        self.inner.pipeline.publish();
        self.quorum().notify();
        self.inner.checkpointer.start_due_checkpoint();
        applied
    }

    /// Returns the number of leading entries that are this node's queued proposals. The next entry displaces the others.
    fn count_own_proposals(&self, entries: &[Entry]) -> usize {
        let (term, last) = (self.quorum().term(), self.inner.pipeline.last_index());
        let is_own = |entry: &&Entry| {
            has_write_set(entry) && entry.id.term == term && entry.id.index <= last
        };
        entries.iter().take_while(is_own).count()
    }

    /// Applies entries that another node planned.
    fn apply_foreign(
        &self,
        mut entries: &[Entry],
        local_effects: LocalEffects<'_>,
        may_block: bool,
    ) -> Result<()> {
        if entries.is_empty() {
            return Ok(());
        }
        let pipeline = &self.inner.pipeline;
        let bytes_max = BATCH_BYTES.min(pipeline.limits.freeze_bytes() / 8);
        if !may_block
            && (count_batchable(entries, bytes_max) < entries.len() || pipeline.would_block())
        {
            return Err(Error::WouldBlock);
        }
        // A transaction that is admitted meanwhile would take the index of an entry.
        self.follow();
        // Back-pressure may wait for a thread that is waiting for the earlier entries.
        self.quorum().notify();
        if pipeline.last_index().as_u64() > self.quorum().committed() {
            // The entries displace this node's proposals.
            let cause = Arc::new(Error::Displaced {
                database: self.inner.name.clone(),
            });
            pipeline.roll_back(self.quorum().committed(), &cause);
        }
        while let Some(batch @ [.., last]) =
            entries.split_off(..count_batchable(entries, bytes_max).max(1))
        {
            let kind = WriteKind::Foreign(last.id.index);
            let policy = LeasePolicy::blocking_if(may_block);
            let mut pending = self.inner.submit(kind, policy, &mut |plan| {
                batch.iter().try_for_each(|entry| {
                    plan.apply_foreign(entry, |plan| local_effects(plan, entry))
                })
            })?;
            pending.take_result()?;
            let write_sets = batch.iter().filter(|entry| has_write_set(entry)).count();
            self.quorum().count_foreign_writes(write_sets as u64);
            self.quorum().commit(last.id.index);
            pending.commit.wait()?; // It is committed, so this only publishes it.
        }
        Ok(())
    }
}

fn has_write_set(entry: &Entry) -> bool {
    matches!(entry.content, Content::Writes(_))
}

/// Returns the number of leading entries that fit into a batch. One that changes tables does not: it may drop a table that
/// the others write.
fn count_batchable(entries: &[Entry], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&Entry| {
        let Content::Writes(set) = &entry.content else {
            return true;
        };
        bytes += set.bytes();
        let mut changes_tables = false;
        bytes <= bytes_max
            && for_each_write(&set.writes, |table, _, _| {
                changes_tables |= table == TableId::CATALOG;
            })
            .is_some()
            && !changes_tables
    };
    entries.iter().take_while(fits).count()
}
