//! Online compaction: copies the live rows into a new file while reads and writes continue.
//!
//! The copy advances in key order, each chunk taken from the rows of the last checkpoint. Between
//! two chunks a frozen memtable is written to the old file and, for the keys already copied, to
//! the target one. So the old file is never pinned at an old state, writers never wait, and memory
//! does not depend on how much is written meanwhile.
//!
//! Invariants:
//! 1. The target file holds exactly the rows up to `cursor`, as of the last checkpoint.
//! 2. The target file gets the name of the old one only when it holds all of that, and nothing is
//!    written to the old file after that.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use super::OnProgress;
use super::import::Import;
use crate::btree::{BTreeFile, PackedTables};
use crate::error::{Error, Result};
use crate::files::{COMPACT_FILE, SwapError};
use crate::ids::StreamId;
use crate::instance::Instance;
use crate::metadata::progress_rows;
use crate::mvcc::{FrozenMemtable, Version};
use crate::rows::{Direction, split_row_key};
use crate::write_set::Writes;

/// The maximum bytes of keys and values copied per commit.
const CHUNK_BYTES: usize = 4 << 20;

/// Compacts the file of a database. With `encrypts`, it encrypts a plaintext file and skips an encrypted one.
pub(crate) fn compact(inner: &Instance, encrypts: bool, progress: OnProgress<'_>) -> Result<()> {
    inner.sweeper.sweep()?;
    let _file_lock = inner.file.lock_file()?;
    if encrypts && inner.files.is_encrypted() {
        return Ok(());
    }
    let is_encrypted = encrypts || inner.files.is_encrypted();
    inner.pipeline.check_usable()?;
    // The new file starts dirty, so the WAL must exist.
    inner
        .checkpointer
        .begin_writing(&inner.pipeline.last_published())?;
    inner.checkpointer.flush_locked()?;
    let swapped = copy_and_swap(inner, is_encrypted, progress);
    swapped.inspect_err(|_| inner.files.discard(COMPACT_FILE))
}

/// The caller holds `file_lock`.
fn copy_and_swap(inner: &Instance, is_encrypted: bool, progress: OnProgress<'_>) -> Result<()> {
    let mut compaction = Compaction {
        packed: inner.checkpointer.packed_tables(),
        target: inner.files.create_file(COMPACT_FILE, is_encrypted)?,
        cursor: None,
        copied: 0,
        chunk_bytes: (inner.files.memory.bytes() / 16).clamp(CHUNK_BYTES / 4, CHUNK_BYTES),
    };
    loop {
        inner.pipeline.check_usable()?;
        inner.checkpointer.prepare(&compaction.target)?;
        let published = inner.pipeline.last_published();
        compaction.copy_chunk(&published)?;
        if progress(compaction.copied).is_break() {
            return Err(Error::Cancelled);
        }
        if compaction.cursor.is_none() {
            break;
        }
        drop(published);
        inner.checkpointer.flush_frozen_with(
            |_| (),
            |frozen| compaction.catch_up(inner.checkpointer.stream, frozen),
        )?;
    }

    let rows = compaction.target.tree()?;
    let old = inner
        .files
        .install_compacted(is_encrypted)
        .map_err(|error| match error {
            SwapError::Refused(error) => error,
            // Both files are equal as long as nothing more is written.
            SwapError::Undecided(error) => inner.pipeline.poison(error),
        })?;
    inner.checkpointer.publish_tree(rows, &compaction.target);

    inner.files.finish_swap(&old)
}

struct Compaction {
    packed: PackedTables,
    target: Arc<BTreeFile>,
    /// The last row key copied. `None` before the first chunk and after the last.
    cursor: Option<Vec<u8>>,
    /// The number of rows copied.
    copied: u64,
    chunk_bytes: usize,
}

impl Compaction {
    /// Copies the next chunk.
    fn copy_chunk(&mut self, published: &Version) -> Result<()> {
        let after = self.cursor.as_deref();
        let mut chunk = Import::default();
        let mut last = None;
        published.all_stored_rows(after)?.visit(|row_key, value| {
            self.copied += 1;
            if let Some((table, key)) = split_row_key(row_key) {
                chunk.put_slices(table, key, value);
            }
            if chunk.bytes() < self.chunk_bytes {
                return Ok::<_, Error>(ControlFlow::Continue(()));
            }
            last = Some(row_key.to_vec());
            Ok(ControlFlow::Break(()))
        })?;
        if self
            .target
            .import(&Writes::default(), chunk.rows(), &self.packed)?
            .is_break()
        {
            return Err(published
                .info()
                .corrupted("it has a row twice, or out of order"));
        }
        self.cursor = last;
        Ok(())
    }

    /// Brings the rows already copied to the state of a checkpoint.
    fn catch_up(&self, stream: StreamId, frozen: &FrozenMemtable) -> Result<()> {
        // The WAL position sorts first, so the first chunk has copied it.
        let progress = progress_rows(stream, frozen.progress);
        let copied = Bound::Included(self.cursor.as_deref().unwrap_or_default());
        // Nothing is spilled while the compaction has the file.
        let rows =
            frozen
                .memtable
                .range(u64::MAX, (Bound::Unbounded, copied), Direction::Ascending);
        self.target.write_rows(rows, &progress, &self.packed)?;
        Ok(())
    }
}
