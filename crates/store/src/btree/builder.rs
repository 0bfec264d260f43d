//! The bulk loader, which builds a B+ tree from left to right out of rows and unchanged subtrees.
//!
//! Invariants:
//! 1. The pending keys of a level sort after those of all higher levels.
//! 2. Pages are full. Only the last few before an unchanged subtree share their rows evenly, except at the end of a
//!    table, where appends are expected. As in a B* tree, a leaf that overflows takes in its neighbours before it splits.
//! 3. The fences of a leaf stay within its [`section`], and end at the last row of that. [Empty](PageRef::EMPTY) children
//!    have the keys in between. So a damaged leaf affects neither other tables nor appends.

use std::ops::Range;

use super::PackedTables;
use super::leaf::{Leaf, RowChecksum};
use super::packed::{self, PackedLeaf};
use super::page::{BLOCK_BYTES, Branch, PageRef, partition};
use super::page_writer::PageWriter;
use super::row_buffer::RowBuffer;
use crate::error::Result;
use crate::ids::TableId;
use crate::rows::{self, TABLE_BYTES, common_prefix, split_row_key};

/// The maximum size of a multi-row leaf, which grows only to avoid wasted space. A longer row gets its own leaf.
pub(super) const LEAF_BYTES_MAX: usize = 4 * BLOCK_BYTES;
/// The limit keeps the length of a leaf in its first block, where salvage needs it.
pub(super) const LEAF_ROWS_MAX: usize = 500;
/// An upper bound on the size of a leaf.
const LOOKAHEAD_BYTES: usize = packed::DECODED_BYTES_MAX + BLOCK_BYTES;
/// A branch with fewer bytes is merged with the next one.
const UNDERFULL_BYTES: usize = BLOCK_BYTES / 4;
/// Up to this size, the last plain rows before an unchanged subtree are spread evenly.
const TAIL_BYTES_MAX: usize = 6 * BLOCK_BYTES;
/// The minimum fan-out, however long the separators are.
const CHILDREN_MIN: usize = 4;
/// Longer separators are truncated. Shorter ones stay whole keys, for damage reports.
const SEPARATOR_BYTES: usize = 64;

/// A page and its separator.
type Child = (PageRef, Vec<u8>);

/// The plain leaves that the last waiting rows would fill.
#[derive(Default)]
struct Tail {
    leaves: usize,
    bytes: usize,
    /// The size of their blocks.
    room: usize,
}

impl Tail {
    const fn is_filled_below(&self, percent: usize) -> bool {
        100 * self.bytes < percent * self.room
    }
}

pub(super) struct Builder<'w, 'a> {
    pages: &'w mut PageWriter<'a>,
    packed: &'w PackedTables,
    rows: RowBuffer,
    /// The checksum of each of these rows, or `None` if it may be packed.
    checksums: Vec<Option<RowChecksum>>,
    /// The pages of each height that have no parent yet, and the bytes that they take in one.
    levels: Vec<(Vec<Child>, usize)>,
    page: Vec<u8>,
    /// The section of the last row or fence. `None` after the last subtree of the tree.
    section: Option<TableId>,
    /// The table of the last row and whether it is packed, unless a subtree has followed.
    table: Option<([u8; TABLE_BYTES], bool)>,
}

impl<'w, 'a> Builder<'w, 'a> {
    pub fn new(pages: &'w mut PageWriter<'a>, packed: &'w PackedTables) -> Self {
        Self {
            pages,
            packed,
            rows: RowBuffer::default(),
            checksums: Vec::new(),
            levels: Vec::new(),
            page: Vec::new(),
            section: Some(TableId::META),
            table: None,
        }
    }

