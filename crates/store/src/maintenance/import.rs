//! Bulk import: writes rebuildable rows, such as a new index, straight to the file, bypassing the WAL and memtables.
//!
//! The rows are buffered, sorted, and written in one B+ tree commit. The caller ensures that no other thread writes to
//! the table.
//!
//! Invariants:
//! 1. An import is atomic, and durable when [`import`] returns.
//! 2. No write set outside the file overlaps the imported range. Its older rows would hide the new ones.
//! 3. The target table is not dropped, so a sweep misses no row, and its creation is durable.

use std::ops::{Bound, ControlFlow};

use bonsaidb_collections::LiteMap;

use crate::error::{Error, Result};
use crate::ids::{Scope, TableId};
use crate::instance::Instance;
use crate::memory::reserve_mapped;
use crate::metadata::IMPORTS_KEY;
use crate::mvcc::Layer;
use crate::rows::{Direction, DuplicateKey, Row, TABLE_BYTES, check_size};
use crate::sync::lock;
use crate::write_set::Writes;

/// Rows to be [imported](crate::Database::import), in any order.
#[derive(Debug, Default)]
pub struct Import {
    /// Keys of rows and values, one after the other.
    bytes: Vec<u8>,
    /// The rows of each table.
    tables: LiteMap<TableId, Vec<RowSpan>>,
    /// The first row that cannot be stored.
    error: Option<Error>,
}

/// The location of a row in the buffer, and the 8 key bytes that it was last sorted by.
#[derive(Clone, Copy, Debug)]
struct RowSpan {
    prefix: u64,
    start: usize,
    key_bytes: u32,
    value_bytes: u32,
}

impl Import {
    /// Adds a row. `key` and `value` each append their bytes to the given buffer.
    pub fn put(
        &mut self,
        table: TableId,
        key: impl FnOnce(&mut Vec<u8>),
        value: impl FnOnce(&mut Vec<u8>),
    ) {
        let start = self.bytes.len();
        reserve_mapped(&mut self.bytes).extend_from_slice(&table.to_bytes());
        key(&mut self.bytes);
        let value_start = self.bytes.len();
        value(&mut self.bytes);
        let key = &self.bytes[start + TABLE_BYTES..value_start];
        let (key_bytes, value_bytes) = (key.len(), self.bytes.len() - value_start);
        match check_size(table, key_bytes, value_bytes) {
            #[allow(clippy::cast_possible_truncation)] // Both limits are below 4 GiB.
            Ok(()) => {
                let span = RowSpan {
                    prefix: 0,
                    start,
                    key_bytes: key_bytes as u32,
                    value_bytes: value_bytes as u32,
                };
                reserve_mapped(self.tables.entry(table).or_default()).push(span);
            }
            Err(error) => {
                self.error.get_or_insert(error);
                self.bytes.truncate(start);
            }
        }
    }

    /// Like [`Import::put`], for a key and a value that are already encoded.
    pub fn put_slices(&mut self, table: TableId, key: &[u8], value: &[u8]) {
        self.put(
            table,
            |bytes| bytes.extend(key),
            |bytes| bytes.extend(value),
        );
    }

    /// Appends the rows of another import.
    pub fn append(&mut self, other: Self) {
        let moved = self.bytes.len();
        reserve_mapped(&mut self.bytes).extend_from_slice(&other.bytes);
        for (table, spans) in other.tables {
            let spans = spans.into_iter().map(|span| RowSpan {
                start: span.start + moved,
                ..span
            });
            reserve_mapped(self.tables.entry(table).or_default()).extend(spans);
        }
        if let Some(error) = other.error {
            self.error.get_or_insert(error);
        }
    }

    /// Returns the memory that the rows take.
    pub fn bytes(&self) -> usize {
        let spans = self.tables.values().map(|spans| size_of_val(&spans[..]));
        self.bytes.len() + spans.sum::<usize>()
    }

