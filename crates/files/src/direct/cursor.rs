//! The position and buffer of a reader of a stored file: a state machine without I/O that decides which chunks (blocks)
//! to fetch next.
//!
//! 1. The first loaded block has the byte at `position`, or none is loaded.
//! 2. Loaded blocks follow each other without gaps.
//! 3. Blocks appended after the extent was read are ignored. Replaced blocks are an error.

use std::collections::VecDeque;
use std::io::{self, SeekFrom};
use std::ops::Range;

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::{Error, Result};

use super::search::Search;
use crate::block::{Block, damaged, id};
use crate::extent::Extent;

/// A position in a file as of one extent.
#[derive(Debug)]
pub(crate) struct Cursor {
    file: u32,
    extent: Extent,
    block_size: u64,
    /// The bytes to fetch per request.
    buffer_size: u64,
    /// Counted as in the extent.
    position: u64,
    search: Search,
    loaded: VecDeque<Block>,
    /// The estimated block length for the next request.
    expected_block: u64,
}

/// The maximum factor by which short blocks enlarge a request.
const SHORT_BLOCKS: u64 = 16;
/// The maximum number of blocks per request, if the rest of the file fits the buffer.
const BLOCKS_MAX: u64 = 4_096;

impl Cursor {
    pub fn new(file: u32, extent: Extent, block_size: usize) -> Self {
        let blocks = u64::from(extent.next.number - extent.first.number);
        let block_size = (block_size as u64).max(1);
        Self {
            file,
            extent,
            block_size,
            buffer_size: block_size.saturating_mul(10),
            position: extent.first.offset,
            search: Search::new(&extent, extent.first.offset),
            loaded: VecDeque::new(),
            expected_block: extent.len() / blocks.max(1),
        }
    }

    pub const fn file(&self) -> u32 {
        self.file
    }

    pub const fn extent(&self) -> &Extent {
        &self.extent
    }

    pub fn set_buffer_size(&mut self, bytes: usize) {
        self.buffer_size = bytes as u64;
    }

    /// Returns the number of remaining bytes.
    pub const fn remaining(&self) -> u64 {
        self.extent.next.offset.saturating_sub(self.position)
    }

    /// Returns the blocks to fetch next, or `None` if buffered bytes remain or the file has ended.
    pub fn to_fetch(&self) -> Result<Option<Range<u32>>> {
        if !self.loaded.is_empty() || self.remaining() == 0 {
            return Ok(None);
        }
        let first = self.search.guess(self.block_size);
        let first = first.ok_or_else(|| damaged(&id(self.file, 0)))?;
        let count = if self.search.has_missed() {
            1
        } else {
            self.blocks_per_fetch()
        };
        let end = u64::from(first) + count;
        let end = u32::try_from(end).unwrap_or(u32::MAX);
        Ok(Some(first..end.min(self.extent.next.number)))
    }

    /// The number of full blocks that fit the buffer. It is higher after short blocks, to save requests.
    fn blocks_per_fetch(&self) -> u64 {
        if self.search.is_known() && self.remaining() <= self.buffer_size {
            return BLOCKS_MAX;
        }
        let full = (self.buffer_size / self.block_size).max(1);
        let expected = self.buffer_size / self.expected_block.max(1);
        expected.clamp(full, full * SHORT_BLOCKS)
    }

    /// Accepts the fetched blocks that were [requested](Self::to_fetch).
    pub fn accept(&mut self, to_fetch: Range<u32>, documents: Vec<OwnedDocument>) -> Result<()> {
        let mut documents = documents.into_iter();
        let mut longest = 0;
        for number in to_fetch {
            let id = id(self.file, number);
            let document = documents.next().filter(|found| found.header.id == id);
            let block = Block::from_document(document.ok_or_else(changed)?)?;
            if block.generation > self.extent.generation {
                return Err(changed());
            }
            longest = longest.max(block.bytes.len() as u64);
            match self.loaded.back() {
                Some(last) if last.end() != block.start => return Err(damaged(&id)),
                Some(_) => self.loaded.push_back(block),
                None if self.search.narrow(&block) => self.loaded.push_back(block),
                None => {}
            }
        }
        self.expected_block = longest;
        if let Some(last) = self.loaded.back() {
            let end = last.end();
            self.search = Search::after(end, &self.extent, end.offset);
        }
        Ok(())
    }

    /// Returns the unread rest of the current block.
    pub fn unread(&self) -> &[u8] {
        let Some(block) = self.loaded.front() else {
            return &[];
        };
        let read = usize::try_from(self.position - block.start.offset);
        read.ok()
            .and_then(|read| block.bytes.get(read..))
            .unwrap_or_default()
    }

