//! The commit wait of a Raft-replicated database: it tracks leadership and the commit index, and wakes each transaction
//! once a quorum has committed it.
//!
//! It takes the WAL's role in the commit pipeline.
//!
//! Invariants:
//! 1. A write set is proposed in the order of admission, and only while this node leads.
//! 2. A proposal is rolled back only when another entry displaces it, or the database closes.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::task::Waker;
use std::time::Instant;

use bonsaidb_collections::IteratorExt;

use super::CommitQueueEntry;
use crate::environment::yield_while;
use crate::ids::{LogIndex, Progress};
use crate::raft_log::{Content, Entry, EntryId, Proposal, WriteSet};
use crate::sync::lock;

/// A callback that passes proposals to the consensus protocol. It must be quick, and not use the database.
type Propose = Box<dyn Fn(Proposal) + Send + Sync>;

#[derive(Default)]
pub(crate) struct Quorum {
    /// The commit index.
    committed: AtomicU64,
    /// The index up to which this node's proposals were abandoned.
    abandoned: AtomicU64,
    /// The number of applied write sets from other leaders.
    foreign_writes: AtomicU64,
    lead: Mutex<Leadership>,
    /// Notified on a commit, a rollback or a change of leadership.
    changed: Condvar,
    /// The tasks that await a proposal.
    waiting: Mutex<Vec<(Arc<CommitQueueEntry>, Waker)>>,
}

/// This node's leadership state.
#[derive(Default)]
struct Leadership {
    /// Whether write sets are admitted.
    is_leading: bool,
    /// Whether this node expects to become the leader.
    is_expected: bool,
    /// The term of the latest leadership.
    term: u64,
    /// The number of times that this node became the leader.
    count: u64,
    /// Whether the current leadership has made a proposal.
    has_proposed: bool,
    /// The index of the last proposal, unless it was undone.
    proposed: u64,
    propose: Option<Propose>,
}

impl Quorum {
    pub(crate) fn new(committed: LogIndex) -> Self {
        Self {
            committed: AtomicU64::new(committed.as_u64()),
            ..Self::default()
        }
    }

    pub(crate) fn committed(&self) -> u64 {
        self.committed.load(Ordering::Acquire)
    }

    pub(crate) fn on_propose(&self, propose: Propose) {
        lock(&self.lead).propose = Some(propose);
    }

    pub(crate) fn lead(&self, term: u64) {
        let mut lead = lock(&self.lead);
        lead.term = term;
        lead.count += 1;
        lead.has_proposed = false;
        lead.is_leading = true;
        drop(lead);
        self.notify();
    }

    /// Sets whether transactions should wait for this node to become the leader.
    pub(crate) fn expect_lead(&self, is_expected: bool) {
        let was_expected = std::mem::replace(&mut lock(&self.lead).is_expected, is_expected);
        if was_expected && !is_expected {
            self.notify();
        }
    }

    /// Waits until this node leads, unless another does. Returns whether it leads.
    pub(crate) fn wait_for_lead(&self, until: Instant) -> bool {
        yield_while(|| self.is_lead_expected());
        let left = until.saturating_duration_since(Instant::now());
        let (waiting, is_expected) = (lock(&self.waiting), |_: &mut _| self.is_lead_expected());
        drop(self.changed.wait_timeout_while(waiting, left, is_expected));
        self.is_leading()
    }

    pub(crate) fn follow(&self) {
        lock(&self.lead).is_leading = false;
    }

    /// Stops admission, and wakes the waiters of all proposals.
    pub(crate) fn abandon(&self) {
        let mut lead = lock(&self.lead);
        lead.is_leading = false;
        let is_new = self.abandoned.swap(lead.proposed, Ordering::AcqRel) != lead.proposed;
        drop(lead);
        if is_new {
            self.notify();
        }
    }

    /// Records that all proposals were rolled back. Other entries will reuse their indexes.
    pub(crate) fn record_rollback(&self) {
        let mut lead = lock(&self.lead);
        lead.proposed = 0;
        self.abandoned.store(0, Ordering::Release);
    }

    pub(crate) fn is_leading(&self) -> bool {
        lock(&self.lead).is_leading
    }

    #[cfg(feature = "replication")]
    pub(crate) fn leading_term(&self) -> Option<u64> {
        let lead = lock(&self.lead);
        lead.is_leading.then_some(lead.term)
    }

    /// Returns the term of the queued proposals.
    pub(crate) fn term(&self) -> u64 {
        lock(&self.lead).term
    }

    /// Proposes the replicated part of a write set. Returns false unless this node leads.
    pub(crate) fn propose(&self, progress: Progress, writes: Vec<u8>) -> bool {
        let mut lead = lock(&self.lead);
        let Some(propose) = lead.propose.as_ref().filter(|_| lead.is_leading) else {
            return false;
        };
        let id = EntryId {
            term: lead.term,
            index: progress.index,
        };
        let set = WriteSet {
            sequence: progress.sequence,
            writes: writes.into(),
        };
        let content = Content::Writes(set);
        propose(Proposal {
            entry: Entry { id, content },
            lead: lead.count,
            is_first: !lead.has_proposed,
        });
        lead.proposed = progress.index.as_u64();
        lead.has_proposed = true;
        true
    }

    /// Counts write sets from another leader.
    pub(crate) fn count_foreign_writes(&self, count: u64) {
        self.foreign_writes.fetch_add(count, Ordering::Release);
    }

    pub(crate) fn foreign_writes(&self) -> u64 {
        self.foreign_writes.load(Ordering::Acquire)
    }

    /// Advances the commit index. Waiters see it after [`notify`](Self::notify).
    pub(crate) fn commit(&self, index: LogIndex) {
        self.committed.store(index.as_u64(), Ordering::Release);
    }

    /// Wakes all waiting threads, and the tasks whose commits are ready.
    pub(crate) fn notify(&self) {
        let ready = lock(&self.waiting)
            .extract_if(.., |(entry, _)| self.is_ready(entry))
            .collect_vec();
        self.changed.notify_all();
        for (_, waker) in ready {
            waker.wake();
        }
    }

    /// Registers a task to wake when `entry` becomes ready. The caller must check readiness afterwards.
    pub(crate) fn register(&self, entry: &Arc<CommitQueueEntry>, waker: &Waker) {
        let mut waiting = lock(&self.waiting);
        if !self.is_ready(entry) {
            waiting.push((Arc::clone(entry), waker.clone()));
        }
    }

    /// Returns whether a transaction would wait for this node to become the leader.
    pub(crate) fn is_lead_expected(&self) -> bool {
        let lead = lock(&self.lead);
        lead.is_expected && !lead.is_leading
    }

    /// Returns whether `entry` is committed or rolled back.
    fn has_decided(&self, entry: &CommitQueueEntry) -> bool {
        entry.commit_point <= self.committed() || entry.rollback_cause.get().is_some()
    }

    /// Returns whether [`wait`](Self::wait) returns at once.
    pub(crate) fn is_ready(&self, entry: &CommitQueueEntry) -> bool {
        entry.commit_point <= self.abandoned.load(Ordering::Acquire) || self.has_decided(entry)
    }

    /// Waits until `entry` is committed or rolled back. Returns false if it was abandoned first.
    pub(crate) fn wait(&self, entry: &CommitQueueEntry) -> bool {
        yield_while(|| !self.is_ready(entry));
        let mut waiting = lock(&self.waiting);
        while !self.is_ready(entry) {
            let woken = self.changed.wait(waiting);
            waiting = woken.unwrap_or_else(PoisonError::into_inner);
        }
        self.has_decided(entry)
    }
}
