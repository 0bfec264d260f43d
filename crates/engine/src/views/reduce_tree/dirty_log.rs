//! The dirty log: a table of the index entries that changed since a view's stored partial aggregates (its reduce tree)
//! were last updated. It determines which ones to recompute.
//!
//! Each row is written with its entry and numbered, so that readers seek past applied rows and their tombstones. The
//! tree's meta row holds the last applied number. A lazy view uses that number + 1, and deletes rows as it applies
//! them. An eager view uses the transaction's log index, and trims rows later.
//!
//! Transactions append only while the *mark* exists: the row with the empty key, which holds the index from which the
//! log is complete. The mark is in their read set, so none commits without seeing it.

use bonsaidb_store::{Direction, Entries, Plan, Read};

use super::rows::read_meta;
use crate::Result;
use crate::views::entry::bounds;
use crate::views::index::Tables;
use crate::views::reduce_tree::record::Phase;
use crate::views::reduce_tree::rows::damaged;

/// The key of the mark.
pub const TRACKING_MARK: [u8; 0] = [];

const NUMBER_BYTES: usize = 8;

/// The dirty log of a view.
#[derive(Clone, Copy, Debug)]
pub struct DirtyLog {
    pub tables: Tables,
    /// Entries are written by transactions.
    pub is_eager: bool,
}

/// The way in which a plan logs dirty entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tracking {
    Disabled,
    /// With the log index of the transaction.
    Appended,
    /// With this number.
    Numbered(u64),
    /// With this number, unless a [counted tree](super::counts) applies the change directly.
    Counted(u64),
}

/// A batch of unapplied rows.
#[derive(Debug, Default)]
pub(super) struct DirtyBatch {
    /// The keys of their rows.
    pub rows: Vec<Vec<u8>>,
    /// The keys of the entries, ascending, each once.
    pub entries: Vec<Vec<u8>>,
}

impl DirtyLog {
    /// Returns the tracking mode for a plan, and adds the mark of an eager view to its read set.
    pub fn tracking(&self, plan: &mut Plan<'_>) -> Result<Tracking> {
        if self.is_eager {
            let mark = plan.get_guarded(self.tables.dirty_log, &TRACKING_MARK)?;
            return Ok(mark.map_or(Tracking::Disabled, |_| Tracking::Appended));
        }
        let Some(meta) = read_meta(plan, self.tables)?.filter(|meta| meta.phase != Phase::Stale)
        else {
            return Ok(Tracking::Disabled);
        };
        let tracking = if meta.shape.is_counted {
            Tracking::Counted
        } else {
            Tracking::Numbered
        };
        Ok(tracking(meta.applied.saturating_add(1)))
    }

    /// Whether changes of entries must be logged.
    pub fn is_tracking(&self, reader: &dyn Read) -> Result<bool> {
        if self.is_eager {
            return Ok(self.mark(reader)?.is_some());
        }
        let meta = read_meta(reader, self.tables)?;
        Ok(meta.is_some_and(|meta| meta.phase != Phase::Stale))
    }

    /// Logs a dirty entry.
    pub fn record(&self, plan: &mut Plan<'_>, tracking: Tracking, entry: &[u8]) {
        match tracking {
            Tracking::Disabled => {}
            Tracking::Appended => plan.append(self.tables.dirty_log, entry, Vec::new()),
            Tracking::Numbered(number) | Tracking::Counted(number) => {
                let row = [&number.to_be_bytes(), entry].concat();
                plan.put(self.tables.dirty_log, row, Vec::new());
            }
        }
    }

    /// Returns the index from which the log is complete, if any.
    pub(super) fn mark(&self, reader: &dyn Read) -> Result<Option<u64>> {
        let Some(mark) = reader.get(self.tables.dirty_log, &TRACKING_MARK)? else {
            return Ok(None);
        };
        let mark = <[u8; NUMBER_BYTES]>::try_from(&mark[..]).map_err(|_| damaged())?;
        let mark = u64::from_be_bytes(mark);
        Ok((mark != u64::MAX).then_some(mark))
    }

    /// Returns the number of the newest row.
    pub(super) fn newest(&self, reader: &dyn Read) -> Result<u64> {
        let range = bounds(&[0], None);
        let mut rows = reader.range(self.tables.dirty_log, range, Direction::Descending)?;
        rows.next().map_or(Ok(0), |row| number(&row?.0))
    }

    fn rows_after<'r>(&self, reader: &'r dyn Read, applied: u64) -> Result<Entries<'r>> {
        let from = applied.saturating_add(1).to_be_bytes();
        Ok(reader.range_from(self.tables.dirty_log, &from)?)
    }

    pub(super) fn has_pending(&self, reader: &dyn Read, applied: u64) -> Result<bool> {
        Ok(self.count(reader, applied, 1)? > 0)
    }

    /// Counts the unapplied rows, up to `limit`.
    pub(super) fn count(&self, reader: &dyn Read, applied: u64, limit: u64) -> Result<u64> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let mut rows = self.rows_after(reader, applied)?.take(limit);
        Ok(rows.try_fold(0, |count, row| row.map(|_| count + 1))?)
    }

    /// Returns about `limit` unapplied rows. For an eager view, it never splits a transaction.
    pub(super) fn pending(
        &self,
        reader: &dyn Read,
        applied: u64,
        limit: usize,
    ) -> Result<DirtyBatch> {
        let mut pending = DirtyBatch::default();
        for row in self.rows_after(reader, applied)? {
            let (row, _) = row?;
            if pending.rows.len() >= limit {
                let last = pending.rows.last();
                if !self.is_eager || last.is_none_or(|last| row.get(..8) != last.get(..8)) {
                    break;
                }
            }
            let entry = row.get(NUMBER_BYTES..).filter(|entry| !entry.is_empty());
            pending.entries.push(entry.ok_or_else(damaged)?.to_vec());
            pending.rows.push(row);
        }
        pending.entries.sort_unstable();
        pending.entries.dedup();
        Ok(pending)
    }

    /// The greatest number among rows.
    pub(super) fn last_number(pending: &DirtyBatch) -> Result<u64> {
        pending.rows.last().map_or(Ok(0), |row| number(row))
    }
}

fn number(row: &[u8]) -> Result<u64> {
    let number = row.first_chunk::<NUMBER_BYTES>().ok_or_else(damaged)?;
    Ok(u64::from_be_bytes(*number))
}
