//! Which keys a page has that cannot be used, so that reading can go on behind it.
//!
//! redb fails at such a page, and does not tell which one it is. The [backend](super::backend) knows which ones it has refused, and the
//! pages above them say between which keys their rows lie.

use std::collections::BTreeSet;
use std::ops::Bound;

use super::layout::{LEAF, PAGE_NUMBER_BYTES, Page, Root, Table, Tree};
use super::page_file::{LEVELS_MAX, PageFile};
use crate::reading::read::Direction;

/// The rows of a page: their keys are behind the first of these, up to the second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    pub start: Option<Vec<u8>>,
    pub end: Option<Vec<u8>>,
}

/// What there is to know to find the pages that were refused.
pub(super) struct Search<'f> {
    pub pages: PageFile<'f>,
    /// Their places.
    pub refused: BTreeSet<usize>,
    /// Where reading has begun. Everything from there to the gap is whole.
    pub begin: Bound<&'f [u8]>,
    pub direction: Direction,
}

/// What is below a page.
enum Below {
    Gap(Gap),
    /// Nothing that was refused.
    Whole,
    /// It is a leaf itself.
    Rows,
}

type Range<'k> = (Option<&'k [u8]>, Option<&'k [u8]>);

impl Search<'_> {
    /// Returns the first gap, given where the description of the rows is. Returns nothing if it is not known.
    pub fn first(&self, tables: Root) -> Option<Gap> {
        let mut rows = None;
        self.pages
            .each_entry(Tree::TABLES, tables, &mut |name, table| {
                if name == b"rows" {
                    rows = Table::read(name, table);
                }
                Some(())
            })?;
        match self.look_at(rows?.root, (None, None), LEVELS_MAX)? {
            Below::Gap(gap) => Some(gap),
            Below::Whole | Below::Rows => None,
        }
    }

    fn look_at(&self, root: Root, (start, end): Range<'_>, levels: usize) -> Option<Below> {
        if self.is_refused(root.number)? {
            let [start, end] = [start, end].map(|key| key.map(<[u8]>::to_vec));
            return Some(Below::Gap(Gap { start, end }));
        }
        let place = self.pages.geometry.place(root.number)?;
        if *self.pages.read(place, 1)?.first()? == LEAF {
            return Some(Below::Rows);
        }
        let page = self.pages.page(Tree::ROWS, root.number)?;
        let Page::Branch(below) = Tree::ROWS.read(&page, &root.checksum)? else {
            return None;
        };
        let levels = levels.checked_sub(1)?;
        let mut start = start;
        let below = below.into_iter().map(|(root, last)| {
            let range = (start, last.or(end));
            start = range.1;
            (root, range)
        });
        let mut below = below
            .filter(|(_, range)| !self.is_passed(*range))
            .collect::<Vec<_>>();
        if self.direction == Direction::Descending {
            below.reverse();
        }
        let mut are_leaves = false;
        for (root, range) in below {
            // All leaves are on one level, and only those that were refused are of interest.
            if are_leaves && !self.is_refused(root.number)? {
                continue;
            }
            match self.look_at(root, range, levels)? {
                Below::Whole => {}
                Below::Rows => are_leaves = true,
                gap @ Below::Gap(_) => return Some(gap),
            }
        }
        Some(Below::Whole)
    }

    fn is_refused(&self, number: [u8; PAGE_NUMBER_BYTES]) -> Option<bool> {
        let place = self.pages.geometry.place(number)?;
        Some(self.refused.contains(&place))
    }

    /// Whether all keys of a page are in front of where reading has begun.
    fn is_passed(&self, (start, end): Range<'_>) -> bool {
        match (self.direction, self.begin) {
            (_, Bound::Unbounded) => false,
            (Direction::Ascending, Bound::Included(begin)) => end.is_some_and(|end| end < begin),
            (Direction::Ascending, Bound::Excluded(begin)) => end.is_some_and(|end| end <= begin),
            (Direction::Descending, Bound::Included(begin) | Bound::Excluded(begin)) => {
                start.is_some_and(|start| start >= begin)
            }
        }
    }
}
