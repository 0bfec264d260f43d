//! The free-space allocator of a B+ tree file, and the on-disk free list that each commit writes.
//!
//! The page also has a copy of its commit, so that salvage does not need the header. It lists its own blocks as free.

use std::collections::BTreeMap;
use std::ops::Range;

use bonsaidb_collections::IteratorExt;

use super::Tree;
use super::header::{Commit, SLOT_BYTES};
use super::page::{FREE_LIST, checksum, offset_of, push_number, used_bytes};
use crate::error::{Error, Result};
use crate::memory::Reuse;
use crate::rows::ALL_KEYS;
use crate::varint;

/// The free extents, as a map from first block to end. They are never adjacent, and the last is unbounded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FreeList(BTreeMap<u64, u64>);

impl FreeList {
    /// Returns the free blocks of a commit. If its page is missing or damaged, it is rebuilt from the branch pages.
    pub fn of(tree: &Tree) -> Result<Self> {
        let mut free = match Self::stored(tree) {
            Ok(Some(free)) => free,
            Ok(None) | Err(Error::Corrupted { .. }) => match Self::computed(tree) {
                Err(Error::Corrupted { .. }) => return Self::after_end(tree),
                computed => computed?,
            },
            Err(error) => return Err(error),
        };
        match tree.commit.free_list {
            Some(list_page) if !free.remove(list_page.extent()) => {
                Err(tree.file.damaged(list_page))
            }
            _ => Ok(free),
        }
    }

    /// Treats all blocks of the file as used: any may be below a damaged branch.
    fn after_end(tree: &Tree) -> Result<Self> {
        let length = tree.file.backing()?.length();
        let length = length.map_err(|source| tree.file.info.io("read", source))?;
        Ok(Self([(length.div_ceil(offset_of(1)), u64::MAX)].into()))
    }

    pub fn stored(tree: &Tree) -> Result<Option<Self>> {
        let Some(at) = tree.commit.free_list else {
            return Ok(None);
        };
        let free = Self::decode(&tree.file.page(at, Reuse::Never)?);
        free.map(Some).ok_or_else(|| tree.file.damaged(at))
    }

    pub fn computed(tree: &Tree) -> Result<Self> {
        let mut free = Self([(1, u64::MAX)].into());
        tree.walk(ALL_KEYS, &mut |extent, _| free.remove(extent))?;
        Ok(free)
    }

    /// Returns the first block after all that are used.
    pub fn end(&self) -> u64 {
        self.0.last_key_value().map_or(1, |(start, _)| *start)
    }

    pub fn used_blocks(&self) -> u64 {
        self.0
            .iter()
            .fold(u64::MAX, |used, (start, end)| used - (end - start))
    }

    pub fn contains(&self, block: u64) -> bool {
        self.0
            .range(..=block)
            .next_back()
            .is_some_and(|(_, end)| block < *end)
    }

    /// Returns the start of the lowest `count` contiguous blocks at or after `from`.
    pub fn first_fit(&self, count: u64, from: u64) -> u64 {
        let found = self
            .0
            .range(from..)
            .find(|(start, end)| *end - *start >= count);
        found.map_or_else(|| self.end(), |(start, _)| *start)
    }

    /// Allocates the [first fit](Self::first_fit), which keeps the file short.
    pub fn allocate(&mut self, count: u64, from: u64) -> u64 {
        let start = self.first_fit(count, from);
        self.remove(start..start + count);
        start
    }

    /// Returns false unless all of the extent was free.
    pub fn remove(&mut self, extent: Range<u64>) -> bool {
        let found = self.0.range(..=extent.start).next_back();
        let Some((&start, &end)) = found.filter(|(_, end)| extent.end <= **end) else {
            return false;
        };
        self.0.remove(&start);
        self.0.extend(
            [(start, extent.start), (extent.end, end)]
                .into_iter()
                .filter(|(start, end)| start < end),
        );
        true
    }

    /// Returns the blocks that are free in both.
    pub fn intersection(&self, other: &Self) -> Self {
        let overlaps = self.0.iter().flat_map(|(start, end)| {
            let others = other
                .0
                .range(..end)
                .rev()
                .take_while(move |(_, other_end)| *other_end > start);
            others
                .map(move |(other_start, other_end)| (*start.max(other_start), *end.min(other_end)))
        });
        Self(overlaps.collect_map())
    }

    pub fn insert(&mut self, extent: &Range<u64>) {
        let end = self.0.remove(&extent.end).unwrap_or(extent.end);
        match self.0.range_mut(..extent.start).next_back() {
            Some((_, before)) if *before == extent.start => *before = end,
            _ => drop(self.0.insert(extent.start, end)),
        }
    }

    /// Returns the page: the commit, the lengths of used and free extents in turn, and a checksum.
    pub fn encode(&self, commit: &Commit) -> Vec<u8> {
        let (mut body, mut at) = (commit.encode().to_vec(), 0);
        for edge in self.0.iter().flat_map(|(start, end)| [*start, *end]) {
            varint::push(edge - std::mem::replace(&mut at, edge), &mut body);
        }
        body.extend_from_slice(&checksum(&body));
        let mut page = vec![FREE_LIST, 0, 0, 0];
        push_number::<4>(8 + body.len(), &mut page);
        page.append(&mut body);
        page
    }

    /// Returns the commit that wrote a page, if that is a free list. Its first block is enough.
    pub fn commit_of(page: &[u8]) -> Option<Commit> {
        Commit::decode(page.strip_prefix(&[FREE_LIST])?.get(7..)?.first_chunk()?)
    }

    pub fn decode(page: &[u8]) -> Option<Self> {
        let (body, stored) = page.get(8..used_bytes(page)?)?.split_last_chunk()?;
        let mut rest = body
            .get(SLOT_BYTES..)
            .filter(|_| checksum(body) == *stored)?;
        let (mut extents, mut at) = (BTreeMap::new(), 0_u64);
        while at < u64::MAX {
            let start = at
                .checked_add(varint::split(&mut rest)?)
                .filter(|start| (1..1 << 40).contains(start))?;
            at = start.checked_add(varint::split(&mut rest)?)?;
            extents.insert(start, at);
        }
        Some(Self(extents))
    }
}
