//! Single-flight updates of a view: one thread updates the index, and concurrent queries share its result.
//!
//! A *flight* calls user code, so it holds no latch. Its waiters would otherwise call the same code themselves.

use std::sync::{Arc, Condvar};

use bonsaidb_store::environment::yield_while;

use crate::sync::{Latch, LatchGuard};
use crate::views::ViewSnapshot;
use crate::{Error, Result};

/// The exclusive right to update one view.
#[derive(Debug, Default)]
pub(super) struct SingleFlight {
    state: Latch<State>,
    finished: Condvar,
}

#[derive(Debug, Default)]
struct State {
    is_running: bool,
    waiting: usize,
    /// The number of finished flights.
    count: u64,
    /// The result of the last flight, while it has waiters.
    outcome: Option<Result<ViewSnapshot, Arc<Error>>>,
}

/// The guard of a flight, which ends on drop.
#[derive(Debug)]
pub struct FlightGuard<'a> {
    updates: &'a SingleFlight,
    outcome: Option<Result<ViewSnapshot, Arc<Error>>>,
}

impl SingleFlight {
    /// Runs `work`, or waits for the current flight and shares its result if `is_fresh` accepts it.
    pub fn share(
        &self,
        is_fresh: impl Fn(&ViewSnapshot) -> bool,
        work: impl FnOnce() -> Result<ViewSnapshot>,
    ) -> Result<ViewSnapshot> {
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
    pub fn begin(&self) -> FlightGuard<'_> {
        yield_while(|| self.state.lock().is_running);
        let mut state = self.state.lock();
        while state.is_running {
            state = state.wait(&self.finished);
        }
        self.start(state)
    }

    /// Starts a flight, unless one is running.
    pub fn try_begin(&self) -> Option<FlightGuard<'_>> {
        let state = self.state.lock();
        (!state.is_running).then(|| self.start(state))
    }

    fn start(&self, mut state: LatchGuard<'_, State>) -> FlightGuard<'_> {
        state.is_running = true;
        FlightGuard {
            updates: self,
            outcome: None,
        }
    }
}

impl Drop for FlightGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.updates.state.lock();
        state.is_running = false;
        state.count += 1;
        state.outcome = self.outcome.take().filter(|_| state.waiting > 0);
        self.updates.finished.notify_all();
    }
}
