//! Following the executed transactions: what is new after an id, and being told when there is more.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::circulate::flume::{self, Receiver, Sender};

use crate::sync::lock;

/// Wakes those who wait for the next commit.
#[derive(Debug, Default)]
pub struct Notifier {
    has_waiting: AtomicBool,
    waiting: Mutex<Vec<Sender<()>>>,
}

impl Notifier {
    /// Returns what receives something after the next commit. A reader that looks for changes after this call misses none.
    pub fn next(&self) -> Receiver<()> {
        let (sender, receiver) = flume::bounded(1);
        let mut waiting = lock(&self.waiting);
        if waiting.len().is_power_of_two() {
            waiting.retain(|sender: &Sender<()>| !sender.is_disconnected());
        }
        waiting.push(sender);
        // A commit takes a lock of the store after it and before looking here, as reading does.
        self.has_waiting.store(true, Ordering::Release);
        receiver
    }

    /// Takes note of a commit that readers see.
    pub fn notify(&self) {
        if !self.has_waiting.load(Ordering::Acquire) {
            return;
        }
        let waiting = {
            let mut waiting = lock(&self.waiting);
            self.has_waiting.store(false, Ordering::Release);
            std::mem::take(&mut *waiting)
        };
        for sender in waiting {
            let _ = sender.try_send(()); // It may have gone.
        }
    }
}