    /// Adds a row, with the checksum that it had in a plain leaf.
    #[inline(always)]
    #[allow(clippy::inline_always)] // A checkpoint calls it for each row of each leaf that it touches.
    pub fn push_row(
        &mut self,
        key: &[u8],
        value: &[u8],
        stored: Option<RowChecksum>,
    ) -> Result<()> {
        let is_packed = match self.table {
            Some((table, is_packed)) if key.first_chunk() == Some(&table) => is_packed,
            _ => self.enter_table(key)?,
        };
        let length = key.len() + value.len();
        let checksum = || stored.unwrap_or_else(|| rows::checksum(key, value));
        if length > LEAF_BYTES_MAX {
            return self.push_long_row((key, checksum(), value));
        }
        let is_packed = is_packed && length <= packed::ROW_BYTES_MAX;
        self.checksums.push((!is_packed).then(checksum));
        self.rows.push(key, value);
        if self.rows.bytes.len() > 3 * LOOKAHEAD_BYTES {
            self.write_leaves(None, false)?;
        }
        Ok(())
    }

    /// Moves to the table of a row, and returns whether that is packed.
    #[inline(never)]
    fn enter_table(&mut self, key: &[u8]) -> Result<bool> {
        self.enter(key, key.len() > TABLE_BYTES)?;
        let is_packed = self.packed.contains(key);
        self.table = key.first_chunk().map(|table| (*table, is_packed));
        Ok(is_packed)
    }

    #[inline(never)]
    fn push_long_row(&mut self, row: (&[u8], RowChecksum, &[u8])) -> Result<()> {
        self.end_leaves_before(row.0)?;
        Leaf::write(&[row], &mut self.page);
        self.push_page(0, row.0.to_vec())
    }

    /// Moves to the section of a key. Its number is the fence before it, unless that is the key of a row itself.
    #[inline]
    fn enter(&mut self, key: &[u8], has_fence: bool) -> Result<()> {
        if let Some(next) = section(key).filter(|next| Some(*next) != self.section) {
            self.end_section()?;
            self.section = Some(next);
            if has_fence {
                self.push_child(0, (PageRef::EMPTY, next.to_bytes().to_vec()))?;
            }
        }
        Ok(())
    }

    #[cold]
    fn end_section(&mut self) -> Result<()> {
        let last = self.rows.len().checked_sub(1);
        let end = last.map(|last| self.rows.key(last).to_vec());
        self.write_leaves(end.as_deref(), false)
    }

    /// Returns whether a copy of a leaf would get lower blocks.
    pub fn has_room_before(&mut self, leaf: PageRef) -> bool {
        self.pages.has_room_before(leaf)
    }

    /// Adds a copy of an unchanged leaf with its fences.
    pub fn push_copy(&mut self, leaf: &[u8], fences: [&[u8]; 2]) -> Result<()> {
        self.end_leaves_at(fences)?;
        leaf.clone_into(&mut self.page);
        self.push_page(0, fences[1].to_vec())
    }

    /// Adds an unchanged leaf with a single row.
    pub fn push_single(&mut self, leaf: PageRef, key: &[u8]) -> Result<()> {
        self.enter(key, key.len() > TABLE_BYTES)?;
        self.end_leaves_before(key)?;
        self.push_child(0, (leaf, key.to_vec()))
    }

    /// Adds an unchanged subtree with its fences, which are empty at the ends of the tree.
    pub fn push_subtree(&mut self, root: PageRef, height: usize, fences: [&[u8]; 2]) -> Result<()> {
        self.end_leaves_at(fences)?;
        (0..height).try_for_each(|below| self.end_branches(below))?;
        self.push_child(height, (root, fences[1].to_vec()))
    }

    /// Writes the waiting rows, before a subtree with these fences.
    fn end_leaves_at(&mut self, [lower, upper]: [&[u8]; 2]) -> Result<()> {
        self.enter(lower, true)?;
        self.write_leaves(Some(lower), true)?;
        (self.section, self.table) = (section(upper), None);
        Ok(())
    }

    /// Returns whether a subtree of this height and lower fence would end pages that have too much room.
    pub fn is_underfull(&self, height: usize, lower: Option<&[u8]>) -> bool {
        let has_room = match self.tail(0) {
            Some(tail) => tail.is_filled_below(if tail.leaves > 1 { 75 } else { 50 }),
            None => (1..BLOCK_BYTES).contains(&self.rows.bytes.len()),
        };
        has_room && lower.and_then(section) == self.section
            || self
                .levels
                .iter()
                .take(height)
                .any(|(_, bytes)| (1..UNDERFULL_BYTES).contains(bytes))
    }

