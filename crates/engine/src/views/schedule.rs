//! The schedule of a lazy view's background work: when its index catches up with changed documents, and when its backlog is counted.

use std::sync::atomic::Ordering::{AcqRel, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};

/// The number of background catch-ups of an `#[index]` after a query. For a longer bulk write, one rebuild is cheaper.
const CATCH_UPS_MAX: u8 = 16;

#[derive(Debug, Default)]
pub(super) struct Schedule {
    is_refresh_queued: AtomicBool,
    catch_ups_left: AtomicU8,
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

    /// Renews the allowance of catch-ups. Most queries only read it, so that they share its cache line.
    pub fn record_query(&self) {
        if self.catch_ups_left.load(Relaxed) != CATCH_UPS_MAX {
            self.catch_ups_left.store(CATCH_UPS_MAX, Relaxed);
        }
    }

    /// Uses one catch-up of the allowance. Returns false if none is left.
    pub fn take_catch_up(&self) -> bool {
        let decrement = |left: u8| left.checked_sub(1);
        self.catch_ups_left
            .fetch_update(Relaxed, Relaxed, decrement)
            .is_ok()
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
