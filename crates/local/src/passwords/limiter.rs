//! Brute-force protection for password logins: it counts failures for each account, each client address and each pair
//! of both, and delays or blocks further attempts.
//!
//! 1. Attempts queue only behind those of the same pair, so an attacker cannot lock out an owner at another address.
//! 2. The failures of an account delay only the addresses that have failed on it. That slows distributed brute-force
//!    attacks.
//! 3. An address that has failed too often, on whatever accounts, is refused for a while.
//! 4. A success takes back the failures of its pair, and no others: an attacker may own an account, too.
//! 5. All counts decay with the same half-life, so a success never takes back more than its pair still contributes.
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
/// The time in which a count halves. An address that keeps guessing gets about one attempt in each [`WAIT_MAX`].
const HALF_LIFE: Duration = Duration::from_secs(10 * 60);
/// The most counters in memory.
const COUNTERS_MAX: usize = 40_000;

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
    /// The part of an address's count that is due to one account. Unlike the pair, it outlasts a password change.
    Share(Account, IpAddr),
}

#[derive(Debug, Default)]
pub struct LoginLimiter(Latch<HashMap<Key, Failures>>);

#[derive(Debug)]
struct Failures {
    /// The decayed number of failures at the time `decayed_at`.
    weight: f64,
    decayed_at: Instant,
    /// The number of attempts in flight.
    in_flight: u32,
    /// The due time of the last attempt, or the time of the last failure.
    last: Instant,
}

