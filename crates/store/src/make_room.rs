//! Freeing space on a disk that is full or nearly so: it checkpoints all databases, drops the WAL, and truncates the
//! files. A writer does it, and others wait for it.
//!
//! A checkpoint writes pages before it frees any. If even its usual [steps](crate::checkpoint) do not fit, they become
//! smaller, take the deletions first, and borrow from the reserve.

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::{Arc, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

use bonsaidb_collections::IteratorExt;

use crate::btree::BTreeFile;
use crate::checkpoint::Checkpointer;
use crate::disk_space::{DiskSpace, LoanKind};
use crate::error::Result;
use crate::file_cache::FileCache;
use crate::ids::TableId;
use crate::memtable::MemtableRow;
use crate::metadata::{partial_row, progress_rows};
use crate::mvcc::merged_rows;
use crate::rows::{ALL_KEYS, Direction, split_row_key};
use crate::shrink::shrink;
use crate::sync::lock;
use crate::wal::Wal;
use crate::write_set::{Effect, Writes};

/// The limits of one step.
const STEP_ROWS_MAX: usize = 4_096;
const STEP_BYTES_MAX: usize = 1 << 20;
/// A larger step is halved before it borrows from the reserve.
const LOAN_ROWS_MAX: usize = 4;
/// The limits on what one round takes off a file.
const SHRINK_BYTES: RangeInclusive<u64> = 32 << 10..=64 << 20;
/// On a full disk, the wait for a file is long enough for a checkpoint, and not for a compaction.
const LOCK_PAUSE: Duration = Duration::from_millis(2);
const LOCK_ATTEMPTS: usize = 1_000;
/// The wait for snapshots that pin the pages of deleted rows is long enough for a batch of an indexer.
const READERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Frees what it can, and waits for readers that keep deletions from freeing their space. The writes that follow report
/// what has failed.
pub(crate) fn make_room(cache: &FileCache, wal: &Wal) {
    let (deletions, started) = (wal.space.deletions(), Instant::now());
    try_make_room(cache, wal);
    while wal.space.has_deletions() && started.elapsed() < READERS_TIMEOUT {
        thread::sleep(LOCK_PAUSE);
        if !cache.all().iter().any(|file| is_pinned(&file.checkpointer)) {
            try_make_room(cache, wal);
        }
    }
    wal.space.record_freed(deletions);
}

/// Drops the snapshots that the caller caches, and returns whether others still pin freed pages.
fn is_pinned(checkpointer: &Checkpointer) -> bool {
    checkpointer.release_snapshots();
    let btree = Arc::clone(&checkpointer.pipeline.last_published().stored.btree);
    btree.has_pinned_pages()
}

/// Frees what no reader pins. If one was in the way, the deletions stay due for the next writer.
pub(crate) fn try_make_room(cache: &FileCache, wal: &Wal) {
    let space = &wal.space;
    let _making_room = lock(&space.making_room);
    if !space.is_due(false) {
        return;
    }
    let (deletions, was_pinned) = (space.deletions(), &Cell::new(false));
    let mut databases = cache.all();
    databases.retain(|database| lock_file(&database.checkpointer).is_some());
    let for_each = |work: &dyn Fn(&FileSpace<'_>) -> Result<()>| {
        databases.iter().fold(true, |has_fitted, database| {
            let checkpointer = &*database.checkpointer;
            let result = lock_file(checkpointer).map_or(Ok(()), |_file_lock| {
                let btree = Arc::clone(&checkpointer.pipeline.last_published().stored.btree);
                work(&FileSpace {
                    checkpointer,
                    btree,
                    space,
                    was_pinned,
                })
            });
            has_fitted && !result.is_err_and(|error| error.is_disk_full())
        })
    };
    let (checkpoint, shrink) = (
        || for_each(&|file| file.checkpoint()),
        || for_each(&|file| file.shrink()),
    );
    // The deletions of one database may make room for the checkpoint of another.
    let is_checkpointed = checkpoint() || {
        shrink();
        checkpoint()
    };
    if is_checkpointed
        && !wal.is_empty()
        && space
            .with_reserve(LoanKind::Release, || wal.rotate())
            .is_ok()
    {
        checkpoint(); // Other commits may have been under way.
    }
    wal.remove_obsolete();
    if is_checkpointed && space.is_full() {
        shrink();
    }
    space.record_room();
    if !was_pinned.get() {
        space.record_freed(deletions);
    }
}

/// Locks the file of a database that can be written, and is not about to be deleted.
fn lock_file(checkpointer: &Checkpointer) -> Option<MutexGuard<'_, ()>> {
    let pipeline = &checkpointer.pipeline;
    let attempts = if checkpointer.space()?.is_full() {
        LOCK_ATTEMPTS
    } else {
        1
    };
    let file_lock = (0..attempts).find_map(|attempt| {
        if attempt > 0 {
            thread::sleep(LOCK_PAUSE);
        }
        checkpointer.file_lock.try_lock().ok()
    });
    file_lock.filter(|_| {
        pipeline.check_usable().is_ok()
            && !pipeline.is_suspended()
            && matches!(checkpointer.files.is_being_deleted(), Ok(false))
    })
}

/// The work on one locked file.
struct FileSpace<'a> {
    checkpointer: &'a Checkpointer,
    btree: Arc<BTreeFile>,
    space: &'a DiskSpace,
    was_pinned: &'a Cell<bool>,
}

