//! The duration of the read leases on `_admin`, which grows with the round trip. It is a row of `_admin`, since a new
//! leader must know how long the leases of its predecessors last.
//!
//! Invariant: no node relies on a lease for longer than `awaited`, unless it has applied a later row. So both durations
//! grow together, and `awaited` shrinks only after the longer leases have expired.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The duration on a fast network.
pub(crate) const LEASE_MIN: Duration = Duration::from_secs(1);
const LEASE_MAX: Duration = Duration::from_secs(16);
/// The pause between two renewals.
pub(crate) const RENEWAL_PAUSE: Duration = Duration::from_millis(250);
/// The least age of a row that shrinks. It outlasts every lease, also by a slow clock.
const SHRINK_AFTER: Duration = LEASE_MAX.saturating_mul(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseDuration {
    /// The time for which a node relies on its lease.
    pub held: Duration,
    /// The time for which a leader waits for a lease to expire.
    pub awaited: Duration,
}

impl Default for LeaseDuration {
    fn default() -> Self {
        Self {
            held: LEASE_MIN,
            awaited: LEASE_MIN,
        }
    }
}

impl LeaseDuration {
    /// The successor of a row that was committed at least `age` ago.
    pub fn adapt(self, age: Duration, delay: Duration) -> Self {
        // A lease spans its own renewal and the next one. Each takes two round trips, and a fifth is spare.
        let mut wanted = LEASE_MIN;
        while wanted < LEASE_MAX.min(RENEWAL_PAUSE + delay * 5) {
            wanted *= 2;
        }
        let (held, awaited) = if age < SHRINK_AFTER {
            (wanted.max(self.held), wanted.max(self.awaited))
        } else {
            (wanted, wanted.max(self.held))
        };
        Self { held, awaited }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_grow_at_once_and_shrink_before_the_wait_for_them_does() {
        let mut lease = LeaseDuration::default();
        for (age, delay_ms, expected) in [
            (0, 100, (1, 1)),
            (0, 400, (4, 4)),
            (0, 60_000, (16, 16)),
            (18, 0, (16, 16)),
            (40, 0, (1, 16)),
            (18, 400, (4, 16)),
            (40, 0, (1, 4)),
            (40, 0, (1, 1)),
        ] {
            lease = lease.adapt(Duration::from_secs(age), Duration::from_millis(delay_ms));
            assert_eq!((lease.held.as_secs(), lease.awaited.as_secs()), expected);
        }
    }
}
