//! The wire format of a Raft snapshot transfer: pairs of fields, each prefixed by its length (4 bytes, little-endian).
//!
//! | message | pairs |
//! |---|---|
//! | chunk | its key range (exclusive start, inclusive end), then the key and value of each row in it |
//! | digests | for each block of rows, its last key and the hash of its pairs |

use std::ops::Bound;

use crate::rows::{KeyRange, Row, TABLE_BYTES};

/// A collision-resistant hash function, the same on both nodes.
pub type BlockHash = fn(&[u8]) -> [u8; 32];

/// All rows of a key range.
pub(super) struct Chunk<'a> {
    after: &'a [u8],
    /// Empty if the range has no end.
    through: &'a [u8],
    rows: &'a [u8],
}

impl<'a> Chunk<'a> {
    /// Returns `None` unless the rows are intact, ascend, and lie in the range.
    pub fn decode(mut rows: &'a [u8]) -> Option<Self> {
        let (after, through) = take_pair(&mut rows)?;
        let (mut rest, mut last) = (rows, after);
        while !rest.is_empty() {
            let (key, _) = take_pair(&mut rest)?;
            last = (key > last && key.len() >= TABLE_BYTES).then_some(key)?;
        }
        (through.is_empty() || last <= through).then_some(Self {
            after,
            through,
            rows,
        })
    }

    pub fn is_last(&self) -> bool {
        self.through.is_empty()
    }

    pub fn range(&self) -> KeyRange<'a> {
        let end = if self.is_last() {
            Bound::Unbounded
        } else {
            Bound::Included(self.through)
        };
        (Bound::Excluded(self.after), end)
    }

    pub fn rows(mut self) -> impl Iterator<Item = Row<'a>> {
        std::iter::from_fn(move || take_pair(&mut self.rows))
            .map(|(row_key, value)| Row { row_key, value })
    }
}

pub(super) fn push_pair(first: &[u8], second: &[u8], bytes: &mut Vec<u8>) {
    for field in [first, second] {
        let length = u32::try_from(field.len()).expect("no key or value has 4 GiB");
        bytes.extend_from_slice(&length.to_le_bytes());
        bytes.extend_from_slice(field);
    }
}

pub(super) fn take_pair<'a>(bytes: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let mut take = || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (field, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        *bytes = rest;
        Some(field)
    };
    Some((take()?, take()?))
}
