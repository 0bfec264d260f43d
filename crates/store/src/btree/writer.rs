//! The atomic commit protocol of the copy-on-write B+ tree file (shadow paging), and the reuse of pages that no
//! snapshot needs.
//!
//! A commit writes its pages to free blocks and itself to the spare slot of the header, and syncs. Then it flips the header, and syncs again.
//!
//! Invariants:
//! 1. No block is written that the last durable commit uses, or a tree that is still held.
//! 2. A commit that fails changes nothing here. If its header may have reached the disk, the old one is restored before any other write.
//! 3. After a failed sync, nothing is written.

use std::io;
use std::ops::{Bound, Range};
use std::sync::{Arc, Weak};

use super::builder::LEAF_ROWS_MAX;
use super::free_list::FreeList;
use super::header::{Commit, Header};
use super::leaf::Leaf;
use super::page::{BLOCK_BYTES, checksum, offset_of};
use super::page_file::PageFile;
use super::page_writer::PageWriter;
use super::update::{Abort, Batch, Updated, update};
use super::{Cursor, Tree};
use crate::error::{Result, SYNC};
use crate::fs::Backing;
use crate::ids::{TableId, WalTime};
use crate::rows::{self, Direction};

/// While a file is open, up to this much may be free at its end.
const SLACK_BYTES: u64 = 4 << 20;

#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Writer {
    /// The tree of the last commit.
    pub tree: Arc<Tree>,
    header: Header,
    /// Whether the disk may have another header.
    pub is_header_stale: bool,
    has_failed_sync: bool,
    /// Whether the next commit clears the dirty flag.
    pub is_final_commit: bool,
    /// The time that the WAL has reached, for the next header.
    pub wal_time: WalTime,
    /// Whether even a clean file needs the WAL, because that has its Raft log.
    pub is_replicated: bool,
    /// The blocks that the last commit does not use. They are read when they are first needed.
    free: Option<FreeList>,
    /// Earlier trees that may still be held, each with the blocks that it does not use.
    retired: Vec<(Weak<Tree>, FreeList)>,
}

impl Writer {
    /// Reads the last commit. An empty file gets its header with the first one.
    pub fn open(file: &Arc<PageFile>) -> Result<Self> {
        let (backing, info) = (file.backing()?, &file.info);
        let corrupted = |detail: &str| info.corrupted(detail);
        let length = backing.length().map_err(|source| info.io("read", source))?;
        let mut header = match length {
            0 => Header::new(),
            _ if length < offset_of(1) => return Err(corrupted("it is truncated")),
            _ => Header::read(&*backing).map_err(|source| info.io("read", source))?,
        };
        let commit = header.commit().filter(|_| header.is_valid());
        let commit = commit.ok_or_else(|| corrupted("its header is damaged"))?;
        if length < offset_of(commit.blocks) {
            return Err(corrupted("it is truncated"));
        }
        if let Some(spare) = header.flipped().commit()
            && spare.number > commit.number
        {
            // In an open file, it is a commit that a crash has interrupted.
            if !header.is_dirty() {
                return Err(corrupted("its header is damaged"));
            }
            header = header.with_spare(&commit);
        }
        Ok(Self {
            tree: Arc::new(Tree::new(file, commit)),
            header,
            is_header_stale: false,
            has_failed_sync: false,
            is_final_commit: false,
            wal_time: header.wal_time().unwrap_or_default(),
            is_replicated: false,
            free: None,
            retired: Vec::new(),
        })
    }

    pub const fn is_dirty(&self) -> bool {
        self.header.is_dirty()
    }

    /// Sets or clears the dirty flag, durably.
    pub fn mark_dirty(&mut self, backing: &dyn Backing, is_dirty: bool) -> Result<()> {
        if is_dirty != self.is_dirty() || self.is_header_stale {
            let header = self.stamped(&self.header, is_dirty);
            self.write_header(backing, &header)?;
            (self.header, self.is_header_stale) = (header, false);
        }
        Ok(())
    }

    fn stamped(&self, header: &Header, is_dirty: bool) -> Header {
        header
            .with_dirty(is_dirty)
            .with_wal_time((is_dirty || self.is_replicated).then_some(self.wal_time))
    }

    fn write_header(&mut self, backing: &dyn Backing, header: &Header) -> Result<()> {
        let info = &self.tree.file.info;
        if info.is_temporary {
            return Ok(());
        }
        if self.has_failed_sync {
            return Err(info.io(SYNC, io::Error::other("an earlier sync has failed")));
        }
        self.is_header_stale = true;
        backing
            .write(0, &header.0)
            .map_err(|source| info.write_failed(source))?;
        let synced = backing.sync();
        self.has_failed_sync = synced.is_err();
        synced.map_err(|source| info.io(SYNC, source))
    }

    /// Writes a commit to the spare slot, and flips the header.
    fn activate(&mut self, backing: &dyn Backing, commit: &Commit, is_dirty: bool) -> Result<()> {
        let prepared = self.header.with_spare(commit);
        self.write_header(backing, &prepared)?;
        let committed = self.stamped(&prepared.flipped(), is_dirty);
        self.write_header(backing, &committed)?;
        (self.header, self.is_header_stale) = (committed, false);
        Ok(())
    }

