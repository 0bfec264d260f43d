//! A handle with which another thread reads the progress of a running backup, restore, verification or compaction, and
//! cancels it.
//!
//! [`Watch::during`] installs the watch in a thread-local, where progress reporters find it.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::sync::lock;

thread_local! {
    static CURRENT: RefCell<Option<Watch>> = const { RefCell::new(None) };
}

/// Clones share the progress and the cancellation flag.
#[derive(Clone, Debug, Default)]
pub struct Watch(Arc<State>);

#[derive(Debug, Default)]
struct State {
    is_cancelled: AtomicBool,
    position: Mutex<Position>,
}

/// The progress of a watched call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Position {
    /// The current database; empty at the start.
    pub database: String,
    /// The work done in this database: documents and keys copied, or rows read.
    pub count: u64,
    /// The work done in earlier databases, in the same unit.
    pub count_before: u64,
}

impl Watch {
    /// Runs `work` under this watch. Work that it delegates to other threads is not tracked.
    pub fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous watch, even after a panic.
        struct RestoreOnDrop(Option<Watch>);

        impl Drop for RestoreOnDrop {
            fn drop(&mut self) {
                CURRENT.replace(self.0.take());
            }
        }

        let _former = RestoreOnDrop(CURRENT.replace(Some(self.clone())));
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
    pub fn position(&self) -> Position {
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

/// Returns the watch of this thread.
pub(crate) fn current() -> Option<Watch> {
    CURRENT.with_borrow(Clone::clone)
}
