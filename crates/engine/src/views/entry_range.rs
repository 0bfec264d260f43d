//! Operations on ranges of rows, for scans that seek and resume.

use std::ops::Bound::{self, Excluded, Included, Unbounded};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::evaluate::KeyRange;
use bonsaidb_store::{Direction, Read, TableId};

use super::entry::{EntryRange, after};
use crate::tables::continue_if;
use crate::{Error, Result};

impl EntryRange {
    /// The entries of one key, which is given with its terminator.
    pub fn of_part(start: Vec<u8>) -> Self {
        let end = Some(after(&start));
        Self { start, end }
    }

    /// One row. A reduce tree cannot take such bounds.
    pub fn of_row(row: &[u8]) -> Self {
        Self {
            start: row.to_vec(),
            end: Some([row, &[0]].concat()),
        }
    }

    /// Returns its bounds as ids. One that is too long for an id is left open.
    pub fn id_bounds(&self) -> (Bound<DocumentId>, Bound<DocumentId>) {
        let id = |bytes: &[u8]| DocumentId::try_from(bytes).ok();
        let end = self.end.as_deref().and_then(id);
        (
            id(&self.start).map_or(Unbounded, Included),
            end.map_or(Unbounded, Excluded),
        )
    }

    /// Narrows the entries of one key, which is not unique, to a range of ids. A reduce tree cannot take such bounds.
    #[must_use]
    pub fn with_ids(&self, (start, end): &KeyRange) -> Self {
        let row = |id: &[u8], suffix: &[u8]| [&self.start[..], id, suffix].concat();
        Self {
            start: match start {
                Included(id) => row(id, &[]),
                Excluded(id) => row(id, &[0]),
                Unbounded => self.start.clone(),
            },
            end: match end {
                Included(id) => Some(row(id, &[0])),
                Excluded(id) => Some(row(id, &[])),
                Unbounded => self.end.clone(),
            },
        }
    }

    pub fn is_empty(&self) -> bool {
        self.end.as_ref().is_some_and(|end| *end <= self.start)
    }

    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        Self {
            start: Ord::max(&self.start, &other.start).clone(),
            end: self.end.iter().chain(&other.end).min().cloned(),
        }
    }

    /// Drops the rows that a scan reads before those of `first`. Returns whether any may remain.
    pub fn begin_with(&mut self, first: &Self, is_backward: bool) -> bool {
        self.begin_at(
            if is_backward {
                first.end.as_ref()
            } else {
                Some(&first.start)
            },
            is_backward,
        )
    }

    /// Like [`begin_with`](Self::begin_with), but also drops the rows of `last`.
    pub fn begin_after(&mut self, last: &Self, is_backward: bool) -> bool {
        self.begin_at(
            if is_backward {
                Some(&last.start)
            } else {
                last.end.as_ref()
            },
            is_backward,
        )
    }

    /// `None` lies above all rows.
    fn begin_at(&mut self, bound: Option<&Vec<u8>>, is_backward: bool) -> bool {
        match (bound, is_backward) {
            (Some(end), true) if self.end.as_ref().is_none_or(|own| end < own) => {
                self.end = Some(end.clone());
            }
            (Some(start), false) if *start > self.start => self.start.clone_from(start),
            (None, false) => self.end = Some(Vec::new()),
            _ => {}
        }
        !self.is_empty()
    }

    /// Counts the rows one by one, up to `limit`, which must not be 0.
    pub fn count(&self, reader: &dyn Read, table: TableId, limit: u64) -> Result<u64> {
        let mut count = 0;
        reader
            .range_past_damage(table, self.bounds(), Direction::Ascending)?
            .visit_all(|_, _| {
                count += 1;
                Ok::<_, Error>(continue_if(count < limit))
            })?;
        Ok(count)
    }
}
