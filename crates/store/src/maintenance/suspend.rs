//! The cache of open database files, and back-pressure across their memtables.
//!
//! A store may have more databases than the process may have open files. Above the limit, the CLOCK algorithm picks
//! idle databases to *suspend*: they are checkpointed, and their files closed. Handles stay valid, and the next
//! operation reopens the file.
//!
//! Invariants:
//! 1. A suspended database has nothing queued and nothing in memtables, and there is no snapshot of it.
//! 2. The thread that suspends or resumes a database holds its `file_lock`.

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
    /// The next eviction candidate comes first.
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

    /// Adds an opened file, and suspends others if there are too many.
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
    /// Returns the published version. Resumes a suspended database.
    pub(crate) fn published(&self) -> Result<Arc<Published>, Error> {
        self.process.check()?;
        loop {
            if let Some(published) = self.pipeline.published()? {
                return Ok(published);
            }
            self.resume()?;
        }
    }

    /// Returns the state for a new plan. Resumes a suspended database.
    pub(crate) fn head(&self) -> Result<Head, Error> {
        loop {
            if let Some(head) = self.pipeline.head()? {
                return Ok(head);
            }
            self.resume()?;
        }
    }

    /// Takes the checkpointer's `file_lock`, with the file open.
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
        // A snapshot from before the checkpoint holds an older tree of the same file.
        if Arc::strong_count(&self.pipeline.last_published().stored.engine) > 1 {
            return false;
        }
        let Some(stored) = self.pipeline.suspend() else {
            return false;
        };
        let engine = Arc::clone(&stored.engine);
        drop(stored);
        if let Err(error) = engine.close(false, true) {
            // The commits are safe. Writers will see the error.
            self.poison(error);
        }
        true
    }
}
