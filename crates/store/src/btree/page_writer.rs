//! The page writer of a B+ tree commit: allocates free blocks for new pages, and coalesces adjacent writes.

use std::collections::BTreeMap;

use super::FileInfo;
use super::free_list::FreeList;
use super::page::{BLOCK_BYTES, PageRef, checksum, offset_of, used_bytes};
use crate::error::Result;
use crate::fs::Backing;

const BUFFER_BYTES: usize = 128 << 10;

pub(super) struct PageWriter<'a> {
    file: &'a dyn Backing,
    info: &'a FileInfo,
    /// The blocks that the new tree does not use.
    pub free: FreeList,
    /// Those of them that no earlier tree needs.
    pub writable: FreeList,
    /// For each size, the block below which no free extent is as long.
    searched: BTreeMap<u64, u64>,
    buffer: Vec<u8>,
    /// The file offset of the buffer.
    offset: u64,
}

impl<'a> PageWriter<'a> {
    pub const fn new(
        file: &'a dyn Backing,
        info: &'a FileInfo,
        free: FreeList,
        writable: FreeList,
    ) -> Self {
        Self {
            file,
            info,
            free,
            writable,
            searched: BTreeMap::new(),
            buffer: Vec::new(),
            offset: 0,
        }
    }

    /// Returns whether a copy of a page would get lower blocks.
    pub fn has_room_before(&mut self, page: PageRef) -> bool {
        let searched = self.searched.entry(page.blocks).or_default();
        *searched = self.writable.first_fit(page.blocks, *searched);
        *searched < page.block
    }

    /// Writes a page, and leaves `page` empty.
    pub fn write(&mut self, page: &mut Vec<u8>) -> Result<PageRef> {
        let checksum = checksum(&page[..used_bytes(page).expect("the page was just built")]);
        page.resize(page.len().next_multiple_of(BLOCK_BYTES), 0);
        let blocks = (page.len() / BLOCK_BYTES) as u64;
        let searched = self.searched.entry(blocks).or_default();
        let block = self.writable.allocate(blocks, *searched);
        self.free.remove(block..block + blocks);
        *searched = block;
        if offset_of(block) != self.offset + self.buffer.len() as u64
            || self.buffer.len() + page.len() > BUFFER_BYTES
        {
            self.flush()?;
            self.offset = offset_of(block);
        }
        if page.len() > BUFFER_BYTES {
            self.buffer = std::mem::take(page);
        } else {
            self.buffer.append(page);
        }
        Ok(PageRef {
            block,
            blocks,
            checksum,
        })
    }

    pub fn flush(&mut self) -> Result<()> {
        if !self.buffer.is_empty() {
            self.file
                .write(self.offset, &self.buffer)
                .map_err(|source| self.info.write_failed(source))?;
            self.offset += self.buffer.len() as u64;
            self.buffer.clear();
            self.buffer.shrink_to(BUFFER_BYTES);
        }
        Ok(())
    }
}
