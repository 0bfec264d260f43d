//! The format of B+ tree rows: a key prefixed by its table id, and a checksummed value. Also their size limits, and
//! helpers for key ranges.
//!
//! The key of a row is the number of the table, 4 bytes big-endian, then the key: rows of one
//! table lie together, in the order of their keys. In a plain leaf, the value of a row is a CRC-32 (IEEE), 4 bytes
//! little-endian, over the whole key of the row and the value, then the value.

use std::ops::{Bound, ControlFlow};

use crate::error::{Error, Result};
use crate::ids::TableId;

pub(crate) const TABLE_BYTES: usize = 4;
const CHECKSUM_BYTES: usize = 4;

/// A range of keys, of a table or of rows.
pub type KeyRange<'k> = (Bound<&'k [u8]>, Bound<&'k [u8]>);

/// The unbounded range.
pub const ALL_KEYS: KeyRange<'static> = (Bound::Unbounded, Bound::Unbounded);

/// Keys up to this length are built on the stack.
const STACK_BYTES: usize = 128;

/// Calls `f` with the key of a row.
pub(crate) fn with_row_key<T>(table: TableId, key: &[u8], f: impl FnOnce(&[u8]) -> T) -> T {
    let length = TABLE_BYTES + key.len();
    if length <= STACK_BYTES {
        let mut buffer = [0; STACK_BYTES];
        buffer[..TABLE_BYTES].copy_from_slice(&table.to_bytes());
        buffer[TABLE_BYTES..length].copy_from_slice(key);
        f(&buffer[..length])
    } else {
        f(&to_row_key(table, key))
    }
}

/// Returns the key of a row.
pub(crate) fn to_row_key(table: TableId, key: &[u8]) -> Vec<u8> {
    [&table.to_bytes(), key].concat()
}

/// Splits a row key into table and key, or returns `None` if it is too short.
pub(crate) fn split_row_key(row_key: &[u8]) -> Option<(TableId, &[u8])> {
    let (table, key) = row_key.split_first_chunk::<TABLE_BYTES>()?;
    Some((TableId::new(u32::from_be_bytes(*table)), key))
}

/// Compares two keys. Most differ in their first 12 bytes, a table and a number, which avoids a call to `memcmp`.
#[inline]
pub(crate) fn is_less(one: &[u8], other: &[u8]) -> bool {
    let word = |bytes: &[u8], at: usize| {
        bytes
            .get(at..)?
            .first_chunk()
            .copied()
            .map(u64::from_be_bytes)
    };
    for at in [0, 4] {
        if let (Some(one), Some(other)) = (word(one, at), word(other, at))
            && one != other
        {
            return one < other;
        }
    }
    one < other
}

/// Returns the number of bytes that two keys share at the front.
#[inline]
pub(crate) fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    let mut start = 0;
    for (one, other) in one.as_chunks().0.iter().zip(other.as_chunks().0) {
        match u64::from_le_bytes(*one) ^ u64::from_le_bytes(*other) {
            0 => start += 8,
            bits => return start + bits.trailing_zeros() as usize / 8,
        }
    }
    let rest = one[start..].iter().zip(&other[start..]);
    start + rest.take_while(|(one, other)| one == other).count()
}

/// Verifies and strips the checksum of a stored value. Returns `None` on a mismatch.
pub(crate) fn verify_row_value<'a>(row_key: &[u8], row_value: &'a [u8]) -> Option<&'a [u8]> {
    let (stored, value) = row_value.split_first_chunk::<CHECKSUM_BYTES>()?;
    (*stored == checksum(row_key, value)).then_some(value)
}

pub(crate) fn checksum(row_key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(row_key);
    hasher.update(value);
    hasher.finalize().to_le_bytes()
}

/// Returns the CRC-32 of `bytes`, continued from `seed`.
pub(crate) fn seeded_crc(seed: u32, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(seed);
    hasher.update(bytes);
    hasher.finalize()
}

