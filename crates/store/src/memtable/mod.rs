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

mod filter;

mod range;
#[cfg(test)]
mod tests;
mod versions;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, RwLock};

use self::filter::BloomFilter;
pub(crate) use self::range::MemtableRange;
use self::versions::{RowVersion, RowVersions};
use crate::ids::TableId;
use crate::key::Key;
use crate::memory::{MemoryBudget, Reservation, Usage};
use crate::rows::with_row_key;
use crate::sync::{read, write};
use crate::value::WriteValue;
use crate::write_set::{Effect, Writes};

/// The memory overhead of a row beyond its key and value.
const ROW_BYTES: usize = 144;
/// The number of rows added or read under one hold of the latch.
const BATCH_ROWS: usize = 64;
/// A longer value ends its batch, whose buffer must stay below 4 GiB.
const LONG_VALUE_BYTES: usize = 1 << 20;
/// From this many rows on, a filter is worth its memory.
const FILTERED_ROWS_MIN: usize = 2_048;
/// The ratio of the memtable's maximum size to its Bloom filter's size.
const FILTER_SHARE: usize = 128;
/// The cost of a checkpoint in skipped tombstones: a fixed number, and the bytes that add one more.
const CHECKPOINT_TOMBSTONES: (usize, usize) = (50_000, 8);

type Rows = BTreeMap<Key, RowVersions>;

#[derive(Debug)]
pub(crate) struct Memtable {
    rows: RwLock<Rows>,
    filter: OnceLock<BloomFilter>,
    reservation: Reservation,
    /// The expected maximum size.
    bytes_max: usize,
    bytes: AtomicUsize,
    tombstones: AtomicUsize,
    /// The number of tombstones that readers have skipped.
    skipped_tombstones: AtomicUsize,
}

/// One version of one row.
pub(crate) struct MemtableRow(Key, RowVersion);

impl MemtableRow {
    #[inline]
    pub(crate) fn row_key(&self) -> &[u8] {
        self.0.bytes()
    }

    /// Returns the value, or `None` for a tombstone.
    #[inline]
    pub(crate) fn value(&self) -> Option<&[u8]> {
        self.1.value()
    }
}

/// The value of a row that is being added.
enum NewValue<'w> {
    Copied(&'w [u8]),
    Shared(&'w Arc<Vec<u8>>),
    Tombstone,
}

impl<'w> NewValue<'w> {
    fn of(effect: &'w Effect) -> Self {
        match effect {
            Effect::Put(WriteValue::Shared(value)) => Self::Shared(value),
            Effect::Put(value) | Effect::MaxMerge(value) => Self::Copied(value),
            Effect::Delete => Self::Tombstone,
        }
    }
}

fn row_bytes(key: &Key, version: &RowVersion) -> usize {
    ROW_BYTES + key.bytes().len() + version.span.len()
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
        let rows = writes.tables().flat_map(|(table, rows)| {
            rows.iter()
                .map(move |(key, effect)| (table, &key[..], NewValue::of(effect)))
        });
        self.add_rows(rows, version);
    }

    /// Like `add`, for the rows of a WAL record. Their keys must be distinct.
    pub(crate) fn add_replayed<'w>(
        &self,
        rows: impl Iterator<Item = (TableId, &'w [u8], Option<&'w [u8]>)>,
        version: u64,
    ) {
        let new_value = |value: Option<_>| value.map_or(NewValue::Tombstone, NewValue::Copied);
        let rows = rows.map(|(table, key, value)| (table, key, new_value(value)));
        self.add_rows(rows, version);
    }

    fn add_rows<'w>(
        &self,
        mut rows: impl Iterator<Item = (TableId, &'w [u8], NewValue<'w>)>,
        version: u64,
    ) {
        let mut batch = Vec::with_capacity(8);
        loop {
            for row in rows.by_ref().take(BATCH_ROWS) {
                let is_long =
                    matches!(row.2, NewValue::Copied(value) if value.len() > LONG_VALUE_BYTES);
                batch.push(row);
                if is_long {
                    break;
                }
            }
            if batch.is_empty() {
                return;
            }
            self.add_batch(&batch, version);
            self.reservation.resize(self.bytes());
            batch.clear();
        }
    }

    #[allow(clippy::cast_possible_truncation)] // No value has 4 GiB.
    fn add_batch(&self, batch: &[(TableId, &[u8], NewValue<'_>)], number: u64) {
        let short = batch.iter().filter_map(|(.., effect)| match effect {
            NewValue::Copied(value) => Some(value),
            _ => None,
        });
        let mut buffer = Vec::with_capacity(short.clone().map(|value| value.len()).sum());
        short.for_each(|value| buffer.extend_from_slice(value));
        let (buffer, mut end, mut bytes) = (Arc::new(buffer), 0, 0);

        let mut rows = write(&self.rows);
        // A separate loop lets the cache misses overlap.
        if let Some(filter) = self.filter(&rows) {
            for (table, key, _) in batch {
                with_row_key(*table, key, |key| filter.add(key));
            }
        }
        for (table, key, effect) in batch {
            let (buffer, span) = match effect {
                NewValue::Copied(value) => {
                    end += value.len() as u32;
                    (Some(&buffer), end - value.len() as u32..end)
                }
                NewValue::Shared(value) => (Some(*value), 0..value.len() as u32),
                NewValue::Tombstone => {
                    self.tombstones.fetch_add(1, Relaxed);
                    (None, 0..0)
                }
            };
            let (key, version) = (
                with_row_key(*table, key, Key::new),
                RowVersion {
                    number,
                    buffer: buffer.cloned(),
                    span,
                },
            );
            bytes += row_bytes(&key, &version);

            match rows.entry(key) {
                Entry::Vacant(entry) => drop(entry.insert(RowVersions::One(version))),
                Entry::Occupied(entry) => entry.into_mut().insert(version),
            }
        }
        self.bytes.fetch_add(bytes, Relaxed);
    }

    /// Returns the Bloom filter, which is created once there are many rows.
    fn filter(&self, rows: &Rows) -> Option<&BloomFilter> {
        if rows.len() < FILTERED_ROWS_MIN {
            return self.filter.get();
        }
        Some(self.filter.get_or_init(|| {
            let filter = BloomFilter::new(self.bytes_max / FILTER_SHARE);
            for key in rows.keys() {
                filter.add(key.bytes());
            }
            filter
        }))
    }

    /// Removes a row that will never be published, if it was added.
    pub(crate) fn undo(&self, table: TableId, key: &[u8], number: u64) {
        if let Entry::Occupied(mut entry) =
            write(&self.rows).entry(with_row_key(table, key, Key::new))
            && let Some(version) = entry
                .get()
                .at(number)
                .filter(|version| version.number == number)
        {
            self.bytes
                .fetch_sub(row_bytes(entry.key(), version), Relaxed);
            if !entry.get_mut().remove(number) {
                entry.remove();
            }
        }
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
        let key = Key::new(row_key);
        let version = read(&self.rows).get(&key)?.at(version)?.clone();
        Some(MemtableRow(key, version))
    }
}
