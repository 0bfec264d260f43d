//! The limits that all databases of a store share: it closes the files of idle databases to bound open file
//! descriptors, and stalls writers while memtables exceed their memory budget.
//!
//! A store may have more databases than the process may have open files. Above the limit, the CLOCK algorithm picks
//! idle databases to *suspend*: they are checkpointed, and their files closed. Handles stay valid, and the next
//! operation reopens the file.
//!
//! Invariants:
//! 1. A suspended database has nothing queued and nothing in memtables, and there is no snapshot of it.
//! 2. The thread that suspends or resumes a database holds its `file_lock`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::Duration;

use bonsaidb_collections::IteratorExt;

use crate::checkpoint::Checkpointer;
use crate::error::Result;
use crate::memory::{MemoryBudget, Usage};
use crate::mvcc::{FileVersion, Version};
use crate::process::Process;
use crate::sync::lock;
use crate::txn::{Pipeline, ReadView};
use crate::wal::WalClient;

/// The databases of a store whose files are open.
pub(crate) struct FileCache {
    count_max: usize,
    pub(crate) memory: Arc<MemoryBudget>,
    /// The next eviction candidate comes first.
    clock: Mutex<VecDeque<Weak<CachedFile>>>,
}

impl FileCache {
    pub(crate) fn new(count_max: usize, memory_bytes: usize) -> Self {
        Self {
            count_max: count_max.max(1),
            memory: MemoryBudget::new(memory_bytes),
            clock: Mutex::default(),
        }
    }

    pub(crate) fn all(&self) -> Vec<Arc<CachedFile>> {
        lock(&self.clock)
            .iter()
            .filter_map(Weak::upgrade)
            .collect_vec()
    }

    /// Adds an opened file, and suspends others if there are too many.
    pub(crate) fn add(&self, database: &Weak<CachedFile>) {
        let mut clock = lock(&self.clock);
        clock.push_back(Weak::clone(database));
        // Each is passed over once if it was used, and once more if it cannot be suspended.
        let mut steps_left = 2 * clock.len();
        while clock.len() > self.count_max && steps_left > 0 {
            steps_left -= 1;
            let Some(next) = clock.pop_front() else {
                return;
            };
            let Some(file) = next.upgrade() else {
                continue;
            };
            drop(clock); // Suspending takes a while.
            // Never suspend the new file, which is about to be used.
            let is_new = Weak::ptr_eq(&next, database);
            let stays = is_new || file.pipeline.take_used() || !file.suspend();
            clock = lock(&self.clock);
            if stays {
                clock.push_back(next);
            }
        }
    }
}

/// The longest wait of a writer for another database's checkpoint.
const BACK_PRESSURE_MAX: Duration = Duration::from_millis(200);

/// One database's entry in the cache. All access goes through it, which reopens a suspended file.
pub(crate) struct CachedFile {
    this: Weak<Self>,
    process: Process,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) checkpointer: Arc<Checkpointer>,
    pub(crate) on_idle: OnceLock<Box<dyn Fn() + Send + Sync>>,
    pub(crate) cache: Arc<FileCache>,
}

