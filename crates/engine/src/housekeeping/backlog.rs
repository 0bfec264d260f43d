//! The count of a collection's changes that its indexes have yet to follow in the background, and the back-pressure on writers that
//! outrun them.
//!
//! A writer waits for a time in proportion to its own changes at most. So a small write never pays for a large one, and nothing
//! deadlocks.

use std::sync::Condvar;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use bonsaidb_store::environment;

use crate::sync::Latch;

/// The backlog that starts a round of catching up. A query catches up with a smaller one itself.
pub(super) const ROUND_CHANGES_MIN: u64 = 2_048;
/// The backlog from which writers wait.
const CHANGES_MAX: u64 = 8_192;
/// The most changes of its own that a writer leaves beyond that. They are indexed while it prepares its next transaction.
const OWN_CHANGES_MAX: u64 = 16_384;
/// The longest wait for each change of a writer. Indexing one takes far less.
const WAIT_PER_CHANGE: Duration = Duration::from_micros(500);
/// The longest time until a waiting writer notices that the storage is closing.
const CLOSING_CHECK: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Backlog {
    changes: AtomicU64,
    /// Whether a round is queued or running.
    has_round: AtomicBool,
    waiting: Latch<()>,
    round_ended: Condvar,
}

impl Backlog {
    pub fn changes(&self) -> u64 {
        self.changes.load(SeqCst)
    }

    /// Counts changes, and returns whether the caller has to start a round.
    pub fn add(&self, count: u64) -> bool {
        self.changes.fetch_add(count, SeqCst) + count >= ROUND_CHANGES_MIN
            && !self.has_round.swap(true, SeqCst)
    }

    /// Like [`add`](Self::add), for a count that includes the known changes.
    pub fn raise_to(&self, count: u64) -> bool {
        self.changes.fetch_max(count, SeqCst);
        self.add(0)
    }

    /// Records that a round could not be queued. The next write tries again.
    pub fn cancel_round(&self) {
        self.has_round.store(false, SeqCst);
    }

    /// Ends a round that began with so many changes. Returns whether the caller has to start the next.
    pub fn end_round(&self, changes: u64) -> bool {
        let waiting = self.waiting.lock();
        self.changes.fetch_sub(changes, SeqCst);
        self.has_round.store(false, SeqCst);
        drop(waiting);
        self.round_ended.notify_all();
        self.add(0)
    }

    /// Returns whether a writer that has added `count` changes should wait. A simulation has no real time for that.
    pub fn is_full(&self, count: u64) -> bool {
        self.changes() > CHANGES_MAX + count.min(OWN_CHANGES_MAX)
            && environment::simulator().is_none()
    }

    /// Applies back-pressure to a writer that has added `count` changes.
    pub fn wait(&self, count: u64, is_open: &dyn Fn() -> bool) {
        if !self.is_full(count) {
            return;
        }
        let limit = WAIT_PER_CHANGE.saturating_mul(count.try_into().unwrap_or(u32::MAX));
        let started = Instant::now();
        while is_open()
            && let Some(left) = limit.checked_sub(started.elapsed())
        {
            let waiting = self.waiting.lock();
            if !self.is_full(count) {
                return;
            }
            drop(waiting.wait_for(&self.round_ended, Some(left.min(CLOSING_CHECK))));
        }
    }
}
