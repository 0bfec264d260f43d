//! Brute-force protection for password logins: it counts failures for each account, each client address and each pair
//! of both, and delays or blocks further attempts.
//!
//! 1. Attempts queue only behind those of the same pair, so an attacker cannot lock out an owner at another address.
//! 2. The failures of an account delay only the addresses that have failed on it. That slows distributed brute-force
//!    attacks.
//! 3. An address that has failed too often, on whatever accounts, is refused for a while.
//!
//! Unknown usernames are counted too. Logins without an address form one pair for each account.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::sync::Latch;
use crate::{Error, Result};

/// The number of failures of an account or pair after which attempts are delayed.
const DELAY_AFTER: u32 = 5;
/// The number of failures after which an address is blocked temporarily.
const BLOCK_ADDRESS_AFTER: u32 = 10;
/// The most concurrent attempts of a pair. A program may log in on many connections.
const IN_FLIGHT_MAX: u32 = 64;
/// The first delay. It doubles with each failure, up to the greatest one.
const FIRST_DELAY: Duration = Duration::from_millis(250);
const DELAY_MAX: Duration = Duration::from_secs(30);
/// The longest queueing delay of a pair, and the longest block of an address.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// The idle time after which failures expire.
const FAILURE_TTL: Duration = Duration::from_secs(15 * 60);
/// The most counters in memory.
const COUNTERS_MAX: usize = 30_000;

