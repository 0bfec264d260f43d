//! A read-only snapshot of the B+ tree at one commit. Its pages are not reused while it is held.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use super::cursor::KeySpan;
use super::header::Commit;
use super::leaf::Leaf;
use super::packed::PackedLeaf;
use super::page::{
    BRANCH, Branch, Fences, LEAF, LEVELS_MAX, PACKED, PageRef, WIDE_LEAF, offset_of,
};
use super::page_file::{Page, PageFile};
use super::pinned::Pinned;
use super::row_cache::RowCache;
use crate::error::{Error, Result};
use crate::memory::{Reservation, Reuse, Usage, prefetch_start};
use crate::rows::KeyRange;

/// The divisor of the memory budget that limits the pinned branches of all trees.
const PINNED_SHARE: usize = 5;

/// The number of a value's cache lines to prefetch. The hardware prefetcher loads the rest.
pub(super) const VALUE_LINES: usize = 6;

/// A visitor of a page, its fences, and whether it has returned true for a page below.
type PageVisitor<'v> = dyn FnMut(PageRef, Fences<'_>, bool) -> bool + 'v;

pub(super) enum Child<'t> {
    Pinned(&'t Pinned),
    Page(PageRef, Page),
}

pub(crate) struct Tree {
    pub(super) file: Arc<PageFile>,
    pub(super) commit: Commit,
    root: OnceLock<Pinned>,
    pinned_bytes: AtomicUsize,
    reservation: Reservation,
    pub(super) rows: RowCache,
}

impl Tree {
    pub(super) fn new(file: &Arc<PageFile>, commit: Commit) -> Self {
        Self {
            file: Arc::clone(file),
            commit,
            root: OnceLock::new(),
            pinned_bytes: AtomicUsize::new(0),
            reservation: file.memory.reserve(Usage::Branches),
            rows: RowCache::new(&file.memory),
        }
    }

    pub(super) fn root(&self, at: PageRef) -> Result<&Pinned> {
        if let Some(root) = self.root.get() {
            return Ok(root);
        }
        let root = self.file.page(at, Reuse::Never)?;
        Ok(self.root.get_or_init(|| Pinned::new(root)))
    }

    /// Returns the first page on the path to a key that is not pinned, or the root if that is a leaf.
    #[inline]
    fn descend(&self, root: PageRef, key: &[u8], reuse: Reuse) -> Result<(PageRef, Page)> {
        let mut pinned = self.root(root)?;
        if pinned.page[0] != BRANCH {
            return Ok((root, Arc::clone(&pinned.page)));
        }
        for _ in 0..LEVELS_MAX {
            match self.child(pinned, pinned.find(key), key, reuse)? {
                Child::Pinned(child) => pinned = child,
                Child::Page(at, page) => return Ok((at, page)),
            }
        }
        Err(self.file.damaged(root))
    }

