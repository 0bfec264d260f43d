//! Uncompressed B+ tree leaf pages. Each row has its own checksum, by which salvage finds it in a damaged page.
//!
//! A leaf has the prefix that its keys share, the ends of all keys and values, the rest of the keys, and the values. A *wide* leaf has no
//! prefix, and ends of 4 bytes instead of 2: it holds a single row.

use super::page::{BLOCK_BYTES, LEAF, WIDE_LEAF, partition, push_number, u16_at, u32_at};
use crate::rows::{common_prefix, verify_row_value};

const WIDE_HEADER_BYTES: usize = 4;
const HEADER_BYTES: usize = 6;

/// The CRC-32 of a row. Readers rely on the checksum of the page instead.
pub(super) type RowChecksum = [u8; 4];

/// A view of a plain leaf. Any other page reads as a leaf without rows.
#[derive(Clone, Copy)]
pub(super) struct Leaf<'p> {
    page: &'p [u8],
    pub len: usize,
    pub prefix: &'p [u8],
    is_wide: bool,
}

impl<'p> Leaf<'p> {
    #[inline]
    pub fn new(page: &'p [u8]) -> Self {
        let (len, prefix) = match page.first() {
            Some(&LEAF) => (
                u16_at(page, 2),
                page.get(HEADER_BYTES..HEADER_BYTES + u16_at(page, 4)),
            ),
            Some(&WIDE_LEAF) => (u16_at(page, 2), None),
            _ => (0, None),
        };
        Self {
            page,
            len,
            prefix: prefix.unwrap_or_default(),
            is_wide: prefix.is_none(),
        }
    }

    /// Returns the length of a leaf with `count` rows from `first` to `last`, whose keys and values have `bytes` together.
    pub fn bytes(count: usize, bytes: usize, first: &[u8], last: &[u8]) -> usize {
        match count {
            1 => WIDE_HEADER_BYTES + 12 + bytes,
            _ => HEADER_BYTES + 8 * count + bytes - (count - 1) * prefix_bytes(first, last),
        }
    }

    /// Appends a leaf with keys, checksums and values.
    pub fn write(rows: &[(&[u8], RowChecksum, &[u8])], page: &mut Vec<u8>) {
        let lengths = rows.iter().map(|(key, _, value)| key.len() + value.len());
        let (start, bytes) = (page.len(), 12 * rows.len() + lengths.sum::<usize>());
        let prefix = match rows {
            [(first, ..), .., (last, ..)] if bytes < usize::from(u16::MAX) => {
                Some(&first[..prefix_bytes(first, last)])
            }
            _ => None,
        };
        page.reserve(bytes + 2 * BLOCK_BYTES);
        page.push(if prefix.is_some() { LEAF } else { WIDE_LEAF });
        page.push(0);
        push_number::<2>(rows.len(), page);
        if let Some(prefix) = prefix {
            push_number::<2>(prefix.len(), page);
            page.extend_from_slice(prefix);
        }
        let keys = rows
            .iter()
            .map(|(key, ..)| &key[prefix.map_or(0, <[u8]>::len)..]);
        let mut end = page.len() - start + rows.len() * if prefix.is_some() { 4 } else { 8 };
        for length in keys
            .clone()
            .map(<[u8]>::len)
            .chain(rows.iter().map(|(.., value)| 4 + value.len()))
        {
            end += length;
            match prefix {
                Some(_) => push_number::<2>(end, page),
                None => push_number::<4>(end, page),
            }
        }
        keys.for_each(|key| page.extend_from_slice(key));
        for (_, checksum, value) in rows {
            page.extend_from_slice(checksum);
            page.extend_from_slice(value);
        }
    }

    /// The fields are all keys, and then all values.
    #[inline]
    pub fn field_start(self, field: usize) -> usize {
        let ends = HEADER_BYTES + self.prefix.len();
        match (field, self.is_wide) {
            (0, false) => ends + 4 * self.len,
            (0, true) => WIDE_HEADER_BYTES + 8 * self.len,
            (_, false) => u16_at(self.page, ends + 2 * (field - 1)),
            (_, true) => u32_at(self.page, 4 * field),
        }
    }

    pub fn used_bytes(self) -> usize {
        self.field_start(2 * self.len)
    }

    #[inline]
    fn field(self, field: usize) -> Option<&'p [u8]> {
        self.page
            .get(self.field_start(field)..self.field_start(field + 1))
    }

    /// Returns a key without the prefix.
    #[inline]
    pub fn suffix(self, row: usize) -> &'p [u8] {
        self.field(row).unwrap_or_default()
    }

    pub fn key(self, row: usize) -> Vec<u8> {
        [self.prefix, self.suffix(row)].concat()
    }

    /// Returns the first row whose key is not less than `key`, and whether it is equal.
    #[inline]
    pub fn search(self, key: &[u8]) -> (usize, bool) {
        if common_prefix(key, self.prefix) < self.prefix.len() {
            return (if key < self.prefix { 0 } else { self.len }, false);
        }
        let suffix = &key[self.prefix.len()..];
        let row = partition(0..self.len, |row| self.suffix(row).iter().lt(suffix));
        (row, row < self.len && self.suffix(row).iter().eq(suffix))
    }

    /// Returns the range of a value, without reading it.
    #[inline]
    pub fn value_span(self, row: usize) -> Option<std::ops::Range<usize>> {
        let span =
            self.field_start(self.len + row).checked_add(4)?..self.field_start(self.len + row + 1);
        self.page.get(span.clone()).map(|_| span)
    }

    #[inline]
    pub fn checksum_and_value(self, row: usize) -> (RowChecksum, &'p [u8]) {
        let stored = self
            .field(self.len + row)
            .and_then(<[u8]>::split_first_chunk);
        stored.map_or(([0; 4], &[]), |(checksum, value)| (*checksum, value))
    }

    #[inline]
    pub fn value(self, row: usize) -> &'p [u8] {
        self.checksum_and_value(row).1
    }

    /// Returns keys and checksum-prefixed values, or `None` for a row with damaged offsets.
    pub fn rows(self) -> impl Iterator<Item = Option<(Vec<u8>, &'p [u8])>> {
        (0..self.len).map(move |row| {
            self.field(row)
                .map(|_| self.key(row))
                .zip(self.field(self.len + row))
        })
    }

    /// Returns whether any row matches its checksum, which shows that the prefix is intact.
    pub fn has_intact_row(self) -> bool {
        self.rows()
            .flatten()
            .any(|(key, value)| verify_row_value(&key, value).is_some())
    }
}

/// Returns the length of the shared prefix. The limit keeps all offsets in the first block.
fn prefix_bytes(first: &[u8], last: &[u8]) -> usize {
    common_prefix(first, last).min(64)
}
