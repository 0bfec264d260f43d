//! Spilling: the alternative to a checkpoint that would rewrite far more than it adds.
//!
//! Under random keys, each row of a memtable replaces a leaf of a large file. So a few frozen memtables are first merged into a
//! [`SpillTree`], which is small and needs no sync. The next checkpoint writes them all in one pass.
//!
//! Invariants:
//! 1. The WAL keeps the records of spilled rows. A crash or a damaged spill tree loses nothing.
//! 2. Nothing depends on a spill. After any failure, the memtable is checkpointed instead.

use crate::btree::PackedTables;
use crate::error::Result;
use crate::files::DatabaseFiles;
use crate::mvcc::{SpillTree, Version};
use crate::txn::Pipeline;

/// The number of full memtables that are spilled before a checkpoint. A recovery has their records in memory.
const MEMTABLES_MAX: usize = 4;
/// The free space needed, in the sizes of those memtables: for the WAL, two states of the spill tree, and the checkpoint.
const DISK_FACTOR: u64 = 5;
/// Spilling pays once a checkpoint replaces this many times the size of a memtable.
const AMPLIFICATION_MIN: u64 = 8;
/// The number of rows for each tombstone from which a memtable is spilled. Readers would have to skip them for longer.
const ROWS_PER_TOMBSTONE_MIN: usize = 64;

/// Returns the spill tree of a version, or an empty one. `full_bytes` is the size at which memtables are frozen.
pub(crate) fn spill_tree(
    published: &Version,
    files: &DatabaseFiles,
    read_only: bool,
    full_bytes: usize,
) -> Result<SpillTree> {
    match &published.spilled {
        Some(spilled) => Ok(SpillTree::clone(spilled)),
        None => SpillTree::new(files.spill_btree(read_only)?, MEMTABLES_MAX * full_bytes),
    }
}

/// Spills the frozen memtable if that pays, and returns whether it did. The last checkpoint has replaced `replaced_bytes` of the
/// file. The caller holds `file_lock`.
pub(crate) fn try_spill(
    pipeline: &Pipeline,
    files: &DatabaseFiles,
    replaced_bytes: u64,
    packed: &PackedTables,
) -> bool {
    let published = pipeline.last_published();
    let (Some(frozen), Some((wal, stream)), None) =
        (&published.frozen, pipeline.wal(), pipeline.quorum())
    else {
        return false;
    };
    let (memtable, full_bytes) = (&*frozen.memtable, pipeline.limits.freeze_bytes());
    let spilled_bytes = published.spilled.as_ref().map_or(0, |tree| tree.bytes);
    let pays = (full_bytes / 2..2 * full_bytes).contains(&memtable.bytes())
        && spilled_bytes < MEMTABLES_MAX * full_bytes
        && replaced_bytes / AMPLIFICATION_MIN >= full_bytes as u64
        && memtable.tombstones() <= memtable.len() / ROWS_PER_TOMBSTONE_MIN;
    let bytes_max = (MEMTABLES_MAX * full_bytes) as u64;
    // Other databases may fill most of the segments.
    let is_allowed = wal.retained_bytes(*stream) <= bytes_max
        && wal.space.can_spare(DISK_FACTOR * bytes_max)
        && !pipeline.needs_checkpoint()
        && pipeline.check_usable().is_ok();
    if !(pays && is_allowed) {
        return false;
    }
    let tree = spill_tree(&published, files, false, full_bytes);
    let Ok(spilled) = tree.and_then(|tree| tree.add(memtable, packed)) else {
        return false;
    };
    wal.record_spill(*stream, frozen.progress.records);
    pipeline.spilled(spilled);
    true
}
