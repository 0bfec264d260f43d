//! An MVCC version: one committed state of a database, as memtables over a B+ tree.
//!
//! Invariants:
//! 1. `stored` holds a prefix of the write sets, `spilled` the next ones, `frozen` those up to the freeze point, and `active`
//!    the rest.
//! 2. `progress`, `catalog` and `position` belong to the last committed write set. A memtable may already hold newer
//!    rows, which a plan reads through a private copy with a higher `position`.
//! 3. Every transaction up to `progress` is durable. Derived writes may still be queued.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::file_range::{FileRange, LostPage};
use super::{Entries, Layer, Merge, SpillTree};
use crate::btree::{BTreeFile, Cursor, FileInfo, Tree};
use crate::catalog::Catalog;
use crate::error::{Error, Result};
use crate::ids::{Progress, TableId};
use crate::memory::Reuse;
use crate::memtable::{Memtable, MemtableRow};
use crate::rows::{
    ALL_KEYS, Direction, KeyRange, TABLE_BYTES, continue_if, is_empty_range, with_row_key,
    with_row_range,
};

/// The rows in the file, as of one checkpoint.
pub(crate) struct FileVersion {
    /// Unique within the process, and never 0.
    pub(crate) id: u64,
    /// `None` while the database is suspended.
    tree: Option<Arc<Tree>>,
    pub(crate) btree: Arc<BTreeFile>,
    pub(crate) progress: Progress,
}

impl FileVersion {
    pub(crate) fn new(tree: Arc<Tree>, btree: Arc<BTreeFile>, progress: Progress) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        Self {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            tree: Some(tree),
            btree,
            progress,
        }
    }

    /// Returns a copy without the tree, for a file that is about to be closed.
    pub(crate) fn without_tree(&self) -> Self {
        Self {
            id: self.id,
            tree: None,
            btree: Arc::clone(&self.btree),
            progress: self.progress,
        }
    }

    pub(crate) fn tree(&self) -> Result<&Tree> {
        self.btree.info.check_open()?;
        match &self.tree {
            Some(tree) => Ok(tree),
            None => Err(Error::Closed), // `ok_or` would build and drop an error on every read.
        }
    }
}

/// An immutable memtable that awaits its checkpoint.
#[derive(Clone)]
pub(crate) struct FrozenMemtable {
    pub(crate) memtable: Arc<Memtable>,
    /// The file's progress after that checkpoint.
    pub(crate) progress: Progress,
}

#[derive(Clone)]
pub(crate) struct Version {
    pub(crate) stored: Arc<FileVersion>,
    pub(crate) spilled: Option<Arc<SpillTree>>,
    pub(crate) frozen: Option<FrozenMemtable>,
    pub(crate) active: Arc<Memtable>,
    pub(crate) position: u64,
    pub(crate) progress: Progress,
    pub(crate) catalog: Arc<Catalog>,
}

impl Version {
    pub(crate) fn info(&self) -> &FileInfo {
        &self.stored.btree.info
    }

    /// Returns the memtables, newest first.
    fn memtables(&self) -> impl Iterator<Item = &Memtable> {
        let frozen = self.frozen.as_ref().map(|frozen| &*frozen.memtable);
        std::iter::once(&*self.active)
            .chain(frozen)
            .filter(|memtable| !memtable.is_empty())
    }

    /// Returns the total size of the memtables.
    pub(crate) fn memtable_bytes(&self) -> usize {
        self.memtables().map(Memtable::bytes).sum()
    }

    pub(crate) fn table_bytes(&self, table: TableId) -> Result<u64> {
        let tree = self.stored.tree()?;
        let bytes = with_row_range(table, ALL_KEYS, |range| {
            let mut unwritten = 0;
            for layer in self.row_layers(range, Direction::Ascending, 0) {
                unwritten += layer.bytes()?;
            }
            let is_empty = matches!(
                Cursor::new(tree, range, Direction::Ascending).advance(),
                Ok(false)
            );
            Ok(unwritten + if is_empty { 0 } else { tree.leaf_bytes(range)? })
        });
        bytes.unwrap_or(Ok(0))
    }

    /// Refuses a table that this state does not have.
    pub(crate) fn check_table(&self, table: TableId) -> Result<()> {
        if self.catalog.contains(table) {
            Ok(())
        } else {
            Err(table_missing(self.info(), table))
        }
    }

    /// Returns a row or its tombstone, if that is not checkpointed yet.
    #[inline]
    pub(crate) fn find_unwritten(&self, table: TableId, key: &[u8]) -> Result<Option<MemtableRow>> {
        if self.is_checkpointed() {
            return Ok(None);
        }
        with_row_key(table, key, |key| self.unwritten_row(key))
    }

    /// Returns the newest row or tombstone with this key above the file.
    #[inline]
    fn unwritten_row(&self, row_key: &[u8]) -> Result<Option<MemtableRow>> {
        let find = |memtable: &Memtable| memtable.find(row_key, self.position);
        match (self.memtables().find_map(find), &self.spilled) {
            (None, Some(spilled)) => spilled.find(row_key),
            (row, _) => Ok(row),
        }
    }

