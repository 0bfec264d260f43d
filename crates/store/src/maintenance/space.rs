//! The heuristics for reclaiming space after deletions: they checkpoint a memtable with many tombstones, shrink a file
//! with much free space, and truncate a large WAL.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::OnProgress;
use crate::error::Result;
use crate::instance::Instance;
use crate::registry::Registry;
use crate::shrink::shrink;

/// Fewer tombstones do not slow readers down.
const TOMBSTONES_MIN: usize = 64;
/// The divisor of a file's size that gives the free space it may keep, and the least of that. Checkpoints would soon take it again.
const FREE_SHARE: u64 = 16;
const FREE_BYTES_MIN: u64 = 4 << 20;
/// The limits on what is taken off a file while checkpoints wait.
const SHRINK_BYTES: RangeInclusive<u64> = 512 << 10..=16 << 20;
/// A shorter WAL is not worth another segment.
const WAL_BYTES_MIN: u64 = 2 << 20;

/// Checkpoints if readers have to pass many tombstones, or a spill tree.
pub(crate) fn drop_tombstones(inner: &Instance) -> Result<()> {
    let published = inner.pipeline.last_published();
    let is_due = published.active.tombstones() >= TOMBSTONES_MIN || published.spilled.is_some();
    drop(published);
    if is_due {
        let _file_lock = inner.file.lock_file()?;
        inner.checkpointer.flush_locked()?;
    }
    Ok(())
}

/// Shrinks a file that was written since it was opened, if much of it is free. `proceed` gets the bytes freed so far.
pub(crate) fn shrink_file(inner: &Instance, proceed: OnProgress<'_>) -> Result<()> {
    let (checkpointer, pipeline) = (&inner.checkpointer, &inner.pipeline);
    let btree = || Arc::clone(&pipeline.last_published().stored.btree);
    if checkpointer.read_only
        || pipeline.is_suspended()
        || !btree().is_dirty()
        || inner.files.bytes()? < 2 * FREE_BYTES_MIN
    {
        return Ok(());
    }
    let (mut freed, mut share) = (0, FREE_SHARE);
    while proceed(freed).is_continue() {
        let _file_lock = inner.file.lock_file()?;
        if freed == 0 && pipeline.last_published().active.tombstones() > 0 {
            checkpointer.flush_locked()?;
        } else {
            checkpointer.flush_frozen_with(|_| (), |_| Ok(()))?;
        }
        let (btree, before) = (btree(), inner.files.bytes()?);
        if before.saturating_sub(btree.used_bytes()?) < FREE_BYTES_MIN.max(before / share) {
            break;
        }
        shrink(checkpointer, &btree, SHRINK_BYTES, &|| {
            checkpointer.release_snapshots();
        })?;
        // Once it has begun, it goes on well below the threshold. It cannot while a reader pins the last pages.
        match before.saturating_sub(inner.files.bytes()?) {
            0 => break,
            bytes => (freed, share) = (freed + bytes, 4 * FREE_SHARE),
        }
    }
    Ok(())
}

/// Rotates a large WAL and checkpoints all databases, so that the old segments are removed.
pub(crate) fn trim_wal(store: &Registry) {
    // If it fails, the next write reports that.
    if let Some(wal) = store.wal().filter(|wal| wal.bytes() > WAL_BYTES_MIN)
        && let Ok(segment) = wal.rotate()
    {
        for inner in store.open.all() {
            inner.checkpointer.request_checkpoint();
            inner
                .pipeline
                .wait_for_checkpoint(std::time::Duration::from_secs(1));
        }
        let _ = wal.remove_before(segment);
    }
}
