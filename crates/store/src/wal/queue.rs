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

use super::record::Encoded;
use crate::error::Error;
use crate::ids::Stream;

/// A one-shot event that wakes the threads which wait for it.
pub(super) type Waiter = OnceLock<()>;

#[derive(Default)]
pub(super) struct Queue {
    parts: VecDeque<Part>,
    /// The total size of the queued records.
    bytes: usize,
    /// The last LSN assigned.
    pub(super) handed_in: u64,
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
    stopped: HashMap<Stream, Arc<Error>>,
    /// The number of rejected groups, and the cause of the last rejection.
    pub(super) refused: (u64, Option<Arc<Error>>),
    pub(super) failure: Option<Arc<Error>>,
}

/// One encoded write set in the queue.
pub(super) struct Part {
    pub(super) number: u64,
    pub(super) stream: Stream,
    /// The number of the record within its stream.
    pub(super) record: u64,
    pub(super) content: Encoded,
    /// Whether it stays invisible until it is durable. Other records may already have been read.
    pub(super) is_awaited: bool,
}

impl Queue {
    /// Returns the error that stopped a stream, if any.
    pub(super) fn stopped(&self, stream: Stream) -> Option<&Arc<Error>> {
        self.stopped.get(&stream)
    }

    /// Enqueues a record. Returns its LSN if the caller must wait for it: it needs a sync, or the queue has reached
    /// `unwritten_max` bytes.
    pub(super) fn hand_in(
        &mut self,
        stream: Stream,
        record: u64,
        content: Encoded,
        is_synced: bool,
        unwritten_max: usize,
    ) -> Option<u64> {
        self.handed_in += 1;
        self.bytes += content.len();
        let is_awaited = is_synced || self.bytes >= unwritten_max;
        self.parts.push_back(Part {
            number: self.handed_in,
            stream,
            record,
            content,
            is_awaited,
        });
        self.check();
        is_awaited.then_some(self.handed_in)
    }

    /// Returns whether a group can be taken.
    pub(super) fn may_write(&self) -> bool {
        !self.is_writing && self.failure.is_none() && !self.parts.is_empty()
    }

