//! A batch update of the B+ tree, by copy on write: one pass merges sorted edits into the leaves that they touch.

use std::cell::Cell;
use std::iter::{self, Peekable};
use std::ops::Range;

use super::builder::{Builder, LEAF_BYTES_MAX, section};
use super::cursor::KeySpan;
use super::header::Commit;
use super::leaf::Leaf;
use super::packed::PackedLeaf;
use super::page::{BRANCH, Branch, Fences, LEAF, PACKED, PageRef, WIDE_LEAF, is_within, offset_of};
use super::page_file::Page;
use super::page_writer::PageWriter;
use super::{PackedTables, Tree};
use crate::error::{Error, Result};
use crate::ids::TableId;
use crate::memory::Reuse;
use crate::memtable::MemtableRow;
use crate::rows::{DuplicateKey, Row, is_less, split_row_key};

/// The number of edits that a batch takes however many blocks they replace.
const EDITS_MIN: usize = 8;

/// The new value of a row, or its removal.
pub(super) enum Edit<'a> {
    Memtable(MemtableRow),
    Write(Vec<u8>, Option<&'a [u8]>),
    /// An insert: the key must not exist.
    Insert(Row<'a>),
}

impl Edit<'_> {
    #[inline]
    pub fn key(&self) -> &[u8] {
        match self {
            Self::Memtable(row) => row.row_key(),
            Self::Write(key, _) => key,
            Self::Insert(row) => row.row_key,
        }
    }

    fn value(&self) -> Option<&[u8]> {
        match self {
            Self::Memtable(row) => row.value(),
            Self::Write(_, value) => *value,
            Self::Insert(row) => Some(row.value),
        }
    }
}

/// The changes of one commit.
pub(super) struct Batch<'b, 'a> {
    /// Ranges whose stored rows are removed, ascending.
    pub cleared: &'b [KeySpan],
    /// The edits, in key order.
    pub edits: &'b mut dyn Iterator<Item = Edit<'a>>,
    pub packed: &'b PackedTables,
    /// The first blocks of pages to move towards the start of the file, and of their parents, ascending.
    pub moved: &'b [u64],
    /// The number of replaced blocks after which no further edit is taken.
    pub replaced_max: u64,
    /// Up to this many unchanged leaves between changed ones are copied along. Otherwise the blocks that become free, and so the
    /// writes of the next commit, would be scattered.
    pub bridged_max: usize,
}

impl<'b, 'a> Batch<'b, 'a> {
    /// Returns a batch that applies all of these edits, and nothing else.
    pub fn new(edits: &'b mut dyn Iterator<Item = Edit<'a>>, packed: &'b PackedTables) -> Self {
        Self {
            cleared: &[],
            edits,
            packed,
            moved: &[],
            replaced_max: u64::MAX,
            bridged_max: 0,
        }
    }
}

/// The reason why nothing is committed.
pub(super) enum Abort {
    Duplicate(DuplicateKey),
    Failed(Error),
}

impl From<Error> for Abort {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// The result of [`update`].
pub(super) struct Updated {
    /// So far without a free list.
    pub commit: Commit,
    /// The blocks of the pages that it replaces.
    pub replaced: Vec<Range<u64>>,
    /// Whether there are more of those, below a damaged branch.
    pub has_orphans: bool,
}

/// Writes the pages of the next tree.
pub(super) fn update(
    tree: &Tree,
    batch: Batch<'_, '_>,
    pages: &mut PageWriter<'_>,
) -> Result<Updated, Abort> {
    let (all, replaced_blocks) = (batch.edits, &Cell::new(0));
    let mut taken = 0;
    let edits = &mut iter::from_fn(|| {
        taken += 1;
        (replaced_blocks.get() < batch.replaced_max || taken <= EDITS_MIN).then(|| all.next())?
    });
    let mut update = Update {
        tree,
        cleared: batch.cleared,
        moved: batch.moved,
        bridged_max: batch.bridged_max,
        has_orphans: false,
        edits: (edits as &mut dyn Iterator<Item = _>).peekable(),
        builder: Builder::new(pages, batch.packed),
        replaced: Vec::new(),
        replaced_blocks,
    };
    if let Some(root) = tree.commit.root {
        update.subtree(root, tree.height(root)?, (None, None), Siblings::default())?;
    }
    update.apply_while(|_| true)?;
    let commit = Commit {
        root: update.builder.finish()?,
        number: tree.commit.number.saturating_add(1),
        ..Commit::default()
    };
    Ok(Updated {
        commit,
        replaced: update.replaced,
        has_orphans: update.has_orphans,
    })
}

/// What the siblings of a page mean for it.
#[derive(Clone, Copy, Default)]
struct Siblings {
    ends_section: bool,
    /// Whether it is a leaf in a short gap between changed ones.
    is_bridged: bool,
}

struct Update<'u, 'a, 'f> {
    tree: &'u Tree,
    cleared: &'u [KeySpan],
    moved: &'u [u64],
    bridged_max: usize,
    /// Whether the blocks below a dropped branch are unknown.
    has_orphans: bool,
    edits: Peekable<&'u mut (dyn Iterator<Item = Edit<'a>> + 'u)>,
    builder: Builder<'u, 'f>,
    replaced: Vec<Range<u64>>,
    replaced_blocks: &'u Cell<u64>,
}

