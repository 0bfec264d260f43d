//! The spill tree: [spilled](crate::spill) memtables, merged into a B+ tree in a temporary file. It lies between the memtables
//! and the database file, and only the WAL makes its rows durable.
//!
//! A tombstone is the value [`ESCAPE`]. A value that begins with that byte gets another one before it.

use std::iter;
use std::sync::Arc;

use crate::btree::{BTreeFile, Cursor, PackedTables, Tree};
use crate::error::Result;
use crate::memory::{Reservation, Reuse, Usage};
use crate::memtable::{BloomFilter, Memtable, MemtableRow};
use crate::rows::{ALL_KEYS, Direction, KeyRange, is_less};
use crate::write_set::Writes;

const ESCAPE: u8 = 0xff;

/// One immutable state of the tree.
#[derive(Clone)]
pub(crate) struct SpillTree {
    file: Arc<BTreeFile>,
    tree: Arc<Tree>,
    /// It also has the keys of later states.
    filter: Arc<(BloomFilter, Reservation)>,
    /// The number of rows and the size of the memtables that it was made of.
    pub rows: usize,
    pub bytes: usize,
}

fn escape(row: MemtableRow) -> MemtableRow {
    match row.value() {
        None => MemtableRow::copy(row.row_key(), Some(&[ESCAPE])),
        Some(value @ [ESCAPE, ..]) => {
            MemtableRow::copy(row.row_key(), Some(&[&[ESCAPE], value].concat()))
        }
        Some(_) => row,
    }
}

const fn unescape(stored: &[u8]) -> Option<&[u8]> {
    match stored {
        [ESCAPE] => None,
        [ESCAPE, value @ ..] | value => Some(value),
    }
}

impl SpillTree {
    /// Returns a tree in an empty file, for memtables of about `bytes_max` together.
    pub fn new(file: Arc<BTreeFile>, bytes_max: usize) -> Result<Self> {
        let (filter, memory) = (BloomFilter::new(bytes_max), file.memory());
        let reservation = memory.reserve(Usage::Imports);
        reservation.resize(filter.bytes());
        Ok(Self {
            tree: file.tree()?,
            file,
            filter: Arc::new((filter, reservation)),
            rows: 0,
            bytes: 0,
        })
    }

    /// Returns the next state, which has the rows of a later memtable too. This one must be the last.
    pub fn add(&self, memtable: &Memtable, packed: &PackedTables) -> Result<Self> {
        let rows = memtable.range(u64::MAX, ALL_KEYS, Direction::Ascending);
        let rows = rows.inspect(|row| self.filter.0.add(row.row_key()));
        Ok(Self {
            tree: self
                .file
                .write_rows(rows.map(escape), &Writes::default(), packed)?,
            rows: self.rows + memtable.len(),
            bytes: self.bytes + memtable.bytes(),
            ..self.clone()
        })
    }

    /// Returns the row or tombstone with this key.
    pub fn find(&self, row_key: &[u8]) -> Result<Option<MemtableRow>> {
        let mut found = None;
        if self.filter.0.may_contain(row_key) {
            self.tree.find(row_key, Reuse::Never, &mut |stored| {
                found = Some(MemtableRow::copy(row_key, unescape(stored)));
            })?;
        }
        Ok(found)
    }

    pub fn range(&self, range: KeyRange<'_>, direction: Direction) -> SpillRange<'_> {
        SpillRange {
            cursor: Cursor::new(&self.tree, range, direction),
            has_row: false,
        }
    }
}

/// A cursor over the rows and tombstones of a spill tree.
pub(crate) struct SpillRange<'a> {
    cursor: Cursor<'a>,
    has_row: bool,
}

impl SpillRange<'_> {
    /// Advances to the next row; the first call selects the first.
    pub fn advance(&mut self) -> Result<()> {
        self.has_row = false;
        self.has_row = self.cursor.advance()?;
        Ok(())
    }

    pub fn row_key(&self) -> Option<&[u8]> {
        self.has_row.then(|| self.cursor.key())
    }

    /// Returns the value of the current row, or `None` for a tombstone.
    pub fn value(&self) -> Option<&[u8]> {
        unescape(self.cursor.value())
    }
}

/// Returns the rows and tombstones of a memtable on top of those that were spilled before it, ascending.
pub(crate) fn merged_rows<'a>(
    memtable: &'a Memtable,
    spilled: Option<&'a SpillTree>,
    range: KeyRange<'_>,
) -> impl Iterator<Item = Result<MemtableRow>> + use<'a> {
    let mut newer = memtable
        .range(u64::MAX, range, Direction::Ascending)
        .peekable();
    let mut older = spilled.map(|spilled| spilled.range(range, Direction::Ascending));
    if let Some(older) = &mut older {
        older.cursor.bypasses_cache = true;
    }
    let mut is_passed = true;
    iter::from_fn(move || {
        let Some(older) = &mut older else {
            return newer.next().map(Ok);
        };
        if is_passed && let Err(error) = older.advance() {
            return Some(Err(error));
        }
        let key = older.row_key();
        let row = newer.next_if(|row| key.is_none_or(|key| !is_less(key, row.row_key())));
        is_passed = row.as_ref().is_none_or(|row| Some(row.row_key()) == key);
        row.or_else(|| Some(MemtableRow::copy(key?, older.value())))
            .map(Ok)
    })
}