    /// Returns the root, unless there are no rows.
    pub fn finish(mut self) -> Result<Option<PageRef>> {
        self.end_section()?;
        if self.section.is_some() && !self.levels.is_empty() {
            self.push_child(0, (PageRef::EMPTY, Vec::new()))?;
        }
        let mut height = 0;
        loop {
            let mut waiting = self.levels.iter().flat_map(|(children, _)| children);
            if let (root, None) = (waiting.next(), waiting.next()) {
                return Ok(root.map(|(root, _)| *root));
            }
            self.end_branches(height)?;
            height += 1;
        }
    }

    fn end_leaves_before(&mut self, next: &[u8]) -> Result<()> {
        match self.rows.len().checked_sub(1) {
            Some(last) => self.write_leaves(Some(&separator(self.rows.key(last), next)), true),
            None => Ok(()),
        }
    }

    /// Writes the waiting rows: all of them, given the separator at their `end`, or else those that later ones cannot affect.
    fn write_leaves(&mut self, end: Option<&[u8]>, has_more: bool) -> Result<()> {
        let (mut start, all) = (0, self.rows.len());
        while start < all && (end.is_some() || self.rows.bytes_from(start) > LOOKAHEAD_BYTES) {
            let is_inside_table = has_more
                && end.is_some_and(|end| {
                    end.get(..TABLE_BYTES) == self.rows.key(start).get(..TABLE_BYTES)
                });
            let count = if is_inside_table {
                self.fill_leaf_evenly(start)
            } else {
                self.fill_leaf(start..all)
            };
            start += count;
            let separator = match end {
                Some(end) if start == all => end.to_vec(),
                _ => separator(self.rows.key(start - 1), self.rows.key(start)),
            };
            self.push_page(0, separator)?;
        }
        self.rows.remove_first(start);
        self.checksums.drain(..start);
        Ok(())
    }

    /// Measures the waiting rows from `start` on, if they are few and plain.
    fn tail(&self, mut start: usize) -> Option<Tail> {
        if self.rows.bytes_from(start) > TAIL_BYTES_MAX || self.checksums.last()?.is_none() {
            return None;
        }
        let mut tail = Tail::default();
        while start < self.rows.len() {
            let (count, bytes) = self.measure_plain(start..self.rows.len());
            start += count;
            tail.leaves += 1;
            tail.bytes += bytes;
            tail.room += bytes.next_multiple_of(BLOCK_BYTES);
        }
        Some(tail)
    }

    /// Like `fill_leaf` for all rows from `start` on, but leaves the later leaves their share.
    fn fill_leaf_evenly(&mut self, start: usize) -> usize {
        let all = self.rows.len();
        if let Some(tail) = self.tail(start) {
            // Leaves that are nearly full might not hold the rows in another arrangement.
            let leaves = if tail.is_filled_below(90) {
                tail.leaves
            } else {
                1
            };
            let later = self.rows.bytes_from(start) / leaves * (leaves - 1);
            let end = (start + 1..all).find(|end| self.rows.bytes_from(*end) <= later);
            return self.fill_leaf(start..end.unwrap_or(all));
        }
        match self.fill_leaf(start..all) {
            count if (1..count / 2).contains(&(all - start - count)) => {
                self.fill_leaf(start..start.midpoint(all))
            }
            count => count,
        }
    }

    /// Returns the number of the first rows in `range` that a plain leaf takes, and its length.
    fn measure_plain(&self, range: Range<usize>) -> (usize, usize) {
        let (rows, start) = (&self.rows, range.start);
        let end = range.end.min(start + LEAF_ROWS_MAX);
        let bytes_before = |end| rows.bytes_from(start) - rows.bytes_from(end);
        // The rows that fit one block even without a shared prefix need no comparison of keys.
        let fitting = partition(start + 1..end, |row| {
            Leaf::bytes(row + 1 - start, bytes_before(row + 1), &[], &[]) <= BLOCK_BYTES
        });
        let (mut count, mut bytes) = (0, 0_usize);
        for row in fitting - 1..end {
            let room = bytes.next_multiple_of(BLOCK_BYTES);
            let after = Leaf::bytes(
                row + 1 - start,
                bytes_before(row + 1),
                rows.key(start),
                rows.key(row),
            );
            if count > 0 && after > room && (room - bytes <= room / 4 || after > LEAF_BYTES_MAX) {
                break;
            }
            (count, bytes) = (row + 1 - start, after);
        }
        (count, bytes)
    }