    pub fn commit(&mut self, batch: Batch<'_, '_>) -> Result<(), Abort> {
        let file = Arc::clone(&self.tree.file);
        let backing = &*file.backing()?;
        self.mark_dirty(backing, true)?;
        let before = self.free()?.clone();
        let writable = self.writable()?;
        let end = writable.end();
        let mut pages = PageWriter::new(backing, &file.info, before.clone(), writable);
        // On a full disk, the pages would take the space that the WAL needs.
        let (commit, replaced) = self
            .write_pages(batch, &mut pages)
            .inspect_err(|_| truncate(backing, end, 0))?;

        self.activate(backing, &commit, !self.is_final_commit)?;
        truncate(backing, pages.writable.end(), SLACK_BYTES);
        self.free = Some(pages.free);
        file.retire(replaced.iter().cloned().flatten());
        self.retired.push((Arc::downgrade(&self.tree), before));
        self.tree = Arc::new(Tree::new(&file, commit));
        Ok(())
    }

    /// Returns the commit, and the blocks that it no longer uses.
    fn write_pages(
        &self,
        batch: Batch<'_, '_>,
        pages: &mut PageWriter<'_>,
    ) -> Result<(Commit, Vec<Range<u64>>), Abort> {
        let Updated {
            mut commit,
            mut replaced,
            has_orphans,
        } = update(&self.tree, batch, pages)?;
        pages.flush()?;
        replaced.extend(self.tree.commit.free_list.map(super::page::PageRef::extent));
        // No reader survives the process, so the stored list includes the blocks that readers still pin.
        for extent in &replaced {
            pages.free.insert(extent);
        }
        let tree = Tree::new(&self.tree.file, commit);
        if has_orphans && let Ok(free) = FreeList::computed(&tree) {
            pages.free = free;
        }
        let mut copy = copy_system_rows(&tree)?;
        commit.system_rows = checksum(&copy);
        let mut page = pages.free.encode(&commit);
        page.resize(page.len().next_multiple_of(BLOCK_BYTES), 0);
        page.append(&mut copy);
        let free_list = pages.write(&mut page)?;
        pages.flush()?;
        (commit.free_list, commit.blocks) = (Some(free_list), pages.free.end());
        Ok((commit, replaced))
    }

    /// Returns the blocks that no tree uses which is still held.
    fn writable(&mut self) -> Result<FreeList> {
        let free = self.free()?.clone();
        self.retired.retain(|(tree, _)| tree.strong_count() > 0);
        Ok(self
            .retired
            .iter()
            .fold(free, |all, (_, free)| all.intersection(free)))
    }

    pub fn has_pinned_pages(&self) -> bool {
        self.retired.iter().any(|(tree, _)| tree.strong_count() > 0)
    }

    /// Truncates the free end of the file.
    pub fn trim(&mut self, backing: &dyn Backing) -> Result<()> {
        self.mark_dirty(backing, self.is_dirty())?;
        truncate(
            backing,
            self.writable()?.end().max(self.tree.commit.blocks),
            0,
        );
        Ok(())
    }

    fn free(&mut self) -> Result<&FreeList> {
        let free = self
            .free
            .take()
            .map_or_else(|| FreeList::of(&self.tree), Ok)?;
        Ok(self.free.insert(free))
    }

    /// Returns the bytes of all pages of the last commit.
    pub fn used_bytes(&mut self) -> Result<u64> {
        Ok(offset_of(self.free()?.used_blocks()))
    }

    /// Clears the dirty flag, and truncates the free tail of a file that was written.
    pub fn close(&mut self, backing: &dyn Backing) -> Result<()> {
        self.mark_dirty(backing, false)?;
        if self.free.is_some() && self.tree.commit.free_list.is_some() {
            truncate(backing, self.tree.commit.blocks, 0);
        }
        Ok(())
    }
}

/// Truncates the file at a block, if more than `slack_bytes` follow. A failure costs only space.
fn truncate(backing: &dyn Backing, end: u64, slack_bytes: u64) {
    if backing
        .length()
        .is_ok_and(|length| length > offset_of(end) + slack_bytes)
    {
        let _ = backing.resize(offset_of(end));
    }
}

/// Returns leaves with a copy of the system rows. Salvage could recover nothing without the catalog.
fn copy_system_rows(tree: &Tree) -> Result<Vec<u8>> {
    let end = TableId::FIRST.to_bytes();
    let system_tables = (Bound::Unbounded, Bound::Excluded(&end[..]));
    let mut cursor = Cursor::new(tree, system_tables, Direction::Ascending);
    let mut rows = Vec::new();
    while cursor.advance()? {
        rows.push((cursor.key().to_vec(), cursor.value().to_vec()));
    }
    let mut pages = Vec::new();
    for rows in rows.chunks(LEAF_ROWS_MAX) {
        let rows = rows
            .iter()
            .map(|(key, value)| (&key[..], rows::checksum(key, value), &value[..]));
        Leaf::write(&rows.collect::<Vec<_>>(), &mut pages);
        pages.resize(pages.len().next_multiple_of(BLOCK_BYTES), 0);
    }
    Ok(pages)
}
