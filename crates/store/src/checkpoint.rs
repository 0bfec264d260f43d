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
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use crate::database::Inner;
use crate::engine::{Engine, PackedTables, Tree};
use crate::error::Error;
use crate::load::progress_rows;
use crate::log::Client;
use crate::memory::Usage;
use crate::memtable::Memtable;
use crate::reading::published::{Frozen, Stored};
use crate::sync::lock;

/// The number of pauses for which the thread waits for readers to release a checkpointed memtable.
const RELEASE_ATTEMPTS: u32 = 50;
const RELEASE_PAUSE: Duration = Duration::from_millis(1);
/// The longest wait of a writer for another database's checkpoint.
const BACK_PRESSURE_MAX: Duration = Duration::from_millis(200);

impl Inner {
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

    /// Checkpoints the largest other database if the store's memtables are over budget. Its own writers see any
    /// failure.
    pub(crate) fn checkpoint_largest_other(&self) {
        let limit = self.pipeline.limits.memtable;
        if self.manual_checkpoints
            || self.open_databases.memory.reserved_bytes(Usage::Memtables) <= limit
        {
            return;
        }
        let others = self
            .open_databases
            .all()
            .into_iter()
            .filter(|other| other.name != self.name && other.pipeline.check_usable().is_ok());
        let others = others
            .map(|other| (other.pipeline.memtable_bytes(), other))
            .collect::<Vec<_>>();
        // Otherwise the memory belongs to this database, which limits itself, or to snapshots.
        if others.iter().map(|(bytes, _)| bytes).sum::<u64>() > limit as u64 / 8
            && let Some((_, largest)) = others.iter().max_by_key(|(bytes, _)| bytes)
        {
            largest.request_checkpoint();
            largest.pipeline.wait_for_checkpoint(BACK_PRESSURE_MAX);
        }
    }

    /// Checkpoints in the background. Returns whether there is a thread to do it.
    pub(crate) fn start_checkpoint(&self) -> bool {
        let Some(inner) = self.this.upgrade().filter(|_| !self.manual_checkpoints) else {
            return false;
        };
        self.read_only || self.checkpointer.start(move || write_all_frozen(&inner))
    }
}

/// The thread's work. A failure stalls or poisons the pipeline, and writers report it.
fn write_all_frozen(inner: &Inner) {
    let steps = AssertUnwindSafe(|| {
        while let Ok(Some(written)) = step(inner) {
            inner.on_checkpoint.get().inspect(|release| release());
            release(written);
        }
    });
    if catch_unwind(steps).is_err() {
        // Otherwise writers would wait for room for ever.
        drop(inner.poison(Error::Panicked));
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

/// Checkpoints and returns the frozen memtable, if there is one.
pub(crate) fn step(inner: &Inner) -> Result<Option<Arc<Memtable>>, Error> {
    let _maintenance = lock(&inner.maintenance);
    step_with(inner, |_| Ok(()))
}

/// Writes the final checkpoint, after the pipeline has stopped.
pub(crate) fn flush_last(inner: &Inner) -> Result<(), Error> {
    let _maintenance = lock(&inner.maintenance);
    flush_with(inner, Engine::end_with_next_commit)
}

/// Checkpoints all committed writes. The caller holds `file_lock`.
pub(crate) fn flush_locked(inner: &Inner) -> Result<(), Error> {
    flush_with(inner, |_| ())
}

fn flush_with(inner: &Inner, before_last: impl FnOnce(&Engine)) -> Result<(), Error> {
    while step_with(inner, |_| Ok(()))?.is_some() {}
    if inner.pipeline.freeze()? {
        before_last(&inner.pipeline.last_published().stored.engine);
        step_with(inner, |_| Ok(()))?;
    }
    Ok(())
}

/// Checkpoints the frozen memtable. The caller holds `file_lock`. `also` runs after the write, before its publication.
pub(crate) fn step_with(
    inner: &Inner,
    also: impl FnOnce(&Frozen) -> Result<(), Error>,
) -> Result<Option<Arc<Memtable>>, Error> {
    let published = inner.pipeline.last_published();
    let Some(frozen) = &published.frozen else {
        return Ok(None);
    };
    if inner.read_only || inner.pipeline.is_deleted() {
        return Ok(None);
    }
    inner.pipeline.check_poison()?;
    let engine = &published.stored.engine;
    let written = write(inner, engine, frozen);
    let written = written.and_then(|rows| inner.files.check_present().map(|()| rows));
    let written = written.map_err(|error| inner.writing_failed(error));
    let written = written.and_then(|rows| also(frozen).map(|()| rows));
    let rows = written.inspect_err(|_| inner.pipeline.stall())?;
    let stored = Stored::new(rows, Arc::clone(engine), frozen.progress);
    inner.pipeline.checkpointed(stored);
    if let Some((log, stream)) = inner.pipeline.log() {
        log.advance(*stream, frozen.progress.records);
    }
    // The next one may have been frozen meanwhile.
    inner.start_due_checkpoint();
    Ok(Some(Arc::clone(&frozen.memtable)))
}

fn write(inner: &Inner, engine: &Engine, frozen: &Frozen) -> Result<Arc<Tree>, Error> {
    if let Some(entries) = inner.entries.get() {
        // A Raft entry can be applied before it is durable locally. Without this sync, a crash could leave a different
        // entry at its index.
        entries.sync()?;
    }
    let progress = progress_rows(inner.stream, frozen.progress);
    engine.write_memtable(
        &frozen.memtable,
        &|_| true,
        &progress,
        &inner.packed_tables(),
    )
}