    /// Takes the next group for the caller to write. It exceeds `bytes_max` only to include one awaited record, so that
    /// a rejection always reaches a waiter.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<Part> {
        debug_assert!(self.may_write(), "3: two threads write");
        self.is_writing = true;
        // Waiters whose records do not fit into this group wait again after they wake.
        self.current_waiters.extend(self.next_leader.take());
        self.current_waiters.extend(self.followers.take());
        let mut group: Vec<Part> = Vec::new();
        let (mut bytes, mut is_awaited) = (0, false);
        while let Some(part) = self.parts.front() {
            bytes += part.content.len();
            if is_awaited && bytes > bytes_max {
                break;
            }
            is_awaited |= part.is_awaited;
            self.taken = part.number;
            self.bytes -= part.content.len();
            group.extend(self.parts.pop_front());
        }
        if self.parts.is_empty() {
            self.taken = self.handed_in;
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
    pub(super) fn close(&mut self, cause: Error) -> bool {
        let has_failed = self.failure.is_some();
        self.failure.get_or_insert_with(|| Arc::new(cause));
        has_failed
    }

    /// Starts to reject a group on a full disk. Drops its awaited records and all later ones of the same streams, and
    /// puts the others back at the front. Returns the affected streams.
    pub(super) fn refuse(&mut self, group: Vec<Part>, cause: &Arc<Error>) -> Vec<Stream> {
        let mut streams = HashSet::new();
        let rest = std::mem::take(&mut self.parts);
        self.bytes = 0;
        for part in group {
            if part.is_awaited {
                streams.insert(part.stream);
            }
            self.keep(part, &streams);
        }
        self.taken = self.durable;
        for part in rest {
            self.keep(part, &streams);
        }
        for stream in &streams {
            self.stopped.insert(*stream, Arc::clone(cause));
        }
        self.refused = (self.refused.0 + 1, Some(Arc::clone(cause)));
        self.check();
        streams.into_iter().collect()
    }

    fn keep(&mut self, part: Part, refused: &HashSet<Stream>) {
        if !refused.contains(&part.stream) {
            self.bytes += part.content.len();
            self.parts.push_back(part);
        }
    }

    /// Completes a rejection after the rollbacks, and returns all waiters.
    pub(super) fn refused_group(&mut self) -> Vec<Arc<Waiter>> {
        self.is_writing = false;
        let kept = self.parts.front().map(|part| part.number - 1);
        self.taken = kept.unwrap_or(self.handed_in);
        self.durable = self.taken;
        self.check();
        self.take_waiters()
    }

    /// Lets a stopped stream enqueue again.
    pub(super) fn resume(&mut self, stream: Stream) {
        self.stopped.remove(&stream);
    }

    /// Registers a waiter for an LSN.
    pub(super) fn enlist(&mut self, number: u64) -> Arc<Waiter> {
        if number > self.taken && self.next_leader.is_some() {
            return Arc::clone(self.followers.get_or_insert_default());
        }
        let waiter = Arc::new(Waiter::default());
        let kept = Arc::clone(&waiter);
        if number <= self.taken {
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
        assert!(self.taken <= self.handed_in, "1: a part of the future");
        assert!(
            self.is_writing || self.durable == self.taken || self.failure.is_some(),
            "1: a group without a leader"
        );
        let mut before = self.taken;
        let mut bytes = 0;
        let mut records = HashMap::new();
        for part in &self.parts {
            assert!(before < part.number, "1: parts out of order");
            before = part.number;
            bytes += part.content.len();
            if let Some(earlier) = records.insert(part.stream, part.record) {
                assert_eq!(earlier + 1, part.record, "2: a record is missing");
            }
        }
        assert_eq!(bytes, self.bytes, "1: bytes miscounted");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP_BYTES: usize = 1_000;

    fn hand_in(queue: &mut Queue, stream: u64, record: u64, is_synced: bool) -> Option<u64> {
        queue.hand_in(
            Stream(stream),
            record,
            Encoded::from(vec![0; 400]),
            is_synced,
            10_000,
        )
    }

    fn places(parts: &[Part]) -> Vec<(u64, u64)> {
        let place = |part: &Part| (part.stream.0, part.record);
        parts.iter().map(place).collect()
    }

    #[test]
    fn a_group_is_what_came_first_within_its_limit() {
        let mut queue = Queue::default();
        for index in 1..=3 {
            assert_eq!(hand_in(&mut queue, 1, index, true), Some(index));
        }
        assert_eq!(hand_in(&mut queue, 1, 4, false), None);
        assert_eq!(places(&queue.take(GROUP_BYTES)), [(1, 1), (1, 2)]);
        assert!(!queue.may_write());
        assert_eq!((queue.durable, queue.taken), (0, 2));
        queue.synced();
        assert_eq!(queue.durable, 2);
        assert_eq!(places(&queue.take(GROUP_BYTES)), [(1, 3), (1, 4)]);
        queue.synced();
        assert_eq!((queue.durable, queue.may_write()), (4, false));
    }

    #[test]
    fn a_group_holds_a_part_that_somebody_waits_for() {
        let mut queue = Queue::default();
        for index in 1..=5 {
            assert_eq!(hand_in(&mut queue, 1, index, false), None);
        }
        hand_in(&mut queue, 1, 6, true);
        hand_in(&mut queue, 1, 7, true);
        let group = queue.take(GROUP_BYTES);
        assert_eq!(group.len(), 6);
        // Otherwise the write would be retried for ever, and no waiter would see the error.
        assert_eq!(queue.refuse(group, &Arc::new(Error::Closed)).len(), 1);
    }

    #[test]
    fn what_is_refused_takes_all_behind_it_along_and_nothing_else() {
        let mut queue = Queue::default();
        // In stream 1, the first record is visible, and the third depends on the second.
        for (stream, index, is_synced) in [(1, 1, false), (1, 2, true), (1, 3, false)] {
            hand_in(&mut queue, stream, index, is_synced);
        }
        // Of stream 2, everything has been read.
        hand_in(&mut queue, 2, 7, false);
        let group = queue.take(10_000);
        hand_in(&mut queue, 2, 8, true);
        hand_in(&mut queue, 1, 4, true);
        hand_in(&mut queue, 3, 1, true);
        let cause = Arc::new(Error::Closed);
        assert_eq!(queue.refuse(group, &cause), [Stream(1)]);
        assert!(queue.stopped(Stream(1)).is_some());
        assert!(queue.stopped(Stream(2)).is_none());
        assert!(!queue.may_write(), "before all is undone");
        queue.refused_group();
        queue.resume(Stream(1));
        assert_eq!(queue.durable, 0);
        // The next record reuses the number of the rejected one.
        hand_in(&mut queue, 1, 2, true);
        let kept = [(1, 1), (2, 7), (2, 8), (3, 1), (1, 2)];
        assert_eq!(places(&queue.take(10_000)), kept);
        queue.synced();
        assert_eq!(queue.durable, queue.handed_in);
    }

    #[test]
    fn when_all_is_refused_nothing_is_left_to_wait_for() {
        let mut queue = Queue::default();
        hand_in(&mut queue, 1, 1, true);
        let group = queue.take(GROUP_BYTES);
        hand_in(&mut queue, 1, 2, true);
        queue.refuse(group, &Arc::new(Error::Closed));
        queue.refused_group();
        assert_eq!(queue.durable, 2);
    }

    #[test]
    fn the_first_who_waits_writes_next_and_the_others_are_told_at_once() {
        let mut queue = Queue::default();
        hand_in(&mut queue, 1, 1, true);
        queue.take(GROUP_BYTES);
        let served = queue.enlist(1);
        for index in 2..=4 {
            hand_in(&mut queue, 1, index, true);
        }
        let (next_leader, second, third) = (queue.enlist(2), queue.enlist(3), queue.enlist(4));
        assert!(queue.next_leader().is_none(), "while a leader writes");
        let told = queue.synced();
        assert_eq!(told.len(), 1);
        assert!(Arc::ptr_eq(&told[0], &served));
        assert!(Arc::ptr_eq(&queue.next_leader().unwrap(), &next_leader));
        assert!(Arc::ptr_eq(&second, &third));
        queue.take(10_000);
        let told = queue.synced();
        assert!(told.len() == 1 && Arc::ptr_eq(&told[0], &second));
    }
}
