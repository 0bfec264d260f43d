//! The count of changes that the indexes have yet to follow in the background, and the back-pressure on writers that outrun them.
//!
//! A writer waits for a time in proportion to its own changes at most. So a small write never pays for a large one, and nothing
//! deadlocks.

use std::sync::Condvar;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use bonsaidb_store::environment;

use crate::sync::Latch;

/// The backlog that starts a round of catching up. A query catches up with a smaller one itself.
const ROUND_CHANGES_MIN: u64 = 2_048;
/// The backlog from which writers wait.
const CHANGES_MAX: u64 = 8_192;
/// The longest wait for each change of a writer. Indexing one takes far less.
const WAIT_PER_CHANGE: Duration = Duration::from_micros(500);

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

    /// Ends a round that began with so many changes. Returns whether the caller has to start the next.
    pub fn end_round(&self, changes: u64) -> bool {
        let waiting = self.waiting.lock();
        self.changes.fetch_sub(changes, SeqCst);
        self.has_round.store(false, SeqCst);
        drop(waiting);
        self.round_ended.notify_all();
        self.add(0)
    }

    /// Returns whether writers should wait. A simulation has no real time for that.
    pub fn is_full(&self) -> bool {
        self.changes() > CHANGES_MAX && environment::simulator().is_none()
    }

    /// Applies back-pressure to a writer of `count` changes.
    pub fn wait(&self, count: u64) {
        if !self.is_full() {
            return;
        }
        let limit = WAIT_PER_CHANGE.saturating_mul(count.try_into().unwrap_or(u32::MAX));
        let (started, mut waiting) = (Instant::now(), self.waiting.lock());
        while self.is_full()
            && let Some(left) = limit.checked_sub(started.elapsed())
        {
            waiting = waiting.wait_for(&self.round_ended, Some(left));
        }
    }
}
