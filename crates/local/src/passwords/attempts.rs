//! Failed logins: who guesses gets answers ever more slowly.
//!
//! Only so many attempts of an account may be under way at once, so that many at once are no way around it. Names that no
//! user has are counted as others are.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use crate::Error;
use crate::sync::Latch;

/// After how many that have failed the next ones wait.
const FREE: u32 = 5;
/// How many attempts of an account may be under way at once: programs log in with many connections, too.
const AT_ONCE_MAX: u32 = 64;
/// How long the next one waits. Each one after it waits twice as long, up to the greatest delay.
const FIRST_DELAY: Duration = Duration::from_millis(250);
const DELAY_MAX: Duration = Duration::from_secs(30);
/// Attempts that would have to wait longer, because others of the account wait, are refused.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// After this time without an attempt, an account is forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(15 * 60);
/// How many accounts are remembered.
const ACCOUNTS_MAX: usize = 10_000;

/// Whom a login is for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Account {
    User(u64),
    /// The hash of a name that no user has.
    Unknown(u64),
}

#[derive(Debug, Default)]
pub(crate) struct Attempts(Latch<HashMap<Account, Failures>>);

#[derive(Debug)]
struct Failures {
    count: u32,
    /// How many attempts are under way.
    begun: u32,
    /// When the last attempt was or will be answered, or has failed.
    last: Instant,
}

impl Attempts {
    /// Takes note of an attempt, and returns when it may be answered.
    pub fn begin(&self, account: &Account, now: Instant) -> Result<Instant, Error> {
        let mut accounts = self.0.lock();
        if accounts.len() >= ACCOUNTS_MAX && !accounts.contains_key(account) {
            accounts.retain(|_, failures| now < failures.last + FORGOTTEN_AFTER);
            if accounts.len() >= ACCOUNTS_MAX
                && let Some(fewest) = accounts.iter().min_by_key(|(_, failures)| failures.count)
            {
                let fewest = fewest.0.clone();
                accounts.remove(&fewest);
            }
        }
        let new = Failures {
            count: 0,
            begun: 0,
            last: now,
        };
        let failures = accounts.entry(account.clone()).or_insert(new);
        if now > failures.last + FORGOTTEN_AFTER {
            failures.count = 0;
        }
        let due = (failures.last + delay(failures.count)).max(now);
        if due > now + WAIT_MAX || failures.begun >= AT_ONCE_MAX {
            return Err(Error::TooManyLogins);
        }
        failures.begun += 1;
        failures.last = due;
        Ok(due)
    }

    /// Takes note of how an attempt has ended.
    pub fn end(&self, account: &Account, has_succeeded: bool) {
        if let Some(failures) = self.0.lock().get_mut(account) {
            failures.begun = failures.begun.saturating_sub(1);
            failures.count = if has_succeeded {
                0
            } else {
                failures.count.saturating_add(1)
            };
        }
    }

    /// Forgets the failures of an account: it has another password.
    pub fn forget(&self, account: &Account) {
        if let Some(failures) = self.0.lock().get_mut(account) {
            failures.count = 0;
        }
    }
}

/// How long an attempt waits after so many that have failed.
fn delay(failures: u32) -> Duration {
    match failures.checked_sub(FREE) {
        None => Duration::ZERO,
        Some(doublings) => FIRST_DELAY
            .saturating_mul(1_u32.checked_shl(doublings).unwrap_or(u32::MAX))
            .min(DELAY_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_wait_longer_and_longer_until_one_succeeds() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        let wait = |account: &Account, now| {
            let due = attempts.begin(account, now).ok()?;
            attempts.end(account, false);
            Some(due - now)
        };
        let (ada, other) = (Account::User(1), Account::Unknown(1));
        for _ in 0..FREE {
            assert_eq!(wait(&ada, now), Some(Duration::ZERO));
        }
        let ms = Duration::from_millis;
        assert_eq!(wait(&ada, now), Some(ms(250)));
        assert_eq!(wait(&ada, now), Some(ms(750)));
        assert_eq!(wait(&other, now), Some(Duration::ZERO));
        let mut later = now + ms(60_000);
        for _ in 0..60 {
            later += wait(&ada, later).unwrap();
        }
        assert_eq!(wait(&ada, later), Some(DELAY_MAX));
        assert_eq!(wait(&ada, later), Some(2 * DELAY_MAX));
        assert_eq!(wait(&ada, later), None, "refused");
        attempts.forget(&ada);
        assert_eq!(wait(&ada, later + WAIT_MAX), Some(Duration::ZERO));
        for _ in 0..20 {
            wait(&ada, later);
        }
        let much_later = later + 2 * WAIT_MAX + FORGOTTEN_AFTER;
        assert_eq!(wait(&ada, much_later), Some(Duration::ZERO));
    }

    #[test]
    fn many_logins_of_one_account_at_once_are_no_failures() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        let ada = Account::User(1);
        for _ in 0..AT_ONCE_MAX {
            assert_eq!(attempts.begin(&ada, now).unwrap(), now);
        }
        assert!(attempts.begin(&ada, now).is_err());
        for _ in 0..AT_ONCE_MAX {
            attempts.end(&ada, true);
        }
        assert_eq!(attempts.begin(&ada, now).unwrap(), now);
    }

    #[test]
    fn the_number_of_accounts_is_limited() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        for _ in 0..=FREE {
            attempts.begin(&Account::User(0), now).unwrap();
            attempts.end(&Account::User(0), false);
        }
        for id in 0..ACCOUNTS_MAX as u64 + 100 {
            attempts.begin(&Account::Unknown(id), now).unwrap();
        }
        assert!(attempts.0.lock().len() <= ACCOUNTS_MAX);
        assert!(attempts.begin(&Account::User(0), now).unwrap() > now);
    }
}
