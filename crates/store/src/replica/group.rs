//! What stands in the pipeline of a replicated database in place of the log: its group decides on the order of write sets, and when
//! they are committed.
//!
//! Invariants:
//! 1. A write set is proposed in the order of admission, and only while this node leads.
//! 2. What is queued is undone only when it is known that the group has something else in its place, or that the database is closed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::task::Waker;
use std::time::Instant;

use super::entries::Proposal;
use super::entry::{Content, Entry, EntryId, WriteSet};
use crate::chain::Node;
use crate::ids::{LogIndex, Progress};
use crate::sync::lock;

/// Takes proposals on their way to the group. It must be quick, and not use the database.
type Propose = Box<dyn Fn(Proposal) + Send + Sync>;

#[derive(Default)]
pub(crate) struct Group {
    /// Up to this index, the group has agreed, and this node knows it.
    committed: AtomicU64,
    /// Up to this index, no thread waits for the proposals of this node any more.
    abandoned: AtomicU64,
    /// How many write sets of other nodes were applied.
    of_others: AtomicU64,
    lead: Mutex<Lead>,
    /// Told when more is committed, and when something was undone.
    changed: Condvar,
    /// The tasks that await a proposal.
    waiting: Mutex<Vec<(Arc<Node>, Waker)>>,
}

/// What this node has to say.
#[derive(Default)]
struct Lead {
    /// Whether write sets are admitted.
    is_leading: bool,
    /// Whether that may be so soon.
    is_awaited: bool,
    /// The term of what was proposed last.
    term: u64,
    /// How often this node has led.
    count: u64,
    /// Whether something was proposed since it does.
    has_proposed: bool,
    /// The index of the last proposal, unless it was undone.
    proposed: u64,
    propose: Option<Propose>,
}

impl Group {
    pub(crate) fn new(committed: LogIndex) -> Self {
        Self {
            committed: AtomicU64::new(committed.as_u64()),
            ..Self::default()
        }
    }

    pub(crate) fn committed(&self) -> u64 {
        self.committed.load(Ordering::Acquire)
    }

    pub(super) fn on_propose(&self, propose: Propose) {
        lock(&self.lead).propose = Some(propose);
    }

    pub(super) fn lead(&self, term: u64) {
        let mut lead = lock(&self.lead);
        lead.term = term;
        lead.count += 1;
        lead.has_proposed = false;
        lead.is_leading = true;
        drop(lead);
        self.tell();
    }

    /// Says whether this node may lead soon, so that transactions wait for it.
    pub(crate) fn expect_lead(&self, is_awaited: bool) {
        let was_awaited = std::mem::replace(&mut lock(&self.lead).is_awaited, is_awaited);
        if was_awaited && !is_awaited {
            self.tell();
        }
    }

    /// Waits until this node leads, unless another does. Returns whether it leads.
    pub(crate) fn wait_for_lead(&self, until: Instant) -> bool {
        let mut waiting = lock(&self.waiting);
        loop {
            let (is_leading, is_awaited) = {
                let lead = lock(&self.lead);
                (lead.is_leading, lead.is_awaited)
            };
            let left = until.saturating_duration_since(Instant::now());
            if is_leading || !is_awaited || left.is_zero() {
                return is_leading;
            }
            let told = self.changed.wait_timeout(waiting, left);
            waiting = told.unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    pub(crate) fn follow(&self) {
        lock(&self.lead).is_leading = false;
    }

    /// Admits nothing more, and ends all waits for what was proposed.
    pub(super) fn abandon(&self) {
        let mut lead = lock(&self.lead);
        lead.is_leading = false;
        let is_new = self.abandoned.swap(lead.proposed, Ordering::AcqRel) != lead.proposed;
        drop(lead);
        if is_new {
            self.tell();
        }
    }

    /// Takes note that all proposals were undone. Other entries get their indexes.
    pub(crate) fn note_undone(&self) {
        let mut lead = lock(&self.lead);
        lead.proposed = 0;
        self.abandoned.store(0, Ordering::Release);
    }

    pub(crate) fn is_leading(&self) -> bool {
        lock(&self.lead).is_leading
    }

    /// The term of what is queued.
    pub(super) fn term(&self) -> u64 {
        lock(&self.lead).term
    }

    /// Sends the replicated part of a write set on its way. Returns whether this node leads.
    pub(crate) fn propose(&self, progress: Progress, writes: Vec<u8>) -> bool {
        let mut lead = lock(&self.lead);
        if !lead.is_leading {
            return false;
        }
        let Some(propose) = &lead.propose else {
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

    /// Takes note of a write set that another node has planned.
    pub(super) fn note_other(&self) {
        self.of_others.fetch_add(1, Ordering::Release);
    }

    pub(crate) fn of_others(&self) -> u64 {
        self.of_others.load(Ordering::Acquire)
    }

    /// Takes note that the group has agreed on everything up to an index. Waiters see it after [`tell`](Self::tell).
    pub(super) fn commit(&self, index: LogIndex) {
        self.committed.store(index.as_u64(), Ordering::Release);
    }

    /// Has all who wait look again.
    pub(crate) fn tell(&self) {
        let ready: Vec<_> = lock(&self.waiting)
            .extract_if(.., |(node, _)| self.is_ready(node))
            .collect();
        self.changed.notify_all();
        for (_, waker) in ready {
            waker.wake();
        }
    }

    /// Registers a task to wake when `node` becomes ready. The caller must check readiness afterwards.
    pub(crate) fn register(&self, node: &Arc<Node>, waker: &Waker) {
        let mut waiting = lock(&self.waiting);
        if !self.is_ready(node) {
            waiting.push((Arc::clone(node), waker.clone()));
        }
    }

    /// Returns whether a transaction would wait for this node to become the leader.
    pub(crate) fn is_lead_expected(&self) -> bool {
        let lead = lock(&self.lead);
        lead.is_awaited && !lead.is_leading
    }

    /// Whether it is known what has become of a node.
    fn has_decided(&self, node: &Node) -> bool {
        node.awaited <= self.committed() || node.undone().is_some()
    }

    /// Whether [`wait`](Self::wait) returns at once.
    pub(crate) fn is_ready(&self, node: &Node) -> bool {
        node.awaited <= self.abandoned.load(Ordering::Acquire) || self.has_decided(node)
    }

    /// Waits until the group has agreed on a node, or on something else. Returns false if the node was abandoned before.
    pub(crate) fn wait(&self, node: &Node) -> bool {
        let mut waiting = lock(&self.waiting);
        while !self.is_ready(node) {
            let told = self.changed.wait(waiting);
            waiting = told.unwrap_or_else(PoisonError::into_inner);
        }
        self.has_decided(node)
    }
}
