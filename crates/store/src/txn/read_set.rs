//! The read set of an optimistic transaction, which is validated against concurrent writes before it commits.

use crate::ids::TableId;
use crate::key::Key;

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
            keys.0.sort_unstable();
        }
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = (TableId, &KeySet)> {
        self.0.iter().map(|(table, keys)| (*table, keys))
    }
}

/// The keys of one table, in order after `close`.
#[derive(Debug, Default)]
pub(crate) struct KeySet(Vec<Key>);

impl KeySet {
    fn add(&mut self, key: &[u8]) {
        if self.iter().next_back() != Some(key) {
            self.0.push(Key::new(key));
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> {
        self.0.iter().map(Key::bytes)
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.0.binary_search_by(|own| own.bytes().cmp(key)).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
