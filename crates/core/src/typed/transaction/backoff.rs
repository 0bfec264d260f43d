//! Exponential back-off with full jitter, scaled by the duration of the failed attempt.

use std::hash::BuildHasher;
use std::time::{Duration, SystemTime};

use crate::support::clock;

/// The most times that a closure runs.
const ATTEMPTS_MAX: u32 = 64;
/// The least duration that an attempt counts for. Clocks can be coarse.
const ATTEMPT_MIN: Duration = Duration::from_micros(250);
/// The window grows to 256 attempts, which spreads out about as many competing transactions.
const DOUBLINGS_MAX: u32 = 8;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The attempts at one transaction.
pub(super) struct Backoff {
    /// The number of failed attempts.
    pub failures: u32,
    began: SystemTime,
}

impl Backoff {
    pub fn new() -> Self {
        Self {
            failures: 0,
            began: clock::now(),
        }
    }

    /// Marks the start of the next attempt.
    pub fn begin(&mut self) {
        self.began = clock::now();
    }

    /// Counts a failed attempt. Returns the pause before the next one, or `None` if it was the last.
    pub fn fail(&mut self) -> Option<Duration> {
        self.failures += 1;
        let attempt = clock::now().duration_since(self.began).unwrap_or_default();
        let window =
            attempt.clamp(ATTEMPT_MIN, PAUSE_MAX) * (1 << self.failures.min(DOUBLINGS_MAX));
        let [random, ..] = foldhash::quality::RandomState::default()
            .hash_one(self.began)
            .to_le_bytes();
        (self.failures < ATTEMPTS_MAX).then(|| window.min(PAUSE_MAX) * random.into() / 256)
    }
}
