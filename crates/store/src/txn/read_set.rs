//! The read set of an optimistic transaction, which is validated against concurrent writes before it commits.

use std::ops::Bound;

use bonsaidb_collections::sort_by;

use crate::ids::TableId;
use crate::key::Key;
use crate::rows::{KeyRange, is_empty_range};
use crate::write_set::TableWrites;

/// The keys and key ranges that a plan depends on, by table.
#[derive(Debug, Default)]
pub(crate) struct ReadSet(Vec<(TableId, KeySet)>);

impl ReadSet {
    pub(crate) fn add(&mut self, table: TableId, key: &[u8]) {
        self.table(table).add(key);
    }

    pub(crate) fn add_range(&mut self, table: TableId, range: KeyRange<'_>) {
        if !is_empty_range(range) {
            self.table(table).ranges.push(Interval::new(range));
        }
    }

    #[inline]
    fn table(&mut self, table: TableId) -> &mut KeySet {
        let position = self.0.iter().rposition(|(of, _)| *of == table);
        let position = position.unwrap_or_else(|| {
            self.0.push((table, KeySet::default()));
            self.0.len() - 1
        });
        &mut self.0[position].1
    }

    /// Sorts the keys and merges the ranges, after the last one is added.
    pub(crate) fn close(&mut self) {
        for (_, set) in &mut self.0 {
            set.keys.sort_unstable();
            if set.ranges.len() > 1 {
                merge(&mut set.ranges);
            }
        }
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = (TableId, &KeySet)> {
        self.0.iter().map(|(table, keys)| (*table, keys))
    }
}

/// The keys of one table, in order after `close`.
#[derive(Debug, Default)]
pub(crate) struct KeySet {
    keys: Vec<Key>,
    /// Disjoint after `close`.
    ranges: Vec<Interval>,
}

impl KeySet {
    fn add(&mut self, key: &[u8]) {
        if self.iter().next_back() != Some(key) {
            self.keys.push(Key::new(key));
        }
    }

    /// Returns whether any of `writes` is in this set. Iterates over the smaller side.
    pub(crate) fn intersects(&self, writes: &TableWrites) -> bool {
        if self.keys.len() + self.ranges.len() > writes.len() {
            return writes.iter().any(|(key, _)| self.contains(key));
        }
        self.iter().any(|key| writes.get(key).is_some())
            || self.ranges.iter().any(|range| range.intersects(writes))
    }

    fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> {
        self.keys.iter().map(Key::bytes)
    }

    fn contains(&self, key: &[u8]) -> bool {
        let started = self.ranges.partition_point(|range| *range.start <= *key);
        self.ranges[..started]
            .last()
            .is_some_and(|range| range.ends_after(key))
            || self
                .keys
                .binary_search_by(|own| own.bytes().cmp(key))
                .is_ok()
    }
}

/// A half-open key range.
#[derive(Debug)]
struct Interval {
    start: Vec<u8>,
    end: Option<Vec<u8>>,
}

impl Interval {
    fn new((start, end): KeyRange<'_>) -> Self {
        let successor = |key: &[u8]| [key, &[0]].concat();
        Self {
            start: match start {
                Bound::Included(key) => key.to_vec(),
                Bound::Excluded(key) => successor(key),
                Bound::Unbounded => Vec::new(),
            },
            end: match end {
                Bound::Included(key) => Some(successor(key)),
                Bound::Excluded(key) => Some(key.to_vec()),
                Bound::Unbounded => None,
            },
        }
    }

    fn ends_after(&self, key: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| key < end)
    }

    fn intersects(&self, writes: &TableWrites) -> bool {
        let first = writes
            .range((Bound::Included(&self.start), Bound::Unbounded))
            .next();
        first.is_some_and(|(key, _)| self.ends_after(key))
    }
}

/// Sorts intervals, and merges those that overlap.
#[cold]
fn merge(ranges: &mut Vec<Interval>) {
    sort_by(ranges, |one, other| one.start.cmp(&other.start));
    ranges.dedup_by(|next, last| {
        let overlaps = last.ends_after(&next.start);
        if overlaps && last.end.as_ref().is_some_and(|end| next.ends_after(end)) {
            last.end = next.end.take();
        }
        overlaps
    });
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use super::*;
    use crate::write_set::Writes;

    #[test]
    fn a_write_conflicts_with_exactly_the_ranges_that_contain_it() {
        let (table, keys) = (TableId::new(20), [&[][..], &[1], &[1, 0], &[2]]);
        let bounds = || {
            keys.into_iter()
                .flat_map(|key| [Bound::Included(key), Bound::Excluded(key)])
                .chain([Bound::Unbounded])
        };
        let ranges = || bounds().flat_map(|start| bounds().map(move |end| (start, end)));
        for pair in ranges().flat_map(|one| ranges().map(move |other| [one, other])) {
            let mut read_set = ReadSet::default();
            for range in pair {
                read_set.add_range(table, range);
            }
            read_set.close();
            for key in keys.into_iter().chain([&[1, 5][..], &[3]]) {
                let mut writes = Writes::default();
                writes.put(table, key, &[]);
                let conflicts = read_set
                    .tables()
                    .any(|(_, set)| set.intersects(writes.table(table).unwrap()));
                let expected = pair
                    .iter()
                    .any(|range| RangeBounds::<[u8]>::contains(range, key));
                assert_eq!(conflicts, expected, "{key:?} in {pair:?}");
            }
        }
    }

    #[test]
    fn keys_are_found_in_any_insertion_order() {
        let numbers = [5_u8, 5, 9, 3, 9, 200, 0, 5];
        let mut read_set = ReadSet::default();
        for number in numbers {
            read_set.add(TableId::new(20), &[number]);
            read_set.add(TableId::new(21), &[number, number]);
        }
        read_set.close();
        let (table, keys) = read_set.tables().next().unwrap();
        assert_eq!(table, TableId::new(20));
        for number in 0..=255 {
            assert_eq!(keys.contains(&[number]), numbers.contains(&number));
        }
        assert!(!keys.contains(&[5, 5]) && !keys.contains(&[]));
        let (_, keys) = read_set.tables().nth(1).unwrap();
        assert!(keys.contains(&[5, 5]) && !keys.contains(&[5]));
        assert!(keys.iter().is_sorted());
    }
}
