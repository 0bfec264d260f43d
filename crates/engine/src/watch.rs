//! Following one call that takes long from another thread, and ending it early.
//!
//! The call is made within [`Watch::during`], in whose thread everything begins that tells of progress.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::sync::lock;

thread_local! {
    static CURRENT: RefCell<Option<Watch>> = const { RefCell::new(None) };
}

/// Clones refer to the same call.
#[derive(Clone, Debug, Default)]
pub struct Watch(Arc<State>);

#[derive(Debug, Default)]
struct State {
    is_cancelled: AtomicBool,
    position: Mutex<Position>,
}

/// How far something is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Position {
    /// The database that it is at; empty at the beginning.
    pub database: String,
    /// How much of this database is done: documents and keys that were copied, or rows that were read.
    pub count: u64,
    /// How much was done of those before.
    pub count_before: u64,
}

impl Watch {
    /// Does `work`, a call of this crate, and follows it. What the call has other threads do is not followed.
    pub fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Also if `work` panics.
        struct Former(Option<Watch>);

        impl Drop for Former {
            fn drop(&mut self) {
                CURRENT.replace(self.0.take());
            }
        }

        let _former = Former(CURRENT.replace(Some(self.clone())));
        work()
    }

    /// Has the call fail soon. What it has copied until then is no whole backup, and no database has changed.
    pub fn cancel(&self) {
        self.0.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Whether it is to fail.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.0.is_cancelled.load(Ordering::Relaxed)
    }

    /// Returns how far it is.
    #[must_use]
    pub fn position(&self) -> Position {
        lock(&self.0.position).clone()
    }

    pub(crate) fn tell(&self, database: &str, count: u64) {
        let mut position = lock(&self.0.position);
        if position.database != database {
            position.count_before += position.count;
            database.clone_into(&mut position.database);
        }
        position.count = count;
    }
}

/// What follows the calls of this thread.
pub(crate) fn current() -> Option<Watch> {
    CURRENT.with_borrow(Clone::clone)
}