    /// Reads one row of any table, also of a dropped one.
    pub(crate) fn row(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.visit_row(table, key, Reuse::Likely, <[u8]>::to_vec)
    }

    /// Calls `visitor` with the value of one row of any table, if there is one. It must not panic.
    pub(crate) fn visit_row<T>(
        &self,
        table: TableId,
        key: &[u8],
        reuse: Reuse,
        visitor: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>> {
        let tree = self.stored.tree()?;
        with_row_key(table, key, |row_key| {
            if let Some(row) = self.unwritten_row(row_key)? {
                return Ok(row.value().map(visitor));
            }
            let (mut visitor, mut found) = (Some(visitor), None);
            tree.find(row_key, reuse, &mut |value| {
                found = visitor.take().map(|visitor| visitor(value));
            })?;
            Ok(found)
        })
    }

    /// Reads rows of any table, also of a dropped one.
    pub(crate) fn range(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Entries<'_>> {
        Ok(Entries::new(self.merged(table, range, direction)?))
    }

    /// Merges rows of any table in memory and in the file.
    pub(crate) fn merged(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Merge<'_>> {
        let layers = self.layers(table, range, direction);
        let stored = self.stored_range(table, range, direction)?;
        Merge::new(layers, stored, direction)
    }

    /// Returns the rows of one table above the file, newest first.
    pub(crate) fn layers(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Vec<Layer<'_>> {
        if self.is_checkpointed() {
            return Vec::new();
        }
        let layers = with_row_range(table, range, |rows| {
            (!is_empty_range(rows)).then(|| self.row_layers(rows, direction, TABLE_BYTES))
        });
        layers.flatten().unwrap_or_default()
    }

    /// Returns the rows above the file, newest first, without the first bytes of their keys.
    fn row_layers(
        &self,
        rows: KeyRange<'_>,
        direction: Direction,
        stripped: usize,
    ) -> Vec<Layer<'_>> {
        let mut layers = Vec::with_capacity(2);
        for memtable in self.memtables() {
            layers.push(Layer::Memory(
                memtable.range(self.position, rows, direction),
                stripped,
            ));
        }
        if let Some(tree) = &self.spilled {
            layers.push(Layer::Spilled(tree.range(rows, direction), stripped));
        }
        layers
    }

    /// Returns whether reading the file is enough.
    pub(crate) fn is_checkpointed(&self) -> bool {
        self.memtables().next().is_none() && self.spilled.is_none()
    }

    /// Reads rows in the file of any table, also of a dropped one.
    pub(crate) fn stored_range(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<FileRange<'_>> {
        let tree = self.stored.tree()?;
        let range = with_row_range(table, range, |bounds| Cursor::new(tree, bounds, direction));
        Ok(FileRange::new(self, Some(table), range, direction))
    }

    /// Reads every row in the file, in ascending order. Keys are returned with their table's number.
    pub(crate) fn all_stored_rows(&self, after: Option<&[u8]>) -> Result<Entries<'_>> {
        let stored = self.stored_rows_after(after)?;
        let merge = Merge::new(Vec::new(), stored, Direction::Ascending)?;
        Ok(Entries::new(merge))
    }

    fn stored_rows_after(&self, after: Option<&[u8]>) -> Result<FileRange<'_>> {
        let tree = self.stored.tree()?;
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let direction = Direction::Ascending;
        let mut cursor = Cursor::new(tree, (start, Bound::Unbounded), direction);
        cursor.bypasses_cache = true;
        Ok(FileRange::new(self, None, Some(cursor), direction))
    }

    /// Reads every row after `after`, in ascending order. Keys are returned with their table's number.
    pub(crate) fn all_rows(&self, after: Option<&[u8]>) -> Result<Merge<'_>> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let all = (start, Bound::Unbounded);
        let layers = self.row_layers(all, Direction::Ascending, 0);
        let stored = self.stored_rows_after(after)?;
        Merge::new(layers, stored, Direction::Ascending)
    }

    /// Returns the first keys of a table, whatever their values are.
    pub(crate) fn row_keys(&self, table: TableId, count: usize) -> Result<Vec<Vec<u8>>> {
        let mut rows = self.merged(table, ALL_KEYS, Direction::Ascending)?;
        let mut keys = Vec::new();
        let _ = rows.visit(&mut |row| {
            keys.push(row.sort_key().to_vec());
            continue_if(keys.len() < count)
        })?;
        Ok(keys)
    }

    /// Returns the error for a damaged page.
    #[cold]
    pub(crate) fn lost(&self, lost: &LostPage) -> Error {
        Error::DamagedPage {
            database: self.info().database.clone(),
            table: self.catalog.describe(lost.table),
            keys: lost.keys.clone(),
        }
    }
}

#[cold]
pub(crate) fn table_missing(info: &FileInfo, table: TableId) -> Error {
    Error::TableMissing {
        database: info.database.clone(),
        table,
    }
}
