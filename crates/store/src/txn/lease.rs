//! Priority leases, which keep a repeatedly conflicting transaction from starving.
//!
//! Other transactions delay their planning while a lease is held. A lock would risk deadlock, because plans run caller
//! code that may wait for the application's locks. A lease expires instead.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::sync::lock;

/// The number of attempts without a lease.
const ATTEMPTS_WITHOUT_LEASE: u32 = 3;
/// The minimum duration of a lease, much longer than most plans.
const LEASE_MIN: Duration = Duration::from_millis(20);
/// The duration of each lease under [`LeasePolicy::Short`].
const SHORT_LEASE: Duration = Duration::from_millis(50);

/// The leases that a transaction may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeasePolicy {
    /// It takes none, and waits for none.
    NonBlocking,
    /// It takes short ones, and none after an attempt that would have outlasted one.
    Short,
    /// It takes ever longer ones, until it commits.
    Growing,
}

impl LeasePolicy {
    pub(crate) const fn blocking_if(may_block: bool) -> Self {
        if may_block {
            Self::Growing
        } else {
            Self::NonBlocking
        }
    }
}

/// The lease of one database, which one transaction holds at a time.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    /// Whether a lease is held, for the lock-free fast path.
    is_held: AtomicBool,
    state: Mutex<State>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// The expiry of the current lease.
    expires: Option<Instant>,
    /// The number of the last lease.
    last: u64,
}

/// The attempts at one transaction.
#[derive(Debug)]
pub(crate) struct Attempts<'a> {
    leases: &'a Leases,
    count: u32,
    /// The start of the first retry, or of the last one under [`LeasePolicy::Short`].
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

    /// Starts the next attempt, unless it has to take a lease or to wait for one.
    pub(crate) fn try_next(&mut self) -> bool {
        self.count += 1;
        self.count <= ATTEMPTS_WITHOUT_LEASE && !self.leases.is_held()
    }

    /// Like [`next`](Self::next), under [`LeasePolicy::Short`].
    pub(crate) fn next_short(&mut self) {
        self.count += 1;
        let is_quick = self
            .retried
            .is_some_and(|since| since.elapsed() < SHORT_LEASE);
        if self.count > ATTEMPTS_WITHOUT_LEASE && is_quick {
            self.hold(SHORT_LEASE);
        } else {
            self.lease = None;
            self.leases.wait();
        }
        self.retried = (self.count > 1).then(Instant::now);
    }

    /// Waits until the next attempt may start. Early attempts run concurrently; later ones take ever longer leases.
    pub(crate) fn next(&mut self) {
        self.count += 1;
        if self.count <= ATTEMPTS_WITHOUT_LEASE {
            self.leases.wait();
            if self.count > 1 {
                self.retried.get_or_insert_with(Instant::now);
            }
            return;
        }
        let spent = self.retried.map_or(Duration::ZERO, |since| since.elapsed());
        self.hold((2 * spent).max(LEASE_MIN));
    }

    fn hold(&mut self, duration: Duration) {
        self.lease = Some(match self.lease.take() {
            Some(lease) => lease.renew(duration),
            None => self.leases.take(duration),
        });
    }
}

impl Leases {
    pub(crate) fn is_held(&self) -> bool {
        self.is_held.load(Ordering::Acquire)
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
        self.is_held.store(true, Ordering::Release);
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
    /// Extends the lease to `duration` from now, or takes a new one if another transaction has taken over.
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
            self.leases.is_held.store(false, Ordering::Release);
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
        assert!(leases.is_held.load(Ordering::Acquire));
        drop(next);
        leases.wait();
    }
}