    /// Consumes [unread](Self::unread) bytes.
    pub fn advance(&mut self, bytes: usize) {
        self.position += bytes as u64;
        self.drop_read();
    }

    /// Copies buffered bytes into `buffer`, and returns their number.
    pub fn read(&mut self, buffer: &mut [u8]) -> usize {
        let mut read = 0;
        while read < buffer.len() && !self.loaded.is_empty() {
            let unread = self.unread();
            let count = unread.len().min(buffer.len() - read);
            buffer[read..read + count].copy_from_slice(&unread[..count]);
            read += count;
            self.advance(count);
        }
        read
    }

    /// Takes the unread part of the first loaded block.
    pub fn take_block(&mut self) -> Option<Vec<u8>> {
        let block = self.loaded.pop_front()?;
        let read = usize::try_from(self.position - block.start.offset).unwrap_or(usize::MAX);
        self.position = block.end().offset;
        let mut bytes = block.bytes;
        bytes.drain(..read.min(bytes.len()));
        Some(bytes)
    }

    fn drop_read(&mut self) {
        let position = self.position;
        while (self.loaded.front()).is_some_and(|block| block.end().offset <= position) {
            self.loaded.pop_front();
        }
    }

    /// Seeks, at most to the end. Returns the offset from the start of the file.
    pub fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let length = self.extent.len();
        let (from, by) = match to {
            SeekFrom::Start(offset) => (offset, 0),
            SeekFrom::End(offset) => (length, offset),
            SeekFrom::Current(offset) => (self.position - self.extent.first.offset, offset),
        };
        let target = i128::from(from) + i128::from(by);
        let target = u64::try_from(target.min(i128::from(length))).map_err(|_| {
            let text = format!("cannot seek to {target}, before the start of the file");
            io::Error::new(io::ErrorKind::InvalidInput, text)
        })?;
        let position = self.extent.first.offset + target;
        let is_loaded = (self.loaded.front()).is_some_and(|block| position >= block.start.offset);
        self.position = position;
        if is_loaded {
            self.drop_read();
        } else {
            self.loaded.clear();
        }
        if self.loaded.is_empty() && self.search.offset != position {
            self.search = Search::new(&self.extent, position);
        }
        Ok(target)
    }
}

fn changed() -> Error {
    let text =
        "the file was deleted or truncated while it was read: load it again, and its contents";
    Error::expired(text)
}

