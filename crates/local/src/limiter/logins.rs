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

use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::Limiter;
use super::counters::{Account, Counter, Key};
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

impl Limiter {
    /// Registers an attempt, and returns the earliest time to verify it.
    pub(crate) fn begin_login(
        &self,
        account: Account,
        address: Option<IpAddr>,
        now: Instant,
    ) -> Result<Instant> {
        let mut counters = self.counters.lock();
        counters.make_room(now);
        if let Some(address) = address {
            let failures = counters.get(Key::Address(address), now);
            let lockout = failures
                .count()
                .checked_sub(BLOCK_ADDRESS_AFTER)
                .map(|excess| backoff(Duration::from_secs(1), excess).min(WAIT_MAX));
            if lockout.is_some_and(|lockout| now < failures.last + lockout) {
                return Err(Error::TooManyLogins);
            }
        }
        let of_account = counters.get(Key::Account(account), now).count();
        let pair = counters.get(Key::Pair(account, address), now);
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
    pub(crate) fn end_login(
        &self,
        account: Account,
        address: Option<IpAddr>,
        has_succeeded: bool,
        now: Instant,
    ) {
        let mut counters = self.counters.lock();
        let pair = counters.get(Key::Pair(account, address), now);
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
            let share = counters.take(share, now);
            for (key, refund) in totals.into_iter().zip([of_pair, share]) {
                let failures = counters.get(key, now);
                failures.weight = (failures.weight - refund).max(0.0);
            }
        } else {
            for key in totals.into_iter().chain([share]) {
                let failures = counters.get(key, now);
                (failures.weight, failures.last) = (failures.weight + 1.0, now);
            }
        }
    }

    /// Returns the number of recent failures of an address, as of its last attempt.
    pub(crate) fn failures_of(&self, address: IpAddr) -> u32 {
        self.counters
            .lock()
            .peek(Key::Address(address))
            .map_or(0, Counter::count)
    }

    /// Resets the failures of an account, after a password change.
    pub(crate) fn reset(&self, account: Account) {
        for (key, failures) in self.counters.lock().iter_mut() {
            if matches!(key, Key::Account(one) | Key::Pair(one, _) if *one == account) {
                failures.weight = 0.0;
            }
        }
    }
}

fn backoff(first: Duration, times: u32) -> Duration {
    first.saturating_mul(1_u32.checked_shl(times).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limiter::counters::{COUNTERS_MAX, HALF_LIFE};

    const ADA: Account = Account::User(1);

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    /// Fails once, and returns the delay, or `None` for a refusal.
    fn fail(
        attempts: &Limiter,
        account: Account,
        address: Option<IpAddr>,
        now: Instant,
    ) -> Option<Duration> {
        let due = attempts.begin_login(account, address, now).ok()?;
        attempts.end_login(account, address, false, now);
        Some(due - now)
    }

    #[test]
    fn attempts_wait_longer_and_longer_until_one_succeeds() {
        let (attempts, now) = (Limiter::default(), Instant::now());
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
        let (attempts, now) = (Limiter::default(), Instant::now());
        for last in 1..=50 {
            assert_eq!(
                fail(&attempts, ADA, Some(address(last)), now),
                Some(Duration::ZERO)
            );
        }
        assert_eq!(fail(&attempts, ADA, Some(address(1)), now), Some(DELAY_MAX));
        assert_eq!(
            attempts.begin_login(ADA, Some(address(99)), now).unwrap(),
            now
        );
    }

    #[test]
    fn an_address_that_tries_many_names_is_refused_for_a_while() {
        let (attempts, now, guesser) = (Limiter::default(), Instant::now(), Some(address(1)));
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

    fn succeed(attempts: &Limiter, account: Account, address: IpAddr, now: Instant) {
        attempts.begin_login(account, Some(address), now).unwrap();
        attempts.end_login(account, Some(address), true, now);
    }

    #[test]
    fn a_success_takes_back_typos_also_after_a_password_change() {
        let (attempts, now, office) = (Limiter::default(), Instant::now(), address(1));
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
        let (attempts, start) = (Limiter::default(), Instant::now());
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
        let (attempts, mut now, office) = (Limiter::default(), Instant::now(), address(1));
        for name in 0..500 {
            now += Duration::from_secs(120);
            fail(&attempts, Account::Unknown(name), Some(office), now).unwrap();
            succeed(&attempts, ADA, office, now);
        }
    }

    #[test]
    fn a_persistent_attacker_gets_about_one_guess_a_minute() {
        let (attempts, start) = (Limiter::default(), Instant::now());
        let guesses = (0..10 * 3600).filter_map(|second| {
            let now = start + Duration::from_secs(second);
            fail(&attempts, Account::Unknown(second), Some(address(1)), now)
        });
        assert!((600..700).contains(&guesses.count()));
    }

    #[test]
    fn many_logins_of_one_account_at_once_are_no_failures() {
        let (attempts, now) = (Limiter::default(), Instant::now());
        for _ in 0..IN_FLIGHT_MAX {
            assert_eq!(attempts.begin_login(ADA, None, now).unwrap(), now);
        }
        assert!(attempts.begin_login(ADA, None, now).is_err());
        for _ in 0..IN_FLIGHT_MAX {
            attempts.end_login(ADA, None, true, now);
        }
        assert_eq!(attempts.begin_login(ADA, None, now).unwrap(), now);
    }

    #[test]
    fn the_number_of_counters_is_limited() {
        let (attempts, now) = (Limiter::default(), Instant::now());
        for _ in 0..=DELAY_AFTER {
            fail(&attempts, ADA, None, now);
        }
        for id in 0..COUNTERS_MAX as u64 {
            attempts
                .begin_login(Account::Unknown(id), None, now)
                .unwrap();
        }
        assert!(attempts.counters.lock().iter_mut().count() <= COUNTERS_MAX);
        assert!(attempts.begin_login(ADA, None, now).unwrap() > now);
    }
}
