//! The group-commit queue: unsynced WAL records and their waiters.
//!
//! ```text
//!            durable        taken        enqueued
//! --- durable --|--- group ---|--- queued ---|
//! ```
//!
//! Invariants:
//! 1. `durable` ≤ `taken` ≤ `enqueued`. The queue holds the records after `taken`, in order, except those of stopped
//!    streams. While no group is being written, `durable` = `taken`.
//! 2. The records of a stream are queued with consecutive numbers.
//! 3. A waiter wakes when its group is durable or has failed. While any thread waits, a leader is writing or was woken.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, OnceLock};

use bonsaidb_collections::IteratorExt;

use super::record::EncodedRecord;
use crate::error::Error;
use crate::ids::StreamId;

/// A one-shot event that wakes the threads which wait for it.
pub(super) type Waiter = OnceLock<()>;

#[derive(Default)]
pub(super) struct Queue {
    records: VecDeque<QueuedRecord>,
    /// The total size of the queued records.
    bytes: usize,
    /// The last LSN assigned.
    pub(super) enqueued: u64,
    /// The LSN up to which leaders have taken records.
    pub(super) taken: u64,
    /// The LSN up to which records are durable or rejected.
    pub(super) durable: u64,
    /// Whether a leader is writing the group that was taken.
    is_writing: bool,
    /// The waiters of the group being written.
    current_waiters: Vec<Arc<Waiter>>,
    /// The first waiter of a queued record. It leads the next group.
    next_leader: Option<Arc<Waiter>>,
    /// All other waiters of queued records. They share one wake-up.
    followers: Option<Arc<Waiter>>,
    /// Streams that may not enqueue until their database has rolled back its rejected records.
    stopped: HashMap<StreamId, Arc<Error>>,
    /// The number of rejected groups, and the cause of the last rejection.
    pub(super) rejected: (u64, Option<Arc<Error>>),
    pub(super) failure: Option<Arc<Error>>,
}

/// One encoded write set in the queue.
pub(super) struct QueuedRecord {
    pub(super) lsn: u64,
    pub(super) stream: StreamId,
    /// The number of the record within its stream.
    pub(super) record: u64,
    pub(super) content: EncodedRecord,
    /// Whether it stays invisible until it is durable. Other records may already have been read.
    pub(super) is_awaited: bool,
}

impl Queue {
    /// Returns the error that stopped a stream, if any.
    pub(super) fn stopped(&self, stream: StreamId) -> Option<&Arc<Error>> {
        self.stopped.get(&stream)
    }

    /// Enqueues a record. Returns its LSN if the caller must wait for it: it needs a sync, or the queue has reached
    /// `unwritten_max` bytes.
    pub(super) fn enqueue(
        &mut self,
        stream: StreamId,
        record: u64,
        content: EncodedRecord,
        is_synced: bool,
        unwritten_max: usize,
    ) -> Option<u64> {
        self.enqueued += 1;
        self.bytes += content.len();
        let is_awaited = is_synced || self.bytes >= unwritten_max;
        self.records.push_back(QueuedRecord {
            lsn: self.enqueued,
            stream,
            record,
            content,
            is_awaited,
        });
        self.check();
        is_awaited.then_some(self.enqueued)
    }

    /// Returns whether a group can be taken.
    pub(super) fn may_write(&self) -> bool {
        !self.is_writing && self.failure.is_none() && !self.records.is_empty()
    }