impl FileSpace<'_> {
    /// Drops the snapshots that the caller caches, which pin freed pages.
    fn release_snapshots(&self) {
        if is_pinned(self.checkpointer) {
            self.was_pinned.set(true);
        }
    }

    fn checkpoint(&self) -> Result<()> {
        self.release_snapshots();
        match self.checkpointer.flush_locked() {
            Err(error) if error.is_disk_full() => self.checkpoint_in_steps(),
            flushed => flushed,
        }
    }

    /// Checkpoints both memtables, since the deletions are usually in the newer one.
    fn checkpoint_in_steps(&self) -> Result<()> {
        let (checkpointer, btree) = (self.checkpointer, &self.btree);
        let published = checkpointer.pipeline.last_published();
        let Some(frozen) = published.frozen.clone() else {
            return Ok(());
        };
        let (active, position, progress) = (
            Arc::clone(&published.active),
            published.position,
            published.progress,
        );
        let (spilled, failure) = (published.spilled.clone(), Cell::new(None));
        drop(published);
        self.space
            .with_reserve(LoanKind::Deletion, || checkpointer.pipeline.sync())?;
        let rows = || {
            let older = merged_rows(&frozen.memtable, spilled.as_deref(), ALL_KEYS)
                .map_while(|row| row.map_err(|error| failure.set(Some(error))).ok());
            let older = older.filter(|row| active.find(row.row_key(), position).is_none());
            older.chain(active.range(position, ALL_KEYS, Direction::Ascending))
        };
        let is_system = |row: &MemtableRow| row.row_key() < &TableId::FIRST.to_bytes()[..];
        let changes = |are_puts| {
            rows().filter(move |row| {
                let is_stored = || {
                    btree
                        .tree()
                        .and_then(|tree| tree.get(row.row_key()))
                        .is_ok_and(|stored| stored.as_deref() == row.value())
                };
                row.value().is_some() == are_puts && !is_system(row) && !is_stored()
            })
        };
        self.write_steps(
            &mut changes(false),
            progress.records,
            Some(LoanKind::Release),
        )?;

        // A loan that cannot complete the checkpoint would only be missed by the next deletions.
        let repaid = self.space.refill_reserve();
        let bytes = changes(true).map(|row| row_bytes(&row) as u64).sum::<u64>();
        let purpose = (bytes < self.space.reserve_bytes() / 2).then_some(LoanKind::Checkpoint);
        if purpose.is_none() && btree.used_bytes()? + bytes > btree.end_bytes() {
            repaid?; // The free pages are borrowed too, until a truncation returns them.
        }
        self.write_steps(&mut changes(true), progress.records, purpose)?;

        let progress_rows = progress_rows(checkpointer.stream, progress);
        let tree = self.space.with_reserve(LoanKind::Release, || {
            let system = rows().filter(is_system).collect_vec();
            failure.take().map_or(Ok(()), Err)?;
            checkpointer.commit(btree, |packed| {
                let tree = btree.write_rows(system.into_iter(), &progress_rows, packed)?;
                checkpointer.files.check_present().map(|()| tree)
            })
        })?;
        checkpointer.publish_checkpoint(tree, btree, progress);
        Ok(())
    }

    /// Commits rows of the WAL records up to `records`, in steps as large as fit.
    fn write_steps(
        &self,
        rows: &mut dyn Iterator<Item = MemtableRow>,
        records: u64,
        purpose: Option<LoanKind>,
    ) -> Result<()> {
        let (mut pending, mut rows_max) = (VecDeque::new(), STEP_ROWS_MAX);
        loop {
            pending.extend((&mut *rows).take(rows_max.saturating_sub(pending.len())));
            let (mut writes, mut count) = (Writes::default(), 0);
            while let Some(row) = pending
                .get(count)
                .filter(|_| count < rows_max && writes.bytes() < STEP_BYTES_MAX)
            {
                add(row, &mut writes);
                count += 1;
            }
            if count == 0 {
                return Ok(());
            }
            writes.append(partial_row(records));
            self.release_snapshots();
            let write = || {
                self.checkpointer.commit(&self.btree, |packed| {
                    self.btree.write_packed(&writes, packed)
                })
            };
            // A step frees nothing while a reader pins the pages that it replaces.
            match purpose
                .filter(|_| count <= LOAN_ROWS_MAX)
                .map(|purpose| {
                    if self.btree.has_pinned_pages() {
                        LoanKind::Checkpoint
                    } else {
                        purpose
                    }
                })
                .map_or_else(write, |purpose| self.space.with_reserve(purpose, write))
            {
                Err(error) if error.is_disk_full() && count > 1 => rows_max = count / 2,
                tree => {
                    self.checkpointer.publish_tree(tree?, &self.btree);
                    pending.drain(..count);
                    rows_max = (2 * rows_max).min(STEP_ROWS_MAX);
                }
            }
        }
    }

    fn shrink(&self) -> Result<()> {
        let release = &|| self.release_snapshots();
        shrink(self.checkpointer, &self.btree, SHRINK_BYTES, release)
    }
}

fn row_bytes(row: &MemtableRow) -> usize {
    row.row_key().len() + row.value().map_or(0, <[u8]>::len)
}

fn add(row: &MemtableRow, writes: &mut Writes) {
    match (split_row_key(row.row_key()), row.value()) {
        (Some((table, key)), Some(value)) => writes.put(table, key, value),
        (Some((table, key)), None) => writes.set(table, key, Effect::Delete),
        (None, _) => {}
    }
}
