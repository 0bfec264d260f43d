//! The lease of a transaction that keeps losing: the others let it go first, for a limited time.
//!
//! Plans run code of the caller, which may wait for locks of the program, so no plan runs under a lock
//! that keeps others out: a thread that holds such a lock and writes would wait for a plan that waits
//! for this thread. A lease expires, so the thread goes on.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::sync::lock;

/// How often a transaction is planned without a lease.
const FREE_ATTEMPTS: u32 = 3;
/// How long a lease lasts at least: much longer than most plans take.
const LEASE_MIN: Duration = Duration::from_millis(20);

/// The lease of one database, which one transaction holds at a time.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    /// Whether there is a lease: what most transactions have to know.
    is_any: AtomicBool,
    state: Mutex<State>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// When the present lease expires, if there is one.
    expires: Option<Instant>,
    /// The number of the last lease.
    last: u64,
}

/// The attempts at one transaction.
#[derive(Debug)]
pub(crate) struct Attempts<'a> {
    leases: &'a Leases,
    count: u32,
    /// When the second one began.
    retried: Option<Instant>,
    lease: Option<Lease<'a>>,
}

/// The lease of one transaction. It ends when this is dropped, unless it has expired before.
#[derive(Debug)]
pub(crate) struct Lease<'a> {
    leases: &'a Leases,
    number: u64,
}

impl<'a> Attempts<'a> {
    pub(crate) fn new(leases: &'a Leases) -> Self {
        Self {
            leases,
            count: 0,
            retried: None,
            lease: None,
        }
    }

    /// Waits until the next attempt can be made. The first ones are made side by side with those of
    /// other transactions; the later ones with a lease, each longer than the one before.
    pub(crate) fn next(&mut self) {
        self.count += 1;
        if self.count <= FREE_ATTEMPTS {
            self.leases.wait();
            if self.count > 1 {
                self.retried.get_or_insert_with(Instant::now);
            }
            return;
        }
        let spent = self.retried.map_or(Duration::ZERO, |since| since.elapsed());
        let duration = (2 * spent).max(LEASE_MIN);
        self.lease = Some(match self.lease.take() {
            Some(lease) => lease.renew(duration),
            None => self.leases.take(duration),
        });
    }
}

impl Leases {
    pub(crate) fn is_held(&self) -> bool {
        self.is_any.load(Ordering::Acquire)
    }

    /// Waits until no other transaction has a lease.
    pub(crate) fn wait(&self) {
        if self.is_held() {
            drop(self.wait_for_end());
        }
    }

    /// Takes the lease when no other transaction has it.
    pub(crate) fn take(&self, duration: Duration) -> Lease<'_> {
        let mut state = self.wait_for_end();
        state.expires = Some(Instant::now() + duration);
        state.last += 1;
        self.is_any.store(true, Ordering::Release);
        Lease {
            leases: self,
            number: state.last,
        }
    }

    fn wait_for_end(&self) -> MutexGuard<'_, State> {
        let mut state = lock(&self.state);
        while let Some(expires) = state.expires {
            let left = expires.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            let waited = self.ended.wait_timeout(state, left);
            (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        }
        state
    }
}

impl Lease<'_> {
    /// Makes the lease last for `duration` from now on; takes another one if it has expired and another
    /// transaction came.
    pub(crate) fn renew(self, duration: Duration) -> Self {
        let leases = self.leases;
        let mut state = lock(&leases.state);
        if state.last == self.number {
            state.expires = Some(Instant::now() + duration);
            drop(state);
            return self;
        }
        drop(state);
        leases.take(duration)
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.leases.state);
        if state.last == self.number {
            state.expires = None;
            self.leases.is_any.store(false, Ordering::Release);
            self.leases.ended.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_lease_does_not_end_the_next_one() {
        let leases = Leases::default();
        let expired = leases.take(Duration::ZERO);
        let next = leases.take(Duration::from_secs(3_600));
        drop(expired);
        assert!(leases.is_any.load(Ordering::Acquire));
        drop(next);
        leases.wait();
    }
}
