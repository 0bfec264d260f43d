//! The on-disk row format of a reduce tree (a view's stored partial aggregates): its nodes and its metadata.
//!
//! | row | key | value |
//! |---|---|---|
//! | meta | `00` | [`Meta`] |
//! | node of the outer tree, level 1 and up | level, start | [`Record`] |
//! | node of a heavy key's tree, level 1 and up | `80` + level, key, document | [`Record`] |
//!
//! Starts and keys are escaped view keys with their terminators. A sentinel node has an empty start or document.

use crate::varint;
use crate::views::entry::after;
use crate::views::entry_values::EntryValues;
use crate::views::reduce_tree::hash::Shape;

/// The key of the meta row.
pub(super) const META: [u8; 1] = [0];

const FORMAT: u8 = 2;
/// The format of a [counted](super::counts) tree.
const COUNTED: u8 = 3;
/// Set in the first byte of a record whose value is not stored.
const OVERSIZED: u8 = 0x80;
const INNER: u8 = 0x80;

/// The stored aggregate of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    /// The level of the root, in the record of a heavy key or of the whole tree. Otherwise 0.
    pub height: u8,
    /// The number of entries that it covers.
    pub count: u64,
    /// Their reduction. `None` where that, or one below, was too long to be stored.
    pub value: Option<Vec<u8>>,
}

impl Record {
    pub const fn is_heavy(&self) -> bool {
        self.height > 0
    }

    /// Returns the value as the input of a re-reduction, unless it is oversized.
    pub fn values(&self) -> Option<EntryValues<'_>> {
        self.value.as_deref().map(Into::into)
    }

    pub fn encode(&self) -> Vec<u8> {
        let value = self.value.as_deref().unwrap_or_default();
        let mut bytes = Vec::with_capacity(value.len() + 8);
        self.push(&mut bytes);
        bytes
    }

    fn push(&self, bytes: &mut Vec<u8>) {
        bytes.push(match self.value {
            Some(_) => self.height,
            None => self.height | OVERSIZED,
        });
        varint::push(self.count, bytes);
        bytes.extend_from_slice(self.value.as_deref().unwrap_or_default());
    }

    /// Reads a record, or returns `None` if it is damaged.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (&first, mut rest) = bytes.split_first()?;
        let count = varint::split(&mut rest)?;
        let is_oversized = first & OVERSIZED != 0;
        if count == 0 || (is_oversized && !rest.is_empty()) {
            return None;
        }
        Some(Self {
            height: first & !OVERSIZED,
            count,
            value: (!is_oversized).then(|| rest.to_vec()),
        })
    }
}

/// The validity of a tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The tree is invalid, and will be deleted.
    Stale,
    /// The tree is valid except for the entries in the dirty log.
    Complete,
}

/// The meta row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Meta {
    pub phase: Phase,
    pub shape: Shape,
    /// The dirty log is applied up to this number.
    pub applied: u64,
    /// The aggregate of all entries; `None` without entries.
    pub root: Option<Record>,
}

impl Meta {
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![if self.shape.is_counted {
            COUNTED
        } else {
            FORMAT
        }];
        bytes.push(match self.phase {
            Phase::Stale => 0,
            Phase::Complete => 2,
        });
        bytes.extend_from_slice(&self.shape.seed);
        bytes.push(self.shape.first_bits);
        bytes.push(self.shape.upper_bits);
        varint::push(self.shape.heavy_min, &mut bytes);
        varint::push(self.shape.value_bytes_max, &mut bytes);
        bytes.extend_from_slice(&self.applied.to_le_bytes());
        if let Some(root) = &self.root {
            root.push(&mut bytes);
        }
        bytes
    }

    /// Reads a meta row, or returns `None` if it is damaged.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (&[format @ (FORMAT | COUNTED), phase], rest) = bytes.split_first_chunk()? else {
            return None;
        };
        let (seed, rest) = rest.split_first_chunk()?;
        let (&[first_bits, upper_bits], mut rest) = rest.split_first_chunk()?;
        let heavy_min = varint::split(&mut rest)?;
        let value_bytes_max = varint::split(&mut rest)?;
        let (applied, rest) = rest.split_first_chunk()?;
        let phase = match phase {
            0 => Phase::Stale,
            2 => Phase::Complete,
            _ => return None,
        };
        let is_shape = (1..=16).contains(&first_bits) && (1..=16).contains(&upper_bits);
        if !is_shape || heavy_min < 2 {
            return None;
        }
        Some(Self {
            phase,
            shape: Shape {
                seed: *seed,
                first_bits,
                upper_bits,
                heavy_min,
                value_bytes_max,
                is_counted: format == COUNTED,
            },
            applied: u64::from_le_bytes(*applied),
            root: match rest {
                [] => None,
                record => Some(Record::decode(record)?),
            },
        })
    }
}

