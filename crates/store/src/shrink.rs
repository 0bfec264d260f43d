//! Shrinking a database file in place: its last pages move into free blocks before them, and its end returns to the file
//! system. Unlike compaction, that needs no room for a copy, and writes only as much as it frees.

use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::btree::BTreeFile;
use crate::checkpoint::Checkpointer;
use crate::error::Result;

/// Takes up to the greater of `bytes` off a file, and leaves the lesser free. The caller holds `file_lock`. `release` drops the
/// snapshots that pin freed pages.
pub(crate) fn shrink(
    checkpointer: &Checkpointer,
    btree: &Arc<BTreeFile>,
    bytes: RangeInclusive<u64>,
    release: &dyn Fn(),
) -> Result<()> {
    let ((least, most), start) = (bytes.into_inner(), btree.end_bytes());
    let mut goal = most;
    loop {
        release();
        if btree.is_dirty() {
            checkpointer.commit(btree, |_| btree.trim())?;
        }
        // The parents of the pages need free blocks too.
        let end = btree.end_bytes();
        goal = goal.min(end.saturating_sub(btree.used_bytes()? + least) / 4 * 3);
        if goal < least || end + most <= start {
            return Ok(());
        }
        match checkpointer.commit(btree, |packed| btree.vacate(end - goal, packed)) {
            Err(error) if error.is_disk_full() => {}
            tree => checkpointer.publish_tree(tree?, btree),
        }
        if btree.end_bytes() + goal / 2 > end {
            goal /= 2;
        }
    }
}
