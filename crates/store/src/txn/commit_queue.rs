//! The commit queue: a singly linked list of admitted write sets, oldest first.
//!
//! A plan holds the entry that was last when it began. From there it reaches exactly the write sets to validate
//! against. Reference counting frees the entries that no plan can reach.
//!
//! Invariants:
//! 1. Positions are consecutive.
//! 2. A linked entry is immutable, except that its successor is set once.
//! 3. An entry with writes adds one WAL record. An entry without writes changes nothing.
//! 4. A rollback covers all later entries too. The queue then restarts from a new origin.
//! 5. An entry's writes are inserted into one memtable, once, unless it is rolled back first.
//! 6. Commit points never decrease.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use crate::catalog::Catalog;
use crate::error::Error;
use crate::ids::Progress;
use crate::memtable::Memtable;
use crate::sync::lock;
use crate::write_set::Writes;

#[derive(Debug)]
pub(crate) struct Node {
    /// The position in the queue, which is also the MVCC version of its rows.
    pub(crate) position: u64,
    /// The database's progress including this write set.
    pub(crate) progress: Progress,
    /// The WAL LSN that must be durable, or the Raft index that must be committed, before readers see this write set.
    pub(crate) awaited: u64,
    /// The catalog after this write set.
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) writes: Writes,
    next: OnceLock<Arc<Node>>,
    /// Set when the entry is rolled back.
    pub(crate) undone: OnceLock<Arc<Error>>,
    /// The target memtable, until the writes are inserted.
    memtable: Mutex<Option<Arc<Memtable>>>,
    is_entered: AtomicBool,
}

impl Node {
    /// Creates an unlinked entry without writes, such as the origin of a queue.
    pub(crate) fn new(position: u64, progress: Progress, catalog: Arc<Catalog>) -> Self {
        Self {
            position,
            progress,
            awaited: 0,
            catalog,
            writes: Writes::default(),
            next: OnceLock::new(),
            undone: OnceLock::new(),
            memtable: Mutex::new(None),
            is_entered: AtomicBool::new(true),
        }
    }

    /// Appends a write set for `memtable` after this entry, which must be the last.
    pub(crate) fn extend(
        &self,
        progress: Progress,
        awaited: u64,
        catalog: Arc<Catalog>,
        writes: Writes,
        memtable: &Arc<Memtable>,
    ) -> Arc<Self> {
        debug_assert!(self.awaited <= awaited, "6: a commit point decreases");
        debug_assert_eq!(self.progress.records + 1, progress.records, "3: a gap");
        let mut node = Self::new(self.position + 1, progress, catalog);
        node.writes = writes;
        node.memtable = Mutex::new(Some(Arc::clone(memtable)));
        node.is_entered = AtomicBool::new(false);
        self.link(node, awaited)
    }

    /// Appends an entry without writes. Its commit point may be lower only if all earlier entries are committed.
    pub(crate) fn extend_blank(&self, awaited: u64) -> Arc<Self> {
        let blank = Self::new(self.position + 1, self.progress, Arc::clone(&self.catalog));
        self.link(blank, awaited)
    }

    fn link(&self, mut node: Self, awaited: u64) -> Arc<Self> {
        node.awaited = awaited;
        let node = Arc::new(node);
        let linked = self.next.set(Arc::clone(&node)).is_ok();
        assert!(linked, "2: an entry has two successors");
        node
    }

    /// Inserts the writes into their memtable, once. Snapshots see them only after publication.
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

    /// Removes the writes from whichever memtable holds them.
    pub(crate) fn withdraw(&self, memtables: [&Memtable; 2]) {
        // Taking the target also cancels a pending insert.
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
}

/// Rolls back all entries after `committed`, through `tail`. Returns the queue's new origin.
pub(crate) fn undo(committed: &Node, tail: &Node, cause: &Arc<Error>) -> Arc<Node> {
    let mut at = committed.next();
    while let Some(node) = at {
        let _ = node.undone.set(Arc::clone(cause));
        at = node.next();
    }
    // Positions are never reused: memtables and waiters refer to them.
    let catalog = Arc::clone(&committed.catalog);
    Arc::new(Node::new(tail.position + 1, committed.progress, catalog))
}

/// Returns the entries after `from`, through `to`, oldest first.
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
    /// Frees the list iteratively, because recursion could overflow the stack.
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
        Arc::new(Node::new(0, Progress::default(), Arc::default()))
    }

    fn extended(last: &Arc<Node>) -> Arc<Node> {
        last.extend_blank(0)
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
        assert!(first.undone.get().is_none() && second.undone.get().is_none());
        assert!(third.undone.get().is_some() && fourth.undone.get().is_some());
        assert_eq!((after.position, after.progress), (4, second.progress));
        assert!(after.next().is_none() && after.undone.get().is_none());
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
