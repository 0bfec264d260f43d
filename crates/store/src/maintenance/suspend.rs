//! Closing the files of databases that are not in use, and opening them again when they are.
//!
//! A store may have many more databases than the process may have open files, and each open one takes
//! memory. When too many are open, those that were not used lately are *suspended*: what is in
//! memory is written to the file, and that is closed. Handles stay valid; the next operation opens
//! the file again. Which ones were used is found out by the clock algorithm.
//!
//! Invariants:
//! 1. A suspended database has nothing queued and nothing in memtables, and there is no snapshot of it.
//! 2. The thread that suspends or resumes a database holds its `maintenance`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use crate::checkpoint;
use crate::database::Inner;
use crate::error::Error;
use crate::memory::MemoryBudget;
use crate::pipeline::Head;
use crate::reading::published::{Published, Stored};
use crate::sync::lock;

/// The databases of a store whose files are open.
pub(crate) struct OpenDatabases {
    count_max: usize,
    pub(crate) memory: Arc<MemoryBudget>,
    /// The one that is looked at next comes first.
    clock: Mutex<VecDeque<Weak<Inner>>>,
}

impl OpenDatabases {
    pub(crate) fn new(count_max: usize, memory_bytes: usize) -> Self {
        Self {
            count_max: count_max.max(1),
            memory: MemoryBudget::new(memory_bytes),
            clock: Mutex::default(),
        }
    }

    pub(crate) fn all(&self) -> Vec<Arc<Inner>> {
        lock(&self.clock).iter().filter_map(Weak::upgrade).collect()
    }

    /// Takes note of a database that was opened, and suspends others if there are too many.
    pub(crate) fn add(&self, database: &Weak<Inner>) {
        let mut clock = lock(&self.clock);
        clock.push_back(Weak::clone(database));
        // Each is passed over once if it was used, and once more if it cannot be suspended.
        let mut looks = 2 * clock.len();
        while clock.len() > self.count_max && looks > 0 {
            looks -= 1;
            let Some(next) = clock.pop_front() else {
                return;
            };
            let Some(inner) = next.upgrade() else {
                continue;
            };
            drop(clock); // Suspending takes a while.
            // The new one is about to be used, also if no other can be suspended.
            let is_new = Weak::ptr_eq(&next, database);
            let stays = is_new || inner.pipeline.take_used() || !inner.suspend();
            clock = lock(&self.clock);
            if stays {
                clock.push_back(next);
            }
        }
    }
}

impl Inner {
    /// The last committed state.
    pub(crate) fn published(&self) -> Result<Arc<Published>, Error> {
        self.process.check()?;
        loop {
            if let Some(published) = self.pipeline.published()? {
                return Ok(published);
            }
            self.resume()?;
        }
    }

    /// What a plan starts from.
    pub(crate) fn head(&self) -> Result<Head, Error> {
        loop {
            if let Some(head) = self.pipeline.head()? {
                return Ok(head);
            }
            self.resume()?;
        }
    }

    /// Takes `maintenance` of the database, with its file open.
    pub(crate) fn maintain(&self) -> Result<MutexGuard<'_, ()>, Error> {
        loop {
            self.published()?;
            let maintenance = lock(&self.maintenance);
            if !self.pipeline.is_suspended() {
                return Ok(maintenance);
            }
        }
    }

    /// Opens the file again.
    fn resume(&self) -> Result<(), Error> {
        let maintenance = lock(&self.maintenance);
        // Another thread may have done so meanwhile, or have closed the database for good.
        if self.pipeline.published()?.is_some() {
            return Ok(());
        }
        let engine = self.files.open(self.read_only)?;
        let progress = self.pipeline.last_published().progress;
        let stored = Stored::new(engine.tree()?, engine, progress);
        self.pipeline.resume(stored);
        drop(maintenance);
        self.open_databases.add(&self.this);
        Ok(())
    }

    /// Closes the file unless the database is in use. Returns whether it did.
    fn suspend(&self) -> bool {
        if let Some(let_go) = self.on_idle.get() {
            let_go();
        }
        let Ok(_maintenance) = self.maintenance.try_lock() else {
            return false;
        };
        if self.pipeline.is_in_use() || checkpoint::flush_locked(self).is_err() {
            return false;
        }
        // The rows of a snapshot from before a checkpoint are others, of the same file.
        if Arc::strong_count(&self.pipeline.last_published().stored.engine) > 1 {
            return false;
        }
        let Some(stored) = self.pipeline.suspend() else {
            return false;
        };
        let engine = Arc::clone(&stored.engine);
        drop(stored);
        if let Err(error) = engine.close(false, true) {
            // What was committed is in the log still; writers hear of it.
            self.poison(error);
        }
        true
    }
}
