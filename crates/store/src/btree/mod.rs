//! The database file: one copy-on-write B+ tree of [rows](crate::rows), written in sorted batches.
//!
//! Invariants:
//! 1. There is at most one commit at a time, and it is durable when it returns. On a full disk it is refused.
//! 2. After closing, nothing of the file is read or written, also if a snapshot is still held.
//! 3. The header's dirty flag is set durably before the first write to the file or its WAL stream. It is cleared only
//!    when all commits are in the file.

mod builder;
mod cursor;
mod damage;
mod file_info;
mod free_list;
mod header;
mod leaf;
mod multi_get;
mod packed;
mod page;
mod page_file;
mod page_writer;
mod pinned;
mod read_ahead;
mod row_buffer;
mod row_cache;
#[cfg(feature = "salvage")]
pub(crate) mod scan;
#[cfg(test)]
mod tests;
mod tree;
mod update;
mod writer;

use std::io;
use std::iter;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

pub(crate) use self::cursor::Cursor;

use bonsaidb_collections::IteratorExt;

use self::cursor::KeySpan;
pub(crate) use self::damage::DamagedRange;
pub(crate) use self::file_info::{FileInfo, OnDamage};
use self::free_list::FreeList;
use self::header::Header;
pub(crate) use self::header::has_header;
pub(crate) use self::page::BLOCK_BYTES;
use self::page_file::PageFile;
pub(crate) use self::tree::Tree;
use self::update::{Abort, Batch, Edit};
use self::writer::Writer;
use crate::error::{Error, Result};
use crate::fs::Backing;
use crate::ids::{Scope, TableId, WalTime};
use crate::memory::MemoryBudget;
use crate::memtable::MemtableRow;
use crate::rows::{DuplicateKey, KeyRange, Row, split_row_key, to_row_key};
use crate::sync::lock;
use crate::write_set::Writes;

/// A separate write costs more than this many further blocks in another.
const BRIDGED_LEAVES_MAX: usize = 4;

/// Returns the time that the WAL must have reached, or `None` if the file needs no WAL.
pub(crate) fn wal_time(file: &dyn Backing, info: &FileInfo) -> Result<Option<WalTime>> {
    match Header::read(file) {
        Ok(header) if header.is_valid() => Ok(header.wal_time()),
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(info.io("read", error)),
        _ => Err(info.corrupted("its header is damaged")),
    }
}

/// The tables whose rows go into [packed] leaves. Readers need not know them.
#[derive(Debug, Default)]
pub(crate) struct PackedTables(Vec<TableId>);

impl PackedTables {
    /// Selects among named tables.
    pub(crate) fn select<'n>(
        tables: impl Iterator<Item = (&'n str, TableId)>,
        is_packed: fn(&str) -> bool,
    ) -> Self {
        let mut packed = Self::default();
        tables
            .filter(|(name, _)| is_packed(name))
            .for_each(|(_, table)| packed.insert(table));
        packed
    }

    pub(crate) fn insert(&mut self, table: TableId) {
        self.0
            .insert(self.0.partition_point(|other| *other < table), table);
    }

    /// Returns whether a table can be rebuilt from others.
    pub(crate) fn is_derived(&self, table: TableId) -> bool {
        table >= TableId::FIRST && table.scope() == Scope::Node
            || self.0.binary_search(&table).is_ok()
    }

    #[inline]
    fn contains(&self, row_key: &[u8]) -> bool {
        split_row_key(row_key).is_some_and(|(table, _)| self.0.binary_search(&table).is_ok())
    }
}

/// One open file.
pub(crate) struct BTreeFile {
    pub(crate) info: Arc<FileInfo>,
    file: Arc<PageFile>,
    writer: Mutex<Writer>,
    /// A copy of the dirty flag, which transactions read without the writer's lock.
    is_dirty: AtomicBool,
    read_only: bool,
}

impl BTreeFile {
    /// Opens a file, which may be empty. It writes nothing, also after a crash.
    pub(crate) fn open(
        info: FileInfo,
        file: Arc<dyn Backing>,
        memory: &Arc<MemoryBudget>,
        read_only: bool,
    ) -> Result<Self> {
        let info = Arc::new(info);
        let file = Arc::new(PageFile::new(Arc::clone(&info), file, Arc::clone(memory)));
        let writer = Writer::open(&file)?;
        Ok(Self {
            info,
            file,
            is_dirty: AtomicBool::new(writer.is_dirty()),
            writer: Mutex::new(writer),
            read_only,
        })
    }

