//! Admitted write sets, each linked to the one admitted after it.
//!
//! A plan keeps the node that was the last when it began. From there it reaches exactly the write
//! sets admitted since, however many of them are already stored; a node that no plan can reach
//! any more frees itself.
//!
//! Invariants:
//! 1. The position of a node is one more than that of the node before.
//! 2. A node is never changed once it is linked, except that its successor is set, once.
//! 3. A node has one record more than the node before unless it has no writes, and then nothing else
//!    differs either.
//! 4. What was admitted after a node that is undone is undone as well; the chain goes on elsewhere.
//! 5. The writes of a node are entered into one memtable, once, unless it is undone before.
//! 6. What a node waits for in the log is not before what the node before waits for.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use crate::catalog::Catalog;

use crate::error::Error;
use crate::ids::Progress;
use crate::memtable::Memtable;
use crate::sync::lock;
use crate::transaction::writes::Writes;

#[derive(Debug)]
pub(crate) struct Node {
    /// How many write sets were admitted up to this one, since the database was opened.
    pub(crate) position: u64,
    /// How far the database is with this one.
    pub(crate) progress: Progress,
    /// What must be durable before a reader sees this one: a number of the log.
    pub(crate) awaited: u64,
    /// The tables after this one.
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) writes: Writes,
    next: OnceLock<Arc<Node>>,
    /// Why this node was never committed and will not be.
    undone: OnceLock<Arc<Error>>,
    /// Where the writes are to be entered, until they are.
    memtable: Mutex<Option<Arc<Memtable>>>,
    is_entered: AtomicBool,
}

/// What a node is made of that the one before it does not tell.
pub(crate) struct Admitted {
    pub(crate) progress: Progress,
    pub(crate) awaited: u64,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) writes: Writes,
    pub(crate) memtable: Option<Arc<Memtable>>,
}

impl Node {
    /// Makes the node that stands for what was there when the database was opened.
    pub(crate) fn origin(position: u64, progress: Progress, catalog: Arc<Catalog>) -> Arc<Self> {
        let admitted = Admitted {
            progress,
            awaited: 0,
            catalog,
            writes: Writes::default(),
            memtable: None,
        };
        Arc::new(Self::new(position, admitted))
    }

    fn new(position: u64, admitted: Admitted) -> Self {
        Self {
            position,
            progress: admitted.progress,
            awaited: admitted.awaited,
            catalog: admitted.catalog,
            writes: admitted.writes,
            next: OnceLock::new(),
            undone: OnceLock::new(),
            is_entered: AtomicBool::new(admitted.memtable.is_none()),
            memtable: Mutex::new(admitted.memtable),
        }
    }

    /// Links a new node behind this one, which must be the last.
    pub(crate) fn extend(&self, admitted: Admitted) -> Arc<Self> {
        debug_assert!(self.awaited <= admitted.awaited, "6: awaited out of order");
        self.link(admitted)
    }

    fn link(&self, admitted: Admitted) -> Arc<Self> {
        let records = self.progress.records + u64::from(!admitted.writes.is_empty());
        debug_assert_eq!(records, admitted.progress.records, "3: a record is missing");
        let node = Arc::new(Self::new(self.position + 1, admitted));
        let linked = self.next.set(Arc::clone(&node)).is_ok();
        assert!(linked, "2: a node has two successors");
        node
    }

    /// Links a node without writes behind this one, which must be the last.
    pub(crate) fn extend_blank(&self) -> Arc<Self> {
        self.link(self.blank(self.awaited))
    }

    /// The same, from which on it is counted anew what is awaited. Everything before has to be committed.
    pub(crate) fn extend_anew(&self) -> Arc<Self> {
        self.link(self.blank(0))
    }

    fn blank(&self, awaited: u64) -> Admitted {
        Admitted {
            progress: self.progress,
            awaited,
            catalog: Arc::clone(&self.catalog),
            writes: Writes::default(),
            memtable: None,
        }
    }

