//! A handle with which another thread reads the progress of a running backup, restore, verification or compaction, and
//! cancels it.
//!
//! [`ProgressTracker::during`] installs the tracker in a thread-local, where progress reporters find it.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::sync::lock;

thread_local! {
    static CURRENT: RefCell<Option<ProgressTracker>> = const { RefCell::new(None) };
}

/// Clones share the progress and the cancellation flag.
#[derive(Clone, Debug, Default)]
pub struct ProgressTracker(Arc<State>);

#[derive(Debug, Default)]
struct State {
    is_cancelled: AtomicBool,
    position: Mutex<ProgressPosition>,
}

/// The progress of a tracked call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProgressPosition {
    /// The current database; empty at the start.
    pub database: String,
    /// The work done in this database: documents and keys copied, or rows read.
    pub count: u64,
    /// The work done in earlier databases, in the same unit.
    pub count_before: u64,
}

impl ProgressTracker {
    /// Runs `work` under this tracker. Work that it delegates to other threads is not tracked.
    pub fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous tracker, even after a panic.
        struct RestoreOnDrop(Option<ProgressTracker>);

        impl Drop for RestoreOnDrop {
            fn drop(&mut self) {
                let _ = CURRENT.try_with(|current| current.replace(self.0.take()));
            }
        }

        let _former =
            CURRENT.try_with(|current| RestoreOnDrop(current.replace(Some(self.clone()))));
        work()
    }

    /// Cancels the call, which fails soon. A cancelled backup is incomplete, and no database has changed.
    pub fn cancel(&self) {
        self.0.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`cancel`](Self::cancel) was called.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.0.is_cancelled.load(Ordering::Relaxed)
    }

    /// Returns the progress so far.
    pub fn position(&self) -> ProgressPosition {
        lock(&self.0.position).clone()
    }

    pub(crate) fn report(&self, database: &str, count: u64) {
        let mut position = lock(&self.0.position);
        if position.database != database {
            position.count_before += position.count;
            database.clone_into(&mut position.database);
        }
        position.count = count;
    }
}

/// Returns the tracker of this thread.
pub(crate) fn current() -> Option<ProgressTracker> {
    CURRENT.try_with(|current| current.borrow().clone()).ok()?
}
