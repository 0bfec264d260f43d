//! The schedule of a lazy view's background work: when it is refreshed after a query, and when its backlog is counted.

use std::sync::atomic::Ordering::{AcqRel, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};

#[derive(Debug, Default)]
pub(super) struct Schedule {
    is_refresh_queued: AtomicBool,
    /// The change count at which the backlog is counted next.
    next_count: AtomicU64,
}

impl Schedule {
    /// Marks a refresh as queued. Returns false if one is queued already.
    pub fn try_queue_refresh(&self) -> bool {
        !self.is_refresh_queued.swap(true, AcqRel)
    }

    pub fn dequeue_refresh(&self) {
        self.is_refresh_queued.store(false, Release);
    }

    pub fn is_count_due(&self, change_count: u64) -> bool {
        change_count >= self.next_count.load(Relaxed)
    }

    /// Schedules the next count for when the backlog may have grown by half, which has a constant amortized cost.
    pub fn record_count(&self, change_count: u64, backlog: usize) {
        let next = change_count.saturating_add(backlog as u64 / 2);
        self.next_count.store(next, Relaxed);
    }
}
