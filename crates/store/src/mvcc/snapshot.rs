//! The public MVCC snapshot: a read-only, consistent view of a database's tables at one commit.

use std::sync::Arc;

use super::{Entries, Probe, Read, Version};
use crate::error::{Error, Result};
use crate::ids::{LogIndex, Scope, Sequence, TableId};
use crate::memory::{PREFETCH_KEYS, Reuse};
use crate::rows::{Direction, KeyRange};

/// One state of a database. It is committed and durable, unless it is of the [head](crate::Database::head_snapshot).
///
/// It is immutable, and neither blocks writers nor waits for them. Creating and cloning it copies no data. It keeps
/// overwritten pages from being reused, and the store open unless that is closed explicitly.
#[derive(Clone)]
pub struct Snapshot {
    published: Arc<Version>,
    pub(crate) is_committed: bool,
    _store: Arc<dyn Send + Sync>,
}

impl Snapshot {
    pub(crate) fn new(published: Arc<Version>, store: Arc<impl Send + Sync + 'static>) -> Self {
        Self {
            published,
            is_committed: true,
            _store: store,
        }
    }

    /// Returns the index of the last write set to replicated tables that this snapshot contains, 0 when there was none
    /// yet.
    pub fn index(&self) -> LogIndex {
        self.published.progress.index
    }

    /// Returns the sequence of the last entry that was appended to a replicated table, 0 when there was none yet.
    pub fn sequence(&self) -> Sequence {
        self.published.progress.sequence
    }

    /// Returns the table of this name.
    pub fn find_table(&self, name: &str, scope: Scope) -> Option<TableId> {
        self.published.catalog.find(name, scope)
    }

    /// Estimates the size of a table in bytes: its leaves in the file, and its keys and values that are not
    /// checkpointed yet. It reads about a hundredth of the table.
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`].
    pub fn table_bytes(&self, table: TableId) -> Result<u64> {
        self.published.table_bytes(table)
    }

    /// Calls `visitor` with the position and the value of each of the `keys` that has one, or with the error of [`Read::get`] for it. With
    /// scattered keys, this is faster than getting each.
    ///
    /// # Errors
    ///
    /// The first one of `visitor`, [`Error::TableMissing`], [`Error::Closed`] and [`Error::DatabaseDeleted`].
    pub fn visit_many<E: From<Error>>(
        &self,
        table: TableId,
        keys: &[&[u8]],
        mut visitor: impl FnMut(usize, Result<&[u8]>) -> Result<(), E>,
    ) -> Result<(), E> {
        let published = &*self.published;
        published.check_table(table)?;
        for (keys, first) in keys.chunks(PREFETCH_KEYS).zip((0..).step_by(PREFETCH_KEYS)) {
            let tree = published.stored.tree()?;
            // Only the keys without a row in memory are looked up in the file.
            let (mut unwritten, mut rest, mut count) = (Vec::new(), [&[][..]; PREFETCH_KEYS], 0);
            for (key, position) in keys.iter().zip(first..) {
                if let Some(row) = published.find_unwritten(table, key).transpose() {
                    unwritten.push((position, row));
                } else {
                    rest[count] = key;
                    count += 1;
                }
            }
            let cached = tree.find_many(table, &rest[..count]);
            let (mut unwritten, mut cached) = (unwritten.into_iter().peekable(), cached.iter());
            for (key, position) in keys.iter().zip(first..) {
                let mut visit = |value: &[u8]| visitor(position, Ok(value));
                let visited = match unwritten.next_if(|(at, _)| *at == position) {
                    Some((_, row)) => row.map(|row| row.value().map(visit)),
                    None => match cached.next() {
                        Some(Some(value)) => Ok(Some(visit(value.bytes()))),
                        _ => published.visit_row(table, key, Reuse::Likely, visit),
                    },
                };
                match visited {
                    Ok(visited) => visited.unwrap_or(Ok(()))?,
                    Err(error) => visitor(position, Err(error))?,
                }
            }
        }
        Ok(())
    }

    /// Returns whether the table exists in this snapshot.
    pub fn has_table(&self, table: TableId) -> bool {
        self.published.catalog.contains(table)
    }

    /// Returns all tables: the replicated ones, sorted by name, then those of this node.
    pub fn tables(&self) -> impl Iterator<Item = (&str, TableId)> {
        self.published.catalog.names()
    }
}

impl Read for Snapshot {
    fn is_committed(&self) -> bool {
        self.is_committed
    }

    fn get(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.published.check_table(table)?;
        self.published.row(table, key)
    }

    fn get_uncached(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.published.check_table(table)?;
        self.published
            .visit_row(table, key, Reuse::Never, <[u8]>::to_vec)
    }

    fn contains(&self, probe: &Probe) -> Result<bool> {
        self.published.check_table(probe.table)?;
        probe.is_in(&self.published)
    }

    fn visit_value(
        &self,
        table: TableId,
        key: &[u8],
        visitor: &mut dyn FnMut(&[u8]),
    ) -> Result<bool> {
        self.published.check_table(table)?;
        let visited = self
            .published
            .visit_row(table, key, Reuse::Likely, visitor)?;
        Ok(visited.is_some())
    }

    fn range<'a>(
        &'a self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Entries<'a>> {
        self.published.check_table(table)?;
        self.published.range(table, range, direction)
    }
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshot")
            .field("database", &self.published.info().database)
            .field("index", &self.index())
            .finish_non_exhaustive()
    }
}
