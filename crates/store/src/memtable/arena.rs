//! The arena of a memtable: its rows, appended to buffers that many of them share.
//!
//! A row is its key length, its key, its version, a tag, and a short value. The numbers are varints.

use std::sync::Arc;

use crate::memory::{CHUNK_BYTES, MemoryBudget};
use crate::varint;

/// The size of the first buffer. Later ones grow to [`CHUNK_BYTES`], unless they have one longer row.
const CHUNK_BYTES_MIN: usize = 256;
/// An upper bound on the numbers of a row.
const NUMBERS_BYTES_MAX: usize = 20;

/// The location of a row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Location {
    chunk: u32,
    offset: u32,
}

/// The value of a row.
#[derive(Clone, Copy)]
pub(super) enum Value<'a> {
    Tombstone,
    /// It is copied into the arena, and out of it.
    Short(&'a [u8]),
    /// It is shared with its write set and its readers.
    Long(&'a Arc<Vec<u8>>),
}

/// One version of one row.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    pub key: &'a [u8],
    pub version: u64,
    pub value: Value<'a>,
}

#[derive(Debug)]
pub(super) struct Arena {
    pub memory: Arc<MemoryBudget>,
    chunks: Vec<Vec<u8>>,
    long: Vec<Arc<Vec<u8>>>,
    /// The size of all rows, and of the unused ends of full buffers.
    pub bytes: usize,
}

impl Drop for Arena {
    fn drop(&mut self) {
        self.memory.recycle_chunks(&mut self.chunks);
    }
}

impl Arena {
    pub fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            memory: Arc::clone(memory),
            chunks: Vec::new(),
            long: Vec::new(),
            bytes: 0,
        }
    }

    /// Appends a row. Its tag is 0 for a tombstone, twice the length plus 1 for a short value, and otherwise twice the count of long ones.
    #[allow(clippy::cast_possible_truncation)] // There are fewer than 4 billion chunks, and a row starts within 5 KiB.
    pub fn push(&mut self, row: Row<'_>) -> Location {
        let (tag, short) = match row.value {
            Value::Tombstone => (0, &[][..]),
            Value::Short(value) => (2 * value.len() + 1, value),
            Value::Long(value) => {
                self.bytes += value.len();
                self.long.push(Arc::clone(value));
                (2 * self.long.len(), &[][..])
            }
        };
        let needed = NUMBERS_BYTES_MAX + row.key.len() + short.len();
        let has_room = |chunk: &Vec<u8>| chunk.capacity() - chunk.len() >= needed;
        if !self.chunks.last().is_some_and(has_room) {
            self.bytes += self
                .chunks
                .last()
                .map_or(0, |full| full.capacity() - full.len());
            let usual = self.bytes.clamp(CHUNK_BYTES_MIN, CHUNK_BYTES);
            self.chunks.push(self.memory.chunk(usual.max(needed)));
        }
        let number = self.chunks.len() - 1;
        let chunk = &mut self.chunks[number];
        let offset = chunk.len();
        varint::push(row.key.len() as u64, chunk);
        chunk.extend_from_slice(row.key);
        varint::push(row.version, chunk);
        varint::push(tag as u64, chunk);
        chunk.extend_from_slice(short);
        self.bytes += chunk.len() - offset;
        Location {
            chunk: number as u32,
            offset: offset as u32,
        }
    }

    /// Returns the key of a row, and the bytes from its version on.
    #[inline]
    pub fn split_key(&self, location: Location) -> (&[u8], &[u8]) {
        let mut rest = &self.chunks[location.chunk as usize][location.offset as usize..];
        let length = varint::split_length(&mut rest).unwrap_or_default();
        rest.split_at(length)
    }

    #[inline]
    pub fn row(&self, location: Location) -> Row<'_> {
        let (key, mut rest) = self.split_key(location);
        let version = varint::split(&mut rest).unwrap_or_default();
        let value = match varint::split_length(&mut rest).unwrap_or_default() {
            0 => Value::Tombstone,
            tag if tag % 2 == 1 => Value::Short(&rest[..tag / 2]),
            tag => Value::Long(&self.long[tag / 2 - 1]),
        };
        Row {
            key,
            version,
            value,
        }
    }

    /// Frees the long value of a row that is no longer read. The rest of it stays.
    pub fn release(&mut self, location: Location) {
        let (_, mut rest) = self.split_key(location);
        let tag = varint::split(&mut rest).and_then(|_| varint::split_length(&mut rest));
        if let Some(tag) = tag.filter(|tag| *tag > 0 && tag % 2 == 0) {
            self.bytes -= std::mem::take(&mut self.long[tag / 2 - 1]).len();
        }
    }
}
