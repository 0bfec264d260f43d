//! A helper that runs a background job, such as checkpointing, on a thread that starts on demand and exits when idle.

use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use crate::environment;
use crate::sync::lock;

/// A handle that runs at most one thread at a time.
#[derive(Debug)]
pub struct Worker {
    name: &'static str,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// Whether work was requested since the last run started.
    is_requested: bool,
    is_running: bool,
    thread: Option<JoinHandle<()>>,
}

impl Worker {
    /// Returns an idle worker, whose threads will have this name.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            state: Arc::default(),
        }
    }

    /// Requests a run of `work`: the running thread repeats, or a new one starts. Returns false if none could start.
    pub fn start(&self, work: impl Fn() + Send + 'static) -> bool {
        self.start_boxed(Box::new(work))
    }

    fn start_boxed(&self, work: Box<dyn Fn() + Send>) -> bool {
        let mut state = lock(&self.state);
        state.is_requested = true;
        if state.is_running {
            return true;
        }
        let shared = Arc::clone(&self.state);
        let run = move || {
            while lock(&shared).take_request() {
                work();
            }
        };
        if let Some(simulator) = environment::simulator() {
            simulator.spawn(Box::new(run));
            state.is_running = true;
            return true;
        }
        let thread = thread::Builder::new().name(self.name.to_owned()).spawn(run);
        if let Ok(thread) = thread {
            state.is_running = true;
            state.thread = Some(thread);
        }
        state.is_running
    }

    /// Waits for the thread.
    pub fn join(&self) {
        let thread = lock(&self.state).thread.take();
        if let Some(thread) = thread {
            // The work reports its own failures.
            let _ = thread.join();
        }
    }
}

impl State {
    fn take_request(&mut self) -> bool {
        self.is_running = std::mem::take(&mut self.is_requested);
        self.is_running
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_request_during_a_run_causes_another_run() {
        let worker = Worker::new("test");
        let (done, completions) = mpsc::channel();
        let (release, held) = mpsc::channel::<()>();
        let held = Mutex::new(held);
        assert!(worker.start(move || {
            done.send(()).unwrap();
            let _ = lock(&held).recv();
        }));
        completions.recv().unwrap();
        for _ in 0..2 {
            assert!(worker.start(|| panic!("there is a thread")));
        }
        drop(release);
        worker.join();
        assert_eq!(completions.iter().count(), 1);
        // The thread has exited, so a new one starts.
        let (done, completions) = mpsc::channel();
        assert!(worker.start(move || done.send(()).unwrap()));
        completions.recv().unwrap();
        worker.join();
    }
}