impl CachedFile {
    pub(crate) fn new(checkpointer: &Arc<Checkpointer>, cache: &Arc<FileCache>) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            process: Process::current(),
            pipeline: Arc::clone(&checkpointer.pipeline),
            checkpointer: Arc::clone(checkpointer),
            on_idle: OnceLock::new(),
            cache: Arc::clone(cache),
        })
    }

    /// Returns the published version. Resumes a suspended database.
    pub(crate) fn published(&self) -> Result<Arc<Version>> {
        self.process.check()?;
        loop {
            if let Some(published) = self.pipeline.published(true)? {
                return Ok(published);
            }
            self.resume()?;
        }
    }

    /// Returns the state for a new plan. Resumes a suspended database.
    pub(crate) fn head(&self) -> Result<ReadView> {
        loop {
            if let Some(head) = self.pipeline.head()? {
                return Ok(head);
            }
            self.resume()?;
        }
    }

    /// Takes the checkpointer's `file_lock`, with the file open.
    pub(crate) fn lock_file(&self) -> Result<MutexGuard<'_, ()>> {
        loop {
            self.published()?;
            let file_lock = lock(&self.checkpointer.file_lock);
            if !self.pipeline.is_suspended() {
                return Ok(file_lock);
            }
        }
    }

    /// Opens the file again.
    fn resume(&self) -> Result<()> {
        let file_lock = lock(&self.checkpointer.file_lock);
        // Another thread may have resumed it, or have closed the database permanently.
        if self.pipeline.published(true)?.is_some() {
            return Ok(());
        }
        let btree = self.checkpointer.files.open(self.checkpointer.read_only)?;
        let progress = self.pipeline.last_published().progress;
        let stored = FileVersion::new(btree.tree()?, btree, progress);
        self.pipeline.resume(stored);
        drop(file_lock);
        self.cache.add(&self.this);
        Ok(())
    }

    /// Closes the file unless the database is in use. Returns whether it did.
    fn suspend(&self) -> bool {
        self.release_snapshots();
        let Ok(_file_lock) = self.checkpointer.file_lock.try_lock() else {
            return false;
        };
        if self.pipeline.is_in_use() || self.checkpointer.flush_locked().is_err() {
            return false;
        }
        // A snapshot from before the checkpoint holds an older tree of the same file.
        if Arc::strong_count(&self.pipeline.last_published().stored.btree) > 1 {
            return false;
        }
        let Some(stored) = self.pipeline.suspend() else {
            return false;
        };
        let btree = Arc::clone(&stored.btree);
        drop(stored);
        if let Err(error) = btree.close(false, true) {
            // The commits are safe. Writers will see the error.
            self.pipeline.poison(error);
        }
        true
    }

    /// Lets the caller's `on_idle` callback drop its cached snapshots.
    pub(crate) fn release_snapshots(&self) {
        self.on_idle.get().inspect(|release| release());
    }

    /// Applies back-pressure: waits for a checkpoint while the memtables are over their limit. Fails if that does.
    pub(crate) fn apply_back_pressure(&self) -> Result<()> {
        while self.pipeline.is_full() {
            // The freeze may need pending transactions of this thread to commit.
            self.pipeline.freeze()?;
            if !self.pipeline.is_stalled() && self.checkpointer.start_checkpoint() {
                self.pipeline.wait_for_capacity();
            } else {
                self.checkpointer.flush_frozen()?;
            }
        }
        // A database that cannot checkpoint would retain each segment that it writes to.
        if self.pipeline.is_stalled()
            && let Some((wal, stream)) = self.pipeline.wal()
            && wal.overdue(*stream) > 0
            && let Err(error) = self.checkpointer.flush_frozen()
            && !error.is_disk_full()
        {
            return Err(error);
        }
        self.checkpoint_largest_other();
        Ok(())
    }

    /// Returns whether the memtables of all databases are so large that writers may have to wait.
    pub(crate) fn is_over_budget(&self) -> bool {
        !self.checkpointer.manual_checkpoints
            && self.cache.memory.reserved_bytes(Usage::Memtables) > self.pipeline.limits.memtable
    }

    /// Checkpoints the largest other database if the store's memtables are over budget. Its own writers see any
    /// failure.
    fn checkpoint_largest_other(&self) {
        let limit = self.pipeline.limits.memtable;
        if !self.is_over_budget() {
            return;
        }
        let others = self.cache.all().into_iter().filter(|other| {
            !std::ptr::eq(&raw const **other, self) && other.pipeline.check_usable().is_ok()
        });
        let others = others
            .map(|other| (other.pipeline.memtable_bytes(), other))
            .collect_vec();
        // Otherwise the memory belongs to this database, which limits itself, or to snapshots.
        if others.iter().map(|(bytes, _)| bytes).sum::<u64>() > limit as u64 / 8
            && let Some((_, largest)) = others.iter().max_by_key(|(bytes, _)| bytes)
        {
            largest.checkpointer.request_flush();
            largest.pipeline.wait_for_checkpoint(BACK_PRESSURE_MAX);
        }
    }
}
