//! The memtable: a sorted, multi-version in-memory buffer of committed writes that no checkpoint has written to the B+
//! tree file yet.
//!
//! Rows are multi-versioned (MVCC). A version is the write set's position in the commit queue. Snapshots see it once it
//! is published; until then a rollback may remove it.
//!
//! Invariants:
//! 1. The latch is held for a short batch of rows, and never during I/O or a call to other code.
//! 2. A published version is never changed or removed.
//! 3. `bytes` is about the memory taken, and 0 without rows.
//! 4. The filter, once it exists, contains every row.

mod arena;
mod filter;
mod leaf;
mod range;
mod sorted;
#[cfg(test)]
mod tests;

use std::ops::{Bound, Range};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, RwLock};

use self::arena::{Row, Value};
pub(crate) use self::filter::BloomFilter;
pub(crate) use self::range::MemtableRange;
use self::sorted::SortedRows;
use crate::ids::TableId;
use crate::key::Key;
use crate::memory::{MemoryBudget, Reservation, Usage};
use crate::rows::{Direction, with_row_key};
use crate::sync::{read, write};
use crate::value::WriteValue;
use crate::write_set::{Effect, Writes};

/// The number of rows added or read under one hold of the latch.
const BATCH_ROWS: usize = 64;
/// From this many rows on, a filter is worth its memory.
const FILTERED_ROWS_MIN: usize = 2_048;
/// The cost of a checkpoint in skipped tombstones: a fixed number, and the bytes that add one more.
const CHECKPOINT_TOMBSTONES: (usize, usize) = (50_000, 4);

#[derive(Debug)]
pub(crate) struct Memtable {
    rows: RwLock<SortedRows>,
    filter: OnceLock<BloomFilter>,
    reservation: Reservation,
    /// The expected maximum size.
    bytes_max: usize,
    bytes: AtomicUsize,
    tombstones: AtomicUsize,
    /// The number of tombstones that readers have skipped.
    skipped_tombstones: AtomicUsize,
}

/// A copy of one version of one row.
pub(crate) struct MemtableRow(Key, Option<WriteValue>);

impl MemtableRow {
    #[inline]
    fn new(key: &[u8], value: Value<'_>) -> Self {
        let value = match value {
            Value::Tombstone => None,
            Value::Short(value) => Some(value.into()),
            Value::Long(value) => Some(WriteValue::Shared(Arc::clone(value))),
        };
        Self(Key::new(key), value)
    }

    /// Returns a row, or a tombstone for `None`.
    pub(crate) fn copy(key: &[u8], value: Option<&[u8]>) -> Self {
        Self(Key::new(key), value.map(WriteValue::from))
    }

    #[inline]
    pub(crate) fn row_key(&self) -> &[u8] {
        self.0.bytes()
    }

    /// Returns the value, or `None` for a tombstone.
    #[inline]
    pub(crate) fn value(&self) -> Option<&[u8]> {
        self.1.as_deref()
    }
}

fn value_of(effect: &Effect) -> Value<'_> {
    match effect {
        Effect::Put(WriteValue::Shared(value)) => Value::Long(value),
        Effect::Put(value) | Effect::MaxMerge(value) => Value::Short(value),
        Effect::Delete => Value::Tombstone,
    }
}

impl Memtable {
    /// Creates an empty memtable with an expected maximum size of `bytes_max`.
    pub(crate) fn new(bytes_max: usize, memory: &Arc<MemoryBudget>) -> Self {
        let [bytes, tombstones, skipped_tombstones] = Default::default();
        Self {
            rows: RwLock::default(),
            filter: OnceLock::new(),
            reservation: memory.reserve(Usage::Memtables),
            bytes_max,
            bytes,
            tombstones,
            skipped_tombstones,
        }
    }

    /// Creates an empty memtable with the same settings.
    pub(crate) fn successor(&self) -> Self {
        Self::new(self.bytes_max, self.reservation.budget())
    }

