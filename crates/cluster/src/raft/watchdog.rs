//! The watchdog of a node's WAL, which detects a sync that hangs. It counts ticks, so a stall of the process does not
//! trigger it.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};
use std::time::Duration;

use crate::timing::{TICK, Timing};

/// A log that completes no append for this time counts as stuck, on a fast network.
pub(crate) const PROGRESS_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct SyncWatchdog {
    pending: AtomicUsize,
    /// The ticks with pending syncs, since the last one has ended.
    ticks: AtomicU32,
    is_stuck: AtomicBool,
}

impl SyncWatchdog {
    pub(super) fn begin_sync(&self) {
        self.pending.fetch_add(1, Relaxed);
    }

    pub(super) fn end_sync(&self) {
        self.pending.fetch_sub(1, Relaxed);
        self.ticks.store(0, Relaxed);
    }

    /// It is due every [`TICK`].
    pub fn tick(&self, timing: &Timing) {
        let is_pending = self.pending.load(Relaxed) > 0;
        let waited = TICK * self.ticks.fetch_add(is_pending.into(), Relaxed);
        let is_stuck = waited > timing.scale(PROGRESS_TIMEOUT);
        match (self.is_stuck.swap(is_stuck, Relaxed), is_stuck) {
            (false, true) => tracing::error!(?waited, "a sync of the log hangs: see the disk"),
            (true, false) => tracing::info!("the log syncs again"),
            _ => {}
        }
    }

    pub fn is_stuck(&self) -> bool {
        self.is_stuck.load(Relaxed)
    }
}
