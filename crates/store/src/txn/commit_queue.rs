//! The commit queue: a singly linked list of validated write sets, in commit order.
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
pub(crate) struct CommitQueueEntry {
    /// The position in the queue, which is also the MVCC version of its rows.
    pub(crate) position: u64,
    /// The database's progress including this write set.
    pub(crate) progress: Progress,
    /// The WAL LSN that must be durable, or the Raft index that must be committed, before readers see this write set.
    pub(crate) commit_point: u64,
    /// The catalog after this write set.
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) writes: Writes,
    next: OnceLock<Arc<CommitQueueEntry>>,
    /// Set when the entry is rolled back.
    pub(crate) rollback_cause: OnceLock<Arc<Error>>,
    /// The target memtable, until the writes are inserted.
    memtable: Mutex<Option<Arc<Memtable>>>,
    is_inserted: AtomicBool,
}

impl CommitQueueEntry {
    /// Creates an unlinked entry without writes, such as the origin of a queue.
    pub(crate) fn new(position: u64, progress: Progress, catalog: Arc<Catalog>) -> Self {
        Self {
            position,
            progress,
            commit_point: 0,
            catalog,
            writes: Writes::default(),
            next: OnceLock::new(),
            rollback_cause: OnceLock::new(),
            memtable: Mutex::new(None),
            is_inserted: AtomicBool::new(true),
        }
    }

    /// Appends a write set for `memtable` after this entry, which must be the last.
    pub(crate) fn extend(
        &self,
        progress: Progress,
        commit_point: u64,
        catalog: Arc<Catalog>,
        writes: Writes,
        memtable: &Arc<Memtable>,
    ) -> Arc<Self> {
        debug_assert!(
            self.commit_point <= commit_point,
            "6: a commit point decreases"
        );
        debug_assert_eq!(self.progress.records + 1, progress.records, "3: a gap");
        let mut entry = Self::new(self.position + 1, progress, catalog);
        entry.writes = writes;
        entry.memtable = Mutex::new(Some(Arc::clone(memtable)));
        entry.is_inserted = AtomicBool::new(false);
        self.link(entry, commit_point)
    }

    /// Appends an entry without writes. Its commit point may be lower only if all earlier entries are committed.
    pub(crate) fn extend_empty(&self, commit_point: u64) -> Arc<Self> {
        let blank = Self::new(self.position + 1, self.progress, Arc::clone(&self.catalog));
        self.link(blank, commit_point)
    }

    fn link(&self, mut entry: Self, commit_point: u64) -> Arc<Self> {
        entry.commit_point = commit_point;
        let entry = Arc::new(entry);
        let linked = self.next.set(Arc::clone(&entry)).is_ok();
        assert!(linked, "2: an entry has two successors");
        entry
    }

    /// Inserts the writes into their memtable, once. Snapshots see them only after publication.
    pub(crate) fn insert_into_memtable(&self) {
        let mut memtable = lock(&self.memtable);
        let Some(memtable) = memtable.take() else {
            return;
        };
        memtable.add(&self.writes, self.position);
        self.is_inserted.store(true, Ordering::Release);
    }

    pub(crate) fn is_inserted(&self) -> bool {
        self.is_inserted.load(Ordering::Acquire)
    }

    /// Removes the writes from whichever memtable holds them.
    pub(crate) fn undo(&self, memtables: [&Memtable; 2]) {
        // Taking the target also cancels a pending insert.
        if lock(&self.memtable).take().is_some() {
            return;
        }
        for (table, rows) in self.writes.tables() {
            for (key, _) in rows.iter() {
                for memtable in memtables {
                    memtable.undo(table, key, self.position);
                }
            }
        }
    }

    pub(crate) fn next(&self) -> Option<&Arc<Self>> {
        self.next.get()
    }
}

/// Rolls back all entries after `committed`, through `tail`. Returns the queue's new origin.
pub(crate) fn roll_back(
    committed: &CommitQueueEntry,
    tail: &CommitQueueEntry,
    cause: &Arc<Error>,
) -> Arc<CommitQueueEntry> {
    let mut at = committed.next();
    while let Some(entry) = at {
        let _ = entry.rollback_cause.set(Arc::clone(cause));
        at = entry.next();
    }
    // Positions are never reused: memtables and waiters refer to them.
    let catalog = Arc::clone(&committed.catalog);
    Arc::new(CommitQueueEntry::new(
        tail.position + 1,
        committed.progress,
        catalog,
    ))
}

/// Returns the entries after `from`, through `to`, oldest first.
pub(crate) fn between(
    from: &Arc<CommitQueueEntry>,
    to: &Arc<CommitQueueEntry>,
) -> Vec<Arc<CommitQueueEntry>> {
    let mut entries = Vec::new();
    let mut at = from;
    while at.position < to.position
        && let Some(next) = at.next()
    {
        entries.push(Arc::clone(next));
        at = next;
    }
    entries
}

impl Drop for CommitQueueEntry {
    /// Frees the list iteratively, because recursion could overflow the stack.
    fn drop(&mut self) {
        let mut next = self.next.take();
        while let Some(mut entry) = next.and_then(Arc::into_inner) {
            next = entry.next.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin() -> Arc<CommitQueueEntry> {
        Arc::new(CommitQueueEntry::new(
            0,
            Progress::default(),
            Arc::default(),
        ))
    }

    fn extended(last: &Arc<CommitQueueEntry>) -> Arc<CommitQueueEntry> {
        last.extend_empty(0)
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
    fn a_rollback_marks_all_later_entries() {
        let first = origin();
        let second = extended(&first);
        let third = extended(&second);
        let fourth = extended(&third);
        let cause = Arc::new(Error::Closed);
        let after = roll_back(&second, &fourth, &cause);
        assert!(first.rollback_cause.get().is_none() && second.rollback_cause.get().is_none());
        assert!(third.rollback_cause.get().is_some() && fourth.rollback_cause.get().is_some());
        assert_eq!((after.position, after.progress), (4, second.progress));
        assert!(after.next().is_none() && after.rollback_cause.get().is_none());
    }

    #[test]
    fn entries_before_the_oldest_reference_are_freed() {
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
