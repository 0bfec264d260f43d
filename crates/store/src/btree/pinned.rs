//! The upper B+ tree levels, pinned in memory in a search-optimized form, so that lookups traverse them without the
//! page cache and its locks.

use std::sync::OnceLock;

use super::page::{BLOCK_BYTES, BRANCH, Branch, partition};
use super::page_file::Page;
use crate::memory::prefetch_start;
use crate::rows::{common_prefix, is_less};

/// A page that its tree holds: a branch, or the root.
pub(super) struct Pinned {
    pub page: Page,
    /// The common prefix of all separators.
    prefix: Box<[u8]>,
    /// The first bytes of each separator after the common prefix. They take few cache lines, and decide most
    /// comparisons.
    heads: Box<[u32]>,
    /// The first and the last of them.
    ends: [u32; 2],
    /// Allocated when the first child is pinned: most branches are right above the leaves.
    children: OnceLock<Box<[OnceLock<Box<Pinned>>]>>,
}

fn head(bytes: &[u8]) -> u32 {
    let padded = || std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0));
    u32::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(padded))
}

/// Returns where a head lies between two others, on a scale from 0 to `scale`.
#[inline]
fn interpolate(head: u32, [lower, upper]: [u32; 2], scale: usize) -> usize {
    let scaled = u64::from(head.min(upper).saturating_sub(lower)) * scale as u64;
    usize::try_from(scaled / u64::from(upper.saturating_sub(lower).max(1))).unwrap_or(0)
}

impl Pinned {
    pub fn new(page: Page) -> Self {
        let branch = Branch::new(&page);
        let separators = (0..if page[0] == BRANCH {
            branch.separators
        } else {
            0
        })
            .map(|index| branch.separator(index));
        let prefix = separators
            .clone()
            .reduce(|prefix, next| &prefix[..common_prefix(prefix, next)])
            .unwrap_or_default();
        let heads: Box<[u32]> = separators
            .map(|separator| head(&separator[prefix.len()..]))
            .collect();
        Self {
            prefix: prefix.into(),
            ends: [heads.first(), heads.last()].map(|head| head.copied().unwrap_or(0)),
            heads,
            children: OnceLock::new(),
            page,
        }
    }

    /// Like [`Branch::find`].
    #[inline]
    pub fn find(&self, key: &[u8]) -> usize {
        if common_prefix(key, &self.prefix) < self.prefix.len() {
            return if *key < *self.prefix {
                0
            } else {
                self.heads.len()
            };
        }
        let wanted = head(&key[self.prefix.len()..]);
        if self.children.get().is_none() {
            // Such branches are numerous, and seldom in the CPU cache. Prefetch the likely child during the search.
            std::hint::black_box(self.branch().child(interpolate(
                wanted,
                self.ends,
                self.heads.len(),
            )));
        }
        // Counting loads all cache lines at once, where a binary search would miss serially.
        let first = self
            .heads
            .iter()
            .map(|head| u32::from(*head < wanted))
            .sum::<u32>() as usize;
        if self.heads.get(first) != Some(&wanted) {
            return first;
        }
        let same = first..self.heads.partition_point(|head| *head <= wanted);
        partition(same, |index| is_less(self.branch().separator(index), key))
    }

    /// Guesses where the row of a key ends in a child of one block, as if the keys were evenly spread (interpolation).
    #[inline]
    pub fn guess_offset(&self, index: usize, key: &[u8]) -> usize {
        let (Some(&[lower, upper]), Some(rest)) = (
            self.heads.get(index.wrapping_sub(1)..=index),
            key.get(self.prefix.len()..),
        ) else {
            return 0;
        };
        interpolate(head(rest), [lower, upper], BLOCK_BYTES)
    }

    /// Starts to load what [`find`](Self::find) reads first.
    #[inline]
    pub fn prefetch(&self) {
        prefetch_start::<1>(&self.prefix);
        let lines = self.heads.iter().step_by(64 / size_of::<u32>());
        std::hint::black_box(lines.fold(0, |any, head| any | head));
    }

    /// Returns a view of the branch without reading its page, which could miss the CPU cache.
    #[inline]
    pub fn branch(&self) -> Branch<'_> {
        Branch {
            page: &self.page,
            separators: self.heads.len(),
        }
    }

    #[inline]
    pub fn child(&self, index: usize) -> Option<&Self> {
        Some(self.children.get()?[index].get()?)
    }

    pub fn pin_child(&self, index: usize, page: Page) -> &Self {
        let children = self
            .children
            .get_or_init(|| (0..=self.heads.len()).map(|_| OnceLock::new()).collect());
        children[index].get_or_init(|| Box::new(Self::new(page)))
    }
}
