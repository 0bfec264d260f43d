//! The sorted index of a memtable: a B+ tree whose [leaves](super::leaf) point to rows in the [arena](super::arena).
//!
//! Rows sort by key, and the versions of a key from the newest to the oldest. Versions begin at 1.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::iter::once;
use std::ops::Bound;

use super::arena::Row;
use super::leaf::{Heap, Leaf, Position, Slot, chains};
use crate::key::Key;
use crate::rows::{Direction, common_prefix};

/// The memory of a row in its leaf, with its share of the unused space and of the tree above.
const SLOT_BYTES: usize = 15;
/// The number of version chains of a key above which a scan searches instead of stepping over them.
const STEPPED_CHAINS_MAX: usize = 8;

/// An owned [`Position`].
#[derive(Debug, PartialEq, Eq)]
struct Fence(Key, u64);

impl Fence {
    fn new((key, version): Position<'_>) -> Self {
        Self(Key::new(key), version)
    }
}

impl Ord for Fence {
    #[inline(always)]
    #[allow(clippy::inline_always)] // The call costs more than most comparisons.
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0).then_with(|| other.1.cmp(&self.1))
    }
}

impl PartialOrd for Fence {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Debug, Default)]
pub(super) struct SortedRows {
    heap: Heap,
    /// All leaves but the last, each under the greatest position that it may have.
    leaves: BTreeMap<Fence, Leaf>,
    last: Leaf,
    len: usize,
}

impl SortedRows {
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns the memory taken, which is 0 without rows.
    pub const fn bytes(&self) -> usize {
        self.heap.arena.bytes() + SLOT_BYTES * self.len
    }

    /// Returns the leaf of a position, and the heap.
    fn leaf_mut(&mut self, position: Position<'_>) -> (&mut Leaf, &mut Heap) {
        let found = self.leaves.range_mut(Fence::new(position)..).next();
        (
            found.map_or(&mut self.last, |(_, leaf)| leaf),
            &mut self.heap,
        )
    }

