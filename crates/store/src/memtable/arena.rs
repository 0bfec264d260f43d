//! The arena of a memtable: its rows, appended to one buffer.
//!
//! A row is its key length, its key, its version, a tag, and a short value. The numbers are varints.

use std::sync::Arc;

use crate::memory::reserve_mapped;
use crate::varint;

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

#[derive(Debug, Default)]
pub(super) struct Arena {
    rows: Vec<u8>,
    long: Vec<Arc<Vec<u8>>>,
    long_bytes: usize,
}

impl Arena {
    /// Returns the size of all rows.
    pub const fn bytes(&self) -> usize {
        self.rows.len() + self.long_bytes
    }

    /// Appends a row, and returns its offset. Its tag is 0 for a tombstone, twice the length plus 1 for a short value, and
    /// otherwise twice the count of long ones.
    #[inline]
    pub fn push(&mut self, row: Row<'_>) -> usize {
        let (tag, short) = match row.value {
            Value::Tombstone => (0, &[][..]),
            Value::Short(value) => (2 * value.len() + 1, value),
            Value::Long(value) => {
                self.long_bytes += value.len();
                self.long.push(Arc::clone(value));
                (2 * self.long.len(), &[][..])
            }
        };
        let (offset, rows) = (self.rows.len(), reserve_mapped(&mut self.rows));
        varint::push(row.key.len() as u64, rows);
        rows.extend_from_slice(row.key);
        varint::push(row.version, rows);
        varint::push(tag as u64, rows);
        rows.extend_from_slice(short);
        offset
    }

    /// Returns the key of a row, and the bytes from its version on.
    #[inline]
    pub fn split_key(&self, offset: usize) -> (&[u8], &[u8]) {
        let mut rest = &self.rows[offset..];
        let length = varint::split_length(&mut rest).unwrap_or_default();
        rest.split_at(length)
    }

    #[inline]
    pub fn row(&self, offset: usize) -> Row<'_> {
        let (key, mut rest) = self.split_key(offset);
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
    pub fn release(&mut self, offset: usize) {
        let (_, mut rest) = self.split_key(offset);
        let tag = varint::split(&mut rest).and_then(|_| varint::split_length(&mut rest));
        if let Some(tag) = tag.filter(|tag| *tag > 0 && tag % 2 == 0) {
            self.long_bytes -= std::mem::take(&mut self.long[tag / 2 - 1]).len();
        }
    }
}
