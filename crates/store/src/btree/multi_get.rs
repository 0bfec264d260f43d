//! Batched point lookups in the B+ tree. They descend for several keys in lockstep, so that CPU cache misses overlap
//! (group prefetching).

use std::ops::Range;

use bonsaidb_collections::IteratorExt;

use super::leaf::Leaf;
use super::page::{BRANCH, Branch, LEVELS_MAX, PageRef, offset_of};
use super::page_file::Page;
use super::pinned::Pinned;
use super::tree::{Tree, VALUE_LINES};
use crate::ids::TableId;
use crate::memory::{PREFETCH_KEYS, Reuse, prefetch_start};
use crate::rows::with_row_key;

/// A file uses a [row cache](super::row_cache) from so many times the size of the caches.
const ROW_CACHE_FILE_FACTOR: u64 = 4;

type Values = [Option<PinnedValue>; PREFETCH_KEYS];

/// A value within its page, or a copy of it.
pub(crate) struct PinnedValue(Page, Range<usize>);

impl PinnedValue {
    #[inline]
    fn find(page: Page, key: &[u8]) -> Option<Self> {
        let leaf = Leaf::new(&page);
        let (row, true) = leaf.search(key) else {
            return None;
        };
        let span = leaf.value_span(row)?;
        Some(Self(page, span))
    }

    #[inline]
    pub fn bytes(&self) -> &[u8] {
        &self.0[self.1.clone()]
    }
}

impl Tree {
    /// Looks up at most [`PREFETCH_KEYS`] keys on the fast path; `None` means unknown, not absent.
    pub fn find_many(&self, table: TableId, keys: &[&[u8]]) -> Values {
        let caches_bytes = self.file.memory.caches_bytes() as u64;
        if offset_of(self.commit.blocks) / ROW_CACHE_FILE_FACTOR < caches_bytes {
            return self.find_in_pages(table, keys, &mut [false; PREFETCH_KEYS]);
        }
        let mut values = [const { None }; PREFETCH_KEYS];
        self.rows.get(table, keys, |position, value| {
            values[position] = Some(PinnedValue(value.into(), 0..value.len()));
        });
        let missed = keys
            .iter()
            .zip(&values)
            .filter(|(_, value)| value.is_none());
        let missed = missed.map(|(key, _)| *key).collect_vec();
        let mut are_read = [false; PREFETCH_KEYS];
        let found = self.find_in_pages(table, &missed, &mut are_read);
        let read = (0..missed.len()).filter(|position| are_read[*position]);
        let read = read.filter_map(|at| Some((missed[at], found[at].as_ref()?.bytes())));
        self.rows
            .add(table, read, keys.len(), keys.len() - missed.len());
        let unknown = values.iter_mut().filter(|value| value.is_none());
        unknown.zip(found).for_each(|(value, found)| *value = found);
        values
    }

    /// Does each step for all keys before the next. `are_read` tells the keys whose leaves were not cached.
    fn find_in_pages(&self, table: TableId, keys: &[&[u8]], are_read: &mut [bool]) -> Values {
        let mut values = [const { None }; PREFETCH_KEYS];
        let root = self
            .commit
            .root
            .and_then(|at| Some((self.root(at).ok()?, at)));
        let Some((root, at)) = root.filter(|(root, _)| root.page[0] == BRANCH) else {
            return values;
        };
        let (parents, mut leaves) = (descend_pinned(root, table, keys), [at; PREFETCH_KEYS]);
        let leaves = &mut leaves[..keys.len()];
        for (leaf, (parent, index)) in leaves.iter_mut().zip(parents) {
            *leaf = parent.branch().child(index);
        }
        let mut pages = self.file.cached(leaves);
        for (page, (parent, index)) in pages.iter().zip(&parents) {
            if let Some(page) = page
                && self.may_pin(page)
                && parent.child(*index).is_none()
            {
                self.pin(parent, *index, Page::clone(page));
            }
        }
        for _ in 0..LEVELS_MAX {
            if !descend_unpinned(table, keys, &pages, leaves) {
                break;
            }
            pages = self.file.cached(leaves);
        }
        for (is_read, page) in are_read.iter_mut().zip(&pages) {
            *is_read = page.is_none();
        }
        for (((value, page), key), at) in values.iter_mut().zip(pages).zip(keys).zip(leaves) {
            let load = || (at.blocks == 1).then(|| self.file.page(*at, Reuse::Likely).ok())?;
            *value = page
                .or_else(load)
                .and_then(|page| with_row_key(table, key, |key| PinnedValue::find(page, key)));
        }
        values
            .iter()
            .flatten()
            .for_each(|value| prefetch_start::<VALUE_LINES>(value.bytes()));
        values
    }
}

/// Returns the last pinned branch on the path to each key, and the child that comes next.
#[inline]
fn descend_pinned<'t>(
    root: &'t Pinned,
    table: TableId,
    keys: &[&[u8]],
) -> [(&'t Pinned, usize); PREFETCH_KEYS] {
    let (mut parents, mut next) = ([(root, 0); PREFETCH_KEYS], [Some(root); PREFETCH_KEYS]);
    let next = &mut next[..keys.len()];
    while next.iter().any(Option::is_some) {
        for ((parent, branch), key) in parents.iter_mut().zip(&*next).zip(keys) {
            if let Some(branch) = branch {
                *parent = (branch, with_row_key(table, key, |key| branch.find(key)));
            }
        }
        for (branch, (parent, index)) in next.iter_mut().zip(parents) {
            *branch = branch.and_then(|_| parent.child(index));
        }
        next.iter().flatten().for_each(|branch| branch.prefetch());
    }
    parents
}

/// Descends one level from each branch page. Returns whether any page was a branch.
fn descend_unpinned(
    table: TableId,
    keys: &[&[u8]],
    pages: &[Option<Page>],
    spans: &mut [PageRef],
) -> bool {
    let branches = pages.iter().enumerate().filter_map(|(index, page)| {
        Some((
            index,
            Branch::new(page.as_ref().filter(|page| page[0] == BRANCH)?),
        ))
    });
    let mut children = [0; PREFETCH_KEYS];
    for (index, branch) in branches.clone() {
        children[index] = with_row_key(table, keys[index], |key| branch.find(key));
    }
    for (index, branch) in branches.clone() {
        spans[index] = branch.child(children[index]);
    }
    branches.count() > 0
}