    /// Adds a write set under an unpublished version.
    pub(crate) fn add(&self, writes: &Writes, version: u64) {
        let mut rows = writes.tables().flat_map(|(table, rows)| {
            rows.iter()
                .map(move |(key, effect)| (table, &key[..], value_of(effect)))
        });
        let (mut keys, mut batch) = (Vec::with_capacity(256), Vec::with_capacity(8));
        loop {
            for (table, key, value) in rows.by_ref().take(BATCH_ROWS) {
                let start = keys.len();
                keys.extend_from_slice(&table.to_bytes());
                keys.extend_from_slice(key);
                batch.push((start..keys.len(), value));
            }
            if batch.is_empty() {
                return;
            }
            self.add_batch(&keys, &batch, version);
            keys.clear();
            batch.clear();
        }
    }

    /// Like `add`, for the rows of a WAL record. Their keys must be distinct.
    pub(crate) fn add_replayed<'w>(
        &self,
        rows: impl Iterator<Item = (TableId, &'w [u8], Option<&'w [u8]>)>,
        version: u64,
    ) {
        for (table, key, value) in rows {
            let effect = value.map_or(Effect::Delete, |value| Effect::Put(value.into()));
            with_row_key(table, key, |key| {
                self.add_batch(key, &[(0..key.len(), value_of(&effect))], version);
            });
        }
    }

    /// Adds ascending rows, each with the position of its row key in `keys`.
    fn add_batch(&self, keys: &[u8], batch: &[(Range<usize>, Value<'_>)], version: u64) {
        debug_assert!(version > 0);
        let mut rows = write(&self.rows);
        // A separate loop lets the cache misses overlap.
        if let Some(filter) = self.filter(&rows) {
            for (key, _) in batch {
                filter.add(&keys[key.clone()]);
            }
        }
        rows.insert(batch.iter().map(|(key, value)| {
            if matches!(value, Value::Tombstone) {
                self.tombstones.fetch_add(1, Relaxed);
            }
            Row {
                key: &keys[key.clone()],
                version,
                value: *value,
            }
        }));
        self.bytes.store(rows.bytes(), Relaxed);
        drop(rows);
        self.reservation.resize(self.bytes());
    }

    /// Returns the Bloom filter, which is created once there are many rows.
    fn filter(&self, rows: &SortedRows) -> Option<&BloomFilter> {
        if rows.len() < FILTERED_ROWS_MIN {
            return self.filter.get();
        }
        Some(self.filter.get_or_init(|| {
            let filter = BloomFilter::new(self.bytes_max);
            rows.visit(Bound::Unbounded, Direction::Ascending, 0, &mut |key, _| {
                filter.add(key);
                true
            });
            filter
        }))
    }

    /// Removes a row that will never be published, if it was added.
    pub(crate) fn undo(&self, table: TableId, key: &[u8], version: u64) {
        let mut rows = write(&self.rows);
        with_row_key(table, key, |key| rows.remove(key, version));
        self.bytes.store(rows.bytes(), Relaxed);
    }

    /// Returns the number of rows, with all their versions.
    pub(crate) fn len(&self) -> usize {
        read(&self.rows).len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    pub(crate) fn tombstones(&self) -> usize {
        self.tombstones.load(Relaxed)
    }

    /// Returns whether a checkpoint is due: the memtable is full, or its tombstones have cost readers more than a
    /// checkpoint would.
    pub(crate) fn needs_checkpoint(&self, bytes_max: usize) -> bool {
        let (fixed, bytes_each) = CHECKPOINT_TOMBSTONES;
        self.bytes() >= bytes_max
            || self.skipped_tombstones.load(Relaxed) > fixed + self.bytes() / bytes_each
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes() == 0
    }

    /// Returns the newest row with this key up to `version`.
    pub(crate) fn find(&self, row_key: &[u8], version: u64) -> Option<MemtableRow> {
        if self
            .filter
            .get()
            .is_some_and(|filter| !filter.may_contain(row_key))
        {
            return None;
        }
        let rows = read(&self.rows);
        Some(MemtableRow::new(
            row_key,
            rows.find(row_key, version)?.value,
        ))
    }
}
