//! The checkpointer, which writes frozen memtables to the database file and owns the file's write lock.
//!
//! A checkpoint is one atomic B+ tree commit of the memtable's rows and their WAL position. Once it is durable, readers
//! switch to the new tree, and the WAL may drop the records.
//!
//! On a full disk the memtable stays, and each later write retries. Writes fail once the memtables reach their limit.
//!
//! Invariants:
//! 1. A thread that writes to the file holds `file_lock`.
//! 2. For a frozen memtable a checkpoint is under way or due, or the pipeline is poisoned.
//! 3. The WAL never drops records for a checkpoint into a file that was unlinked.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::thread;
use std::time::Duration;

use crate::btree::{BTreeFile, PackedTables, Tree};
use crate::error::{Error, Result};
use crate::files::DatabaseFiles;
use crate::ids::StreamId;
use crate::memtable::Memtable;
use crate::metadata::progress_rows;
use crate::mvcc::{FileVersion, FrozenMemtable, Version};
use crate::options::Options;
use crate::raft_log::RaftLog;
use crate::sync::lock;
use crate::txn::{Admission, Draft, Pipeline, ReadView, StopReason};
use crate::wal::WalClient;
use crate::worker::Worker;

/// The number of pauses for which the thread waits for readers to release a checkpointed memtable.
const RELEASE_ATTEMPTS: u32 = 50;
const RELEASE_PAUSE: Duration = Duration::from_millis(1);

/// The writer of one database's file.
pub(crate) struct Checkpointer {
    this: Weak<Self>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) files: Arc<DatabaseFiles>,
    pub(crate) stream: StreamId,
    /// The Raft log of a replicated database, which each checkpoint syncs first.
    pub(crate) raft_log: OnceLock<Arc<RaftLog>>,
    /// Held while the file is written, replaced, opened or closed.
    pub(crate) file_lock: Mutex<()>,
    pub(crate) on_checkpoint: OnceLock<Box<dyn Fn() + Send + Sync>>,
    pub(crate) read_only: bool,
    pub(crate) manual_checkpoints: bool,
    is_packed: fn(&str) -> bool,
    worker: Worker,
}