    /// Creates a leaf of the first rows in `range`, and returns their number.
    fn fill_leaf(&mut self, range: Range<usize>) -> usize {
        self.page.clear();
        let (rows, start) = (&self.rows, range.start);
        let (count, _) = self.measure_plain(range.clone());
        let packable = self.checksums[range]
            .iter()
            .take(BLOCK_BYTES / 2)
            .take_while(|checksum| checksum.is_none())
            .count();
        if packable > count {
            return PackedLeaf::write(rows, start..start + packable, &mut self.page);
        }
        let plain = (start..start + count).map(|row| {
            let (key, value) = (rows.key(row), rows.value(row));
            let checksum = self.checksums[row].unwrap_or_else(|| rows::checksum(key, value));
            (key, checksum, value)
        });
        Leaf::write(&plain.collect::<Vec<_>>(), &mut self.page);
        count
    }

    fn push_page(&mut self, height: usize, separator: Vec<u8>) -> Result<()> {
        let page = self.pages.write(&mut self.page)?;
        self.push_child(height, (page, separator))
    }

    fn push_child(&mut self, height: usize, child: Child) -> Result<()> {
        self.levels
            .resize_with(self.levels.len().max(height + 1), Default::default);
        let (children, bytes) = &mut self.levels[height];
        *bytes += child_bytes(&child);
        children.push(child);
        if *bytes > 2 * BLOCK_BYTES && children.len() > 2 * CHILDREN_MIN {
            self.write_branch(height)?;
        }
        Ok(())
    }

    fn end_branches(&mut self, height: usize) -> Result<()> {
        while self
            .levels
            .get(height)
            .is_some_and(|(children, _)| !children.is_empty())
        {
            self.write_branch(height)?;
        }
        Ok(())
    }

    /// Writes a parent for the first pages of one height.
    fn write_branch(&mut self, height: usize) -> Result<()> {
        let (children, bytes) = &mut self.levels[height];
        let mut used = Branch::HEADER_BYTES;
        let fits = |child: &&Child| {
            used += child_bytes(child);
            used <= BLOCK_BYTES
        };
        let mut count = children
            .iter()
            .take_while(fits)
            .count()
            .max(CHILDREN_MIN)
            .min(children.len());
        if (1..count / 2).contains(&(children.len() - count)) {
            count = children.len() / 2;
        }
        Branch::write(&children[..count], &mut self.page);
        *bytes -= children[..count].iter().map(child_bytes).sum::<usize>();
        let separator = children
            .drain(..count)
            .next_back()
            .map(|(_, separator)| separator);
        self.push_page(height + 1, separator.unwrap_or_default())
    }
}

/// Returns the first table of a key's *section*: all system tables, all node-local ones, or any other single table.
#[inline]
pub(super) fn section(key: &[u8]) -> Option<TableId> {
    let (table, _) = split_row_key(key)?;
    Some(if table < TableId::FIRST {
        TableId::META
    } else {
        table.min(TableId::NODE_FIRST)
    })
}

const fn child_bytes((_, separator): &Child) -> usize {
    Branch::CHILD_BYTES + separator.len()
}

/// Returns a key from `last` up to before `next`. Between tables it lies right before the next one, so that appended rows go to the
/// last leaf of their own table.
fn separator(last: &[u8], next: &[u8]) -> Vec<u8> {
    let length = (common_prefix(last, next) + 1).max(TABLE_BYTES);
    if length < next.len() && (length == TABLE_BYTES || last.len() > SEPARATOR_BYTES) {
        next[..length].to_vec()
    } else {
        last.to_vec()
    }
}
