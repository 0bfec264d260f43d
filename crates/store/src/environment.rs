//! The sources of nondeterminism in the storage layers: random numbers, the wall clock, and the scheduling of threads.
//!
//! The deterministic simulation of a cluster replaces them with a [`Simulator`]. Without the feature `replication`
//! there is none, and the checks for it compile to nothing.

use std::cell::RefCell;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// A simulated process. Only one of its threads runs at a time.
pub trait Simulator: Send + Sync {
    /// Runs `work` on another thread, later.
    fn spawn(&self, work: Box<dyn FnOnce() + Send>);

    /// Suspends the calling thread for a moment of simulated time.
    fn pause(&self);

    /// Returns the next number of a seeded sequence.
    fn random(&self) -> u64;

    /// Returns the simulated time since the Unix epoch.
    fn unix_time(&self) -> Duration;
}

thread_local! {
    static SIMULATOR: RefCell<Option<Arc<dyn Simulator>>> = const { RefCell::new(None) };
}

/// Sets the simulator of the calling thread.
#[cfg(feature = "replication")]
pub fn set_simulator(simulator: Option<Arc<dyn Simulator>>) {
    SIMULATOR.set(simulator);
}

/// Returns the simulator of the calling thread.
#[inline]
pub fn simulator() -> Option<Arc<dyn Simulator>> {
    if cfg!(feature = "replication") {
        // The destructor of another thread-local value may close a store.
        SIMULATOR
            .try_with(|current| current.borrow().clone())
            .ok()?
    } else {
        None
    }
}

/// In a simulation, lets other threads run while `is_blocked`. It precedes each wait for another thread, which then
/// returns at once. The caller must hold no lock that other threads need.
#[inline]
pub fn yield_while(is_blocked: impl Fn() -> bool) {
    if let Some(simulator) = simulator() {
        while is_blocked() {
            simulator.pause();
        }
    }
}

/// Returns an unpredictable number for an id or a salt. It is not fit for a key.
pub fn random() -> u64 {
    match simulator() {
        Some(simulator) => simulator.random(),
        None => RandomState::new().hash_one(()), // The standard library's one source.
    }
}

/// Returns the time since the Unix epoch, and zero before it.
#[inline]
pub fn unix_time() -> Duration {
    match simulator() {
        Some(simulator) => simulator.unix_time(),
        None => UNIX_EPOCH.elapsed().unwrap_or_default(),
    }
}