/// Calls `f` with the range of the rows of `table` within `range`; `None` when no key can lie within.
pub(crate) fn with_row_range<T>(
    table: TableId,
    range: KeyRange<'_>,
    f: impl FnOnce(KeyRange<'_>) -> T,
) -> Option<T> {
    if is_empty_range(range) {
        return None;
    }
    let start = match range.0 {
        Bound::Unbounded => Bound::Included(&[][..]),
        start => start,
    };
    // The next table's prefix is the upper bound of this table.
    let (end_table, end) = match (range.1, table.as_u32().checked_add(1)) {
        (Bound::Unbounded, Some(next)) => (TableId::new(next), Bound::Excluded(&[][..])),
        (end, _) => (table, end),
    };
    Some(with_row_bound(table, start, |start| {
        with_row_bound(end_table, end, |end| f((start, end)))
    }))
}

fn with_row_bound<T>(table: TableId, bound: Bound<&[u8]>, f: impl FnOnce(Bound<&[u8]>) -> T) -> T {
    match bound {
        Bound::Included(key) => with_row_key(table, key, |key| f(Bound::Included(key))),
        Bound::Excluded(key) => with_row_key(table, key, |key| f(Bound::Excluded(key))),
        Bound::Unbounded => f(Bound::Unbounded),
    }
}

/// Returns whether a range is empty or inverted. `BTreeMap::range` would panic on the latter.
pub(crate) fn is_empty_range(range: KeyRange<'_>) -> bool {
    match range {
        (Bound::Included(start), Bound::Included(end)) => start > end,
        (Bound::Included(start) | Bound::Excluded(start), Bound::Excluded(end))
        | (Bound::Excluded(start), Bound::Included(end)) => start >= end,
        (Bound::Unbounded, Bound::Excluded(end)) => end.is_empty(),
        _ => false,
    }
}

/// Continues a visit while `condition` holds.
#[inline]
pub const fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}

/// The order in which [`Read::range`](crate::Read::range) returns entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Direction {
    /// From the least key to the greatest.
    #[default]
    Ascending,
    /// From the greatest key to the least.
    Descending,
}

impl Direction {
    /// Takes the next item from the front or the back.
    #[inline]
    pub(crate) fn next<I: DoubleEndedIterator>(self, items: &mut I) -> Option<I::Item> {
        match self {
            Self::Ascending => items.next(),
            Self::Descending => items.next_back(),
        }
    }
}

/// A row to be written.
pub(crate) struct Row<'a> {
    pub(crate) row_key: &'a [u8],
    pub(crate) value: &'a [u8],
}

/// A key that already exists, or occurs twice in an import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateKey {
    /// The table.
    pub table: TableId,
    /// The key.
    pub key: Vec<u8>,
    /// The value that came first.
    pub first: Vec<u8>,
    /// The conflicting value.
    pub second: Vec<u8>,
}

/// The length of the longest key.
pub const KEY_BYTES_MAX: usize = 1 << 20;

/// The length of the longest value.
pub const VALUE_BYTES_MAX: usize = 1 << 30;

/// Fails if a key or a value is over its size limit.
#[inline]
pub(crate) fn check_size(table: TableId, key_bytes: usize, value_bytes: usize) -> Result<()> {
    if key_bytes > KEY_BYTES_MAX {
        return Err(Error::KeyTooLarge {
            table,
            bytes: key_bytes,
            limit: KEY_BYTES_MAX,
        });
    }
    if value_bytes > VALUE_BYTES_MAX {
        return Err(Error::ValueTooLarge {
            table,
            bytes: value_bytes,
            limit: VALUE_BYTES_MAX,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_checksum_covers_key_and_value() {
        let key = to_row_key(TableId::new(17), b"key");
        let row = [&checksum(&key, b"value")[..], b"value"].concat();
        assert_eq!(verify_row_value(&key, &row), Some(&b"value"[..]));
        let other = to_row_key(TableId::new(18), b"key");
        assert_eq!(verify_row_value(&other, &row), None);
        for bit in 0..row.len() * 8 {
            let mut flipped = row.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(verify_row_value(&key, &flipped), None);
        }
        assert_eq!(verify_row_value(&key, &row[..3]), None);
    }

    #[test]
    fn long_keys_are_encoded_like_short_ones() {
        for length in [0, 1, STACK_BYTES - 4, STACK_BYTES - 3, 1_000] {
            let key = vec![7; length];
            let expected = to_row_key(TableId::new(0x0102_0304), &key);
            with_row_key(TableId::new(0x0102_0304), &key, |row_key| {
                assert_eq!(row_key, expected);
                assert_eq!(
                    split_row_key(row_key),
                    Some((TableId::new(0x0102_0304), &key[..]))
                );
            });
        }
    }

    #[test]
    fn empty_ranges_are_detected() {
        let (a, b) = (&b"a"[..], &b"b"[..]);
        assert!(is_empty_range((Bound::Included(b), Bound::Included(a))));
        assert!(is_empty_range((Bound::Excluded(a), Bound::Excluded(a))));
        assert!(is_empty_range((Bound::Included(a), Bound::Excluded(a))));
        assert!(is_empty_range((Bound::Excluded(a), Bound::Included(a))));
        assert!(is_empty_range((Bound::Unbounded, Bound::Excluded(&[]))));
        assert!(!is_empty_range((Bound::Included(a), Bound::Included(a))));
        assert!(!is_empty_range(ALL_KEYS));
    }
}
