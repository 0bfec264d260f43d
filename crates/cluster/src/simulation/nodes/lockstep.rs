//! Threads that run in lockstep with the simulation, as coroutines do: either the driver runs, or one of them. So
//! blocking code may wait for a quorum, and the order of all steps still follows from the seed.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The real time after which a thread counts as deadlocked.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) type Work = Box<dyn FnOnce() + Send>;

/// The way in which a thread returns control.
#[derive(PartialEq, Eq)]
pub(super) enum Yield {
    Paused,
    Finished,
}

/// The ends of the channels that a thread has.
struct Driver {
    turns: Receiver<Option<Work>>,
    yields: Sender<Yield>,
}

thread_local! {
    static DRIVER: RefCell<Option<Driver>> = const { RefCell::new(None) };
}

/// A suspended thread. Dropping it unwinds its work, as the end of a process would.
pub(super) struct Coroutine {
    turns: Option<Sender<Option<Work>>>,
    yields: Receiver<Yield>,
    thread: Option<JoinHandle<()>>,
}

impl Coroutine {
    pub fn new() -> Self {
        let (turns, yields) = (channel(), channel());
        let thread = thread::spawn(|| {
            DRIVER.set(Some(Driver {
                turns: turns.1,
                yields: yields.0,
            }));
            while let Ok(Some(work)) = with_driver(|driver| driver.turns.recv()) {
                work();
                let _ = with_driver(|driver| driver.yields.send(Yield::Finished));
            }
        });
        Self {
            turns: Some(turns.0),
            yields: yields.1,
            thread: Some(thread),
        }
    }

    /// Begins new work, or resumes the paused one, and waits until it yields.
    pub fn run(&mut self, work: Option<Work>) -> Yield {
        self.turns.as_ref().unwrap().send(work).unwrap();
        self.yields
            .recv_timeout(STEP_TIMEOUT)
            .unwrap_or_else(|error| {
                self.thread = None;
                panic!("5: a thread has panicked, or waits without `yield_while`: {error}")
            })
    }
}

impl Drop for Coroutine {
    fn drop(&mut self) {
        self.turns = None;
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Returns control to the driver, until it resumes the calling thread.
pub(super) fn pause() {
    with_driver(|driver| {
        let _ = driver.yields.send(Yield::Paused);
        if driver.turns.recv().is_err() {
            resume_unwind(Box::new("the process has ended"));
        }
    });
}

fn with_driver<T>(work: impl FnOnce(&Driver) -> T) -> T {
    DRIVER.with_borrow(|driver| work(driver.as_ref().expect("12: a task blocks the runtime")))
}