    pub(crate) fn memory(&self) -> &Arc<MemoryBudget> {
        &self.file.memory
    }

    /// Returns the dirty flag.
    pub(crate) fn is_dirty(&self) -> bool {
        self.is_dirty.load(Ordering::Acquire)
    }

    /// Sets the dirty flag durably. From then on the WAL may be ahead of the file.
    pub(crate) fn mark_dirty(&self) -> Result<()> {
        if !self.is_dirty() {
            let mut writer = lock(&self.writer);
            writer.mark_dirty(&*self.file.backing()?, true)?;
            self.is_dirty.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Clears the dirty flag durably. All commits must be in the file.
    pub(crate) fn mark_clean(&self) -> Result<()> {
        let mut writer = lock(&self.writer);
        // After a failure, the next write restores the header.
        self.is_dirty.store(false, Ordering::Release);
        writer.mark_dirty(&*self.file.backing()?, false)
    }

    /// Declares that the header may be only in the page cache, so that it is written again before any page is.
    pub(crate) fn distrust_header(&self) {
        lock(&self.writer).is_header_stale = true;
    }

    /// Makes such a header durable. After a failed sync, only another write can.
    pub(crate) fn sync_header(&self) -> Result<()> {
        let mut writer = lock(&self.writer);
        if !writer.is_header_stale {
            return Ok(());
        }
        let is_dirty = writer.is_dirty();
        writer.mark_dirty(&*self.file.backing()?, is_dirty)
    }

    /// Makes the next commit clear the dirty flag. It must be the final checkpoint.
    pub(crate) fn mark_final_commit(&self) {
        lock(&self.writer).is_final_commit = true;
    }

    /// Returns the tree of the last commit.
    pub(crate) fn tree(&self) -> Result<Arc<Tree>> {
        self.info.check_open()?;
        Ok(Arc::clone(&lock(&self.writer).tree))
    }

    /// Sets the time that the WAL has reached, which the next header records.
    pub(crate) fn set_wal_time(&self, time: WalTime, is_replicated: bool) {
        let mut writer = lock(&self.writer);
        (writer.wal_time, writer.is_replicated) = (time, is_replicated);
    }

    /// Returns whether the file is open, and known to be unlinked.
    pub(crate) fn is_unlinked(&self) -> bool {
        self.file.backing().is_ok_and(|file| file.is_unlinked())
    }

    /// Returns the offset after the last page.
    pub(crate) fn end_bytes(&self) -> u64 {
        page::offset_of(lock(&self.writer).tree.commit.blocks)
    }

    /// Moves the pages beyond an offset into free blocks before them, as far as they fit, in one commit.
    pub(crate) fn vacate(&self, offset: u64, packed: &PackedTables) -> Result<Arc<Tree>> {
        let mut moved = Vec::new();
        self.tree()?.visit_bottom_up(&mut |at, _, is_parent| {
            let is_moved = is_parent || page::offset_of(at.extent().end) > offset;
            moved.extend(is_moved.then_some(at.block));
            is_moved
        })?;
        moved.sort_unstable();
        let _ = self.commit(Batch {
            moved: &moved,
            ..Batch::new(&mut iter::empty(), packed)
        })?;
        self.tree()
    }

    /// Returns whether a snapshot of an earlier commit keeps its pages from being reused.
    pub(crate) fn has_pinned_pages(&self) -> bool {
        lock(&self.writer).has_pinned_pages()
    }

    /// Truncates the end of the file that no snapshot needs.
    pub(crate) fn trim(&self) -> Result<()> {
        lock(&self.writer).trim(&*self.file.backing()?)
    }

    /// Returns the bytes of all pages of the last commit.
    pub(crate) fn used_bytes(&self) -> Result<u64> {
        lock(&self.writer).used_bytes()
    }

    /// Fails unless the stored free list has exactly the blocks that the tree does not use.
    pub(crate) fn check_free_list(&self) -> Result<()> {
        let tree = self.tree()?;
        match FreeList::stored(&tree)? {
            Some(stored) if stored != FreeList::computed(&tree)? => {
                Err(self.info.corrupted("its free list is wrong: compact it"))
            }
            _ => Ok(()),
        }
    }

    /// Commits a write set.
    pub(crate) fn write(&self, writes: &Writes) -> Result<Arc<Tree>> {
        self.write_packed(writes, &PackedTables::default())
    }

    pub(crate) fn write_packed(&self, writes: &Writes, packed: &PackedTables) -> Result<Arc<Tree>> {
        self.commit_all(Batch::new(&mut edits(writes), packed))
    }

    /// Commits sorted rows and tombstones, and `more` on top of them.
    pub(crate) fn write_rows(
        &self,
        rows: impl Iterator<Item = MemtableRow>,
        more: &Writes,
        packed: &PackedTables,
    ) -> Result<Arc<Tree>> {
        let mut rows = rows.map(Edit::Memtable).peekable();
        let mut more = edits(more).peekable();
        let edits = &mut iter::from_fn(|| match more.peek() {
            Some(next)
                if rows
                    .peek()
                    .is_none_or(|row| !crate::rows::is_less(row.key(), next.key())) =>
            {
                rows.next_if(|row| row.key() == next.key());
                more.next()
            }
            _ => rows.next(),
        });
        self.commit_all(Batch::new(edits, packed))
    }

    /// Commits system rows and the next of these sorted rows, until their pages replace about `replaced_bytes` of the file.
    pub(crate) fn write_step(
        &self,
        system_rows: &Writes,
        rows: impl Iterator<Item = MemtableRow>,
        replaced_bytes: u64,
        packed: &PackedTables,
    ) -> Result<Arc<Tree>> {
        let edits = &mut edits(system_rows).chain(rows.map(Edit::Memtable));
        self.commit_all(Batch {
            replaced_max: replaced_bytes / page::offset_of(1),
            bridged_max: BRIDGED_LEAVES_MAX,
            ..Batch::new(edits, packed)
        })
    }

    /// Commits system rows and sorted rows, unless one of the latter exists.
    pub(crate) fn import<'r>(
        &self,
        system_rows: &'r Writes,
        rows: impl Iterator<Item = Row<'r>>,
        packed: &PackedTables,
    ) -> Result<ControlFlow<DuplicateKey, Arc<Tree>>> {
        let edits = &mut edits(system_rows).chain(rows.map(Edit::Insert));
        self.commit(Batch::new(edits, packed))
    }

    /// Replaces all rows of ascending ranges by sorted ones, in one commit.
    pub(crate) fn replace<'r>(
        &self,
        ranges: impl IntoIterator<Item = KeyRange<'r>>,
        rows: impl IntoIterator<Item = Row<'r>>,
        packed: &PackedTables,
    ) -> Result<Arc<Tree>> {
        let cleared = &ranges.into_iter().map(KeySpan::new).collect_vec();
        self.commit_all(Batch {
            cleared,
            ..Batch::new(&mut rows.into_iter().map(Edit::Insert), packed)
        })
    }

