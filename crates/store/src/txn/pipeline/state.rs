//! The mutex-protected state of the commit pipeline: the queue of pending commits, the MVCC version that readers see,
//! and the switch to a new memtable.
//!
//! The [parent module](super) lists the invariants.

use std::sync::{Arc, Weak};

use super::recording::Recording;
use crate::error::Error;
use crate::memtable::Memtable;
use crate::mvcc::{FrozenMemtable, Version};
use crate::txn::CommitQueueEntry;

/// Up to this length, a write set may stay in memory until the next one.
const RETAINED_BYTES_MAX: usize = 4_096;

#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct State {
    pub(super) published: Arc<Version>,
    /// The last entry in the published state.
    pub(super) committed: Arc<CommitQueueEntry>,
    /// The last entry admitted.
    pub(super) tail: Arc<CommitQueueEntry>,
    /// The last result of `last_in_active`, where the next search starts.
    pub(super) inserted: Weak<CommitQueueEntry>,
    /// The memtable for the next write set.
    pub(super) writable: Arc<Memtable>,
    /// The last entry for the active memtable, while a freeze is pending.
    pub(super) freeze_point: Option<Arc<CommitQueueEntry>>,
    /// Whether a memtable was frozen and `checkpoint_due` is not set yet.
    pub(super) has_rotated: bool,
    /// The size of `writable` from which writers wait for the next step of a checkpoint.
    pub(super) paced_bytes: Option<usize>,
    /// Whether the next frozen memtable must not be spilled.
    pub(super) needs_checkpoint: bool,
    pub(super) poison: Option<Arc<Error>>,
    pub(super) stop: Option<StopReason>,
    /// Whether the file is closed because the database was not in use.
    pub(super) is_suspended: bool,
    /// The reference bit for the file cache's CLOCK eviction.
    pub(super) was_used: bool,
    /// The published commits, while a consumer asks for them.
    pub(super) recording: Option<Recording>,
}

/// The reason for an orderly stop of the pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    Closed,
    Deleted,
}

impl State {
    /// Returns the last publishable entry, and the next one if it only lacks its memtable insert.
    pub(super) fn publishable(
        &self,
        durable: u64,
    ) -> (Option<Arc<CommitQueueEntry>>, Option<Arc<CommitQueueEntry>>) {
        let mut last: Option<&Arc<CommitQueueEntry>> = None;
        let mut at = &self.committed;
        while let Some(next) = at.next()
            && next.commit_point <= durable
        {
            if !next.is_inserted() {
                return (last.cloned(), Some(Arc::clone(next)));
            }
            last = Some(next);
            at = next;
        }
        (last.cloned(), None)
    }

    /// Publishes everything up to `last`. Returns the replaced entry and version.
    pub(super) fn advance_to(
        &mut self,
        last: Arc<CommitQueueEntry>,
    ) -> (Arc<CommitQueueEntry>, Arc<Version>) {
        let mut after = Version::clone(&self.published);
        after.position = last.position;
        after.progress = last.progress;
        after.catalog = Arc::clone(&last.catalog);
        let before = std::mem::replace(&mut self.published, Arc::new(after));
        let entry = std::mem::replace(&mut self.committed, last);
        self.rotate();
        if let Some(recording) = &mut self.recording
            && !recording.push(&before, &self.published)
        {
            self.recording = None;
        }
        if self.committed.writes.bytes() > RETAINED_BYTES_MAX {
            self.release_last_writes();
        }
        (entry, before)
    }

    /// Frees the last write set by committing an empty one, if the queue is empty. Otherwise it would stay in memory
    /// until the next transaction.
    pub(super) fn release_last_writes(&mut self) {
        if self.committed.next().is_none() && !self.committed.writes.is_empty() {
            let blank = self.tail.extend_empty(self.tail.commit_point);
            self.tail = Arc::clone(&blank);
            self.committed = blank;
        }
    }

    /// Starts to freeze the active memtable, unless one is frozen or there is nothing to checkpoint. Later writes go to a new memtable.
    pub(super) fn freeze(&mut self) {
        if self.published.frozen.is_some()
            || self.freeze_point.is_some()
            || self.writable.is_empty() && self.published.spilled.is_none()
        {
            return;
        }
        self.writable = Arc::new(self.writable.successor());
        self.freeze_point = Some(Arc::clone(&self.tail));
        self.rotate();
    }

    /// Freezes the active memtable when everything that goes into it is committed.
    pub(super) fn rotate(&mut self) {
        let committed = self.committed.position;
        let Some(freeze_point) = self
            .freeze_point
            .take_if(|freeze_point| freeze_point.position <= committed)
        else {
            return;
        };
        let after = Arc::make_mut(&mut self.published);
        after.frozen = Some(FrozenMemtable {
            memtable: std::mem::replace(&mut after.active, Arc::clone(&self.writable)),
            progress: freeze_point.progress,
        });

        self.has_rotated = true;
    }

    /// Returns the last write set up to which all queued ones are in the active memtable. Amortized O(1).
    pub(super) fn last_in_active(&mut self) -> Arc<CommitQueueEntry> {
        let known = self
            .inserted
            .upgrade()
            .filter(|known| known.position > self.committed.position);
        let end = self.freeze_point.as_ref().unwrap_or(&self.tail).position;
        let mut last = known.as_ref().unwrap_or(&self.committed);
        while let Some(next) = last
            .next()
            .filter(|next| next.position <= end && next.is_inserted())
        {
            self.inserted = Arc::downgrade(next);
            last = next;
        }
        Arc::clone(last)
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.is_suspended
            || self.stop.is_some()
            || self.poison.is_some()
            || self.committed.position != self.tail.position
            || Arc::strong_count(&self.published) > 1
            || Arc::strong_count(&self.published.stored) > 1
    }

    /// Tests, in debug builds, the invariants that can be tested at any moment.
    pub(super) fn check(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        assert_eq!(
            self.published.progress, self.committed.progress,
            "1: published and committed differ"
        );
        assert!(
            self.committed.position <= self.tail.position,
            "1: committed beyond the tail"
        );
        assert!(
            self.committed.is_inserted(),
            "2: committed and not inserted"
        );
        match &self.freeze_point {
            None => assert!(
                Arc::ptr_eq(&self.writable, &self.published.active),
                "3: another memtable without a freeze point"
            ),
            Some(freeze_point) => assert!(
                self.published.frozen.is_none() && self.committed.position < freeze_point.position,
                "3: a freeze point that is not pending"
            ),
        }
    }
}