    /// Takes the next group for the caller to write. It exceeds `bytes_max` only to include one awaited record, so that
    /// a rejection always reaches a waiter.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<QueuedRecord> {
        debug_assert!(self.may_write(), "3: two threads write");
        self.is_writing = true;
        // Waiters whose records do not fit into this group wait again after they wake.
        self.current_waiters.extend(self.next_leader.take());
        self.current_waiters.extend(self.followers.take());
        let mut group: Vec<QueuedRecord> = Vec::new();
        let (mut bytes, mut is_awaited) = (0, false);
        while let Some(queued) = self.records.front() {
            bytes += queued.content.len();
            if is_awaited && bytes > bytes_max {
                break;
            }
            is_awaited |= queued.is_awaited;
            self.taken = queued.lsn;
            self.bytes -= queued.content.len();
            group.extend(self.records.pop_front());
        }
        if self.records.is_empty() {
            self.taken = self.enqueued;
        }
        self.check();
        group
    }

    /// Marks the group as durable, and returns its waiters.
    pub(super) fn synced(&mut self) -> Vec<Arc<Waiter>> {
        self.is_writing = false;
        self.durable = self.taken;
        self.check();
        std::mem::take(&mut self.current_waiters)
    }

    /// Takes the waiter that should lead the next group, if any.
    pub(super) fn next_leader(&mut self) -> Option<Arc<Waiter>> {
        self.next_leader.take_if(|_| !self.is_writing)
    }

    /// Poisons the queue, and returns all waiters.
    pub(super) fn failed(&mut self, cause: &Arc<Error>) -> Vec<Arc<Waiter>> {
        self.failure.get_or_insert_with(|| Arc::clone(cause));
        self.is_writing = false;
        self.take_waiters()
    }

    /// Refuses new records. Returns whether the queue was already poisoned or closed.
    pub(super) fn close(&mut self) -> bool {
        let has_failed = self.failure.is_some();
        self.failure.get_or_insert_with(|| Arc::new(Error::Closed));
        has_failed
    }

    /// Starts to reject a group after a transient failure. Drops its awaited records and all later ones of the same streams, and
    /// puts the others back at the front. Returns the affected streams.
    pub(super) fn reject(&mut self, group: Vec<QueuedRecord>, cause: &Arc<Error>) -> Vec<StreamId> {
        let mut streams = HashSet::new();
        let rest = std::mem::take(&mut self.records);
        self.bytes = 0;
        for queued in group {
            if queued.is_awaited {
                streams.insert(queued.stream);
            }
            self.requeue(queued, &streams);
        }
        self.taken = self.durable;
        for queued in rest {
            self.requeue(queued, &streams);
        }
        for stream in &streams {
            self.stopped.insert(*stream, Arc::clone(cause));
        }
        self.rejected = (self.rejected.0 + 1, Some(Arc::clone(cause)));
        self.check();
        streams.into_iter().collect_vec()
    }

    fn requeue(&mut self, queued: QueuedRecord, rejected: &HashSet<StreamId>) {
        if !rejected.contains(&queued.stream) {
            self.bytes += queued.content.len();
            self.records.push_back(queued);
        }
    }

    /// Completes a rejection after the rollbacks, and returns all waiters.
    pub(super) fn finish_rejection(&mut self) -> Vec<Arc<Waiter>> {
        self.is_writing = false;
        let kept = self.records.front().map(|queued| queued.lsn - 1);
        self.taken = kept.unwrap_or(self.enqueued);
        self.durable = self.taken;
        self.check();
        self.take_waiters()
    }

    /// Lets a stopped stream enqueue again.
    pub(super) fn resume(&mut self, stream: StreamId) {
        self.stopped.remove(&stream);
    }

    /// Registers a waiter for an LSN.
    pub(super) fn register_waiter(&mut self, lsn: u64) -> Arc<Waiter> {
        if lsn > self.taken && self.next_leader.is_some() {
            return Arc::clone(self.followers.get_or_insert_default());
        }
        let waiter = Arc::new(Waiter::default());
        let kept = Arc::clone(&waiter);
        if lsn <= self.taken {
            self.current_waiters.push(kept);
        } else {
            self.next_leader = Some(kept);
        }
        waiter
    }

    fn take_waiters(&mut self) -> Vec<Arc<Waiter>> {
        let mut waiters = std::mem::take(&mut self.current_waiters);
        waiters.extend(self.next_leader.take());
        waiters.extend(self.followers.take());
        waiters
    }

    /// Checks the invariants in debug builds.
    fn check(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        assert!(self.durable <= self.taken, "1: durable before it was taken");
        assert!(
            self.taken <= self.enqueued,
            "1: taken before it was enqueued"
        );
        assert!(
            self.is_writing || self.durable == self.taken || self.failure.is_some(),
            "1: a group without a leader"
        );
        let mut before = self.taken;
        let mut bytes = 0;
        let mut records = HashMap::new();
        for queued in &self.records {
            assert!(before < queued.lsn, "1: records out of order");
            before = queued.lsn;
            bytes += queued.content.len();
            if let Some(earlier) = records.insert(queued.stream, queued.record) {
                assert_eq!(earlier + 1, queued.record, "2: a record is missing");
            }
        }
        assert_eq!(bytes, self.bytes, "1: bytes miscounted");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP_BYTES: usize = 1_000;

    fn enqueue(queue: &mut Queue, stream: u64, record: u64, is_synced: bool) -> Option<u64> {
        queue.enqueue(
            StreamId(stream),
            record,
            EncodedRecord::from(vec![0; 400]),
            is_synced,
            10_000,
        )
    }

    fn positions(records: &[QueuedRecord]) -> Vec<(u64, u64)> {
        let position = |queued: &QueuedRecord| (queued.stream.0, queued.record);
        records.iter().map(position).collect()
    }

    #[test]
    fn a_group_takes_the_oldest_records_up_to_its_limit() {
        let mut queue = Queue::default();
        for index in 1..=3 {
            assert_eq!(enqueue(&mut queue, 1, index, true), Some(index));
        }
        assert_eq!(enqueue(&mut queue, 1, 4, false), None);
        assert_eq!(positions(&queue.take(GROUP_BYTES)), [(1, 1), (1, 2)]);
        assert!(!queue.may_write());
        assert_eq!((queue.durable, queue.taken), (0, 2));
        queue.synced();
        assert_eq!(queue.durable, 2);
        assert_eq!(positions(&queue.take(GROUP_BYTES)), [(1, 3), (1, 4)]);
        queue.synced();
        assert_eq!((queue.durable, queue.may_write()), (4, false));
    }

    #[test]
    fn a_group_includes_an_awaited_record() {
        let mut queue = Queue::default();
        for index in 1..=5 {
            assert_eq!(enqueue(&mut queue, 1, index, false), None);
        }
        enqueue(&mut queue, 1, 6, true);
        enqueue(&mut queue, 1, 7, true);
        let group = queue.take(GROUP_BYTES);
        assert_eq!(group.len(), 6);
        // Otherwise the write would be retried for ever, and no waiter would see the error.
        assert_eq!(queue.reject(group, &Arc::new(Error::Closed)).len(), 1);
    }

    #[test]
    fn a_rejection_drops_only_later_records_of_the_same_stream() {
        let mut queue = Queue::default();
        // In stream 1, the first record is visible, and the third depends on the second.
        for (stream, index, is_synced) in [(1, 1, false), (1, 2, true), (1, 3, false)] {
            enqueue(&mut queue, stream, index, is_synced);
        }
        // Of stream 2, everything has been read.
        enqueue(&mut queue, 2, 7, false);
        let group = queue.take(10_000);
        enqueue(&mut queue, 2, 8, true);
        enqueue(&mut queue, 1, 4, true);
        enqueue(&mut queue, 3, 1, true);
        let cause = Arc::new(Error::Closed);
        assert_eq!(queue.reject(group, &cause), [StreamId(1)]);
        assert!(queue.stopped(StreamId(1)).is_some());
        assert!(queue.stopped(StreamId(2)).is_none());
        assert!(!queue.may_write(), "before all is undone");
        queue.finish_rejection();
        queue.resume(StreamId(1));
        assert_eq!(queue.durable, 0);
        // The next record reuses the number of the rejected one.
        enqueue(&mut queue, 1, 2, true);
        let kept = [(1, 1), (2, 7), (2, 8), (3, 1), (1, 2)];
        assert_eq!(positions(&queue.take(10_000)), kept);
        queue.synced();
        assert_eq!(queue.durable, queue.enqueued);
    }

    #[test]
    fn rejecting_all_records_leaves_none_to_wait_for() {
        let mut queue = Queue::default();
        enqueue(&mut queue, 1, 1, true);
        let group = queue.take(GROUP_BYTES);
        enqueue(&mut queue, 1, 2, true);
        queue.reject(group, &Arc::new(Error::Closed));
        queue.finish_rejection();
        assert_eq!(queue.durable, 2);
    }

    #[test]
    fn the_first_waiter_leads_next_and_followers_share_a_wake_up() {
        let mut queue = Queue::default();
        enqueue(&mut queue, 1, 1, true);
        queue.take(GROUP_BYTES);
        let served = queue.register_waiter(1);
        for index in 2..=4 {
            enqueue(&mut queue, 1, index, true);
        }
        let (next_leader, second, third) = (
            queue.register_waiter(2),
            queue.register_waiter(3),
            queue.register_waiter(4),
        );
        assert!(queue.next_leader().is_none(), "while a leader writes");
        let waiters = queue.synced();
        assert_eq!(waiters.len(), 1);
        assert!(Arc::ptr_eq(&waiters[0], &served));
        assert!(Arc::ptr_eq(&queue.next_leader().unwrap(), &next_leader));
        assert!(Arc::ptr_eq(&second, &third));
        queue.take(10_000);
        let waiters = queue.synced();
        assert!(waiters.len() == 1 && Arc::ptr_eq(&waiters[0], &second));
    }
}