impl Update<'_, '_, '_> {
    fn subtree(
        &mut self,
        at: PageRef,
        height: usize,
        fences: Fences<'_>,
        siblings: Siblings,
    ) -> Result<(), Abort> {
        let (lower, upper) = fences;
        let is_in_page = |key: &[u8]| upper.is_none_or(|upper| !is_less(upper, key));
        if at.is_empty() {
            return self.apply_while(is_in_page);
        }
        let cleared = self
            .cleared
            .iter()
            .find(|span| lower.is_none_or(|lower| span.reaches_past(lower)));
        let cleared = cleared.filter(|span| upper.is_none_or(|upper| !span.starts_after(upper)));
        let is_touched =
            cleared.is_some() || self.edits.peek().is_some_and(|edit| is_in_page(edit.key()));
        let is_appended_to = siblings.ends_section
            && offset_of(at.blocks) <= LEAF_BYTES_MAX as u64
            && self
                .edits
                .peek()
                .is_some_and(|edit| section(edit.key()) == upper.and_then(section));
        let is_merged =
            is_appended_to || at.blocks == 1 && self.builder.is_underfull(height, lower);
        let is_bridged = siblings.is_bridged && at.blocks == 1;
        let is_moved = is_bridged || self.moved.binary_search(&at.block).is_ok();
        let bounds = [lower, upper].map(Option::unwrap_or_default);
        match (is_touched || is_merged || is_moved).then(|| self.read(at, height, fences)) {
            Some(Ok(page)) if height > 0 => {
                self.replace(at);
                self.branch(Branch::new(&page), height, fences)
            }
            Some(Ok(page)) if !is_touched && !is_merged => {
                if is_bridged || self.builder.has_room_before(at) {
                    self.replace(at);
                    return Ok(self.builder.push_copy(&page, bounds)?);
                }
                Ok(self.builder.push_subtree(at, 0, bounds)?)
            }
            Some(Ok(page)) => {
                self.leaf(at, &page)?;
                self.apply_while(is_in_page)
            }
            // A damaged page can be replaced as a whole.
            Some(Err(Error::Corrupted { .. }))
                if cleared.is_some_and(|span| span.covers(fences)) =>
            {
                self.has_orphans |= height > 0;
                self.replace(at);
                self.apply_while(is_in_page)
            }
            // So can the single row of a long leaf, whose key is its upper fence.
            Some(Err(Error::Corrupted { .. }))
                if height == 0
                    && cleared.is_none()
                    && upper.is_some()
                    && offset_of(at.blocks - 1) > LEAF_BYTES_MAX as u64 =>
            {
                if self.merge_row(bounds[1], &[])? {
                    return Ok(self.builder.push_single(at, bounds[1])?);
                }
                self.replace(at);
                self.apply_while(is_in_page)
            }
            Some(Err(error)) if is_touched => Err(error.into()),
            _ => Ok(self.builder.push_subtree(at, height, bounds)?),
        }
    }

    fn branch(
        &mut self,
        branch: Branch<'_>,
        height: usize,
        fences: Fences<'_>,
    ) -> Result<(), Abort> {
        // The last child in which an edit would end a short gap.
        let mut reach = None;
        for index in 0..=branch.separators {
            let mut has_edit_up_to = |index: usize| {
                let (_, upper) = branch.fences(index.min(branch.separators), fences);
                let edit = self.edits.peek();
                edit.is_some_and(|edit| upper.is_none_or(|upper| !is_less(upper, edit.key())))
            };
            let siblings = Siblings {
                ends_section: index < branch.separators && branch.child(index + 1).is_empty(),
                is_bridged: reach.is_some_and(|reach| index < reach && has_edit_up_to(reach)),
            };
            if height == 1 && has_edit_up_to(index) {
                reach = Some(index + self.bridged_max + 1);
            }
            self.subtree(
                branch.child(index),
                height - 1,
                branch.fences(index, fences),
                siblings,
            )?;
        }
        Ok(())
    }

    fn read(&self, at: PageRef, height: usize, fences: Fences<'_>) -> Result<Page> {
        let page = self.tree.file.page(at, Reuse::Never)?;
        let leaf = Leaf::new(&page);
        match (page[0], height) {
            (BRANCH, 1..) | (PACKED, 0) => Ok(page),
            // A damaged key must not end up among the rows of another leaf.
            (LEAF | WIDE_LEAF, 0)
                if [0, leaf.len.saturating_sub(1)]
                    .iter()
                    .all(|row| is_within(&leaf.key(*row), fences)) =>
            {
                Ok(page)
            }
            _ => Err(self.tree.file.damaged(at)),
        }
    }

    fn leaf(&mut self, at: PageRef, page: &[u8]) -> Result<(), Abort> {
        if page[0] == PACKED {
            let leaf = PackedLeaf::new(page);
            for group in 0..leaf.groups() {
                let mut result = Ok(());
                let visited = leaf.visit(group, |key, value| {
                    match self.merge_row(key, value) {
                        Ok(true) => {
                            if let Err(error) = self.builder.push_row(key, value, None) {
                                result = Err(error.into());
                            }
                        }
                        Ok(false) => {}
                        Err(abort) => result = Err(abort),
                    }
                    result.is_ok()
                });
                result?;
                visited.ok_or_else(|| self.tree.file.damaged(at))?;
            }
        }
        let leaf = Leaf::new(page);
        let key = &mut leaf.prefix.to_vec();
        for row in 0..leaf.len {
            key.truncate(leaf.prefix.len());
            key.extend_from_slice(leaf.suffix(row));
            let (checksum, value) = leaf.checksum_and_value(row);
            if self.merge_row(key, value)? {
                if leaf.len == 1 && value.len() > LEAF_BYTES_MAX {
                    return Ok(self.builder.push_single(at, key)?);
                }
                self.builder.push_row(key, value, Some(checksum))?;
            }
        }
        self.replace(at);
        Ok(())
    }

    /// Applies the edits before a stored row, and returns whether that row survives.
    #[inline(always)]
    #[allow(clippy::inline_always)] // Most rows of a leaf need only this test.
    fn merge_row(&mut self, key: &[u8], value: &[u8]) -> Result<bool, Abort> {
        if self.cleared.is_empty()
            && self
                .edits
                .peek()
                .is_none_or(|edit| is_less(key, edit.key()))
        {
            return Ok(true);
        }
        self.merge_edits(key, value)
    }

    #[inline(never)]
    fn merge_edits(&mut self, key: &[u8], value: &[u8]) -> Result<bool, Abort> {
        while let [span, later @ ..] = self.cleared
            && !span.ends_after(key)
        {
            self.cleared = later;
        }
        let mut survives = self
            .cleared
            .first()
            .is_none_or(|span| span.starts_after(key));
        if self
            .edits
            .peek()
            .is_some_and(|edit| !is_less(key, edit.key()))
        {
            self.apply_while(|edited| is_less(edited, key))?;
            match self.edits.peek().filter(|edit| edit.key() == key) {
                Some(Edit::Insert(row)) if survives => {
                    let (table, key) = split_row_key(key).unwrap_or((TableId::META, &[]));
                    return Err(Abort::Duplicate(DuplicateKey {
                        table,
                        key: key.to_vec(),
                        first: value.to_vec(),
                        second: row.value.to_vec(),
                    }));
                }
                edit => survives &= edit.is_none(),
            }
        }
        Ok(survives)
    }

    fn apply_while(&mut self, is_due: impl Fn(&[u8]) -> bool) -> Result<(), Abort> {
        while let Some(edit) = self.edits.next_if(|edit| is_due(edit.key())) {
            if self
                .edits
                .peek()
                .is_some_and(|next| !is_less(edit.key(), next.key()))
            {
                let error = self.tree.file.info.corrupted("rows are out of order");
                return Err(error.into());
            }
            if let Some(value) = edit.value() {
                self.builder.push_row(edit.key(), value, None)?;
            }
        }
        Ok(())
    }

    fn replace(&mut self, page: PageRef) {
        self.replaced_blocks.update(|blocks| blocks + page.blocks);
        match self.replaced.last_mut() {
            Some(last) if last.end == page.block => last.end += page.blocks,
            _ => self.replaced.push(page.extent()),
        }
    }
}
