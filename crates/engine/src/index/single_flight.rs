//! Single-flight updates of an index: one thread updates it, and concurrent queries share its result.
//!
//! A *flight* calls user code, so it holds no latch. Its waiters would otherwise call the same code themselves.

use std::sync::{Arc, Condvar};

use bonsaidb_store::environment::yield_while;

use crate::sync::{Latch, LatchGuard};
use crate::{Error, Result};

/// The exclusive right to update one index, whose snapshots are `T`.
#[derive(Debug)]
pub struct SingleFlight<T> {
    state: Latch<State<T>>,
    finished: Condvar,
}

#[derive(Debug)]
struct State<T> {
    is_running: bool,
    waiting: usize,
    /// The number of finished flights.
    count: u64,
    /// The result of the last flight, while it has waiters.
    outcome: Option<Result<T, Arc<Error>>>,
}

/// The guard of a flight, which ends on drop.
#[derive(Debug)]
pub struct FlightGuard<'a, T> {
    updates: &'a SingleFlight<T>,
    outcome: Option<Result<T, Arc<Error>>>,
}

impl<T> Default for SingleFlight<T> {
    fn default() -> Self {
        Self {
            state: Latch::new(State {
                is_running: false,
                waiting: 0,
                count: 0,
                outcome: None,
            }),
            finished: Condvar::new(),
        }
    }
}

impl<T: Clone> SingleFlight<T> {
    /// Runs `work`, or waits for the current flight and shares its result if `is_fresh` accepts it.
    pub fn share(
        &self,
        is_fresh: impl Fn(&T) -> bool,
        work: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        let mut flight = loop {
            yield_while(|| self.state.lock().is_running);
            let mut state = self.state.lock();
            if !state.is_running {
                break self.start(state);
            }
            let before = state.count;
            state.waiting += 1;
            while state.count == before {
                state = state.wait(&self.finished);
            }
            state.waiting -= 1;
            let outcome = state.outcome.clone();
            if state.waiting == 0 {
                state.outcome = None; // Its snapshots pin space.
            }
            drop(state);
            match outcome {
                Some(Ok(snapshot)) if is_fresh(&snapshot) => return Ok(snapshot),
                Some(Err(error)) => return Err(Error::Job(error)),
                _ => {} // The result is too old, or the flight did other work.
            }
        };
        let outcome = work().map_err(Arc::new);
        flight.outcome = Some(outcome.clone());
        outcome.map_err(Error::Job)
    }

    /// Starts a flight, after the current one.
    pub fn begin(&self) -> FlightGuard<'_, T> {
        yield_while(|| self.state.lock().is_running);
        let mut state = self.state.lock();
        while state.is_running {
            state = state.wait(&self.finished);
        }
        self.start(state)
    }

    /// Starts a flight, unless one is running.
    pub fn try_begin(&self) -> Option<FlightGuard<'_, T>> {
        let state = self.state.lock();
        (!state.is_running).then(|| self.start(state))
    }

    fn start(&self, mut state: LatchGuard<'_, State<T>>) -> FlightGuard<'_, T> {
        state.is_running = true;
        FlightGuard {
            updates: self,
            outcome: None,
        }
    }
}

impl<T> Drop for FlightGuard<'_, T> {
    fn drop(&mut self) {
        let mut state = self.updates.state.lock();
        state.is_running = false;
        state.count += 1;
        state.outcome = self.outcome.take().filter(|_| state.waiting > 0);
        self.updates.finished.notify_all();
    }
}