/// A clone has the same position and no loaded blocks.
impl Clone for Cursor {
    fn clone(&self) -> Self {
        let search = match self.loaded.front() {
            Some(block) => Search::after(block.start, &self.extent, self.position),
            None => self.search,
        };
        Self {
            search,
            loaded: VecDeque::new(),
            ..*self
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{Header, Revision};

    use super::*;

    const FILE: u32 = 9;

    /// A test file with the given block lengths, after some truncated blocks. Each byte encodes its offset.
    struct StoredExtent {
        extent: Extent,
        documents: Vec<OwnedDocument>,
    }

    impl StoredExtent {
        fn new(lengths: &[usize]) -> Self {
            let mut extent = Extent::empty();
            (extent.next.number, extent.next.offset) = (4, 1_000);
            extent.first = extent.next;
            let mut documents = Vec::new();
            for length in lengths {
                let start = extent.next;
                let bytes: Vec<_> = (0..*length)
                    .map(|at| byte(start.offset - 1_000 + at as u64))
                    .collect();
                let contents = Block::contents(&bytes, start.offset, 0);
                let header = Header {
                    id: id(FILE, start.number),
                    revision: Revision::new(&contents),
                };
                documents.push(OwnedDocument {
                    header,
                    contents: contents.into(),
                });
                extent.next.number += 1;
                extent.next.offset += *length as u64;
            }
            Self { extent, documents }
        }

        fn cursor(&self, block_size: usize) -> Cursor {
            Cursor::new(FILE, self.extent, block_size)
        }

        /// Loads the blocks that the cursor requests, and returns their number.
        fn load(&self, cursor: &mut Cursor) -> Result<usize, Error> {
            let mut count = 0;
            while let Some(to_fetch) = cursor.to_fetch()? {
                let ids = to_fetch.clone().map(|number| id(FILE, number));
                let documents = ids.filter_map(|id| {
                    let mut documents = self.documents.iter();
                    documents.find(|document| document.header.id == id)
                });
                let documents: Vec<_> = documents.cloned().collect();
                count += documents.len();
                cursor.accept(to_fetch, documents)?;
            }
            Ok(count)
        }
    }

    #[allow(clippy::cast_possible_truncation)]
    fn byte(at: u64) -> u8 {
        (at % 251) as u8
    }

    #[test]
    fn seeking_reaches_every_offset_from_every_other() {
        let stored = StoredExtent::new(&[3, 1, 10, 10, 2, 7, 10, 1]);
        let length = stored.extent.len();
        let mut cursor = stored.cursor(10);
        cursor.set_buffer_size(20);
        for from in 0..length {
            for to in 0..=length {
                cursor.seek(SeekFrom::Start(from)).unwrap();
                stored.load(&mut cursor).unwrap();
                let mut two = [0; 2];
                let read = cursor.read(&mut two[..1]);
                assert_eq!((read, two[0]), (1, byte(from)));
                let mut clone = cursor.clone();
                assert_eq!(cursor.seek(SeekFrom::Start(to)).unwrap(), to);
                stored.load(&mut cursor).unwrap();
                let read = cursor.read(&mut two) as u64;
                assert!(read == (length - to).min(2) || read == 1, "{from} {to}");
                for (at, found) in (to..to + read).zip(two) {
                    assert_eq!(found, byte(at));
                }
                stored.load(&mut clone).unwrap();
                assert_eq!(clone.read(&mut two[..1]) == 1, from + 1 < length);
                assert!(from + 1 == length || two[0] == byte(from + 1));
            }
        }
    }

    #[test]
    fn blocks_start_at_the_current_position() {
        let stored = StoredExtent::new(&[4, 4, 2]);
        let mut cursor = stored.cursor(4);
        cursor.seek(SeekFrom::Start(6)).unwrap();
        let mut blocks = Vec::new();
        while cursor.remaining() > 0 {
            stored.load(&mut cursor).unwrap();
            blocks.push(cursor.take_block().unwrap());
        }
        assert_eq!(blocks, [vec![6, 7], vec![8, 9]]);
    }

    #[test]
    fn seeking_ends_at_the_end_and_not_before_the_start() {
        let mut cursor = StoredExtent::new(&[4, 4]).cursor(4);
        assert_eq!(cursor.seek(SeekFrom::Start(u64::MAX)).unwrap(), 8);
        assert_eq!(cursor.seek(SeekFrom::Current(i64::MAX)).unwrap(), 8);
        assert_eq!(cursor.seek(SeekFrom::End(-8)).unwrap(), 0);
        for to in [SeekFrom::Current(-1), SeekFrom::End(i64::MIN)] {
            let refused = cursor.seek(to).unwrap_err();
            assert_eq!(refused.kind(), io::ErrorKind::InvalidInput);
        }
        assert_eq!(cursor.seek(SeekFrom::Current(0)).unwrap(), 0);
    }

    #[test]
    fn no_more_is_loaded_than_the_buffer_holds() {
        let stored = StoredExtent::new(&[100; 50]);
        for (buffer, expected) in [(0, 1), (99, 1), (100, 1), (350, 3), (5_000, 50)] {
            let mut cursor = stored.cursor(100);
            cursor.set_buffer_size(buffer);
            assert_eq!(stored.load(&mut cursor).unwrap(), expected, "{buffer}");
        }
    }

    /// A log to which single lines were appended would take a request for every few lines.
    #[test]
    fn more_short_blocks_are_loaded_at_once() {
        let stored = StoredExtent::new(&[2; 500]);
        let mut cursor = stored.cursor(100);
        cursor.set_buffer_size(200);
        assert_eq!(stored.load(&mut cursor).unwrap(), 32);
        cursor.seek(SeekFrom::Start(64)).unwrap();
        cursor.set_buffer_size(1_000);
        let rest = stored.load(&mut cursor).unwrap();
        assert_eq!(rest, 500 - 32, "all of it fits");
    }

    #[test]
    fn missing_and_replaced_blocks_are_errors() {
        let mut stored = StoredExtent::new(&[4, 4, 4]);
        let replaced = Block::contents(b"new!", 1_004, 1);
        stored.documents[1].contents = replaced.into();
        let error = stored.load(&mut stored.cursor(4)).unwrap_err();
        assert!(error.to_string().contains("truncated"), "{error}");
        stored.documents.remove(1);
        let error = stored.load(&mut stored.cursor(4)).unwrap_err();
        assert!(error.to_string().contains("deleted"), "{error}");
    }

    #[test]
    fn discontiguous_blocks_are_reported_as_damage() {
        let mut stored = StoredExtent::new(&[4, 4, 4]);
        stored.documents[1].contents = Block::contents(b"five!", 1_003, 0).into();
        let error = stored.load(&mut stored.cursor(4)).unwrap_err();
        assert!(error.to_string().contains("damaged"), "{error}");
    }
}