    /// Returns a child of a pinned branch. If that is a branch, it is pinned while the budget allows. `key` is read
    /// next.
    #[inline]
    pub(super) fn child<'t>(
        &self,
        parent: &'t Pinned,
        index: usize,
        key: &[u8],
        reuse: Reuse,
    ) -> Result<Child<'t>> {
        if let Some(child) = parent.child(index) {
            return Ok(Child::Pinned(child));
        }
        let at = parent.branch().child(index);
        let page = self
            .file
            .page_near(at, parent.guess_offset(index, key), reuse)?;
        if !self.may_pin(&page) {
            return Ok(Child::Page(at, page));
        }
        Ok(Child::Pinned(self.pin(parent, index, page)))
    }

    #[inline]
    pub(super) fn may_pin(&self, page: &Page) -> bool {
        let memory = &self.file.memory;
        page[0] == BRANCH && memory.reserved_bytes(Usage::Branches) < memory.bytes() / PINNED_SHARE
    }

    pub(super) fn pin<'t>(&self, parent: &'t Pinned, index: usize, page: Page) -> &'t Pinned {
        self.reservation
            .resize(self.pinned_bytes.fetch_add(page.len(), Ordering::Relaxed) + page.len());
        parent.pin_child(index, page)
    }

    /// Calls `visitor` with the value of the row with this key, if there is one.
    pub fn find(&self, key: &[u8], reuse: Reuse, visitor: &mut dyn FnMut(&[u8])) -> Result<()> {
        let Some(root) = self.commit.root else {
            return Ok(());
        };
        let (mut at, mut page) = self.descend(root, key, reuse)?;
        for _ in 0..LEVELS_MAX {
            match page[0] {
                BRANCH => {
                    let branch = Branch::new(&page);
                    at = branch.child(branch.find(key));
                    page = self.file.page(at, reuse)?;
                }
                LEAF | WIDE_LEAF => {
                    let leaf = Leaf::new(&page);
                    if let (row, true) = leaf.search(key) {
                        let value = leaf.value(row);
                        prefetch_start::<VALUE_LINES>(value);
                        visitor(value);
                    }
                    return Ok(());
                }
                PACKED => {
                    let visited = PackedLeaf::new(&page).find(key, visitor);
                    return visited.ok_or_else(|| self.file.damaged(at));
                }
                _ => break,
            }
        }
        Err(self.file.damaged(at))
    }

    /// Returns a copy of a value, unless it is missing.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut found = None;
        self.find(key, Reuse::Likely, &mut |value| {
            found = Some(value.to_vec());
        })?;
        Ok(found)
    }

    /// Returns the number of levels above the leaves.
    pub(super) fn height(&self, root: PageRef) -> Result<usize> {
        let mut page = Arc::clone(&self.root(root)?.page);
        for height in 0..LEVELS_MAX {
            if page[0] != BRANCH {
                return Ok(height);
            }
            page = self.file.page(Branch::new(&page).child(0), Reuse::Likely)?;
        }
        Err(self.file.damaged(root))
    }

    /// Returns the length of all leaves that may have rows of a range. It reads only branches.
    pub fn leaf_bytes(&self, range: KeyRange<'_>) -> Result<u64> {
        let mut blocks = 0;
        self.walk(range, &mut |extent, height| {
            if height == 0 {
                blocks += extent.end - extent.start;
            }
            true
        })?;
        Ok(offset_of(blocks))
    }

    /// Visits each page after those below it, as far as the branches are intact. It reads no leaf but the first.
    pub(super) fn visit_bottom_up(&self, visitor: &mut PageVisitor<'_>) -> Result<()> {
        let Some(root) = self.commit.root else {
            return Ok(());
        };
        let mut pages_left = self.commit.blocks;
        self.visit_subtree(
            (root, self.height(root)?),
            (None, None),
            &mut pages_left,
            visitor,
        )
        .map(drop)
    }

    fn visit_subtree(
        &self,
        (at, height): (PageRef, usize),
        fences: Fences<'_>,
        pages_left: &mut u64,
        visitor: &mut PageVisitor<'_>,
    ) -> Result<bool> {
        if at.is_empty() {
            return Ok(false);
        }
        // Branches of a crafted file may share their children.
        *pages_left = pages_left
            .checked_sub(1)
            .ok_or_else(|| self.file.damaged(at))?;
        let mut is_found_below = false;
        match (height > 0).then(|| self.file.page(at, Reuse::Never)) {
            None | Some(Err(Error::Corrupted { .. })) => {}
            Some(page) => {
                let page = page?;
                let branch = Branch::new(&page);
                for index in 0..=branch.separators {
                    is_found_below |= self.visit_subtree(
                        (branch.child(index), height - 1),
                        branch.fences(index, fences),
                        pages_left,
                        visitor,
                    )?;
                }
            }
        }
        Ok(visitor(at, fences, is_found_below))
    }

    /// Calls `each` with the blocks and the height of all pages over a range, and reads only the branches. `each` returns
    /// false for an invalid page.
    pub(super) fn walk(
        &self,
        range: KeyRange<'_>,
        each: &mut dyn FnMut(Range<u64>, usize) -> bool,
    ) -> Result<()> {
        let Some(root) = self.commit.root else {
            return Ok(());
        };
        let span = KeySpan::new(range);
        let mut pending = vec![(root, self.height(root)?)];
        while let Some((at, height)) = pending.pop() {
            if at.is_empty() {
                continue;
            }
            if !each(at.extent(), height) {
                return Err(self.file.damaged(at));
            }
            if height > 0 {
                let page = self.file.page(at, Reuse::Never)?;
                let branch = Branch::new(&page);
                pending.extend(
                    span.children(branch)
                        .map(|index| (branch.child(index), height - 1)),
                );
            }
        }
        Ok(())
    }
}
