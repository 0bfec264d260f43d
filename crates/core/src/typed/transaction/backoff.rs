//! The pauses between the attempts at a transaction: exponential back-off with full jitter.
//!
//! The first attempts follow each other at once, and the next one has priority. So only a transaction that gets none, or outlasts
//! it, ever pauses.

use std::hash::BuildHasher;
use std::time::Duration;

use crate::support::clock;

/// The most times that a closure runs.
const ATTEMPTS_MAX: u32 = 32;
/// The number of failures without a pause.
const IMMEDIATE_RETRIES: u32 = 4;
const WINDOW_MIN: Duration = Duration::from_millis(1);
/// The window grows to about a second.
const DOUBLINGS_MAX: u32 = 10;

/// The attempts at one transaction.
pub(super) struct Backoff {
    /// The number of failed attempts.
    pub failures: u32,
}

impl Backoff {
    pub const fn new() -> Self {
        Self { failures: 0 }
    }

    /// Counts a failed attempt. Returns the pause before the next one, or `None` if it was the last.
    pub fn fail(&mut self) -> Option<Duration> {
        self.failures += 1;
        let Some(pauses) = self.failures.checked_sub(IMMEDIATE_RETRIES + 1) else {
            return Some(Duration::ZERO);
        };
        let window = WINDOW_MIN * (1 << (pauses / 2).min(DOUBLINGS_MAX));
        let [random, ..] = foldhash::quality::RandomState::default()
            .hash_one(clock::now())
            .to_le_bytes();
        (self.failures < ATTEMPTS_MAX).then(|| window * random.into() / 256)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_attempts_are_bounded_and_only_late_ones_pause() {
        let mut backoff = Backoff::new();
        let pauses = std::iter::from_fn(|| backoff.fail()).collect::<Vec<_>>();
        assert_eq!((pauses.len(), &pauses[..4]), (31, &[Duration::ZERO; 4][..]));
        let total = pauses.iter().sum::<Duration>();
        assert!(total > Duration::ZERO && total < Duration::from_secs(10));
    }
}
