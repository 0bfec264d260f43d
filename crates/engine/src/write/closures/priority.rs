//! The policy of priority: when an attempt gets it, over which collections, and for how long.

use std::time::Duration;

use bonsaidb_store::TableId;

/// The number of failed attempts after which the next one has priority.
const FAILURES_MIN: u32 = 3;
/// The part of a lease that is granted for each attempt with priority.
const LEASE_STEP: Duration = Duration::from_millis(50);
/// The longest lease of a caller that may vanish.
const REMOTE_LEASE_MAX: Duration = Duration::from_secs(30);
/// The longest lease under access rules. An end user must not stall other teams.
const RESTRICTED_LEASE_MAX: Duration = Duration::from_millis(100);
/// The number of its leases until such a user gets the next.
pub(super) const RESTRICTED_PERIOD: u32 = 5;

/// The sender of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Caller {
    /// A hash of its identity, if it has a session.
    pub owner: Option<u64>,
    /// Whether it is in this process.
    pub is_local: bool,
    /// Whether access rules bind it.
    pub is_restricted: bool,
}

impl Caller {
    pub const PROGRAM: Self = Self {
        owner: None,
        is_local: true,
        is_restricted: false,
    };
}

/// The failed attempts of one transaction.
#[derive(Clone, Debug, Default)]
pub(super) struct Failures {
    count: u32,
    shortest: Option<Duration>,
    /// The collections that they have read.
    pub tables: Vec<TableId>,
}

impl Failures {
    /// Counts an attempt.
    pub fn add(&mut self, duration: Duration, tables: impl Iterator<Item = TableId>) {
        self.count += 1;
        self.shortest = Some(self.shortest.map_or(duration, |known| known.min(duration)));
        self.tables.extend(tables);
        self.tables.sort_unstable();
        self.tables.dedup();
    }

    pub const fn earn_priority(&self) -> bool {
        self.count >= FAILURES_MIN
    }

    /// Returns the lease of the next attempt, if that has priority. The shortest attempt counts, since one that has waited for a
    /// delayed writer would make each lease a multiple of the last.
    pub fn lease(&self, caller: Caller) -> Option<Duration> {
        let steps = self.count.checked_sub(FAILURES_MIN)? + 1;
        let lease = self.shortest?.saturating_mul(3) + LEASE_STEP * steps;
        Some(match (caller.is_restricted, caller.is_local) {
            (true, _) => lease.min(RESTRICTED_LEASE_MAX),
            (false, false) => lease.min(REMOTE_LEASE_MAX),
            (false, true) => lease,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fourth_attempt_gets_a_lease_that_its_caller_bounds() {
        let mut failures = Failures::default();
        for seconds in [20, 40, 30] {
            assert_eq!(failures.lease(Caller::PROGRAM), None);
            failures.add(Duration::from_secs(seconds), std::iter::empty());
        }
        let lease = |is_local, is_restricted| {
            let caller = Caller {
                owner: Some(1),
                is_local,
                is_restricted,
            };
            failures.lease(caller).unwrap().as_millis()
        };
        assert_eq!(
            [lease(true, false), lease(false, false), lease(true, true)],
            [60_050, 30_000, 100]
        );
    }
}
