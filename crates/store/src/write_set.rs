//! The write set of a transaction: its buffered puts and deletes, sorted by table and key.
//!
//! Invariants:
//! 1. No table is present without at least one write.
//! 2. After admission every effect is a put or a delete: max merges are resolved, and appended keys are numbered.
//! 3. `bytes` is the sum of the lengths of all keys and values.

use std::collections::{BTreeMap, btree_map};
use std::iter::Chain;
use std::ops::{Bound, RangeBounds};
use std::option;

use crate::ids::TableId;
use crate::key::{INLINE_BYTES, Key};
use crate::value::WriteValue;

/// The number of tables that a small transaction writes.
const USUAL_TABLES: usize = 6;

/// The write to one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Put(WriteValue),
    Delete,
    /// Keeps the greater of the stored value and this one.
    MaxMerge(WriteValue),
}

impl Effect {
    /// Returns the value that is put, if any is.
    pub(crate) fn value(&self) -> Option<&[u8]> {
        match self {
            Self::Put(value) | Self::MaxMerge(value) => Some(value),
            Self::Delete => None,
        }
    }

    fn length(&self) -> usize {
        self.value().map_or(0, <[u8]>::len)
    }
}

/// The effects of one transaction on one table, in key order.
///
/// A small transaction writes one row to each of several tables. That row is inline, which saves allocating a B-tree node.
#[derive(Debug, Default)]
pub(crate) struct TableWrites {
    /// Set only while `many` is empty.
    only: Option<(Key, Effect)>,
    many: BTreeMap<Key, Effect>,
}

/// A key range of [`TableWrites`].
pub(crate) type WritesRange<'a> =
    Chain<option::IntoIter<(&'a Key, &'a Effect)>, btree_map::Range<'a, Key, Effect>>;

impl TableWrites {
    pub(crate) fn len(&self) -> usize {
        usize::from(self.only.is_some()) + self.many.len()
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Effect> {
        match &self.only {
            Some((only, effect)) => (**only == *key).then_some(effect),
            // Inline keys compare faster than slices.
            None if key.len() <= INLINE_BYTES => self.many.get(&Key::new(key)),
            None => self.many.get(key),
        }
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&Key, &Effect)> {
        let only = self.only.iter().map(|(key, effect)| (key, effect));
        only.chain(&self.many)
    }

    /// The range must not be inverted.
    pub(crate) fn range(&self, range: (Bound<&[u8]>, Bound<&[u8]>)) -> WritesRange<'_> {
        let only = self.only.as_ref().map(|(key, effect)| (key, effect));
        let only = only.filter(|(key, _)| RangeBounds::<[u8]>::contains(&range, &key[..]));
        only.into_iter().chain(self.many.range::<[u8], _>(range))
    }

    fn insert(&mut self, key: Key, effect: Effect) -> Option<Effect> {
        if self.len() == 0 {
            self.only = Some((key, effect));
            return None;
        }
        self.many.extend(self.only.take());
        self.many.insert(key, effect)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Writes {
    /// Sorted by table id.
    tables: Vec<(TableId, TableWrites)>,
    bytes: usize,
}

impl Writes {
    pub(crate) fn set(&mut self, table: TableId, key: impl AsRef<[u8]>, effect: Effect) {
        let key = Key::new(key.as_ref());
        let key_bytes = key.len();
        let effect_bytes = effect.length();
        let at = self.position(table).unwrap_or_else(|at| {
            self.tables
                .reserve(USUAL_TABLES.saturating_sub(self.tables.len()));
            self.tables.insert(at, (table, TableWrites::default()));
            at
        });
        match self.tables[at].1.insert(key, effect) {
            Some(old) => self.bytes -= old.length(),
            None => self.bytes += key_bytes,
        }
        self.bytes += effect_bytes;
    }

    /// Puts a copy of a key and a value.
    pub(crate) fn put(&mut self, table: TableId, key: &[u8], value: &[u8]) {
        self.set(table, key, Effect::Put(value.to_vec().into()));
    }

    /// Adds writes to tables that this set does not touch.
    pub(crate) fn append(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.tables.extend(other.tables);
        self.tables.sort_by_key(|(table, _)| *table);
    }

    pub(crate) fn remove(&mut self, table: TableId, key: &[u8]) {
        let Ok(at) = self.position(table) else {
            return;
        };
        let writes = &mut self.tables[at].1;
        let only = writes.only.take_if(|(only, _)| **only == *key);
        if let Some(old) = only.map(|(_, old)| old).or_else(|| writes.many.remove(key)) {
            self.bytes -= key.len() + old.length();
        }
        if writes.len() == 0 {
            self.tables.remove(at);
        }
    }

    pub(crate) fn get(&self, table: TableId, key: &[u8]) -> Option<&Effect> {
        self.table(table)?.get(key)
    }

    /// Returns the effect on a key, to be turned into another one with the same value.
    pub(crate) fn get_mut(&mut self, table: TableId, key: &[u8]) -> Option<&mut Effect> {
        let at = self.position(table).ok()?;
        let writes = &mut self.tables[at].1;
        match &mut writes.only {
            Some((only, effect)) => (**only == *key).then_some(effect),
            None => writes.many.get_mut(key),
        }
    }

    pub(crate) fn table(&self, table: TableId) -> Option<&TableWrites> {
        Some(&self.tables[self.position(table).ok()?].1)
    }

    fn position(&self, table: TableId) -> Result<usize, usize> {
        self.tables
            .binary_search_by_key(&table, |(table, _)| *table)
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = (TableId, &TableWrites)> {
        self.tables.iter().map(|(table, writes)| (*table, writes))
    }

    pub(crate) fn into_tables(
        self,
    ) -> impl Iterator<Item = (TableId, impl Iterator<Item = (Key, Effect)>)> {
        let tables = self.tables.into_iter();
        tables.map(|(table, rows)| (table, rows.only.into_iter().chain(rows.many)))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Checks the invariants of an admitted set.
    #[cfg(any(test, debug_assertions))]
    pub(crate) fn check(&self) {
        let mut bytes = 0;
        for (_, writes) in &self.tables {
            assert!(writes.len() > 0, "1: a table without writes");
            for (key, effect) in writes.iter() {
                assert!(
                    !matches!(effect, Effect::MaxMerge(_)),
                    "2: unresolved max merge"
                );
                bytes += key.len() + effect.length();
            }
        }
        assert_eq!(bytes, self.bytes, "3: bytes miscounted");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_follow_replacing_and_removing() {
        let table = TableId::new(20);
        let mut writes = Writes::default();
        writes.set(table, b"key", Effect::Put(vec![0; 10].into()));
        writes.set(table, b"key", Effect::Put(vec![0; 4].into()));
        writes.set(table, b"other", Effect::Delete);
        assert_eq!(writes.bytes(), 3 + 4 + 5);
        writes.check();
        writes.remove(table, b"key");
        writes.remove(table, b"missing");
        assert_eq!(writes.bytes(), 5);
        writes.remove(table, b"other");
        assert!(writes.is_empty());
        writes.check();
    }
}