impl Failures {
    fn decay(&mut self, now: Instant) -> &mut Self {
        let elapsed = now.saturating_duration_since(self.decayed_at);
        self.weight *= (-elapsed.div_duration_f64(HALF_LIFE)).exp2();
        self.decayed_at += elapsed;
        self
    }

    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // The cast saturates.
    fn count(&self) -> u32 {
        self.weight.round() as u32
    }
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
        if counters.len() + 4 > COUNTERS_MAX {
            evict(&mut counters, now);
        }
        if let Some(address) = address {
            let failures = counter(&mut counters, Key::Address(address), now);
            let lockout = failures
                .count()
                .checked_sub(BLOCK_ADDRESS_AFTER)
                .map(|excess| backoff(Duration::from_secs(1), excess).min(WAIT_MAX));
            if lockout.is_some_and(|lockout| now < failures.last + lockout) {
                return Err(Error::TooManyLogins);
            }
        }
        let of_account = counter(&mut counters, Key::Account(account), now).count();
        let pair = counter(&mut counters, Key::Pair(account, address), now);
        let count = if pair.count() == 0 {
            0
        } else {
            pair.count().max(of_account)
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

    /// Registers the outcome of an attempt.
    pub fn end(
        &self,
        account: Account,
        address: Option<IpAddr>,
        has_succeeded: bool,
        now: Instant,
    ) {
        let mut counters = self.0.lock();
        let pair = counter(&mut counters, Key::Pair(account, address), now);
        pair.in_flight = pair.in_flight.saturating_sub(1);
        let of_pair = pair.weight;
        pair.weight = if has_succeeded { 0.0 } else { of_pair + 1.0 };
        let Some(address) = address else {
            return;
        };
        let (totals, share) = (
            [Key::Account(account), Key::Address(address)],
            Key::Share(account, address),
        );
        if has_succeeded {
            let share = counters
                .remove(&share)
                .map_or(0.0, |mut share| share.decay(now).weight);
            for (key, refund) in totals.into_iter().zip([of_pair, share]) {
                let failures = counter(&mut counters, key, now);
                failures.weight = (failures.weight - refund).max(0.0);
            }
        } else {
            for key in totals.into_iter().chain([share]) {
                let failures = counter(&mut counters, key, now);
                (failures.weight, failures.last) = (failures.weight + 1.0, now);
            }
        }
    }

    /// Returns the number of recent failures of an address, as of its last attempt.
    pub fn failures_of(&self, address: IpAddr) -> u32 {
        self.0
            .lock()
            .get(&Key::Address(address))
            .map_or(0, Failures::count)
    }

    /// Resets the failures of an account, after a password change.
    pub fn reset(&self, account: Account) {
        for (key, failures) in self.0.lock().iter_mut() {
            if matches!(key, Key::Account(one) | Key::Pair(one, _) if *one == account) {
                failures.weight = 0.0;
            }
        }
    }
}

fn counter(counters: &mut HashMap<Key, Failures>, key: Key, now: Instant) -> &mut Failures {
    let failures = counters.entry(key).or_insert(Failures {
        weight: 0.0,
        decayed_at: now,
        in_flight: 0,
        last: now,
    });
    failures.decay(now)
}

/// Removes the half of the counters that matters least, so that a scan is rare.
fn evict(counters: &mut HashMap<Key, Failures>, now: Instant) {
    let mut keys = counters
        .iter_mut()
        .map(|(key, failures)| ((failures.decay(now).count(), failures.last), *key))
        .collect::<Vec<_>>();
    keys.sort_unstable_by_key(|(rank, _)| *rank);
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
        assert_eq!(wait(ADA, later + 2 * HALF_LIFE), Some(Duration::ZERO));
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

    fn succeed(attempts: &LoginLimiter, account: Account, address: IpAddr, now: Instant) {
        attempts.begin(account, Some(address), now).unwrap();
        attempts.end(account, Some(address), true, now);
    }

    #[test]
    fn a_success_takes_back_typos_also_after_a_password_change() {
        let (attempts, now, office) = (LoginLimiter::default(), Instant::now(), address(1));
        for round in 0..100 {
            let user = Account::User(round % 4);
            for _ in 0..3 {
                assert_eq!(
                    fail(&attempts, user, Some(office), now),
                    Some(Duration::ZERO)
                );
            }
            if user == ADA {
                attempts.reset(user);
            }
            succeed(&attempts, user, office, now);
            assert_eq!(attempts.failures_of(office), 0);
        }
    }

    #[test]
    fn a_success_takes_back_no_other_failures() {
        let (attempts, start) = (LoginLimiter::default(), Instant::now());
        let (own, attacker) = (Account::User(2), address(1));
        // These failures have mostly decayed by the time of the attack, and are no credit for it.
        for _ in 0..8 {
            fail(&attempts, own, Some(attacker), start).unwrap();
        }
        let now = start + 3 * HALF_LIFE;
        for _ in 0..8 {
            fail(&attempts, ADA, Some(attacker), now).unwrap();
            fail(&attempts, own, Some(address(2)), now).unwrap();
        }
        for _ in 0..2 {
            succeed(&attempts, own, attacker, now);
            succeed(&attempts, ADA, address(3), now);
            assert_eq!(
                [1, 2].map(|last| attempts.failures_of(address(last))),
                [8, 8]
            );
        }
        // The account has kept its count as well.
        fail(&attempts, ADA, Some(address(4)), now).unwrap();
        assert_eq!(
            fail(&attempts, ADA, Some(address(4)), now),
            Some(16 * FIRST_DELAY)
        );
    }

    #[test]
    fn mistyped_names_decay_without_a_pause() {
        let (attempts, mut now, office) = (LoginLimiter::default(), Instant::now(), address(1));
        for name in 0..500 {
            now += Duration::from_secs(120);
            fail(&attempts, Account::Unknown(name), Some(office), now).unwrap();
            succeed(&attempts, ADA, office, now);
        }
    }

    #[test]
    fn a_persistent_attacker_gets_about_one_guess_a_minute() {
        let (attempts, start) = (LoginLimiter::default(), Instant::now());
        let guesses = (0..10 * 3600).filter_map(|second| {
            let now = start + Duration::from_secs(second);
            fail(&attempts, Account::Unknown(second), Some(address(1)), now)
        });
        assert!((600..700).contains(&guesses.count()));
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
