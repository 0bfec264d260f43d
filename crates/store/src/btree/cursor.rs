//! A B+ tree cursor over a key range, in either direction. It reads no page outside the range, and can skip a damaged
//! one.

use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

use super::Tree;
use super::leaf::Leaf;
use super::packed::{GROUP_ROWS, PackedLeaf};
use super::page::{
    BLOCK_BYTES, BRANCH, Branch, Fences, LEAF, LEVELS_MAX, PACKED, PageRef, WIDE_LEAF, partition,
};
use super::page_file::Page;
use super::pinned::Pinned;
use super::row_buffer::RowBuffer;
use super::tree::Child;
use crate::error::Result;
use crate::memory::{Reuse, prefetch_start};
use crate::rows::{Direction, KeyRange, is_less};

/// After this many pages, a cursor counts as a scan for the cache.
const SCAN_PAGES: usize = 32;

pub(crate) struct Cursor<'t> {
    tree: &'t Tree,
    span: KeySpan,
    direction: Direction,
    /// The root page, until the first `advance` takes it.
    root: Option<PageRef>,
    /// The open pages, from the root down.
    path: Vec<Level<'t>>,
    /// The current group of a packed leaf.
    group: RowBuffer,
    /// The current key of a plain leaf.
    key: Vec<u8>,
    pages_read: usize,
    /// Whether its pages stay out of the cache.
    pub bypasses_cache: bool,
}

struct Level<'t> {
    node: Node<'t>,
    /// The remaining children, groups or rows.
    rest: Range<usize>,
    current: usize,
}

enum Node<'t> {
    Pinned(&'t Pinned),
    Branch(Page),
    Leaf(Page),
    Packed(Page, PageRef),
    Group,
}

/// A half-open range of keys.
pub(super) struct KeySpan {
    /// The start, then the end.
    bytes: Vec<u8>,
    start_bytes: usize,
    has_end: bool,
}

impl KeySpan {
    pub fn new((start, end): KeyRange<'_>) -> Self {
        let mut bytes = Vec::with_capacity(96);
        if let Bound::Included(key) | Bound::Excluded(key) = start {
            bytes.extend_from_slice(key);
        }
        // Appending a zero byte gives the successor of a key.
        bytes.extend(matches!(start, Bound::Excluded(_)).then_some(0));
        let start_bytes = bytes.len();
        if let Bound::Included(key) | Bound::Excluded(key) = end {
            bytes.extend_from_slice(key);
        }
        bytes.extend(matches!(end, Bound::Included(_)).then_some(0));
        Self {
            bytes,
            start_bytes,
            has_end: end != Bound::Unbounded,
        }
    }

    fn start(&self) -> &[u8] {
        &self.bytes[..self.start_bytes]
    }

    fn end(&self) -> Option<&[u8]> {
        self.has_end.then(|| &self.bytes[self.start_bytes..])
    }

    pub fn starts_after(&self, key: &[u8]) -> bool {
        is_less(key, self.start())
    }

    pub fn ends_after(&self, key: &[u8]) -> bool {
        self.end().is_none_or(|end| is_less(key, end))
    }

    /// Returns whether it has all keys of a page.
    pub fn covers(&self, (lower, upper): Fences<'_>) -> bool {
        lower.is_some_and(|lower| !self.starts_after(&[lower, &[0]].concat()))
            && upper.map_or(!self.has_end, |upper| self.ends_after(upper))
    }

    /// Returns whether it reaches a key that is greater than `fence`.
    pub fn reaches_past(&self, fence: &[u8]) -> bool {
        self.end()
            .is_none_or(|end| is_less(fence, end.strip_suffix(&[0]).unwrap_or(end)))
    }

    pub fn children(&self, branch: Branch<'_>) -> Range<usize> {
        self.children_from(branch.find(self.start()), branch)
    }

    #[inline]
    fn children_from(&self, first: usize, branch: Branch<'_>) -> Range<usize> {
        first..1 + end_of(first..branch.separators, |index| {
            self.reaches_past(branch.separator(index))
        })
    }

    /// Decodes the rows of a group that lie in this range into `rows`.
    fn decode(&self, leaf: PackedLeaf<'_>, group: usize, rows: &mut RowBuffer) -> Option<()> {
        rows.clear();
        leaf.visit(group, |key, value| {
            if rows.len() == 0 && self.starts_after(key) {
                return true;
            }
            let is_within = self.ends_after(key);
            if is_within {
                rows.push(key, value);
            }
            is_within
        })
    }
}

/// Like [`partition`], and tries both ends first: most ranges end at once, or not on this page.
fn end_of(range: Range<usize>, is_inside: impl Fn(usize) -> bool) -> usize {
    if range.is_empty() || !is_inside(range.start) {
        range.start
    } else if is_inside(range.end - 1) {
        range.end
    } else {
        partition(range, is_inside)
    }
}

impl<'t> Cursor<'t> {
    /// Returns a cursor before the first row.
    pub fn new(tree: &'t Tree, range: KeyRange<'_>, direction: Direction) -> Self {
        Self {
            tree,
            span: KeySpan::new(range),
            direction,
            root: tree.commit.root,
            path: Vec::with_capacity(6),
            group: RowBuffer::default(),
            key: Vec::new(),
            pages_read: 0,
            bypasses_cache: false,
        }
    }

