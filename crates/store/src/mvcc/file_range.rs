//! The on-disk input of the merging iterator: a range scan of the B+ tree file, which can report damaged pages and
//! continue.

use std::ops::{Bound, ControlFlow};

use super::Version;
use crate::btree::Cursor;
use crate::error::{Error, KeyGap, Result};
use crate::ids::TableId;
use crate::rows::{ALL_KEYS, Direction, KeyRange, TABLE_BYTES, split_row_key, with_row_range};

/// The sort key of a loss that reaches the end of a table. A range that starts after it is empty.
const LAST_KEY: [u8; 64] = [u8::MAX; 64];

/// Rows of the file in key order. It ends after the first error.
pub(crate) struct FileRange<'a> {
    pub(crate) published: &'a Version,
    /// The table all rows belong to; without one, keys are returned with their table's number.
    table: Option<TableId>,
    /// `None` at the end.
    pub(super) cursor: Option<Cursor<'a>>,
    direction: Direction,
    skips_damage: bool,
    /// Replaces the current row.
    lost: Option<Box<LostPage>>,
}

/// Rows of a table that cannot be read, because the page that has them is damaged.
#[derive(Clone, Debug)]
pub(crate) struct LostPage {
    pub(crate) table: TableId,
    /// A key after all lost rows in scan order, and before the next readable one.
    sort_key: Vec<u8>,
    pub(crate) keys: KeyGap,
}

/// One item of a scan.
#[derive(Clone, Copy)]
pub(crate) enum ScanItem<'r> {
    Intact(&'r [u8], &'r [u8]),
    LostPage(&'r LostPage),
}

impl<'r> ScanItem<'r> {
    /// Returns the key that orders this item.
    pub(crate) fn sort_key(self) -> &'r [u8] {
        match self {
            Self::Intact(key, _) => key,

            Self::LostPage(lost) => &lost.sort_key,
        }
    }
}

impl<'a> FileRange<'a> {
    pub(crate) const fn new(
        published: &'a Version,
        table: Option<TableId>,
        cursor: Option<Cursor<'a>>,
        direction: Direction,
    ) -> Self {
        Self {
            published,
            table,
            cursor,
            direction,
            skips_damage: false,
            lost: None,
        }
    }

    /// Continues past damaged pages. Call it before the first read, with the scan's range.
    pub(crate) fn skip_damage(&mut self, range: KeyRange<'_>) {
        self.skips_damage = true;
        if range.0 == Bound::Excluded(&LAST_KEY[..]) && self.direction == Direction::Ascending {
            self.cursor = None;
        }
    }

    /// Moves to the next row.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<()> {
        self.lost = None;
        let Some(cursor) = &mut self.cursor else {
            return Ok(());
        };
        self.published.info().check_open()?;
        match (cursor.advance(), self.table) {
            (Ok(true), _) => {}
            (Err(Error::Corrupted { .. }), Some(table)) if self.skips_damage => {
                self.lost = Some(Box::new(self.describe_loss(table)));
            }
            (advanced, _) => {
                self.cursor = None;
                advanced?;
            }
        }
        Ok(())
    }

    /// Returns the key of the current row, and whether that is a [`LostPage`].
    #[inline]
    pub(crate) fn sort_key(&self) -> Option<(&[u8], bool)> {
        if let Some(lost) = &self.lost {
            return Some((&lost.sort_key, true));
        }
        let start = if self.table.is_some() { TABLE_BYTES } else { 0 };
        Some((
            self.cursor.as_ref()?.key().get(start..).unwrap_or_default(),
            false,
        ))
    }

    /// Returns the current row, or `None` at the end.
    #[inline]
    pub(crate) fn row(&self) -> Option<ScanItem<'_>> {
        if let Some(lost) = &self.lost {
            return Some(ScanItem::LostPage(lost));
        }
        let (cursor, (sort_key, _)) = (self.cursor.as_ref()?, self.sort_key()?);
        Some(ScanItem::Intact(sort_key, cursor.value()))
    }

    /// Visits the rows after the current one that are in its leaf.
    #[inline]
    pub(crate) fn visit_leaf(
        &mut self,
        visitor: &mut dyn FnMut(ScanItem<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let (Some(cursor), None) = (&mut self.cursor, &self.lost) else {
            return ControlFlow::Continue(());
        };
        let start = if self.table.is_some() { TABLE_BYTES } else { 0 };
        cursor.visit_leaf(|key, value| {
            visitor(ScanItem::Intact(
                key.get(start..).unwrap_or_default(),
                value,
            ))
        })
    }

    #[cold]
    fn describe_loss(&self, table: TableId) -> LostPage {
        let (lower, upper) = self.cursor.as_ref().map(Cursor::fences).unwrap_or_default();
        let of_table = |row_key: &[u8]| {
            split_row_key(row_key)
                .filter(|(found, _)| *found == table)
                .map(|(_, key)| key.to_vec())
        };
        let first_key = |range: KeyRange<'_>, direction| {
            let mut cursor = Cursor::new(self.published.stored.tree().ok()?, range, direction);
            cursor.advance().ok()?.then(|| of_table(cursor.key()))?
        };
        let keys = with_row_range(table, ALL_KEYS, |(first, last)| {
            let below = |key| first_key((first, Bound::Included(key)), Direction::Descending);
            let above = |key| first_key((Bound::Excluded(key), last), Direction::Ascending);
            let (after, before) = (lower.and_then(below), upper.and_then(above));
            KeyGap { after, before }
        });
        let sort_key = match self.direction {
            Direction::Ascending => upper
                .and_then(of_table)
                .unwrap_or_else(|| LAST_KEY.to_vec()),
            Direction::Descending => lower
                .and_then(of_table)
                .map_or_else(Vec::new, |lower| [&lower[..], &[0]].concat()),
        };
        LostPage {
            table,
            sort_key,
            keys: keys.unwrap_or_default(),
        }
    }
}
