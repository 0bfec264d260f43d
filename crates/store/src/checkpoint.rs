//! Writing memtables to the file of their database, in the background.
//!
//! A checkpoint is one commit of the file: the rows of the frozen memtable and how far they go. When
//! it is durable, readers get the rows in its place, and the log is told. There is nothing that a
//! crash could leave half done.
//!
//! When the disk is full, the memtable stays, and the next write tries again. Memory being limited, some
//! write is refused in the end; each one tries first.
//!
//! Invariants:
//! 1. A thread that writes to the file holds `maintenance` of its database.
//! 2. For a frozen memtable a checkpoint is under way or due, or the pipeline is poisoned.
//! 3. The log is not told of a checkpoint to a file that was removed.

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

/// How long the thread waits for others to let go of a memtable that it has written.
const RELEASE_ATTEMPTS: u32 = 50;
const RELEASE_PAUSE: Duration = Duration::from_millis(1);
/// How long a writer waits for the checkpoint of another database.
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

    /// Checkpoints the largest other database, if all together have more in memtables than they may. Its own writers hear of a failure.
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
        // Otherwise this database has it, which limits itself, or snapshots hold it.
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

/// What the thread does. A failure stalls or poisons the pipeline, and those who write report it.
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

/// Frees a memtable here rather than in a thread of a user, who happens to be the last to look at
/// it: that would take as long as many commits. A reader that goes on longer pays for it all the same.
#[allow(clippy::needless_pass_by_value)] // it is dropped here
fn release(written: Arc<Memtable>) {
    for _ in 0..RELEASE_ATTEMPTS {
        if Arc::strong_count(&written) == 1 {
            break;
        }
        thread::sleep(RELEASE_PAUSE);
    }
}

/// Writes what is frozen, and returns that, if there was something.
pub(crate) fn step(inner: &Inner) -> Result<Option<Arc<Memtable>>, Error> {
    let _maintenance = lock(&inner.maintenance);
    step_with(inner, |_| Ok(()))
}

/// Writes everything, for one who has stopped the pipeline: it is the last that is written to the file.
pub(crate) fn flush_last(inner: &Inner) -> Result<(), Error> {
    let _maintenance = lock(&inner.maintenance);
    flush_with(inner, Engine::end_with_next_commit)
}

/// Writes everything committed before this is called, for one who holds `maintenance`.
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

/// Writes what is frozen, for one who holds `maintenance`; `also` is called when it is written and
/// before readers and the log hear of it.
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
        // An entry can be applied before it is durable here. After a crash, the log could have another one in its place.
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
