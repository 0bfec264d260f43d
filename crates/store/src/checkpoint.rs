//! The checkpointer, which writes frozen memtables to the database file and owns the file's write lock.
//!
//! A checkpoint is one atomic B+ tree commit of the memtable's rows and their WAL position. Once it is durable, readers
//! switch to the new tree, and the WAL may drop the records.
//!
//! A commit cannot reuse the pages that it replaces. So a checkpoint that may replace many is committed *in steps* of
//! ascending keys, and the last step has the WAL position. Until then the file is partly ahead of that position. This is
//! harmless: the frozen memtable hides those rows, and after a crash the replay does.
//!
//! A checkpoint also writes the memtables that were [spilled](crate::spill) before the frozen one.
//!
//! After a transient failure the memtable stays, and each later write retries. At a damaged page it stays until that is
//! repaired. Writes fail once the memtables reach their limit.
//!
//! Invariants:
//! 1. A thread that writes to the file holds `file_lock`.
//! 2. For a frozen memtable a checkpoint or spill is under way or due, or the pipeline is poisoned.
//! 3. The WAL never drops records for a checkpoint into a file that was unlinked.

use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bonsaidb_collections::IteratorExt;

use crate::btree::{BLOCK_BYTES, BTreeFile, DamagedRange, PackedTables, Tree};
use crate::disk_space::{DiskSpace, LoanKind};
use crate::error::{Error, Result};
use crate::files::DatabaseFiles;
use crate::ids::{Progress, StreamId, TableId};
use crate::manifest::ManifestEntry;
use crate::metadata::{PARTIAL_KEY, partial_row, progress_rows};
use crate::mvcc::{FileVersion, FrozenMemtable, SpillTree, Version, merged_rows};
use crate::options::Options;
use crate::raft_log::RaftLog;
use crate::rows::{Direction, to_row_key};
use crate::spill::try_spill;
use crate::sync::lock;
use crate::txn::{Admission, Draft, Pipeline, ReadView, StopReason};
use crate::wal::WalClient;
use crate::worker::Worker;

/// The divisor of the file's size that gives the pages which one step replaces, and the limits on that.
const STEP_SHARE: u64 = 64;
const STEP_BYTES_MIN: u64 = 1 << 20;
const STEP_BYTES_MAX: u64 = 8 << 20;

/// The writer of one database's file.
pub(crate) struct Checkpointer {
    this: Weak<Self>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) files: Arc<DatabaseFiles>,
    pub(crate) stream: StreamId,
    /// The state of the file. It changes under `file_lock`.
    pub(crate) entry: Mutex<ManifestEntry>,
    /// The Raft log of a replicated database, which each checkpoint syncs first.
    pub(crate) raft_log: OnceLock<Arc<RaftLog>>,
    /// Held while the file is written, replaced, opened or closed.
    pub(crate) file_lock: Mutex<()>,
    pub(crate) on_checkpoint: OnceLock<Box<dyn Fn() + Send + Sync>>,
    pub(crate) read_only: bool,
    pub(crate) manual_checkpoints: bool,
    /// About the size of the pages that the steps of the last checkpoint have replaced.
    replaced_bytes: AtomicU64,
    is_packed: fn(&str) -> bool,
    worker: Worker,
}

