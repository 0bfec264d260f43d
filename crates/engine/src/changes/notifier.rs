//! One-shot change notifications, for long polls of the change feed and the key-value store.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::circulate::flume::{self, Receiver, Sender};

use crate::sync::lock;

/// The waiters for the next commit or change.
#[derive(Debug, Default)]
pub struct Notifier {
    has_waiters: AtomicBool,
    waiters: Mutex<Vec<Sender<()>>>,
}

impl Notifier {
    /// Returns a receiver that fires at the next notification. Subscribe first and then read, to miss no change.
    pub fn next(&self) -> Receiver<()> {
        let (sender, receiver) = flume::bounded(1);
        self.subscribe(sender);
        receiver
    }

    /// Like [`next`](Self::next), for a channel that has other senders too.
    pub fn subscribe(&self, sender: Sender<()>) {
        let mut waiters = lock(&self.waiters);
        if waiters.len().is_power_of_two() {
            waiters.retain(|sender: &Sender<()>| !sender.is_disconnected());
        }
        waiters.push(sender);
        // A lock of the store orders this flag: the subscriber's read and the commit both take it.
        self.has_waiters.store(true, Ordering::Release);
    }

    /// Wakes all waiters. The change must be visible already.
    pub fn notify(&self) {
        if !self.has_waiters.load(Ordering::Acquire) {
            return;
        }
        let waiters = {
            let mut waiters = lock(&self.waiters);
            self.has_waiters.store(false, Ordering::Release);
            std::mem::take(&mut *waiters)
        };
        for sender in waiters {
            let _ = sender.try_send(()); // The receiver may have been dropped.
        }
    }
}
