//! [`Schedule`]: the times of the background job that flushes the key-value cache, and its back-off after a failure.

use std::time::Instant;

#[derive(Debug)]
pub(super) struct Schedule {
    /// The time of the last flush, from which the next is due.
    pub last_flush: Instant,
    /// Whether the last flush failed.
    pub is_failing: bool,
    /// The due times of the scheduled jobs, the earliest last.
    jobs: Vec<Instant>,
}

impl Schedule {
    pub fn new() -> Self {
        Self {
            last_flush: Instant::now(),
            is_failing: false,
            jobs: Vec::new(),
        }
    }

    /// Registers a job at `due`. Returns false if one is scheduled by then already.
    pub fn add(&mut self, due: Instant) -> bool {
        let is_first = self.jobs.last().is_none_or(|first| due < *first);
        if is_first {
            self.jobs.push(due);
        }
        is_first
    }

    /// Unregisters a job that has started, or was dropped.
    pub fn remove(&mut self, due: Instant) {
        self.jobs.retain(|at| *at != due);
    }

    /// Records a failed flush. Writes need a successful one first, and the job waits until `retry_at`.
    pub fn back_off(&mut self, retry_at: Instant) {
        self.last_flush = retry_at;
        self.is_failing = true;
    }
}