    /// Adds ascending rows. Those of one leaf need one search for it, and adjacent ones no search within it.
    pub fn insert<'r>(&mut self, mut rows: impl Iterator<Item = Row<'r>>) {
        let mut next = rows.next();
        while let Some(mut row) = next {
            let found = self
                .leaves
                .range_mut(Fence::new((row.key, row.version))..)
                .next();
            let (fence, leaf) =
                found.map_or((None, &mut self.last), |(fence, leaf)| (Some(fence), leaf));
            let mut at = leaf.count_before(&self.heap, (row.key, row.version));
            loop {
                (self.len, next) = (self.len + 1, rows.next());
                debug_assert!(next.is_none_or(|next| row.key < next.key));
                if let Some(first) = leaf.insert(&mut self.heap, at, row) {
                    self.add_leaf(first);
                    break;
                }
                let Some(next) = next else { break };
                (row, at) = (next, at + 1);
                if !leaf.has_greater_key_at(&self.heap, at, row.key) {
                    if fence.is_some_and(|fence| row.key >= &fence.0[..]) {
                        break;
                    }
                    if at < leaf.slots(&self.heap).len() {
                        at = leaf.count_before(&self.heap, (row.key, row.version));
                    }
                }
            }
        }
    }

    /// Adds the first half of a leaf that was split.
    fn add_leaf(&mut self, mut leaf: Leaf) {
        let slots = leaf.slots(&self.heap);
        let end = self.heap.arena.row(slots[slots.len() - 1].offset());
        let fence = Fence::new((end.key, end.version));
        if let Some((lower, _)) = self.leaves.range(..&fence).next_back() {
            leaf.narrow(&mut self.heap, common_prefix(&lower.0, &fence.0));
        }
        if let Some((upper, rest)) = self.leaves.range_mut(&fence..).next() {
            rest.narrow(&mut self.heap, common_prefix(&fence.0, &upper.0));
        }
        self.leaves.insert(fence, leaf);
    }

    /// Removes one version of a row, if it exists.
    pub fn remove(&mut self, key: &[u8], version: u64) {
        let (leaf, heap) = self.leaf_mut((key, version));
        if leaf.remove(heap, (key, version)) {
            self.len -= 1;
            if self.len == 0 {
                *self = Self::default();
            }
        }
    }

    /// Returns the slots that are not before a position, leaf by leaf.
    #[inline]
    fn slots_from(&self, position: Position<'_>) -> impl Iterator<Item = &[Slot]> + use<'_> {
        let (heap, later) = (&self.heap, self.leaves.range(Fence::new(position)..));
        let mut later = later.map(|(_, leaf)| leaf).chain([&self.last]);
        let leaf = later.next().unwrap_or(&self.last);
        let first = &leaf.slots(heap)[leaf.count_before(heap, position)..];
        once(first).chain(later.map(|leaf| leaf.slots(heap)))
    }

    /// Returns the slots before a position, or all of them, leaf by leaf.
    fn slots_before(
        &self,
        position: Option<Position<'_>>,
    ) -> impl DoubleEndedIterator<Item = &[Slot]> + use<'_> {
        let heap = &self.heap;
        let (last, earlier) = match position {
            None => (self.last.slots(heap), self.leaves.range(..)),
            Some(position) => {
                let fence = Fence::new(position);
                let found = self.leaves.range(&fence..).next();
                let leaf = found.map_or(&self.last, |(_, leaf)| leaf);
                let count = leaf.count_before(heap, position);
                (&leaf.slots(heap)[..count], self.leaves.range(..fence))
            }
        };
        earlier.map(|(_, leaf)| leaf.slots(heap)).chain(once(last))
    }

    #[inline]
    fn row(&self, slot: Slot) -> Row<'_> {
        self.heap.arena.row(slot.offset())
    }

    /// Returns the newest row with this key up to `version`.
    #[inline]
    pub fn find(&self, key: &[u8], version: u64) -> Option<Row<'_>> {
        let found = self.slots_from((key, version)).find_map(<[_]>::first)?;
        Some(self.row(*found)).filter(|row| row.key == key)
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
                    self.visit_keys(self.slots_from(position).flat_map(chains), version, each)
                }
                (Direction::Descending, _) => {
                    let position = match start {
                        Bound::Included(key) => Some((key, 0)),
                        Bound::Excluded(key) => Some((key, u64::MAX)),
                        Bound::Unbounded => None,
                    };
                    let chains = self.slots_before(position).flat_map(chains);
                    self.visit_keys(chains.rev(), version, each)
                }
            };
            let Some(key) = resumed else { return };
            start = Bound::Excluded(key);
        }
    }

    /// Visits keys up to one with many version chains, and returns that if the visit goes on.
    fn visit_keys<'r>(
        &'r self,
        chains: impl Iterator<Item = &'r [Slot]>,
        version: u64,
        each: &mut impl FnMut(&'r [u8], Option<Row<'r>>) -> bool,
    ) -> Option<&'r [u8]> {
        // Each chain gives its newest row up to `version`, or else its oldest.
        let mut rows = chains.map(|chain| match self.row(chain[0]) {
            row if row.version <= version || chain.len() == 1 => row,
            _ => {
                let later = chain.partition_point(|slot| self.row(*slot).version > version);
                self.row(chain[later.min(chain.len() - 1)])
            }
        });
        let mut next = rows.next();
        loop {
            let (key, mut newest, mut count) = (next?.key, None::<Row<'r>>, 0);
            while let Some(row) = next.filter(|row| count == 0 || row.key == key) {
                if count == STEPPED_CHAINS_MAX {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memtable::arena::Value;

    #[test]
    fn versions_in_order_form_one_chain_in_each_leaf() {
        let (mut rows, key, value) = (SortedRows::default(), b"key", Value::Tombstone);
        for version in 1..500 {
            rows.insert(once(Row {
                key,
                version,
                value,
            }));
        }
        assert_eq!(
            rows.slots_before(None).flat_map(chains).count(),
            rows.leaves.len() + 1
        );
    }
}
