//! The pager: it reads B+ tree pages through the page cache, and verifies each page from disk against the checksum in
//! its parent.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use super::FileInfo;
use super::damage::DamagedPages;
use super::page::{LEAF, PageRef, offset_of};
use super::read_ahead::RandomReadAhead;
use crate::error::{Error, Result};
use crate::fs::Backing;
use crate::memory::{MemoryBudget, PREFETCH_KEYS, Reuse};
use crate::rows::VALUE_BYTES_MAX;
use crate::sync::lock;

/// The largest page that is allocated without checking the length of the file.
const UNCHECKED_BYTES: u64 = 1 << 20;

const EMPTY_LEAF: [u8; 6] = [LEAF, 0, 0, 0, 0, 0];

pub(super) type Page = Arc<[u8]>;

pub(super) struct PageFile {
    pub info: Arc<FileInfo>,
    /// `None` after closing: a remaining snapshot does not keep the file open.
    backing: Mutex<Option<Arc<dyn Backing>>>,
    pub memory: Arc<MemoryBudget>,
    /// The file's id in the page cache.
    number: u64,
    read_ahead: RandomReadAhead,
    pub damaged: DamagedPages,
}

impl PageFile {
    pub fn new(info: Arc<FileInfo>, backing: Arc<dyn Backing>, memory: Arc<MemoryBudget>) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self {
            info,
            backing: Mutex::new(Some(backing)),
            memory,
            read_ahead: RandomReadAhead::default(),
            damaged: DamagedPages::default(),
            number: NEXT.fetch_add(1, Ordering::Relaxed),
        }
    }

    pub fn backing(&self) -> Result<Arc<dyn Backing>> {
        lock(&self.backing)
            .clone()
            .ok_or_else(|| self.info.closed_error())
    }

    pub fn close(&self) -> Option<Arc<dyn Backing>> {
        let backing = lock(&self.backing).take()?;
        self.memory.cache.remove_file(self.number);
        Some(backing)
    }

    /// Returns a page, or [`Error::Corrupted`] if it is damaged.
    #[inline]
    pub fn page(&self, at: PageRef, reuse: Reuse) -> Result<Page> {
        self.page_near(at, 0, reuse)
    }

    /// Like `page`, and prefetches the bytes before `offset`.
    #[inline]
    pub fn page_near(&self, at: PageRef, offset: usize, reuse: Reuse) -> Result<Page> {
        if at.is_empty() {
            // Threads would contend for the reference count of a shared one.
            thread_local!(static EMPTY: Page = Arc::new(EMPTY_LEAF));
            return Ok(EMPTY
                .try_with(Arc::clone)
                .unwrap_or_else(|_| Arc::new(EMPTY_LEAF)));
        }
        match self
            .memory
            .cache
            .get((self.number, at.block), &at.checksum, offset)
        {
            Some(page) => Ok(page),
            None => self.load(at, reuse),
        }
    }

    /// Returns those of up to [`PREFETCH_KEYS`] pages that are cached.
    pub fn cached(&self, pages: &[PageRef]) -> [Option<Page>; PREFETCH_KEYS] {
        self.memory.cache.get_many(
            pages
                .iter()
                .map(|at| ((self.number, at.block), &at.checksum)),
        )
    }

    fn load(&self, at: PageRef, reuse: Reuse) -> Result<Page> {
        let (backing, cache, key) = (self.backing()?, &self.memory.cache, (self.number, at.block));

        if reuse == Reuse::Likely
            && let Some(extent) = self.read_ahead.count(at.block)
        {
            backing.will_need(offset_of(extent.start)..offset_of(extent.end));
        }
        let length = usize::try_from(offset_of(at.blocks)).unwrap_or(usize::MAX);
        let read = |buffer| match read_page(&*backing, at.extent(), buffer) {
            Ok(page) if at.matches(&page) => Ok(page),
            Err(source) if source.kind() != ErrorKind::UnexpectedEof => {
                Err(self.info.io("read", source))
            }
            _ => Err(self.damaged(at)),
        };
        cache.load(
            (key, at.checksum),
            length,
            (reuse, self.memory.cache_bytes_max()),
            read,
        )
    }

    /// Drops pages from the cache that a commit has replaced.
    pub fn retire(&self, blocks: impl Iterator<Item = u64>) {
        blocks.for_each(|block| self.memory.cache.retire((self.number, block)));
    }

    /// Records a damaged page, and returns its error.
    #[cold]
    pub fn damaged(&self, at: PageRef) -> Error {
        // Closing cuts off the pages that only older snapshots have.
        if !self.info.is_open() {
            return self.info.closed_error();
        }
        if self.damaged.add(at)
            && let Some(notify) = self.info.on_damage.get()
        {
            notify();
        }
        self.info.corrupted(format!(
            "the page at byte {} does not match its checksum",
            offset_of(at.block)
        ))
    }
}

impl Drop for PageFile {
    fn drop(&mut self) {
        self.close();
    }
}

/// Reads blocks, into `buffer` if there is one, which must have their length.
pub(super) fn read_page(
    file: &dyn Backing,
    blocks: Range<u64>,
    buffer: Option<Page>,
) -> io::Result<Page> {
    let length = offset_of(blocks.end - blocks.start);
    if length > UNCHECKED_BYTES
        && (length > 2 * VALUE_BYTES_MAX as u64 || offset_of(blocks.end) > file.length()?)
    {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let length = usize::try_from(length).map_err(io::Error::other)?;
    if length as u64 > UNCHECKED_BYTES {
        // A damaged pointer may ask for more than a 32-bit program can allocate.
        Vec::<u8>::new().try_reserve_exact(length)?;
    }
    let mut page = buffer.unwrap_or_else(|| std::iter::repeat_n(0, length).collect());
    file.read(offset_of(blocks.start), Arc::make_mut(&mut page))?;
    Ok(page)
}