/// The outer tree, or the inner tree of a heavy key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scope {
    /// The heavy key with its terminator; empty for the outer tree.
    key: Vec<u8>,
}

impl Scope {
    pub const fn outer() -> Self {
        Self { key: Vec::new() }
    }

    pub const fn inner(key: Vec<u8>) -> Self {
        Self { key }
    }

    pub fn is_inner(&self) -> bool {
        !self.key.is_empty()
    }

    pub fn key(&self) -> &[u8] {
        &self.key
    }

    /// The lowest level whose node boundaries depend on [`Shape::is_boundary`] alone.
    pub fn lowest_level(&self) -> u8 {
        if self.is_inner() { 1 } else { 2 }
    }

    /// The key of the row for the node of `level` that begins at `item`.
    pub fn row(&self, level: u8, item: &[u8]) -> Vec<u8> {
        let tag = if self.is_inner() { INNER } else { 0 };
        [&[tag + level], &self.key[..], item].concat()
    }

    /// The first key after the rows of `level`.
    pub fn end(&self, level: u8) -> Vec<u8> {
        if self.is_inner() {
            after(&self.row(level, &[]))
        } else {
            self.row(level + 1, &[])
        }
    }

    /// The item in the key of a row.
    pub fn item<'r>(&self, row: &'r [u8]) -> &'r [u8] {
        row.get(1 + self.key.len()..).unwrap_or_default()
    }

    /// Returns the hash input for an item.
    pub fn hash_input(&self, item: &[u8]) -> Vec<u8> {
        if item.is_empty() {
            return Vec::new(); // The sentinel.
        }
        [&self.key, item].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_round_trip() {
        for height in [0, 3] {
            for value in [None, Some(Vec::new()), Some(vec![0x80; 300])] {
                let record = Record {
                    height,
                    count: 70_000,
                    value,
                };
                assert_eq!(Record::decode(&record.encode()), Some(record));
            }
        }
        assert_eq!(Record::decode(&[]), None);
        assert_eq!(Record::decode(&[0]), None);
        assert_eq!(Record::decode(&[0, 0]), None);
        assert_eq!(Record::decode(&[OVERSIZED, 1, 1]), None);
    }

    #[test]
    fn metas_round_trip() {
        let root = Record {
            height: 2,
            count: 9,
            value: Some(b"nine".to_vec()),
        };
        for phase in [Phase::Stale, Phase::Complete] {
            for root in [None, Some(root.clone())] {
                let meta = Meta {
                    phase: phase.clone(),
                    shape: Shape::new(),
                    applied: 7,
                    root,
                };
                let bytes = meta.encode();
                assert_eq!(Meta::decode(&bytes), Some(meta));
                assert_eq!(Meta::decode(&bytes[..28]), None);
                assert_eq!(Meta::decode(&[&[9], &bytes[1..]].concat()), None);
            }
        }
    }

    #[test]
    fn rows_of_a_level_lie_between_its_first_and_its_end() {
        for scope in [Scope::outer(), Scope::inner(b"key\0".to_vec())] {
            for level in 1..17 {
                for item in [&b""[..], b"\0", b"\xff\xff"] {
                    let row = scope.row(level, item);
                    assert!(scope.row(level, b"") <= row && row < scope.end(level));
                    assert_eq!(scope.item(&row), item);
                }
                assert!(scope.end(level) <= scope.row(level + 1, b""));
            }
        }
    }
}