    /// Moves to the next row, and returns whether there is one. After an error, it continues after the page that
    /// failed.
    #[inline]
    pub fn advance(&mut self) -> Result<bool> {
        if let Some(root) = self.root.take() {
            match self.tree.root(root)? {
                pinned if pinned.page[0] == BRANCH => self.enter_pinned(pinned),
                leaf => self.enter(root, Arc::clone(&leaf.page))?,
            }
        }
        while let (depth, Some(level)) = (self.path.len(), self.path.last_mut()) {
            let Some(next) = self.direction.next(&mut level.rest) else {
                self.path.pop();
                continue;
            };
            level.current = next;
            match &level.node {
                Node::Group => return Ok(true),
                Node::Leaf(page) => {
                    let leaf = Leaf::new(page);
                    self.key.truncate(leaf.prefix.len());
                    self.key.extend_from_slice(leaf.suffix(next));
                    return Ok(true);
                }
                // Only the path to the first leaf is pinned.
                Node::Pinned(parent)
                    if self.pages_read < depth.min(LEVELS_MAX) && !self.bypasses_cache =>
                {
                    self.pages_read += 1;
                    match self
                        .tree
                        .child(parent, next, self.span.start(), Reuse::Likely)?
                    {
                        Child::Pinned(child) => self.enter_pinned(child),
                        Child::Page(at, page) => self.enter(at, page)?,
                    }
                }
                Node::Branch(page) | Node::Pinned(Pinned { page, .. }) => {
                    let at = Branch::new(page).child(next);
                    self.pages_read += 1;
                    let reuse = if self.bypasses_cache {
                        Reuse::Never
                    } else if self.pages_read > SCAN_PAGES {
                        Reuse::Unlikely
                    } else {
                        Reuse::Likely
                    };
                    self.enter(at, self.tree.file.page(at, reuse)?)?;
                }
                Node::Packed(page, at) => {
                    let decoded = self
                        .span
                        .decode(PackedLeaf::new(page), next, &mut self.group);
                    decoded.ok_or_else(|| self.tree.file.damaged(*at))?;
                    self.push(Node::Group, 0..self.group.len());
                }
            }
        }
        Ok(false)
    }

    fn enter(&mut self, at: PageRef, page: Page) -> Result<()> {
        let span = &self.span;
        let (rest, node) = match page[0] {
            BRANCH if self.path.len() < LEVELS_MAX => {
                (span.children(Branch::new(&page)), Node::Branch(page))
            }
            LEAF | WIDE_LEAF => {
                if self.pages_read > self.path.len() {
                    prefetch_start::<{ BLOCK_BYTES / 64 }>(&page);
                }
                let leaf = Leaf::new(&page);
                self.key.reserve(32);
                leaf.prefix.clone_into(&mut self.key);
                (
                    leaf.search(span.start()).0
                        ..span.end().map_or(leaf.len, |end| leaf.search(end).0),
                    Node::Leaf(page),
                )
            }
            PACKED => {
                self.group.bytes.reserve(1_000);
                self.group.spans.reserve(GROUP_ROWS);
                let leaf = PackedLeaf::new(&page);
                let first = leaf.find_group(span.start());
                let end = end_of(first + 1..leaf.groups(), |group| {
                    span.end()
                        .is_none_or(|end| leaf.starts_at_or_before(group, end))
                });
                (first..end, Node::Packed(page, at))
            }
            _ => return Err(self.tree.file.damaged(at)),
        };
        self.push(node, rest);
        Ok(())
    }

    fn enter_pinned(&mut self, pinned: &'t Pinned) {
        let rest = self
            .span
            .children_from(pinned.find(self.span.start()), pinned.branch());
        self.push(Node::Pinned(pinned), rest);
    }

    #[inline]
    fn push(&mut self, node: Node<'t>, rest: Range<usize>) {
        self.path.push(Level {
            node,
            rest,
            current: 0,
        });
    }

    /// Returns the key of the current row.
    #[inline]
    pub fn key(&self) -> &[u8] {
        match self.path.last() {
            Some(Level {
                node: Node::Group,
                current,
                ..
            }) => self.group.key(*current),
            _ => &self.key,
        }
    }

    /// Advances through the rest of the current leaf, and calls `visitor` with each key and value until it breaks. This saves long
    /// scans the dispatch for each row.
    #[inline]
    pub fn visit_leaf(
        &mut self,
        mut visitor: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        if let Some(Level {
            node: Node::Leaf(page),
            rest,
            current,
            ..
        }) = self.path.last_mut()
        {
            let leaf = Leaf::new(page);
            while let Some(next) = self.direction.next(rest) {
                *current = next;
                self.key.truncate(leaf.prefix.len());
                self.key.extend_from_slice(leaf.suffix(next));
                visitor(&self.key, leaf.value(next))?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Skips the rest of the current leaf or group, and returns the number of those rows.
    pub fn skip_leaf(&mut self) -> usize {
        match self.path.last_mut() {
            Some(Level {
                node: Node::Leaf(_) | Node::Group,
                rest,
                ..
            }) => std::mem::take(rest).len(),
            _ => 0,
        }
    }

    /// Returns the value of the current row.
    #[inline]
    pub fn value(&self) -> &[u8] {
        match self.path.last().map(|level| (&level.node, level.current)) {
            Some((Node::Leaf(page), row)) => Leaf::new(page).value(row),
            Some((Node::Group, row)) => self.group.value(row),
            _ => &[],
        }
    }

    /// Returns the bounds of the page that has failed: its keys are after the first, up to and including the second.
    pub fn fences(&self) -> Fences<'_> {
        self.path
            .iter()
            .fold((None, None), |fences, level| match &level.node {
                Node::Branch(page) | Node::Pinned(Pinned { page, .. }) => {
                    Branch::new(page).fences(level.current, fences)
                }
                _ => fences,
            })
    }
}
