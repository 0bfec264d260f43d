//! Hourly rate limits with fixed windows, in bounded memory.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, Hash};
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bonsaidb_server::internal::lock;

use crate::problem::{Problem, Result};

const WINDOW: Duration = Duration::from_secs(60 * 60);
/// The most windows. Beyond it the oldest one ends early.
const WINDOWS_MAX: usize = 200_000;

/// The kind of event that a limit counts.
#[derive(Clone, Copy, Debug, Hash)]
pub enum Counter {
    NameChecks,
    SignUps,
    MailRequests,
    Claims,
    Mails,
    AccountMails,
    UnverifiedLogins,
    LinkUses,
    Resets,
}

#[derive(Debug, Default)]
pub struct Throttle(Mutex<Windows>);

#[derive(Debug, Default)]
struct Windows {
    counts: HashMap<u64, u32>,
    /// The keys of `counts`, in the order of their ends.
    ends: VecDeque<(Instant, u64)>,
}

impl Throttle {
    /// Counts an event of `subject`, and fails with 429 if its window has more than `limit`.
    pub fn admit(&self, counter: Counter, subject: impl Hash, limit: u32) -> Result<()> {
        let mut windows = lock(&self.0);
        let key = windows.counts.hasher().hash_one((counter, subject));
        if windows.count(key, Instant::now()) > limit {
            return Err(Problem::new(
                429,
                "too-many-requests",
                "there were too many such requests: try again in an hour",
            ));
        }
        Ok(())
    }

    /// Takes back an event that [`admit`](Self::admit) has counted, whether or not it was admitted.
    pub fn refund(&self, counter: Counter, subject: impl Hash) {
        let counts = &mut lock(&self.0).counts;
        let key = counts.hasher().hash_one((counter, subject));
        if let Some(count) = counts.get_mut(&key) {
            *count = count.saturating_sub(1);
        }
    }

    /// Counts an event of a client. IPv6 is counted by /48, which one site has. All unknown addresses count as one.
    pub fn admit_address(
        &self,
        counter: Counter,
        address: Option<IpAddr>,
        limit: u32,
    ) -> Result<()> {
        match address {
            Some(IpAddr::V6(address)) => self.admit(counter, u128::from(address) >> 80, limit),
            address => self.admit(counter, address, limit),
        }
    }
}

impl Windows {
    fn count(&mut self, key: u64, now: Instant) -> u32 {
        while let Some(&(end, oldest)) = self.ends.front()
            && (end <= now || self.ends.len() >= WINDOWS_MAX)
        {
            self.ends.pop_front();
            self.counts.remove(&oldest);
        }
        let count = self.counts.entry(key).or_insert_with(|| {
            self.ends.push_back((now + WINDOW, key));
            0
        });
        *count = count.saturating_add(1);
        *count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_end_after_an_hour_and_their_number_is_bounded() {
        let (mut windows, start) = (Windows::default(), Instant::now());
        let counts = [0, 1, 2, 3].map(|halves| windows.count(7, start + WINDOW / 2 * halves));
        assert_eq!(counts, [1, 2, 1, 2]);
        for key in (0..).take(WINDOWS_MAX + 10) {
            windows.count(key, start + WINDOW * 2);
        }
        assert_eq!(windows.counts.len(), WINDOWS_MAX);
    }
}