    /// Enters the writes into their memtable, unless that is done. No reader sees them there
    /// before this node is published.
    pub(crate) fn enter(&self) {
        let mut memtable = lock(&self.memtable);
        let Some(memtable) = memtable.take() else {
            return;
        };
        memtable.add(&self.writes, self.position);
        self.is_entered.store(true, Ordering::Release);
    }

    pub(crate) fn is_entered(&self) -> bool {
        self.is_entered.load(Ordering::Acquire)
    }

    /// Takes the writes back from whichever of these memtables they were entered into.
    pub(crate) fn withdraw(&self, memtables: [&Memtable; 2]) {
        // The thread that was to enter them finds nothing to do.
        if lock(&self.memtable).take().is_some() {
            return;
        }
        for (table, rows) in self.writes.tables() {
            for key in rows.keys() {
                for memtable in memtables {
                    memtable.withdraw(table, key, self.position);
                }
            }
        }
    }

    pub(crate) fn next(&self) -> Option<&Arc<Self>> {
        self.next.get()
    }

    /// Why this node will never be committed, if so.
    pub(crate) fn undone(&self) -> Option<&Arc<Error>> {
        self.undone.get()
    }
}

/// Undoes every node after `committed`, up to and with `tail`. Returns the node that stands for
/// `committed` from here on.
pub(crate) fn undo(committed: &Node, tail: &Node, cause: &Arc<Error>) -> Arc<Node> {
    let mut at = committed.next();
    while let Some(node) = at {
        let _ = node.undone.set(Arc::clone(cause));
        at = node.next();
    }
    // Positions are never used twice: they are versions in memtables, and what is waited for.
    Node::origin(
        tail.position + 1,
        committed.progress,
        Arc::clone(&committed.catalog),
    )
}

/// The nodes after `from`, up to and with `to`, oldest first.
pub(crate) fn between(from: &Arc<Node>, to: &Arc<Node>) -> Vec<Arc<Node>> {
    let mut nodes = Vec::new();
    let mut at = from;
    while at.position < to.position
        && let Some(next) = at.next()
    {
        nodes.push(Arc::clone(next));
        at = next;
    }
    nodes
}

impl Drop for Node {
    /// A long chain is taken apart in a loop: one call within the other would exhaust the stack.
    fn drop(&mut self) {
        let mut next = self.next.take();
        while let Some(mut node) = next.and_then(Arc::into_inner) {
            next = node.next.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin() -> Arc<Node> {
        Node::origin(0, Progress::default(), Arc::default())
    }

    fn extended(last: &Arc<Node>) -> Arc<Node> {
        last.extend_blank()
    }

    #[test]
    fn a_long_chain_is_dropped_without_exhausting_the_stack() {
        let first = origin();
        let mut last = Arc::clone(&first);
        for _ in 0..1_000_000 {
            last = extended(&last);
        }
        let watched = Arc::downgrade(&last);
        drop(last);
        drop(first);
        assert!(watched.upgrade().is_none());
    }

    #[test]
    fn what_is_undone_is_known_to_all_who_have_seen_it() {
        let first = origin();
        let second = extended(&first);
        let third = extended(&second);
        let fourth = extended(&third);
        let cause = Arc::new(Error::Closed);
        let after = undo(&second, &fourth, &cause);
        assert!(first.undone().is_none() && second.undone().is_none());
        assert!(third.undone().is_some() && fourth.undone().is_some());
        assert_eq!((after.position, after.progress), (4, second.progress));
        assert!(after.next().is_none() && after.undone().is_none());
    }

    #[test]
    fn nodes_before_the_oldest_holder_are_freed() {
        let first = origin();
        let second = extended(&first);
        let third = extended(&second);
        let watched = Arc::downgrade(&first);
        drop(first);
        assert!(watched.upgrade().is_none());
        let reached = between(&second, &third);
        assert_eq!(reached.len(), 1);
        assert_eq!(reached[0].position, 2);
    }
}