    fn row(&self, span: &RowSpan) -> Row<'_> {
        let value_start = span.start + TABLE_BYTES + span.key_bytes as usize;
        Row {
            row_key: &self.bytes[span.start..value_start],
            value: &self.bytes[value_start..][..span.value_bytes as usize],
        }
    }

    /// Sorts the rows by key, stably.
    fn sort(&mut self) {
        let mut tables = std::mem::take(&mut self.tables);
        for (_, spans) in &mut tables {
            self.sort_from(0, spans);
        }
        self.tables = tables;
    }

    /// Sorts rows whose keys agree up to byte `depth`, 8 bytes at a time (multikey sort), so that few comparisons read a key.
    fn sort_from(&self, depth: usize, spans: &mut [RowSpan]) {
        const DEPTH_MAX: usize = 32;
        const SHORT_RUN: usize = 4;
        for span in &mut *spans {
            span.prefix = prefix(
                self.row(span)
                    .row_key
                    .get(TABLE_BYTES + depth..)
                    .unwrap_or_default(),
            );
        }
        spans.sort_unstable_by_key(|span| span.prefix);
        for run in spans.chunk_by_mut(|one, next| one.prefix == next.prefix) {
            if run.len() <= SHORT_RUN || depth == DEPTH_MAX {
                run.sort_unstable_by_key(|span| (self.row(span).row_key, span.start));
            } else {
                self.sort_from(depth + 8, run);
            }
        }
    }

    /// Returns the earliest duplicate key. The rows must be sorted.
    fn first_duplicate(&self) -> Option<DuplicateKey> {
        let pairs = self.tables.iter().flat_map(|(table, spans)| {
            let pairs = spans.windows(2).map(|pair| (&pair[0], &pair[1]));
            pairs.map(|(one, other)| (*table, one, other))
        });
        let first_duplicate = pairs.filter(|(_, one, other)| {
            one.prefix == other.prefix && self.row(one).row_key == self.row(other).row_key
        });
        let (table, one, other) = first_duplicate.min_by_key(|(_, _, other)| other.start)?;
        let (one, other) = (self.row(one), self.row(other));
        Some(DuplicateKey {
            table,
            key: one.row_key[TABLE_BYTES..].to_vec(),
            first: one.value.to_vec(),
            second: other.value.to_vec(),
        })
    }

    /// Returns the rows, which are sorted.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let spans = self.tables.values().flatten();
        spans.map(|span| self.row(span))
    }

    /// Each table with its least and its greatest key, of rows that are sorted.
    fn tables(&self) -> impl Iterator<Item = (TableId, &[u8], &[u8])> {
        self.tables.iter().filter_map(|(table, spans)| {
            let key = |span| &self.row(span).row_key[TABLE_BYTES..];
            Some((*table, key(spans.first()?), key(spans.last()?)))
        })
    }
}

/// Returns the first bytes of a key as a number that sorts as they do.
fn prefix(key: &[u8]) -> u64 {
    if let Some(first) = key.first_chunk() {
        return u64::from_be_bytes(*first);
    }
    let mut prefix = [0; 8];
    prefix[..key.len()].copy_from_slice(key);
    u64::from_be_bytes(prefix)
}

/// Writes rows to the file, unless one of their keys exists.
pub(crate) fn import(inner: &Instance, rows: &mut Import) -> Result<Option<DuplicateKey>> {
    inner.check_write()?;
    if let Some(error) = rows.error.take() {
        return Err(error);
    }
    if rows.tables.is_empty() {
        return Ok(None);
    }
    rows.sort();
    if let Some(duplicate) = rows.first_duplicate() {
        return Ok(Some(duplicate));
    }
    let _importing = lock(&inner.sweeper.importing);
    let _file_lock = inner.file.lock_file()?;
    check_tables(inner, rows)?;
    inner
        .checkpointer
        .begin_writing(&inner.pipeline.last_published())?;
    inner.pipeline.sync()?;
    if is_in_memory(inner, rows)? {
        inner.checkpointer.flush_locked()?;
        if is_in_memory(inner, rows)? {
            return Err(Error::ImportConflict {
                database: inner.name.clone(),
            });
        }
    }
    let published = inner.pipeline.last_published();
    let btree = &published.stored.btree;
    let (imports, mut counter) = (
        lock(&inner.checkpointer.entry).imports.saturating_add(1),
        Writes::default(),
    );
    counter.put(TableId::NODE_META, IMPORTS_KEY, &imports.to_be_bytes());
    let after = match inner
        .checkpointer
        .commit(btree, |packed| btree.import(&counter, rows.rows(), packed))?
    {
        ControlFlow::Break(duplicate) => return Ok(Some(duplicate)),
        ControlFlow::Continue(after) => after,
    };
    inner
        .checkpointer
        .update_manifest(|entry| entry.imports = imports);
    inner.checkpointer.publish_tree(after, btree);
    Ok(None)
}

