//! Non-blocking shutdown: when async code drops the last handle of the embedded database, a background thread flushes
//! and closes its files.
//!
//! 1. Reopening the storage in this process waits for the shutdown, without a timeout.
//! 2. The runtime does not end before the shutdown does.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Sender};
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use bonsaidb_store::platform::resolve;
use tokio::runtime::Handle;

use crate::sync::lock;

/// The folders of the storages that are being closed.
static CLOSING: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
static CLOSED: Condvar = Condvar::new();

/// A storage that is being closed, until this is dropped.
struct Closing(PathBuf);

impl Closing {
    fn begin(path: &Path) -> Self {
        let path = resolve(path);
        lock(&CLOSING).push(path.clone());
        Self(path)
    }
}

impl Drop for Closing {
    fn drop(&mut self) {
        let mut closing = lock(&CLOSING);
        if let Some(at) = closing.iter().position(|path| *path == self.0) {
            closing.swap_remove(at);
        }
        CLOSED.notify_all();
    }
}

/// The thread that closes a storage. The runtime waits for it on one of its blocking threads.
struct Closer {
    thread: Option<JoinHandle<()>>,
    alive: Sender<()>,
}

impl Closer {
    fn join(mut self) {
        let thread = self.thread.take();
        drop(self);
        if let Some(thread) = thread {
            let _ = thread.join(); // The panic hook has reported any panic.
        }
    }
}

impl Drop for Closer {
    fn drop(&mut self) {
        // The runtime is ending, possibly within the drop of the last handle, so the thread must not wait for that.
        if let Some(thread) = self.thread.take() {
            let _ = self.alive.send(());
            let _ = thread.join();
        }
    }
}

/// Within a runtime, drops `state` on a new thread once the returned sender is dropped. Otherwise drops it now.
pub fn drop_in_background(path: &Path, state: impl Send + 'static) -> Option<Sender<()>> {
    let runtime = Handle::try_current().ok()?;
    let owned = (state, Closing::begin(path));
    let (alive, dropped) = mpsc::channel();
    // Not a thread of the runtime: all of those may be waiting for this storage.
    let thread = thread::Builder::new().name("bonsaidb-close".to_owned());
    let closing = thread.spawn(move || {
        let _ = dropped.recv();
        drop(owned);
    });
    // If the spawn fails, this thread has dropped `state`.
    let thread = Some(closing.ok()?);
    let closer = Closer {
        thread,
        alive: alive.clone(),
    };
    runtime.spawn_blocking(move || closer.join());
    Some(alive)
}

/// Waits for a background shutdown of the storage at `path`.
pub fn wait_until_closed(path: &Path) {
    let path = resolve(path);
    let mut closing = lock(&CLOSING);
    while closing.contains(&path) {
        closing = CLOSED.wait(closing).unwrap_or_else(PoisonError::into_inner);
    }
}
