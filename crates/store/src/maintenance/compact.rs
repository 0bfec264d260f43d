//! Online compaction: copies the live rows into a new file while reads and writes continue.
//!
//! The copy advances in key order, each piece taken from the rows of the last checkpoint. Between
//! two pieces a frozen memtable is written to the old file and, for the keys already copied, to
//! the fresh one. So the old file is never pinned at an old state, writers never wait, and memory
//! does not depend on how much is written meanwhile.
//!
//! Invariants:
//! 1. The fresh file holds exactly the rows up to `cursor`, as of the last checkpoint.
//! 2. The fresh file gets the name of the old one only when it holds all of that, and nothing is
//!    written to the old file after that.

use std::ops::ControlFlow;
use std::sync::{Arc, MutexGuard};

use crate::checkpoint;
use crate::database::{Inner, Progress};
use crate::engine::rows::split_row_key;
use crate::engine::{Engine, PackedTables};
use crate::error::Error;
use crate::ids::Stream;
use crate::import::Import;
use crate::load::progress_rows;
use crate::maintenance::sweep;
use crate::reading::published::{Frozen, Published, Stored};
use crate::transaction::writes::Writes;

/// The maximum bytes of keys and values copied per commit.
const PIECE_BYTES: usize = 4 << 20;

/// Compacts the file of one database.
pub(crate) fn compact(inner: &Inner, progress: Progress<'_>) -> Result<(), Error> {
    sweep::sweep(inner)?;
    let maintenance = inner.maintain()?;
    rewrite(inner, &maintenance, inner.files.is_encrypted(), progress)
}

/// Compacts the file of a database into an encrypted one.
pub(crate) fn encrypt(inner: &Inner, progress: Progress<'_>) -> Result<(), Error> {
    sweep::sweep(inner)?;
    let maintenance = inner.maintain()?;
    if inner.files.is_encrypted() {
        return Ok(());
    }
    rewrite(inner, &maintenance, true, progress)
}

fn rewrite(
    inner: &Inner,
    _maintenance: &MutexGuard<'_, ()>,
    is_encrypted: bool,
    progress: Progress<'_>,
) -> Result<(), Error> {
    inner.pipeline.check_usable()?;
    // The new file starts dirty, so the WAL must exist.
    inner.begin_writing(&inner.pipeline.last_published())?;
    checkpoint::flush_locked(inner)?;
    let exchanged = fill_and_exchange(inner, is_encrypted, progress);
    if exchanged.is_err() {
        inner.files.remove_fresh();
    }
    exchanged
}

/// The caller holds `file_lock`.
fn fill_and_exchange(
    inner: &Inner,
    is_encrypted: bool,
    progress: Progress<'_>,
) -> Result<(), Error> {
    let mut copy = Copy {
        packed: inner.packed_tables(),
        fresh: inner.files.create_fresh(is_encrypted)?,
        cursor: Cursor::Start,
        copied: 0,
        piece_bytes: (inner.open_databases.memory.bytes() / 16).clamp(PIECE_BYTES / 4, PIECE_BYTES),
    };
    loop {
        inner.pipeline.check_usable()?;
        let published = inner.pipeline.last_published();
        let flow = copy.copy_piece(&published)?;
        if progress(copy.copied).is_break() {
            return Err(Error::Cancelled);
        }
        if flow.is_break() {
            break;
        }
        drop(published);
        checkpoint::step_with(inner, |frozen| copy.carry_over(inner.stream, frozen))?;
    }
    let stored = Arc::clone(&inner.pipeline.last_published().stored);
    let rows = copy.fresh.tree()?;
    if let Err(error) = inner.files.adopt_fresh(is_encrypted) {
        // The rename may or may not have happened. Both files are equal as long as nothing more is written.
        return Err(inner.poison(error));
    }
    let fresh = Stored::new(rows, copy.fresh, stored.progress);
    inner.pipeline.exchange(fresh);
    inner.start_due_checkpoint();
    Ok(())
}

/// How far the copy is.
enum Cursor {
    Start,
    /// Rows up to this key of a row.
    Through(Vec<u8>),
    End,
}

impl Cursor {
    /// Whether the row of this entry, if there was one, is copied.
    fn has_passed(&self, row_key: &[u8]) -> bool {
        match self {
            Self::Start => false,
            Self::Through(last) => row_key <= last.as_slice(),
            Self::End => true,
        }
    }
}

/// Appends bytes to those of an import.
fn copy_of(bytes: &[u8]) -> impl FnOnce(&mut Vec<u8>) {
    |copy| copy.extend_from_slice(bytes)
}

struct Copy {
    packed: PackedTables,
    fresh: Arc<Engine>,
    cursor: Cursor,
    /// The number of rows copied.
    copied: u64,
    piece_bytes: usize,
}

impl Copy {
    /// Copies the next piece. Breaks after the last one.
    fn copy_piece(&mut self, published: &Published) -> Result<ControlFlow<()>, Error> {
        let after = match &self.cursor {
            Cursor::Start => None,
            Cursor::Through(key) => Some(key.as_slice()),
            Cursor::End => return Ok(ControlFlow::Break(())),
        };
        let mut piece = Import::default();
        let mut last = None;
        published.all_stored_rows(after)?.visit(|row_key, value| {
            self.copied += 1;
            if let Some((table, key)) = split_row_key(row_key) {
                let (key, value) = (copy_of(key), copy_of(value));
                piece.put(table, key, value);
            }
            if piece.bytes() < self.piece_bytes {
                return Ok::<_, Error>(ControlFlow::Continue(()));
            }
            last = Some(row_key.to_vec());
            Ok(ControlFlow::Break(()))
        })?;
        if let ControlFlow::Break(taken) = self.fresh.import(&piece, &self.packed)? {
            // The old file has the row twice, or out of order.
            return Err(published.damaged(taken.table, &taken.key));
        }
        let (cursor, flow) = match last {
            Some(key) => (Cursor::Through(key), ControlFlow::Continue(())),
            None => (Cursor::End, ControlFlow::Break(())),
        };
        self.cursor = cursor;
        Ok(flow)
    }

    /// Brings the rows already copied to the state of a checkpoint.
    fn carry_over(&self, stream: Stream, frozen: &Frozen) -> Result<(), Error> {
        // The WAL position sorts first, so the first piece has copied it.
        let progress = match self.cursor {
            Cursor::Start => Writes::default(),
            _ => progress_rows(stream, frozen.progress),
        };
        let is_copied = |row_key: &[u8]| self.cursor.has_passed(row_key);
        let memtable = &frozen.memtable;
        self.fresh
            .write_memtable(memtable, &is_copied, &progress, &self.packed)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_copied_ends_with_the_cursor() {
        let cursor = Cursor::Through(b"\0\0\0\x14m".to_vec());
        assert!(cursor.has_passed(b"\0\0\0\x13z"));
        assert!(cursor.has_passed(b"\0\0\0\x14a"));
        assert!(cursor.has_passed(b"\0\0\0\x14m"));
        assert!(!cursor.has_passed(b"\0\0\0\x14m\0"));
        assert!(!cursor.has_passed(b"\0\0\0\x15a"));
        assert!(!Cursor::Start.has_passed(b"\0\0\0\0"));
        assert!(Cursor::End.has_passed(b"\xff\xff\xff\xffz"));
    }
}
