//! The `Read` trait: point lookups and range scans, common to snapshots and write transactions.

use std::iter::FusedIterator;
use std::ops::{Bound, ControlFlow};

use bonsaidb_collections::IteratorExt;

use super::{Merge, Probe, ScanItem};
use crate::error::{Error, Result};
use crate::ids::TableId;
use crate::rows::{Direction, KeyRange};

/// Reads one consistent state of a database.
pub trait Read {
    /// Returns the value under `key`. O(log n) in the number of entries.
    ///
    /// # Errors
    ///
    /// [`Error::TableMissing`],
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`] when the database was closed meanwhile,
    /// and [`Error::Io`] or [`Error::Corrupted`] when the file cannot be read.
    fn get(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// Like [`get`](Self::get), for background work: a snapshot adds no pages to the cache for it.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    fn get_uncached(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.get(table, key)
    }

    /// Calls `visitor` with the value under `key` and returns whether there is one. A snapshot copies
    /// nothing for it. No lock is held while `visitor` runs.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    fn visit_value(
        &self,
        table: TableId,
        key: &[u8],
        visitor: &mut dyn FnMut(&[u8]),
    ) -> Result<bool> {
        let value = self.get(table, key)?;
        Ok(value.map(|value| visitor(&value)).is_some())
    }

    /// Returns whether the row of a probe exists.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    fn contains(&self, probe: &Probe) -> Result<bool>;

    /// Returns whether this reader sees only committed data. A plan also sees writes that may still fail.
    fn is_committed(&self) -> bool {
        false
    }

    /// Returns the entries with keys within `range`, in order.
    ///
    /// The iterator is lazy, and its memory does not depend on the length of the range. A range whose start is past its
    /// end is empty.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get), now or with an entry. After an error there are no more
    /// entries.
    fn range<'a>(
        &'a self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Entries<'a>>;

    /// Returns the entries of `table` from the key `first` on, in ascending order.
    ///
    /// # Errors
    ///
    /// Those of [`Read::range`].
    fn range_from(&self, table: TableId, first: &[u8]) -> Result<Entries<'_>> {
        let range = (Bound::Included(first), Bound::Unbounded);
        self.range(table, range, Direction::Ascending)
    }

    /// Like [`range`](Self::range), but continues past damaged pages, also in encrypted files. For each,
    /// [`Entries::visit_all`] yields one [`Error::DamagedPage`], under a key between the page's entries and the next
    /// one.
    ///
    /// # Errors
    ///
    /// Those of [`range`](Self::range).
    fn range_past_damage<'a>(
        &'a self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Entries<'a>> {
        let mut entries = self.range(table, range, direction)?;
        entries.merge.stored.skip_damage(range);
        Ok(entries)
    }
}

/// Entries of one table in key order; see [`Read::range`].
pub struct Entries<'a> {
    merge: Merge<'a>,
    has_ended: bool,
}

impl<'a> Entries<'a> {
    pub(crate) fn new(merge: Merge<'a>) -> Self {
        Self {
            merge,
            has_ended: false,
        }
    }

    /// Adds no pages to the cache: this is a part of a long scan.
    pub fn bypass_cache(&mut self) {
        if let Some(cursor) = &mut self.merge.stored.cursor {
            cursor.bypasses_cache = true;
        }
    }

    /// Collects the next keys, at most `limit`.
    ///
    /// # Errors
    ///
    /// Those of [`Entries::visit`].
    pub fn keys(self, limit: usize) -> Result<Vec<Vec<u8>>> {
        self.take(limit).map(|row| Ok(row?.0)).try_collect_vec()
    }

    /// Counts the remaining entries. Past the last recent write, it counts whole leaves at once.
    ///
    /// # Errors
    ///
    /// Those of [`Entries::visit`].
    pub fn count_rows(mut self) -> Result<u64> {
        let mut count = 0;
        while !self.has_ended {
            self.visit(|_, _| {
                count += 1;
                Ok::<_, Error>(ControlFlow::Break(()))
            })?;
            count += self.merge.skip_leaf() as u64;
        }
        Ok(count)
    }

    /// Calls `visitor` with each key and value until it breaks or fails. A later call resumes after a break. Unlike the
    /// iterator, this copies nothing. No lock is held while `visitor` runs.
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`], and those of `visitor`. After an error there are no more entries.
    pub fn visit<E: From<Error>>(
        &mut self,
        mut visitor: impl FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, E>,
    ) -> Result<(), E> {
        self.visit_all(|key, value| visitor(key, value?))
    }

    /// Like [`visit`](Self::visit), but passes an error for each page that [`Read::range_past_damage`] skips, and continues.
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`], and those of `visitor`. After an error there are no more entries.
    pub fn visit_all<E: From<Error>>(
        &mut self,
        mut visitor: impl FnMut(&[u8], Result<&[u8]>) -> Result<ControlFlow<()>, E>,
    ) -> Result<(), E> {
        if self.has_ended {
            return Ok(());
        }
        let published = self.merge.stored.published;
        let mut failure = None;
        let visited = self.merge.visit(&mut |row| {
            let visited = match row {
                ScanItem::Intact(key, value) => visitor(key, Ok(value)),
                ScanItem::LostPage(lost) => visitor(row.sort_key(), Err(published.lost(lost))),
            };
            visited.unwrap_or_else(|error| {
                failure = Some(error);
                ControlFlow::Break(())
            })
        });
        let visited = match failure {
            Some(error) => Err(error),
            None => visited.map_err(E::from),
        };
        self.has_ended = !matches!(visited, Ok(ControlFlow::Break(())));
        visited.map(drop)
    }
}

impl Iterator for Entries<'_> {
    type Item = Result<(Vec<u8>, Vec<u8>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut entry = None;
        let visited = self.visit(|key, value| {
            entry = Some((key.to_vec(), value.to_vec()));
            Ok(ControlFlow::Break(()))
        });
        visited.map(|()| entry).transpose()
    }
}

impl FusedIterator for Entries<'_> {}
