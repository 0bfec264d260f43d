//! The read set of a transaction, which admission validates against concurrent writes.

use std::cmp::Ordering;
use std::ops::Range;

use crate::ids::TableId;

/// The keys that a plan depends on, by table.
#[derive(Debug, Default)]
pub(crate) struct ReadSet(Vec<(TableId, KeySet)>);

impl ReadSet {
    pub(crate) fn add(&mut self, table: TableId, key: &[u8]) {
        let position = self.0.iter().rposition(|(of, _)| *of == table);
        let position = position.unwrap_or_else(|| {
            self.0.push((table, KeySet::default()));
            self.0.len() - 1
        });
        self.0[position].1.add(key);
    }

    /// Sorts the keys, after the last one is added.
    pub(crate) fn close(&mut self) {
        for (_, keys) in &mut self.0 {
            keys.close();
        }
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = (TableId, &KeySet)> {
        self.0.iter().map(|(table, keys)| (*table, keys))
    }
}

/// The keys of one table, in one buffer to save allocations.
#[derive(Debug, Default)]
pub(crate) struct KeySet {
    bytes: Vec<u8>,
    /// The range of each key in `bytes`, in key order after `close`.
    spans: Vec<Range<usize>>,
    is_unordered: bool,
}

impl KeySet {
    fn add(&mut self, key: &[u8]) {
        let order = self.iter().next_back().map(|last| last.cmp(key));
        match order {
            Some(Ordering::Equal) => return,
            Some(Ordering::Greater) => self.is_unordered = true,
            Some(Ordering::Less) | None => {}
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.spans.push(start..self.bytes.len());
    }

    fn close(&mut self) {
        if self.is_unordered {
            let bytes = &self.bytes;
            let key = |span: &Range<usize>| &bytes[span.clone()];
            self.spans.sort_unstable_by(|a, b| key(a).cmp(key(b)));
            self.is_unordered = false;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.spans.len()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> {
        self.spans.iter().map(|span| &self.bytes[span.clone()])
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        debug_assert!(!self.is_unordered, "looked for before the keys were closed");
        let found = self
            .spans
            .binary_search_by(|span| self.bytes[span.clone()].cmp(key));
        found.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guarded_keys_are_found_in_whatever_order_they_came() {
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
