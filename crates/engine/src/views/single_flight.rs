//! Runs: work on the index of one view that one thread does, and for which others wait. What it comes
//! to serves them all.
//!
//! A run calls code of users, so no lock is held in it. Those who wait for a run need what it does:
//! without it, they would call the same code themselves.

use std::sync::{Arc, Condvar};

use crate::Error;
use crate::sync::{Latch, LatchGuard};
use crate::views::ViewSnapshot;

/// The runs of one view, one at a time.
#[derive(Debug, Default)]
pub(super) struct SingleFlight {
    state: Latch<State>,
    finished: Condvar,
}

#[derive(Debug, Default)]
struct State {
    is_running: bool,
    waiting: usize,
    /// How many runs have finished.
    count: u64,
    /// What the last run came to, kept while others wait for it.
    outcome: Option<Result<ViewSnapshot, Arc<Error>>>,
}

/// A run, which ends when this is dropped.
#[derive(Debug)]
pub struct FlightGuard<'a> {
    updates: &'a SingleFlight,
    outcome: Option<Result<ViewSnapshot, Arc<Error>>>,
}

impl SingleFlight {
    /// Does `work`, or waits for the run of another thread and takes what that came to, if it serves.
    pub fn share(
        &self,
        serves: impl Fn(&ViewSnapshot) -> bool,
        work: impl FnOnce() -> Result<ViewSnapshot, Error>,
    ) -> Result<ViewSnapshot, Error> {
        let mut flight = loop {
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
                state.outcome = None; // Its snapshots hold space.
            }
            drop(state);
            match outcome {
                Some(Ok(snapshot)) if serves(&snapshot) => return Ok(snapshot),
                Some(Err(error)) => return Err(Error::Job(error)),
                _ => {} // Too old, or something else.
            }
        };
        let outcome = work().map_err(Arc::new);
        flight.outcome = Some(outcome.clone());
        outcome.map_err(Error::Job)
    }

    /// Begins a run, after that of another thread.
    pub fn begin(&self) -> FlightGuard<'_> {
        let mut state = self.state.lock();
        while state.is_running {
            state = state.wait(&self.finished);
        }
        self.start(state)
    }

    /// Begins a run, unless there is one.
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
