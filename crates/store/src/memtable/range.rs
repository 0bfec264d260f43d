//! A cursor over a range of a memtable.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::versions::RowVersion;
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
            batch: VecDeque::new(),
            buffers: Vec::new(),
            batch_rows: 3,
        }
    }
}

/// The number of a buffer, and a range in it.
type ValueSpan = (usize, std::ops::Range<u32>);

/// Rows of a memtable in the order of their keys, as of one version. They are read in growing batches.
pub(crate) struct MemtableRange<'a> {
    memtable: &'a Memtable,
    /// The keys after the batch.
    rest: Option<(Bound<Key>, Bound<Key>)>,
    version: u64,
    direction: Direction,
    /// Keys with the locations of their values, or `None` for tombstones.
    batch: VecDeque<(Key, Option<ValueSpan>)>,
    /// Adjacent rows mostly share a buffer, which saves reference counting.
    buffers: Vec<Arc<Vec<u8>>>,
    batch_rows: usize,
}

impl MemtableRange<'_> {
    /// Returns `None` at the end.
    fn read_batch(&mut self) -> Option<()> {
        let (mut rest, rows) = (self.rest.take()?, read(&self.memtable.rows));
        // With both bounds, the map would search twice.
        let above = (rest.0.as_ref(), Bound::Unbounded);
        let below = (Bound::Unbounded, rest.1.as_ref());
        let (near, far) = match self.direction {
            Direction::Ascending => (above, below),
            Direction::Descending => (below, above),
        };
        let mut range = rows.range::<Key, _>(near);
        self.buffers.clear();
        let mut last = None;
        for _ in 0..self.batch_rows {
            let next = self.direction.next(&mut range);
            let Some((key, versions)) =
                next.filter(|(key, _)| std::ops::RangeBounds::<Key>::contains(&far, *key))
            else {
                return Some(());
            };
            if let Some(version) = versions.at(self.version) {
                let span = version.buffer.as_ref().map(|buffer| {
                    if !self
                        .buffers
                        .last()
                        .is_some_and(|last| Arc::ptr_eq(last, buffer))
                    {
                        self.buffers.push(Arc::clone(buffer));
                    }
                    (self.buffers.len() - 1, version.span.clone())
                });
                self.batch
                    .reserve(self.batch_rows.max(12) - self.batch.len());
                self.batch.push_back((key.clone(), span));
            }
            last = Some(key);
        }
        if self.batch_rows == BATCH_ROWS {
            self.memtable.skipped_tombstones.fetch_add(
                self.batch.iter().filter(|row| row.1.is_none()).count(),
                Relaxed,
            );
        }
        match self.direction {
            Direction::Ascending => rest.0 = Bound::Excluded(last?.clone()),
            Direction::Descending => rest.1 = Bound::Excluded(last?.clone()),
        }
        (self.rest, self.batch_rows) = (Some(rest), BATCH_ROWS.min(4 * self.batch_rows));
        Some(())
    }

    /// Advances to the next row; the first call selects the first. Unlike the iterator, it yields no owned row.
    #[inline]
    pub(crate) fn advance(&mut self) {
        self.batch.pop_front();
        while self.batch.is_empty() && self.read_batch().is_some() {}
    }

    #[inline]
    pub(crate) fn row_key(&self) -> Option<&[u8]> {
        Some(self.batch.front()?.0.bytes())
    }

    /// Returns the value of the current row, or `None` for a tombstone.
    #[inline]
    pub(crate) fn value(&self) -> Option<&[u8]> {
        let (buffer, span) = self.batch.front()?.1.as_ref()?;
        Some(&self.buffers[*buffer][span.start as usize..span.end as usize])
    }
}

impl Iterator for MemtableRange<'_> {
    type Item = MemtableRow;

    #[inline]
    fn next(&mut self) -> Option<MemtableRow> {
        while self.batch.is_empty() {
            self.read_batch()?;
        }
        let (key, span) = self.batch.pop_front()?;
        let (buffer, span) = span.map_or((None, 0..0), |(buffer, span)| {
            (Some(Arc::clone(&self.buffers[buffer])), span)
        });
        Some(MemtableRow(
            key,
            RowVersion {
                number: self.version,
                buffer,
                span,
            },
        ))
    }
}
