//! The limiter of a storage: its protection against clients that are not logged in, by their address.
//!
//! It limits failed logins, the password logins that a site has in flight, and events with an hourly limit, such as
//! sign-ups. All counts are in one bounded table in memory, so each node of a cluster counts for itself.

mod address;
mod counters;
mod logins;

use std::hash::{BuildHasher, Hash, RandomState};
use std::time::Instant;
#[cfg(feature = "async")]
use {
    std::collections::HashMap,
    std::net::IpAddr,
    std::sync::{Arc, Weak},
    tokio::sync::Semaphore,
};

pub(crate) use self::counters::Account;
use self::counters::{Counters, Key};
use crate::sync::Latch;

/// The most concurrent password logins of a site, so that it cannot fill the hashing queue.
#[cfg(feature = "async")]
const CONCURRENT_LOGINS_MAX: usize = 4;

/// The limits of a storage's clients.
#[derive(Debug, Default)]
pub struct Limiter {
    counters: Latch<Counters>,
    hasher: RandomState,
    /// A semaphore for each site with a login in progress.
    #[cfg(feature = "async")]
    permits: Latch<HashMap<IpAddr, Weak<Semaphore>>>,
}

impl Limiter {
    /// Counts an event, or returns false if it is beyond its limit. That allows `hourly` events at once, and then as many an hour.
    pub fn admit(&self, event: impl Hash, hourly: u32, now: Instant) -> bool {
        let key = Key::Hourly(self.hasher.hash_one(event));
        let mut counters = self.counters.lock();
        counters.make_room(now);
        let counter = counters.get(key, now);
        let is_admitted = counter.count() < hourly;
        if is_admitted {
            (counter.weight, counter.last) = (counter.weight + 1.0, now);
        }
        is_admitted
    }

    /// Takes back an event that was admitted.
    pub fn refund(&self, event: impl Hash, now: Instant) {
        let key = Key::Hourly(self.hasher.hash_one(event));
        let mut counters = self.counters.lock();
        let counter = counters.get(key, now);
        counter.weight = (counter.weight - 1.0).max(0.0);
    }

    /// Returns the permits for the password logins of an address's site.
    #[cfg(feature = "async")]
    pub(crate) fn login_permits(&self, address: IpAddr) -> Arc<Semaphore> {
        let (site, mut all) = (Self::site_of(address), self.permits.lock());
        if let Some(permits) = all.get(&site).and_then(Weak::upgrade) {
            return permits;
        }
        if all.len().is_power_of_two() {
            all.retain(|_, permits| permits.strong_count() > 0);
        }
        let permits = Arc::new(Semaphore::new(CONCURRENT_LOGINS_MAX));
        all.insert(site, Arc::downgrade(&permits));
        permits
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_hourly_limit_allows_a_burst_and_then_its_rate() {
        let (limiter, start) = (Limiter::default(), Instant::now());
        assert!((0..20).all(|_| limiter.admit("a", 20, start)));
        assert!(!limiter.admit("a", 20, start) && limiter.admit("b", 20, start));
        limiter.refund("a", start);
        assert!(limiter.admit("a", 20, start) && !limiter.admit("c", 0, start));
        let seconds = (1..=10 * 3_600).map(|second| start + Duration::from_secs(second));
        let admitted = seconds.filter(|now| limiter.admit("a", 20, *now)).count();
        assert!((195..=205).contains(&admitted), "{admitted}");
    }

    #[test]
    fn a_flood_of_events_evicts_no_higher_count() {
        let (limiter, now) = (Limiter::default(), Instant::now());
        assert!((0..2).all(|_| limiter.admit("victim", 2, now)));
        assert!((0..=counters::COUNTERS_MAX).all(|event| limiter.admit(event, 1, now)));
        assert!(limiter.counters.lock().iter_mut().count() <= counters::COUNTERS_MAX);
        assert!(!limiter.admit("victim", 2, now));
    }

    #[test]
    fn a_flood_of_events_evicts_no_failed_login() {
        let (limiter, now) = (Limiter::default(), Instant::now());
        let guesser = std::net::IpAddr::from([10, 0, 0, 1]);
        limiter.end_login(Account::User(1), Some(guesser), false, now);
        for event in 0..=counters::COUNTERS_MAX {
            assert!((0..2).all(|_| limiter.admit(event, 2, now)));
        }
        assert_eq!(limiter.failures_of(guesser), 1);
    }

    #[cfg(feature = "async")]
    #[test]
    fn the_logins_of_an_address_wait_for_each_other_and_for_no_others() {
        let limiter = Limiter::default();
        let take = |address: &str| {
            limiter
                .login_permits(address.parse().unwrap())
                .try_acquire_owned()
        };
        let taken = [(); CONCURRENT_LOGINS_MAX].map(|()| take("2001:db8::1").unwrap());
        assert!(take("2001:db8::2").is_err());
        assert!(take("10.0.0.1").is_ok());
        drop(taken);
        assert!(take("2001:db8::2").is_ok());
    }
}
