//! The pause after a failed flush or merge. Each attempt may fill the disk, or wait for a quorum.

use std::time::{Duration, Instant};

use crate::Result;
use crate::sync::Latch;

/// The time of the last attempt, if it has failed.
#[derive(Default)]
pub(super) struct Backoff(Latch<Option<Instant>>);

impl Backoff {
    pub fn record<T>(&self, outcome: Result<T>) -> Result<T> {
        *self.0.lock() = outcome.is_err().then(Instant::now);
        outcome
    }

    pub fn has_failed_within(&self, pause: Duration) -> bool {
        self.0.lock().is_some_and(|at| at.elapsed() < pause)
    }
}
