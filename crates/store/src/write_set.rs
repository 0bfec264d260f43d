//! The write set of a transaction: its buffered puts and deletes, sorted by table and key.
//!
//! Invariants:
//! 1. No table is present without at least one write.
//! 2. After admission every effect is a put or a delete: max merges are resolved, and appended keys are numbered.
//! 3. `bytes` is the sum of the lengths of all keys and values.

use bonsaidb_collections::sort_by_key;

use crate::ids::TableId;
use crate::key::Key;
use crate::key_map::KeyMap;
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
pub(crate) type TableWrites = KeyMap<Effect>;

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
        let replaced = match self.position(table) {
            Ok(at) => self.tables[at].1.insert(key, effect),
            Err(at) => {
                self.tables
                    .reserve(USUAL_TABLES.saturating_sub(self.tables.len()));
                self.tables
                    .insert(at, (table, TableWrites::new(key, effect)));
                None
            }
        };
        match replaced {
            Some(old) => self.bytes -= old.length(),
            None => self.bytes += key_bytes,
        }
        self.bytes += effect_bytes;
    }

    /// Puts a copy of a key and a value.
    pub(crate) fn put(&mut self, table: TableId, key: &[u8], value: &[u8]) {
        self.set(table, key, Effect::Put(value.into()));
    }

    /// Adds writes to tables that this set does not touch.
    pub(crate) fn append(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.tables.extend(other.tables);
        sort_by_key(&mut self.tables, |(table, _)| *table);
    }

    pub(crate) fn remove(&mut self, table: TableId, key: &[u8]) {
        let Ok(at) = self.position(table) else {
            return;
        };
        let writes = &mut self.tables[at].1;
        if let Some(old) = writes.remove(key) {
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
        self.tables[at].1.get_mut(key)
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
        tables.map(|(table, rows)| (table, rows.into_rows()))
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
