//! Exponential back-off between the retries of a request whose database has no reachable Raft leader.
//!
//! It leaves processor time for the election and for heartbeats.

use std::time::Duration;

const DELAY_MIN: Duration = Duration::from_millis(10);
const DELAY_MAX: Duration = Duration::from_millis(250);

/// The next pause is about an eighth of the time waited so far, which is the most that it adds to an outage.
pub(super) struct Backoff(Duration);

impl Backoff {
    pub fn new() -> Self {
        Self(DELAY_MIN)
    }

    pub fn advance(&mut self) -> Duration {
        let pause = self.0;
        self.0 = DELAY_MAX.min(pause + pause / 8);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::super::peers::LEADER_TIMEOUT;
    use super::*;

    #[test]
    fn retries_are_few_and_add_little_delay_after_an_election() {
        let (mut backoff, mut waited, mut attempts) = (Backoff::new(), Duration::ZERO, 0);
        while waited < LEADER_TIMEOUT {
            let pause = backoff.advance();
            assert!(
                pause <= DELAY_MIN + waited / 8,
                "{pause:?} after {waited:?}"
            );
            waited += pause;
            attempts += 1;
        }
        assert!(attempts < 50, "{attempts}");
    }
}