    fn commit_all(&self, batch: Batch<'_, '_>) -> Result<Arc<Tree>> {
        self.commit(batch)?
            .continue_value()
            .ok_or_else(|| self.info.corrupted("a row is outside of its range"))
    }

    fn commit(&self, batch: Batch<'_, '_>) -> Result<ControlFlow<DuplicateKey, Arc<Tree>>> {
        self.mark_dirty()?;
        let mut writer = lock(&self.writer);
        match writer.commit(batch) {
            Ok(()) => Ok(ControlFlow::Continue(Arc::clone(&writer.tree))),
            Err(Abort::Duplicate(duplicate)) => Ok(ControlFlow::Break(duplicate)),
            Err(Abort::Failed(error)) => Err(error),
        }
    }

    /// Closes the file, which fails its remaining snapshots. It stays dirty unless `is_complete`.
    pub(crate) fn close(&self, deleted: bool, is_complete: bool) -> Result<()> {
        self.info.mark_closed(deleted);
        let mut writer = lock(&self.writer);
        let backing = self.file.close().filter(|_| is_complete && !self.read_only);
        match backing.map(|backing| writer.close(&*backing)) {
            // On a full disk it stays dirty, which only costs an empty replay.
            None | Some(Err(Error::CommitFailed { .. })) => Ok(()),
            Some(closed) => closed,
        }
    }
}

fn edits(writes: &Writes) -> impl Iterator<Item = Edit<'_>> {
    writes.tables().flat_map(|(table, writes)| {
        writes
            .iter()
            .map(move |(key, effect)| Edit::Write(to_row_key(table, key), effect.value()))
    })
}