impl Checkpointer {
    pub(crate) fn new(
        pipeline: Pipeline,
        files: DatabaseFiles,
        stream: StreamId,
        options: &Options,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            pipeline: Arc::new(pipeline),
            files: Arc::new(files),
            stream,
            raft_log: OnceLock::new(),
            file_lock: Mutex::new(()),
            on_checkpoint: OnceLock::new(),
            read_only: options.read_only,
            manual_checkpoints: options.manual_checkpoints,
            is_packed: options.is_packed,
            worker: Worker::new("bonsaidb-checkpoint"),
        })
    }

    pub(crate) fn packed_tables(&self) -> PackedTables {
        let published = self.pipeline.last_published();
        let mut packed = PackedTables::default();
        published
            .catalog
            .names()
            .filter(|(name, _)| (self.is_packed)(name))
            .for_each(|(_, table)| packed.insert(table));
        packed
    }

    /// Checkpoints in the background. Returns whether there is a thread to do it.
    pub(crate) fn start_checkpoint(&self) -> bool {
        let Some(this) = self.this.upgrade().filter(|_| !self.manual_checkpoints) else {
            return false;
        };
        self.read_only || self.worker.start(move || this.write_all_frozen())
    }

    /// Creates the WAL and sets the file's dirty flag, before the first write. Reading needs neither.
    pub(crate) fn begin_writing(&self, published: &Version) -> Result<()> {
        let btree = &published.stored.btree;
        if btree.is_dirty() {
            return Ok(());
        }
        self.mark_dirty(btree).or_else(|error| {
            self.pipeline.check_usable()?; // If the database was closed, report that.
            Err(self.on_write_error(error))
        })
    }

    fn mark_dirty(&self, btree: &BTreeFile) -> Result<()> {
        // Create the WAL first: recovery takes a dirty file without one for data loss.
        if let Some((wal, _)) = self.pipeline.wal() {
            wal.create()
                .map_err(|cause| Error::commit_failed(&self.files.database, &cause))?;
        }
        btree.mark_dirty()
    }

    /// Admits a draft, and prepares the file if this is the first write.
    pub(crate) fn admit(&self, draft: Draft, head: &ReadView) -> Result<Admission> {
        if !draft.is_empty() {
            self.begin_writing(&head.published)?;
        }
        self.pipeline.admit(draft, head)
    }

    /// Handles a failed write to the file. Anything but a full disk poisons the pipeline.
    pub(crate) fn on_write_error(&self, error: Error) -> Error {
        match error {
            Error::CommitFailed { .. } => error,
            error => self.pipeline.poison(error),
        }
    }

    /// Starts a checkpoint if one is due.
    pub(crate) fn start_due_checkpoint(&self) {
        if self.pipeline.take_checkpoint_due() {
            self.start_checkpoint();
        }
    }

    /// The thread's work. A failure stalls or poisons the pipeline, and writers report it.
    fn write_all_frozen(&self) {
        let steps = AssertUnwindSafe(|| {
            while let Ok(Some(written)) = self.flush_frozen() {
                self.on_checkpoint.get().inspect(|release| release());
                release(written);
            }
        });
        if catch_unwind(steps).is_err() {
            // Otherwise back-pressure would block writers forever.
            drop(self.pipeline.poison(Error::Panicked));
        }
    }

    /// Checkpoints and returns the frozen memtable, if there is one.
    pub(crate) fn flush_frozen(&self) -> Result<Option<Arc<Memtable>>> {
        let _file_lock = lock(&self.file_lock);
        self.flush_frozen_with(|_| Ok(()))
    }

    /// Checkpoints all committed writes. The caller holds `file_lock`.
    pub(crate) fn flush_locked(&self) -> Result<()> {
        self.flush_with(|_| ())
    }

    fn flush_with(&self, before_last: impl FnOnce(&BTreeFile)) -> Result<()> {
        while self.flush_frozen_with(|_| Ok(()))?.is_some() {}
        if self.pipeline.freeze()? {
            before_last(&self.pipeline.last_published().stored.btree);
            self.flush_frozen_with(|_| Ok(()))?;
        }
        Ok(())
    }

    /// Checkpoints the frozen memtable. The caller holds `file_lock`. `after_write` runs after the write, before its publication.
    pub(crate) fn flush_frozen_with(
        &self,
        after_write: impl FnOnce(&FrozenMemtable) -> Result<()>,
    ) -> Result<Option<Arc<Memtable>>> {
        let published = self.pipeline.last_published();
        let Some(frozen) = &published.frozen else {
            return Ok(None);
        };
        if self.read_only || self.pipeline.is_deleted() {
            return Ok(None);
        }
        self.pipeline.check_poison()?;
        let btree = &published.stored.btree;
        let written = self.write(btree, frozen);
        let written = written.and_then(|rows| self.files.check_present().map(|()| rows));
        let written = written.map_err(|error| self.on_write_error(error));
        let written = written.and_then(|rows| after_write(frozen).map(|()| rows));
        let rows = written.inspect_err(|_| self.pipeline.stall())?;
        let stored = FileVersion::new(rows, Arc::clone(btree), frozen.progress);
        self.pipeline.checkpointed(stored);
        if let Some((wal, stream)) = self.pipeline.wal() {
            wal.advance(*stream, frozen.progress.records);
        }
        // The next one may have been frozen meanwhile.
        self.start_due_checkpoint();
        Ok(Some(Arc::clone(&frozen.memtable)))
    }

    fn write(&self, btree: &BTreeFile, frozen: &FrozenMemtable) -> Result<Arc<Tree>> {
        if let Some(raft_log) = self.raft_log.get() {
            // A Raft entry can be applied before it is durable locally. Without this sync, a crash could leave a different
            // entry at its index.
            raft_log.sync()?;
        }
        let progress = progress_rows(self.stream, frozen.progress);
        let packed = self.packed_tables();
        btree.write_memtable(&frozen.memtable, &|_| true, &progress, &packed)
    }

    /// Publishes a tree that was committed without a checkpoint. The caller holds `file_lock`.
    pub(crate) fn publish_tree(&self, tree: Arc<Tree>, btree: &Arc<BTreeFile>) {
        let progress = self.pipeline.last_published().stored.progress;
        self.pipeline
            .replace_file_version(FileVersion::new(tree, Arc::clone(btree), progress));
        self.start_due_checkpoint();
    }

    /// Writes the final checkpoint and closes the file. `stopped` is the result of stopping the pipeline.
    pub(crate) fn close(&self, stop: StopReason, stopped: Result<()>) -> Result<()> {
        let flushed = self.pipeline.check_poison().and_then(|()| {
            if stop == StopReason::Closed && !self.read_only {
                let _file_lock = lock(&self.file_lock);
                self.flush_with(BTreeFile::mark_final_commit)
            } else {
                Ok(())
            }
        });
        self.worker.join();
        let _file_lock = lock(&self.file_lock);
        let is_complete = stop == StopReason::Closed && stopped.is_ok() && flushed.is_ok();
        let closed = self.files.close(stop == StopReason::Deleted, is_complete);
        let flushed = flushed.or_else(|error| match error {
            // The disk was full, and the WAL still has the data.
            Error::CommitFailed { .. } if self.pipeline.wal().is_some() => Ok(()),
            error => Err(error),
        });
        stopped.and(flushed).and(closed)
    }
}

/// Tries to free a memtable in this thread. That takes as long as many commits, which a short read should not pay.
#[allow(clippy::needless_pass_by_value)] // it is dropped here
fn release(written: Arc<Memtable>) {
    for _ in 0..RELEASE_ATTEMPTS {
        if Arc::strong_count(&written) == 1 {
            break;
        }
        thread::sleep(RELEASE_PAUSE);
    }
}

impl WalClient for Checkpointer {
    fn request_checkpoint(&self) {
        self.pipeline.request_freeze();
        self.start_due_checkpoint();
    }

    fn roll_back(&self, durable: u64, cause: &Arc<Error>) {
        self.pipeline.roll_back(durable, cause);
        // Removing old segments may free enough space for the next write.
        self.request_checkpoint();
    }
}