fn check_tables(inner: &Instance, rows: &Import) -> Result<()> {
    inner.pipeline.check_usable()?;
    let mut tables = rows.tables.keys().copied();
    if inner.pipeline.quorum().is_some()
        && let Some(table) = tables.find(|table| table.scope() == Scope::Replicated)
    {
        return Err(Error::ReplicatedInImport { table });
    }
    let published = inner.pipeline.last_published();
    rows.tables()
        .try_for_each(|(table, _, _)| published.check_table(table))
}

/// Returns whether a memtable or a queued write set overlaps the rows' key range.
fn is_in_memory(inner: &Instance, rows: &Import) -> Result<bool> {
    let head = inner.pipeline.head()?.ok_or(Error::Closed)?;
    for (table, first, last) in rows.tables() {
        let range = (Bound::Included(first), Bound::Included(last));
        let mut queued = head
            .queued
            .iter()
            .filter_map(|entry| entry.writes.table(table));
        let is_queued = queued.any(|writes| writes.range(range).next().is_some());
        let layers = head.published.layers(table, range, Direction::Ascending);
        let mut found = layers.into_iter().map(Layer::has_any);
        if is_queued || found.try_fold(false, |any, has| has.map(|has| any || has))? {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLES: [TableId; 2] = [TableId::new(20), TableId::new(21)];

    fn put(rows: &mut Import, table: TableId, key: &[u8], value: &[u8]) {
        rows.put(
            table,
            |bytes| bytes.extend_from_slice(key),
            |bytes| bytes.extend_from_slice(value),
        );
    }

    #[test]
    fn rows_are_sorted_by_table_and_key_whatever_their_keys_begin_with() {
        let keys = [
            &b""[..],
            b"\0",
            b"\0\0",
            b"aaaaaaaa",
            b"aaaaaaaaa",
            b"aaaaaaaab",
            b"b",
        ];
        let mut rows = Import::default();
        let mut others = Import::default();
        let mut expected = Vec::new();
        for (number, key) in keys.iter().enumerate().rev() {
            for table in TABLES {
                let rows = if number % 2 == 0 {
                    &mut rows
                } else {
                    &mut others
                };
                put(rows, table, key, &[7; 3]);
                expected.push([&table.to_bytes(), *key].concat());
            }
        }
        rows.append(others);
        rows.sort();
        expected.sort();
        assert!(rows.rows().map(|row| row.row_key).eq(&expected));
        assert_eq!(rows.first_duplicate(), None);
        let tables = rows.tables().collect::<Vec<_>>();
        assert_eq!(tables, TABLES.map(|table| (table, &b""[..], &b"b"[..])));
    }

    #[test]
    fn keys_that_differ_late_or_in_trailing_zeros_are_sorted() {
        let mut rows = Import::default();
        for number in (0..300_usize).map(|number| number * 7 % 300) {
            let key = [vec![0; number / 5], vec![1; number % 5]].concat();
            put(&mut rows, TABLES[0], &key, b"");
        }
        rows.sort();
        assert!(
            rows.rows()
                .is_sorted_by(|one, next| one.row_key < next.row_key)
        );
        assert_eq!(rows.first_duplicate(), None);
    }

    #[test]
    fn duplicate_rows_are_reported_in_insertion_order() {
        let mut rows = Import::default();
        for (key, value) in [
            (b"k", b"z"),
            (b"l", b"0"),
            (b"a", b"0"),
            (b"k", b"y"),
            (b"a", b"1"),
        ] {
            put(&mut rows, TABLES[0], key, value);
        }
        rows.sort();
        let expected = DuplicateKey {
            table: TABLES[0],
            key: b"k".to_vec(),
            first: b"z".to_vec(),
            second: b"y".to_vec(),
        };
        assert_eq!(rows.first_duplicate(), Some(expected));
    }
}
