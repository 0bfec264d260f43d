//! Addresses that guess passwords wait longer and longer. Users have the same for themselves, in the storage.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use crate::login_turns::network;
use crate::sync::lock;

/// How many failures cost nothing.
const FREE: u32 = 10;
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How long a failure is remembered, and of how many addresses.
const KEPT_FOR: Duration = Duration::from_secs(15 * 60);
const KEPT_MAX: usize = 10_000;

/// The addresses from which logins have failed: how often, and when last.
#[derive(Debug, Default)]
pub(crate) struct Attempts(Mutex<HashMap<IpAddr, (u32, Instant)>>);

impl Attempts {
    fn lock(&self) -> MutexGuard<'_, HashMap<IpAddr, (u32, Instant)>> {
        lock(&self.0)
    }

    /// Returns how long an address has to wait until it may try again.
    pub fn wait(&self, address: IpAddr, now: Instant) -> Option<Duration> {
        let (failures, last) = *self.lock().get(&network(address))?;
        let doubled = failures.checked_sub(FREE)?.min(6);
        let wait = Duration::from_secs(1 << doubled).min(WAIT_MAX);
        let left = wait.checked_sub(now.saturating_duration_since(last))?;
        (!left.is_zero()).then_some(left)
    }

    pub fn fail(&self, address: IpAddr, now: Instant) {
        let mut kept = self.lock();
        if kept.len() >= KEPT_MAX {
            kept.retain(|_, (_, last)| now.saturating_duration_since(*last) < KEPT_FOR);
        }
        let address = network(address);
        if kept.len() < KEPT_MAX || kept.contains_key(&address) {
            let (failures, last) = kept.entry(address).or_insert((0, now));
            if now.saturating_duration_since(*last) >= KEPT_FOR {
                *failures = 0;
            }
            (*failures, *last) = (failures.saturating_add(1), now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_guesses_waits_and_others_do_not() {
        let attempts = Attempts::default();
        let now = Instant::now();
        let guessing: IpAddr = "2001:db8::1".parse().unwrap();
        for _ in 0..FREE {
            assert_eq!(attempts.wait(guessing, now), None);
            attempts.fail(guessing, now);
        }
        let second = Duration::from_secs(1);
        assert_eq!(
            attempts.wait("2001:db8::2".parse().unwrap(), now),
            Some(second)
        );
        assert_eq!(attempts.wait(guessing, now + second), None);
        for _ in 0..100 {
            attempts.fail(guessing, now);
        }
        assert_eq!(attempts.wait(guessing, now), Some(WAIT_MAX));
        assert_eq!(attempts.wait("10.0.0.1".parse().unwrap(), now), None);
        attempts.fail(guessing, now + KEPT_FOR);
        assert_eq!(attempts.wait(guessing, now + KEPT_FOR), None);
    }
}