/// The account of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Account {
    User(u64),
    /// The hash of a name that no user has.
    Unknown(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Key {
    Account(Account),
    Address(IpAddr),
    Pair(Account, Option<IpAddr>),
}

#[derive(Debug, Default)]
pub struct LoginLimiter(Latch<HashMap<Key, Failures>>);

#[derive(Debug)]
struct Failures {
    count: u32,
    /// The number of attempts in flight.
    in_flight: u32,
    /// The due time of the last attempt, or the time of the last failure.
    last: Instant,
}

impl LoginLimiter {
    /// Registers an attempt, and returns the earliest time to verify it.
    pub fn begin(
        &self,
        account: Account,
        address: Option<IpAddr>,
        now: Instant,
    ) -> Result<Instant> {
        let mut counters = self.0.lock();
        if counters.len() + 3 > COUNTERS_MAX {
            evict(&mut counters, now);
        }
        if let Some(address) = address {
            let failures = counter(&mut counters, Key::Address(address), now);
            let lockout = failures
                .count
                .checked_sub(BLOCK_ADDRESS_AFTER)
                .map(|excess| backoff(Duration::from_secs(1), excess).min(WAIT_MAX));
            if lockout.is_some_and(|lockout| now < failures.last + lockout) {
                return Err(Error::TooManyLogins);
            }
        }
        let of_account = counter(&mut counters, Key::Account(account), now).count;
        let pair = counter(&mut counters, Key::Pair(account, address), now);
        let count = if pair.count == 0 {
            0
        } else {
            pair.count.max(of_account)
        };
        let delay = count
            .checked_sub(DELAY_AFTER)
            .map_or(Duration::ZERO, |excess| {
                backoff(FIRST_DELAY, excess).min(DELAY_MAX)
            });
        let due = (pair.last + delay).max(now);
        if due > now + WAIT_MAX || pair.in_flight >= IN_FLIGHT_MAX {
            return Err(Error::TooManyLogins);
        }
        pair.in_flight += 1;
        pair.last = due;
        Ok(due)
    }

    /// Registers the outcome of an attempt. A success clears its pair alone: an attacker may own an account, too.
    pub fn end(
        &self,
        account: Account,
        address: Option<IpAddr>,
        has_succeeded: bool,
        now: Instant,
    ) {
        let mut counters = self.0.lock();
        if let Some(pair) = counters.get_mut(&Key::Pair(account, address)) {
            pair.in_flight = pair.in_flight.saturating_sub(1);
            pair.count = if has_succeeded {
                0
            } else {
                pair.count.saturating_add(1)
            };
        }
        if let Some(address) = address.filter(|_| !has_succeeded) {
            for key in [Key::Account(account), Key::Address(address)] {
                let failures = counter(&mut counters, key, now);
                (failures.count, failures.last) = (failures.count.saturating_add(1), now);
            }
        }
    }

    /// Returns the number of recent failures of an address.
    pub fn failures_of(&self, address: IpAddr) -> u32 {
        self.0
            .lock()
            .get(&Key::Address(address))
            .map_or(0, |failures| failures.count)
    }

    /// Resets the failures of an account, after a password change.
    pub fn reset(&self, account: Account) {
        for (key, failures) in self.0.lock().iter_mut() {
            if matches!(key, Key::Account(one) | Key::Pair(one, _) if *one == account) {
                failures.count = 0;
            }
        }
    }
}

fn counter(counters: &mut HashMap<Key, Failures>, key: Key, now: Instant) -> &mut Failures {
    let failures = counters.entry(key).or_insert(Failures {
        count: 0,
        in_flight: 0,
        last: now,
    });
    if now > failures.last + FAILURE_TTL {
        failures.count = 0;
    }
    failures
}

/// Removes the half of the counters that matters least, so that a scan is rare.
fn evict(counters: &mut HashMap<Key, Failures>, now: Instant) {
    let weight = |failures: &Failures| {
        (
            now < failures.last + FAILURE_TTL,
            failures.count,
            failures.last,
        )
    };
    let mut keys = counters
        .iter()
        .map(|(key, failures)| (weight(failures), *key))
        .collect::<Vec<_>>();
    keys.sort_unstable_by_key(|(weight, _)| *weight);
    for (_, key) in &keys[..keys.len() / 2] {
        counters.remove(key);
    }
}

fn backoff(first: Duration, times: u32) -> Duration {
    first.saturating_mul(1_u32.checked_shl(times).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADA: Account = Account::User(1);

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    /// Fails once, and returns the delay, or `None` for a refusal.
    fn fail(
        attempts: &LoginLimiter,
        account: Account,
        address: Option<IpAddr>,
        now: Instant,
    ) -> Option<Duration> {
        let due = attempts.begin(account, address, now).ok()?;
        attempts.end(account, address, false, now);
        Some(due - now)
    }

    #[test]
    fn attempts_wait_longer_and_longer_until_one_succeeds() {
        let (attempts, now) = (LoginLimiter::default(), Instant::now());
        let wait = |account, now| fail(&attempts, account, None, now);
        for _ in 0..DELAY_AFTER {
            assert_eq!(wait(ADA, now), Some(Duration::ZERO));
        }
        let ms = Duration::from_millis;
        assert_eq!(wait(ADA, now), Some(ms(250)));
        assert_eq!(wait(ADA, now), Some(ms(750)));
        assert_eq!(wait(Account::Unknown(1), now), Some(Duration::ZERO));
        let mut later = now + ms(60_000);
        for _ in 0..60 {
            later += wait(ADA, later).unwrap();
        }
        assert_eq!(wait(ADA, later), Some(DELAY_MAX));
        assert_eq!(wait(ADA, later), Some(2 * DELAY_MAX));
        assert_eq!(wait(ADA, later), None, "refused");
        attempts.reset(ADA);
        assert_eq!(wait(ADA, later + WAIT_MAX), Some(Duration::ZERO));
        for _ in 0..20 {
            wait(ADA, later);
        }
        assert_eq!(
            wait(ADA, later + 2 * WAIT_MAX + FAILURE_TTL),
            Some(Duration::ZERO)
        );
    }

    #[test]
    fn attackers_delay_each_other_and_not_the_owner() {
        let (attempts, now) = (LoginLimiter::default(), Instant::now());
        for last in 1..=50 {
            assert_eq!(
                fail(&attempts, ADA, Some(address(last)), now),
                Some(Duration::ZERO)
            );
        }
        assert_eq!(fail(&attempts, ADA, Some(address(1)), now), Some(DELAY_MAX));
        assert_eq!(attempts.begin(ADA, Some(address(99)), now).unwrap(), now);
    }

    #[test]
    fn an_address_that_tries_many_names_is_refused_for_a_while() {
        let (attempts, now, guesser) = (LoginLimiter::default(), Instant::now(), Some(address(1)));
        for name in 0..BLOCK_ADDRESS_AFTER {
            assert!(fail(&attempts, Account::Unknown(name.into()), guesser, now).is_some());
        }
        assert_eq!(fail(&attempts, ADA, guesser, now), None);
        assert!(fail(&attempts, ADA, Some(address(2)), now).is_some());
        assert!(fail(&attempts, ADA, guesser, now + Duration::from_secs(1)).is_some());
        assert_eq!(
            fail(&attempts, ADA, guesser, now + Duration::from_secs(2)),
            None
        );
    }

    #[test]
    fn many_logins_of_one_account_at_once_are_no_failures() {
        let (attempts, now) = (LoginLimiter::default(), Instant::now());
        for _ in 0..IN_FLIGHT_MAX {
            assert_eq!(attempts.begin(ADA, None, now).unwrap(), now);
        }
        assert!(attempts.begin(ADA, None, now).is_err());
        for _ in 0..IN_FLIGHT_MAX {
            attempts.end(ADA, None, true, now);
        }
        assert_eq!(attempts.begin(ADA, None, now).unwrap(), now);
    }

    #[test]
    fn the_number_of_counters_is_limited() {
        let (attempts, now) = (LoginLimiter::default(), Instant::now());
        for _ in 0..=DELAY_AFTER {
            fail(&attempts, ADA, None, now);
        }
        for id in 0..COUNTERS_MAX as u64 {
            attempts.begin(Account::Unknown(id), None, now).unwrap();
        }
        assert!(attempts.0.lock().len() <= COUNTERS_MAX);
        assert!(attempts.begin(ADA, None, now).unwrap() > now);
    }
}
