//! The heuristics for reclaiming space after deletions: they checkpoint a memtable with many tombstones, detect a file
//! that is worth compacting, and truncate a large WAL.

use crate::error::Result;
use crate::instance::Instance;
use crate::registry::Registry;
use crate::wal::WalClient;

/// Fewer tombstones do not slow readers down.
const TOMBSTONES_MIN: usize = 64;
/// A shorter file is not worth compacting.
const FILE_BYTES_MIN: u64 = 8 << 20;
/// A shorter WAL is not worth another segment.
const WAL_BYTES_MIN: u64 = 2 << 20;

/// Checkpoints if there are many tombstones.
pub(crate) fn drop_tombstones(inner: &Instance) -> Result<()> {
    if inner.pipeline.last_published().active.tombstones() >= TOMBSTONES_MIN {
        let _file_lock = inner.file.lock_file()?;
        inner.checkpointer.flush_locked()?;
    }
    Ok(())
}

/// Returns the used bytes of a large file that was written since it was opened, if they are less than a third of it.
pub(crate) fn sparse_bytes(inner: &Instance) -> Result<Option<u64>> {
    let btree = || std::sync::Arc::clone(&inner.pipeline.last_published().stored.btree);
    if inner.checkpointer.read_only
        || inner.pipeline.is_suspended()
        || !btree().is_dirty()
        || inner.files.bytes()? < FILE_BYTES_MIN
    {
        return Ok(None);
    }
    let _file_lock = inner.file.lock_file()?;
    let published = inner.pipeline.last_published();
    if published.frozen.is_some() || published.active.tombstones() > 0 {
        inner.checkpointer.flush_locked()?;
    }
    let (used, all) = (btree().used_bytes()?, inner.files.bytes()?);
    Ok((used < all / 3).then_some(used))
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
