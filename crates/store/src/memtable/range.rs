//! A cursor over a range of a memtable.

use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::arena::Value;
use super::{BATCH_ROWS, Memtable, MemtableRow};
use crate::key::Key;
use crate::rows::{Direction, KeyRange};
use crate::sync::read;

impl Memtable {
    /// Returns the newest version of each row up to `version`, within a range of keys.
    pub(crate) fn range(
        &self,
        version: u64,
        (start, end): KeyRange<'_>,
        direction: Direction,
    ) -> MemtableRange<'_> {
        let rest = Some((start.map(Key::new), end.map(Key::new)));
        MemtableRange {
            memtable: self,
            rest,
            version,
            direction,
            bytes: Vec::new(),
            batch: Vec::new(),
            taken: 0,
            batch_rows: 3,
        }
    }
}

/// The value of a row in a batch.
enum BatchValue {
    Tombstone,
    Short(Range<usize>),
    Long(Arc<Vec<u8>>),
}

/// Rows of a memtable in the order of their keys, as of one version. They are copied in growing batches.
pub(crate) struct MemtableRange<'a> {
    memtable: &'a Memtable,
    /// The keys after the batch.
    rest: Option<(Bound<Key>, Bound<Key>)>,
    version: u64,
    direction: Direction,
    /// The keys and short values of the batch.
    bytes: Vec<u8>,
    batch: Vec<(Range<usize>, BatchValue)>,
    /// The number of rows of the batch up to and including the current one.
    taken: usize,
    batch_rows: usize,
}

impl MemtableRange<'_> {
    /// Returns `None` at the end.
    fn read_batch(&mut self) -> Option<()> {
        self.bytes.clear();
        self.batch.clear();
        let (mut rest, rows) = (self.rest.take()?, read(&self.memtable.rows));
        let (start, end) = (
            rest.0.as_ref().map(Key::bytes),
            rest.1.as_ref().map(Key::bytes),
        );
        let (near, far) = match self.direction {
            Direction::Ascending => (start, (Bound::Unbounded, end)),
            Direction::Descending => (end, (start, Bound::Unbounded)),
        };
        let (mut left, mut last, mut tombstones) = (self.batch_rows, None, 0);
        rows.visit(near, self.direction, self.version, &mut |key, row| {
            if !RangeBounds::<[u8]>::contains(&far, key) {
                return false;
            }
            if let Some(row) = row {
                if self.bytes.capacity() == 0 {
                    self.bytes.reserve(1_000);
                    self.batch.reserve(12);
                }
                let mut copy = |bytes: &[u8]| {
                    self.bytes.extend_from_slice(bytes);
                    self.bytes.len() - bytes.len()..self.bytes.len()
                };
                let key = copy(key);
                let value = match row.value {
                    Value::Tombstone => BatchValue::Tombstone,
                    Value::Short(value) => BatchValue::Short(copy(value)),
                    Value::Long(value) => BatchValue::Long(Arc::clone(value)),
                };
                tombstones += usize::from(matches!(value, BatchValue::Tombstone));
                self.batch.push((key, value));
            }
            left -= 1;
            last = (left == 0).then(|| Key::new(key));
            left > 0
        });
        if self.batch_rows == BATCH_ROWS {
            self.memtable
                .skipped_tombstones
                .fetch_add(tombstones, Relaxed);
        }
        if let Some(last) = last {
            match self.direction {
                Direction::Ascending => rest.0 = Bound::Excluded(last),
                Direction::Descending => rest.1 = Bound::Excluded(last),
            }
            (self.rest, self.batch_rows) = (Some(rest), BATCH_ROWS.min(4 * self.batch_rows));
        }
        Some(())
    }

    /// Advances to the next row; the first call selects the first. Unlike the iterator, it yields no owned row.
    #[inline]
    pub(crate) fn advance(&mut self) {
        self.taken += 1;
        while self.taken > self.batch.len() && self.read_batch().is_some() {
            self.taken = 1;
        }
    }

    #[inline]
    fn current(&self) -> Option<&(Range<usize>, BatchValue)> {
        self.batch.get(self.taken.checked_sub(1)?)
    }

    #[inline]
    pub(crate) fn row_key(&self) -> Option<&[u8]> {
        Some(&self.bytes[self.current()?.0.clone()])
    }

    /// Returns the value of the current row, or `None` for a tombstone.
    #[inline]
    pub(crate) fn value(&self) -> Option<&[u8]> {
        match &self.current()?.1 {
            BatchValue::Tombstone => None,
            BatchValue::Short(span) => Some(&self.bytes[span.clone()]),
            BatchValue::Long(value) => Some(value),
        }
    }
}

impl Iterator for MemtableRange<'_> {
    type Item = MemtableRow;

    #[inline]
    fn next(&mut self) -> Option<MemtableRow> {
        self.advance();
        let (key, value) = self.current()?;
        let value = match value {
            BatchValue::Tombstone => Value::Tombstone,
            BatchValue::Short(span) => Value::Short(&self.bytes[span.clone()]),
            BatchValue::Long(value) => Value::Long(value),
        };
        Some(MemtableRow::new(&self.bytes[key.clone()], value))
    }
}
