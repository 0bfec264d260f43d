//! Mutex helpers, and a debug check that no user code runs under a latch. User code may take the program's own locks,
//! and so could deadlock.
//!
//! Poisoning is ignored: every holder keeps the guarded state valid at each step.

use std::cell::Cell;
use std::ops::{Deref, DerefMut};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub use bonsaidb_store::sync::{lock, read, write};

thread_local! {
    /// The number of latches that this thread holds, in debug builds.
    static HELD: Cell<usize> = const { Cell::new(0) };
}

/// The waits that the calling thread accepts. An operation that needs another one fails without effect, and can be retried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WaitPolicy {
    /// All waits, for a blocking caller.
    #[default]
    Block,
    /// No wait for a sync, for work on behalf of an async caller. The errors are `KeyLocked` and `FlushNeeded`.
    NoSync,
    /// No wait for a sync or a lease, for work within an async task. The store's `WouldBlock` is a further error.
    Inline,
}

/// A mutex that is held briefly, and never while user code runs.
#[derive(Debug, Default)]
pub struct Latch<T>(Mutex<T>);

/// The guard of a [`Latch`].
#[derive(Debug)]
pub struct LatchGuard<'a, T> {
    guard: MutexGuard<'a, T>,
    held: LatchMarker,
}

#[derive(Debug)]
struct LatchMarker;

impl<T> Latch<T> {
    /// Returns an unlocked latch.
    pub const fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Blocks until the latch is acquired.
    pub fn lock(&self) -> LatchGuard<'_, T> {
        let guard = lock(&self.0);
        if cfg!(debug_assertions) {
            HELD.set(HELD.get() + 1);
        }
        LatchGuard {
            guard,
            held: LatchMarker,
        }
    }
}

impl<T> LatchGuard<'_, T> {
    /// Releases the latch until `condition` is notified.
    #[must_use]
    pub fn wait(self, condition: &Condvar) -> Self {
        let Self { guard, held } = self;
        let guard = condition.wait(guard);
        let guard = guard.unwrap_or_else(PoisonError::into_inner);
        Self { guard, held }
    }

    /// Releases the latch until `condition` is notified, or the optional timeout elapses.
    #[must_use]
    pub fn wait_for(self, condition: &Condvar, time: Option<Duration>) -> Self {
        let Some(time) = time else {
            return self.wait(condition);
        };
        let Self { guard, held } = self;
        let (guard, _) = condition
            .wait_timeout(guard, time)
            .unwrap_or_else(PoisonError::into_inner);
        Self { guard, held }
    }
}

/// Asserts, in debug builds, that this thread holds no latch.
pub fn assert_unlatched() {
    debug_assert_eq!(HELD.get(), 0, "user code is called under a latch");
}

impl<T> Deref for LatchGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.guard
    }
}

impl<T> DerefMut for LatchGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.guard
    }
}

impl Drop for LatchMarker {
    fn drop(&mut self) {
        if cfg!(debug_assertions) {
            HELD.set(HELD.get() - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "under a latch")]
    fn user_code_under_a_latch_is_detected() {
        let latch = Latch::new(());
        drop(latch.lock());
        assert_unlatched();
        let _held = latch.lock();
        assert_unlatched();
    }
}
