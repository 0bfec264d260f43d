//! The sorted index of a memtable: a B+ tree whose leaves hold the locations of rows in the [arena](super::arena).
//!
//! Rows sort by key, and the versions of a key from the newest to the oldest. Versions begin at 1.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use super::arena::{Arena, Location, Row};
use crate::key::Key;
use crate::memory::MemoryBudget;
use crate::rows::Direction;

const LEAF_ROWS_MAX: usize = 64;
/// The memory of a row in its leaf, with its share of the unused space and of the tree above.
const SLOT_BYTES: usize = 14;
/// The number of versions of a key from which a scan searches instead of stepping over them.
const STEPPED_VERSIONS_MAX: usize = 12;

/// A key and a version. The rows *before* it have a smaller key, or that key and a later version.
type Position<'k> = (&'k [u8], u64);

#[derive(Debug)]
pub(super) struct SortedRows {
    arena: Arena,
    /// All leaves but the last, each under the greatest position that it may have.
    leaves: BTreeMap<(Key, Reverse<u64>), Vec<Location>>,
    last: Vec<Location>,
    len: usize,
}

fn separator((key, version): Position<'_>) -> (Key, Reverse<u64>) {
    (Key::new(key), Reverse(version))
}

/// Returns the number of rows of a leaf that are before a position.
#[inline]
fn count_before(arena: &Arena, leaf: &[Location], (key, version): Position<'_>) -> usize {
    leaf.partition_point(|location| match arena.split_key(*location).0.cmp(key) {
        Ordering::Equal => arena.row(*location).version > version,
        order => order.is_lt(),
    })
}

impl SortedRows {
    pub fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            arena: Arena::new(memory),
            leaves: BTreeMap::new(),
            last: Vec::new(),
            len: 0,
        }
    }

    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns the memory taken, which is 0 without rows.
    pub const fn bytes(&self) -> usize {
        self.arena.bytes + SLOT_BYTES * self.len
    }

    /// Returns the leaf of a position, and the arena.
    fn leaf_mut(&mut self, position: Position<'_>) -> (&mut Vec<Location>, &mut Arena) {
        let found = self.leaves.range_mut(separator(position)..).next();
        (
            found.map_or(&mut self.last, |(_, leaf)| leaf),
            &mut self.arena,
        )
    }

    pub fn insert(&mut self, row: Row<'_>) {
        self.len += 1;
        let position = (row.key, row.version);
        let (leaf, arena) = self.leaf_mut(position);
        leaf.insert(count_before(arena, leaf, position), arena.push(row));
        if leaf.len() == LEAF_ROWS_MAX {
            let first = leaf.drain(..LEAF_ROWS_MAX / 2).collect::<Vec<_>>();
            let end = arena.row(first[first.len() - 1]);
            let end = separator((end.key, end.version));
            self.leaves.insert(end, first);
        }
    }

    /// Removes one version of a row, if it exists.
    pub fn remove(&mut self, key: &[u8], version: u64) {
        let (leaf, arena) = self.leaf_mut((key, version));
        let at = count_before(arena, leaf, (key, version));
        let found = leaf.get(at).map(|location| arena.row(*location));
        if found.is_some_and(|row| (row.key, row.version) == (key, version)) {
            arena.release(leaf.remove(at));
            self.len -= 1;
            if self.len == 0 {
                *self = Self::new(&self.arena.memory);
            }
        }
    }

    /// Returns the rows that are not before a position, ascending.
    #[inline]
    fn rows_from(&self, position: Position<'_>) -> impl Iterator<Item = Row<'_>> + use<'_> {
        let mut later = self
            .leaves
            .range(separator(position)..)
            .map(|(_, leaf)| leaf)
            .chain([&self.last]);
        let leaf = later.next().unwrap_or(&self.last);
        let locations = leaf[count_before(&self.arena, leaf, position)..].iter();
        let locations = locations.chain(later.flatten());
        locations.map(|location| self.arena.row(*location))
    }

    /// Returns the rows before a position, or all of them, descending.
    fn rows_before(
        &self,
        position: Option<Position<'_>>,
    ) -> impl Iterator<Item = Row<'_>> + use<'_> {
        let (first, earlier) = match position {
            None => (&self.last[..], self.leaves.range(..)),
            Some(position) => {
                let separator = separator(position);
                let found = self.leaves.range(&separator..).next();
                let leaf = found.map_or(&self.last, |(_, leaf)| leaf);
                let count = count_before(&self.arena, leaf, position);
                (&leaf[..count], self.leaves.range(..separator))
            }
        };
        let locations = earlier.flat_map(|(_, leaf)| leaf).chain(first).rev();
        locations.map(|location| self.arena.row(*location))
    }

    /// Returns the newest row with this key up to `version`.
    #[inline]
    pub fn find(&self, key: &[u8], version: u64) -> Option<Row<'_>> {
        let found = self.rows_from((key, version)).next();
        found.filter(|row| row.key == key)
    }

    /// Calls `each` with the keys from a bound on, and with their newest rows up to `version`, until it returns false.
    pub fn visit<'r>(
        &'r self,
        start: Bound<&[u8]>,
        direction: Direction,
        version: u64,
        each: &mut impl FnMut(&'r [u8], Option<Row<'r>>) -> bool,
    ) {
        let mut start = start;
        loop {
            let resumed = match (direction, start) {
                (Direction::Ascending, _) => {
                    let position = match start {
                        Bound::Included(key) => (key, u64::MAX),
                        Bound::Excluded(key) => (key, 0),
                        Bound::Unbounded => (&[][..], u64::MAX),
                    };
                    self.visit_keys(self.rows_from(position), version, each)
                }
                (Direction::Descending, _) => {
                    let position = match start {
                        Bound::Included(key) => Some((key, 0)),
                        Bound::Excluded(key) => Some((key, u64::MAX)),
                        Bound::Unbounded => None,
                    };
                    self.visit_keys(self.rows_before(position), version, each)
                }
            };
            let Some(key) = resumed else { return };
            start = Bound::Excluded(key);
        }
    }

    /// Visits keys up to one with many versions, and returns that if the visit goes on.
    fn visit_keys<'r>(
        &'r self,
        mut rows: impl Iterator<Item = Row<'r>>,
        version: u64,
        each: &mut impl FnMut(&'r [u8], Option<Row<'r>>) -> bool,
    ) -> Option<&'r [u8]> {
        let mut next = rows.next();
        loop {
            let (key, mut newest, mut count) = (next?.key, None::<Row<'r>>, 0);
            while let Some(row) = next.filter(|row| count == 0 || row.key == key) {
                if count == STEPPED_VERSIONS_MAX {
                    return each(key, self.find(key, version)).then_some(key);
                }
                if row.version <= version && newest.is_none_or(|other| other.version < row.version)
                {
                    newest = Some(row);
                }
                (next, count) = (rows.next(), count + 1);
            }
            if !each(key, newest) {
                return None;
            }
        }
    }
}
