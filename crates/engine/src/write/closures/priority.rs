//! The policy of priority: when an attempt gets it, over which collections, and for how long.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_store::TableId;

use crate::alarm::now;
use crate::sync::Latch;

/// The number of failed attempts after which the next one has priority.
const FAILURES_MIN: u32 = 3;
/// The part of a lease that is granted for each attempt with priority.
const LEASE_STEP: Duration = Duration::from_millis(50);
/// The longest lease of a caller that may vanish, and the most that all leases of its user add up to.
const REMOTE_LEASE_MAX: Duration = Duration::from_secs(30);
/// The longest lease under access rules. An end user must not stall other teams.
const RESTRICTED_LEASE_MAX: Duration = Duration::from_millis(100);
/// The number of its leases until such a user gets the next.
const RESTRICTED_PERIOD: u32 = 5;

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

/// The sum of the leases that each user holds or waits for.
type Claimed = Arc<Latch<BTreeMap<Option<u64>, Duration>>>;

/// The bounds on the priority of each user.
#[derive(Default)]
pub(super) struct Shares {
    claimed: Claimed,
    /// The time from which each user under access rules may have priority again.
    next: Latch<BTreeMap<Option<u64>, Duration>>,
}

/// A lease that counts against its user, until this is dropped.
pub(super) struct Share {
    claimed: Claimed,
    owner: Option<u64>,
    lease: Duration,
}

impl Shares {
    /// Counts a lease against its user, unless that exceeds the user's share.
    pub fn claim(&self, caller: Caller, mut lease: Duration) -> Option<Share> {
        let owner = caller.owner;
        if caller.is_restricted {
            let (mut next, now) = (self.next.lock(), now());
            next.retain(|_, time| *time > now);
            if next.contains_key(&owner) {
                return None;
            }
            next.insert(owner, now + lease * RESTRICTED_PERIOD);
        }
        if caller.is_local {
            lease = Duration::ZERO;
        }
        let mut all = self.claimed.lock();
        let sum = all.get(&owner).map_or(lease, |claimed| *claimed + lease);
        (sum <= REMOTE_LEASE_MAX).then(|| {
            all.insert(owner, sum);
            let claimed = Arc::clone(&self.claimed);
            Share {
                claimed,
                owner,
                lease,
            }
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut all = self.claimed.lock();
        let sum = all.remove(&self.owner).unwrap_or_default();
        if let Some(rest) = sum.checked_sub(self.lease).filter(|rest| !rest.is_zero()) {
            all.insert(self.owner, rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn remote(owner: u64, is_restricted: bool) -> Caller {
        Caller {
            owner: Some(owner),
            is_local: false,
            is_restricted,
        }
    }

    #[test]
    fn a_user_under_rules_has_priority_for_a_part_of_the_time() {
        let shares = Shares::default();
        let allows = |owner| shares.claim(remote(owner, true), REMOTE_LEASE_MAX);
        let allowed = [1, 1, 2].map(|owner| allows(owner).is_some());
        assert_eq!(allowed, [true, false, true]);
    }

    #[test]
    fn the_leases_of_one_user_add_up_to_the_longest() {
        let shares = Shares::default();
        let claim = |owner| shares.claim(remote(owner, false), REMOTE_LEASE_MAX / 2);
        let held = [1, 1, 1, 2].map(claim);
        let allowed = held.each_ref().map(Option::is_some);
        assert_eq!(allowed, [true, true, false, true]);
        drop(held);
        assert!(shares.claimed.lock().is_empty());
    }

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