impl Checkpointer {
    pub(crate) fn new(
        pipeline: Pipeline,
        files: DatabaseFiles,
        entry: ManifestEntry,
        options: &Options,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            pipeline: Arc::new(pipeline),
            files: Arc::new(files),
            stream: entry.stream,
            entry: Mutex::new(entry),
            raft_log: OnceLock::new(),
            file_lock: Mutex::new(()),
            on_checkpoint: OnceLock::new(),
            read_only: options.read_only,
            manual_checkpoints: options.manual_checkpoints,
            replaced_bytes: AtomicU64::new(0),
            is_packed: options.is_packed,
            worker: Worker::new("bonsaidb-checkpoint"),
        })
    }

    pub(crate) fn packed_tables(&self) -> PackedTables {
        PackedTables::select(
            self.pipeline.last_published().catalog.names(),
            self.is_packed,
        )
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
            wal.begin_run()
                .map_err(|cause| Error::commit_failed(&self.files.database, &cause))?;
        }
        self.prepare(btree)?;
        btree.mark_dirty()
    }

    /// Makes durable what the next header builds on, and gives it the time of the WAL.
    pub(crate) fn prepare(&self, btree: &BTreeFile) -> Result<()> {
        if let Some((wal, _)) = self.pipeline.wal() {
            wal.sync_recovered()?;
            btree.set_wal_time(wal.durable_time(), self.raft_log.get().is_some());
        }
        self.files.sync_names()
    }

    /// Commits to the file. The caller holds `file_lock`, and publishes the tree.
    pub(crate) fn commit<T>(
        &self,
        btree: &BTreeFile,
        write: impl FnOnce(&PackedTables) -> Result<T>,
    ) -> Result<T> {
        let written = self
            .mark_dirty(btree)
            .and_then(|()| write(&self.packed_tables()));
        written.map_err(|error| self.on_write_error(error))
    }

    /// Records a durable change of the file in the manifest.
    pub(crate) fn update_manifest(&self, change: impl FnOnce(&mut ManifestEntry)) {
        let mut entry = lock(&self.entry);
        change(&mut entry);
        if let Some((wal, _)) = self.pipeline.wal() {
            lock(&wal.manifest).set(&self.files.database, Some(*entry));
        }
    }

    /// Returns the space of the disk, unless a Raft group decides what is written.
    pub(crate) fn space(&self) -> Option<&DiskSpace> {
        let (wal, _) = self.pipeline.wal()?;
        self.pipeline.quorum().is_none().then_some(&wal.space)
    }

    /// Returns whether all rows of a damaged page can be rebuilt, or belong to dropped tables.
    pub(crate) fn is_derived(&self, range: &DamagedRange) -> bool {
        let (published, packed) = (self.pipeline.last_published(), self.packed_tables());
        let mut tables = published.catalog.names().map(|(_, table)| table).chain([
            TableId::META,
            TableId::CATALOG,
            TableId::DROPPED,
            TableId::NODE_CATALOG,
            TableId::NODE_META,
        ]);
        tables.all(|table| !range.touches(table) || packed.is_derived(table))
    }

    /// Returns whether all damage that was met can be repaired.
    fn is_repairable(&self) -> Result<bool> {
        let tree = self.pipeline.last_published().stored.btree.tree()?;
        Ok(!tree.has_unrepairable_page()
            && tree
                .damaged_ranges()?
                .iter()
                .all(|range| self.is_derived(range)))
    }

    /// Admits a draft, and prepares the file if this is the first write.
    pub(crate) fn admit(&self, draft: Draft, head: &ReadView) -> Result<Admission> {
        if !draft.is_empty() {
            let begin = || self.begin_writing(&head.published);
            match self.space().filter(|_| draft.uses_reserve) {
                Some(space) => space.with_reserve(LoanKind::Deletion, begin),
                None => begin(),
            }?;
        }
        self.pipeline.admit(draft, head)
    }

    /// Handles a failed write to the file. It poisons the pipeline if the state of the file is in doubt.
    pub(crate) fn on_write_error(&self, error: Error) -> Error {
        self.space().inspect(|space| _ = space.record_error(&error));
        match error {
            Error::CommitFailed { .. } | Error::Corrupted { .. } => error,
            error if error.is_transient() => {
                Error::commit_failed(&self.files.database, &Arc::new(error))
            }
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
            while let Ok(true) = self.flush_frozen() {
                self.release_snapshots();
            }
        });
        if catch_unwind(steps).is_err() {
            // Otherwise back-pressure would block writers forever.
            drop(self.pipeline.poison(Error::Panicked));
        }
    }

    /// Drops the snapshots that the caller caches, which pin memtables and freed pages.
    pub(crate) fn release_snapshots(&self) {
        self.on_checkpoint.get().inspect(|release| release());
    }

    /// Starts a checkpoint of all committed writes, unless one is under way.
    pub(crate) fn request_checkpoint(&self) {
        self.pipeline.request_freeze(true);
        self.start_due_checkpoint();
    }

    /// Checkpoints or [spills](crate::spill) the frozen memtable, and returns whether there was one.
    pub(crate) fn flush_frozen(&self) -> Result<bool> {
        let _file_lock = lock(&self.file_lock);
        let (replaced, packed) = (
            self.replaced_bytes.load(Ordering::Relaxed),
            self.packed_tables(),
        );
        if try_spill(&self.pipeline, &self.files, replaced, &packed) {
            self.start_due_checkpoint();
            return Ok(true);
        }
        self.flush_frozen_with(|_| (), |_| Ok(()))
    }

    /// Checkpoints all committed writes. The caller holds `file_lock`.
    pub(crate) fn flush_locked(&self) -> Result<()> {
        self.flush_with(|_| ())
    }

    fn flush_with(&self, before_last: impl FnOnce(&BTreeFile)) -> Result<()> {
        // The next memtable has all other commits so far. Writers could go on filling further ones for ever.
        self.flush_frozen_with(|_| (), |_| Ok(()))?;
        if self.pipeline.freeze()? {
            self.flush_frozen_with(before_last, |_| Ok(()))?;
        }
        // The file may be marked as clean next.
        let btree = &self.pipeline.last_published().stored.btree;
        if btree.is_dirty() && !self.read_only {
            self.prepare(btree)
                .and_then(|()| btree.sync_header())
                .map_err(|error| self.on_write_error(error))?;
            // An opening on a full disk could not release the records that the file has.
            let records = lock(&self.entry).records;
            self.pipeline
                .wal()
                .inspect(|(wal, stream)| wal.advance(*stream, records));
        }
        Ok(())
    }

    /// Checkpoints the frozen memtable, and returns whether there was one. The caller holds `file_lock`. `before_last` runs
    /// before the last commit, and `after_write` between that and its publication.
    pub(crate) fn flush_frozen_with(
        &self,
        before_last: impl FnOnce(&BTreeFile),
        after_write: impl FnOnce(&FrozenMemtable) -> Result<()>,
    ) -> Result<bool> {
        let published = self.pipeline.last_published();
        let Some(frozen) = published.frozen.clone() else {
            return Ok(false);
        };
        if self.read_only || self.pipeline.is_deleted() {
            return Ok(false);
        }
        self.pipeline.check_poison()?;
        let btree = &Arc::clone(&published.stored.btree);
        let spilled = published.spilled.clone();
        drop(published); // It pins the pages that the steps free.
        let written = self.write(btree, &frozen, spilled.as_deref(), before_last);
        let written = written.and_then(|rows| after_write(&frozen).map(|()| rows));
        let rows = written.inspect_err(|error| {
            self.pipeline
                .stall(!matches!(error, Error::Corrupted { .. }));
        })?;
        self.publish_checkpoint(rows, btree, frozen.progress);
        Ok(true)
    }

    /// Replaces the frozen memtable by a tree with all records up to `progress`, and lets the WAL drop them.
    pub(crate) fn publish_checkpoint(
        &self,
        tree: Arc<Tree>,
        btree: &Arc<BTreeFile>,
        progress: Progress,
    ) {
        self.pipeline
            .checkpointed(FileVersion::new(tree, Arc::clone(btree), progress));
        self.update_manifest(|entry| entry.records = progress.records);
        if let Some((wal, stream)) = self.pipeline.wal() {
            wal.advance(*stream, progress.records);
            wal.space.grow_reserve(btree.end_bytes());
        }
        // The next one may have been frozen meanwhile.
        self.start_due_checkpoint();
    }

    /// Returns the size of the pages that one commit should replace at most.
    pub(crate) fn step_bytes(&self, btree: &BTreeFile) -> u64 {
        let least = STEP_BYTES_MIN.min(self.pipeline.limits.memtable as u64);
        (btree.end_bytes() / STEP_SHARE).clamp(least, STEP_BYTES_MAX)
    }

    fn write(
        &self,
        btree: &Arc<BTreeFile>,
        frozen: &FrozenMemtable,
        spilled: Option<&SpillTree>,
        before_last: impl FnOnce(&BTreeFile),
    ) -> Result<Arc<Tree>> {
        if let Some(raft_log) = self.raft_log.get() {
            // A Raft entry can be applied before it is durable locally. Without this sync, a crash could leave a different
            // entry at its index.
            raft_log
                .sync()
                .map_err(|error| self.on_write_error(error))?;
        }
        let replaced_max = (frozen.memtable.len() as u64).saturating_mul(BLOCK_BYTES as u64);
        let has_steps =
            spilled.is_some() || replaced_max.min(btree.end_bytes()) > 2 * self.step_bytes(btree);
        self.replaced_bytes.store(0, Ordering::Relaxed);
        if has_steps {
            self.write_steps(btree, frozen, spilled)?;
        }
        let first = &TableId::FIRST.to_bytes()[..];
        let system = merged_rows(
            &frozen.memtable,
            spilled,
            (Bound::Unbounded, Bound::Excluded(first)),
        );
        let system = system
            .try_collect_vec()
            .map_err(|error| self.on_write_error(error))?;
        let others = (Bound::Included(first), Bound::Unbounded);
        let others = frozen
            .memtable
            .range(u64::MAX, others, Direction::Ascending);
        let rows = system.into_iter().chain(others.take_while(|_| !has_steps));
        before_last(btree);
        self.commit(btree, |packed| {
            let tree =
                btree.write_rows(rows, &progress_rows(self.stream, frozen.progress), packed)?;
            self.files.check_present().map(|()| tree)
        })
    }

    /// Commits all rows but those of the system tables, and lets writers proceed at the same pace.
    fn write_steps(
        &self,
        btree: &Arc<BTreeFile>,
        frozen: &FrozenMemtable,
        spilled: Option<&SpillTree>,
    ) -> Result<()> {
        // The replay must reach every row that the file has, also a derived one.
        self.pipeline.sync()?;
        // An earlier attempt on a full disk may have taken rows of later records.
        let marked = btree
            .tree()?
            .get(&to_row_key(TableId::NODE_META, PARTIAL_KEY))?;
        let marked = marked
            .and_then(|row| row.try_into().ok())
            .map_or(0, u64::from_be_bytes);
        let mark = partial_row(marked.max(frozen.progress.records));
        let count = frozen.memtable.len() + spilled.map_or(0, |tree| tree.rows);
        let (first, mut failure) = (TableId::FIRST.to_bytes(), None);
        let keys = (Bound::Included(&first[..]), Bound::Unbounded);
        let rows = merged_rows(&frozen.memtable, spilled, keys)
            .map_while(|row| row.map_err(|error| failure = Some(error)).ok());
        let (mut rows, mut written) = (rows.fuse().peekable(), 0);
        while rows.peek().is_some() {
            let bytes = self.step_bytes(btree);
            let next = rows.by_ref().inspect(|_| written += 1);
            let tree = self.commit(btree, |packed| btree.write_step(&mark, next, bytes, packed))?;
            self.replaced_bytes.fetch_add(bytes, Ordering::Relaxed);
            self.pipeline.pace_writers(written, count);
            self.publish_tree(tree, btree);
            self.release_snapshots();
        }
        drop(rows);
        failure.map_or(Ok(()), |error| Err(self.on_write_error(error)))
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
        let flushed = flushed.or_else(|error| match error {
            // The WAL still has the data, and the next opening writes the checkpoint.
            Error::CommitFailed { .. } if self.pipeline.wal().is_some() => Ok(()),
            Error::Corrupted { .. } if self.is_repairable().unwrap_or(false) => Ok(()),
            error => Err(error),
        });
        let closed = self.files.close(stop == StopReason::Deleted, is_complete);
        stopped.and(flushed).and(closed)
    }
}

impl WalClient for Checkpointer {
    fn request_flush(&self) {
        self.pipeline.request_freeze(false);
        self.start_due_checkpoint();
    }

    fn roll_back(&self, durable: u64, cause: &Arc<Error>) {
        self.pipeline.roll_back(durable, cause);
        // Removing old segments may free enough space for the next write.
        self.request_checkpoint();
    }
}
