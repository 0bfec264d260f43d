//! The limiter's table of counters, which decay with time, in bounded memory.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The time in which a count of failed logins halves. An address that keeps guessing gets about one attempt a minute.
pub(super) const HALF_LIFE: Duration = Duration::from_secs(10 * 60);
/// An hour times ln 2: a count of N then falls at the rate of N an hour.
const HOURLY_HALF_LIFE: Duration = Duration::from_secs(2_495);
/// The most counters in memory.
pub(super) const COUNTERS_MAX: usize = 100_000;
/// The most counters that one login adds.
const PER_LOGIN: usize = 4;

/// The account of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Account {
    User(u64),
    /// The hash of a name that no user has.
    Unknown(u64),
}

/// The subject of a counter. All but the last count failed logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Account(Account),
    Address(IpAddr),
    Pair(Account, Option<IpAddr>),
    /// The part of an address's count that is due to one account. Unlike the pair, it outlasts a password change.
    Share(Account, IpAddr),
    /// The hash of an event with an hourly limit.
    Hourly(u64),
}

#[derive(Debug)]
pub(super) struct Counter {
    /// The decayed number of events at the time `decayed_at`.
    pub weight: f64,
    decayed_at: Instant,
    /// The number of logins in flight.
    pub in_flight: u32,
    /// The time of the last event, or the due time of the last login.
    pub last: Instant,
}

impl Counter {
    fn decay(&mut self, key: Key, now: Instant) -> &mut Self {
        let half_life = match key {
            Key::Hourly(_) => HOURLY_HALF_LIFE,
            _ => HALF_LIFE,
        };
        let elapsed = now.saturating_duration_since(self.decayed_at);
        self.weight *= (-elapsed.div_duration_f64(half_life)).exp2();
        self.decayed_at += elapsed;
        self
    }

    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // The cast saturates.
    pub fn count(&self) -> u32 {
        self.weight.round() as u32
    }
}

#[derive(Debug, Default)]
pub(super) struct Counters(HashMap<Key, Counter>);

impl Counters {
    /// Returns a counter as of `now`, and adds it if it is missing.
    pub fn get(&mut self, key: Key, now: Instant) -> &mut Counter {
        let counter = self.0.entry(key).or_insert(Counter {
            weight: 0.0,
            decayed_at: now,
            in_flight: 0,
            last: now,
        });
        counter.decay(key, now)
    }

    /// Returns a counter as of its last use.
    pub fn peek(&self, key: Key) -> Option<&Counter> {
        self.0.get(&key)
    }

    /// Removes a counter, and returns its weight.
    pub fn take(&mut self, key: Key, now: Instant) -> f64 {
        let counter = self.0.remove(&key);
        counter.map_or(0.0, |mut counter| counter.decay(key, now).weight)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&Key, &mut Counter)> {
        self.0.iter_mut()
    }

    /// Makes room in a full table: removes the lower half of the larger kind of counters, so that a scan is rare.
    ///
    /// Hourly events cost no password hash, so a flood of them must not evict the counts of failed logins.
    pub fn make_room(&mut self, now: Instant) {
        if self.0.len() + PER_LOGIN <= COUNTERS_MAX {
            return;
        }
        let is_hourly = |key: &Key| matches!(key, Key::Hourly(_));
        let hourly = self.0.keys().filter(|key| is_hourly(key)).count();
        let evicts_hourly = hourly > self.0.len() / 2;
        let mut keys = self
            .iter_mut()
            .filter(|(key, _)| is_hourly(key) == evicts_hourly)
            .map(|(key, counter)| ((counter.decay(*key, now).count(), counter.last), *key))
            .collect::<Vec<_>>();
        let half = keys.len() / 2;
        for (_, key) in &*keys.select_nth_unstable_by_key(half, |(rank, _)| *rank).0 {
            self.0.remove(key);
        }
    }
}
