//! The salvage scan, which extracts rows from a corrupt B+ tree file.
//!
//! Row checksums cover the keys, so a leaf can be recognized without its parent.
//!
//! 1. The scan walks the tree from the header, or from the newest free list, and verifies each page against its parent.
//! 2. If a branch is damaged, it searches all unvisited pages for the lost key ranges. The [free
//!    list](super::free_list) identifies the live ones.
//! 3. No page is visited twice, so cycles terminate.
//!
//! A row is certain only in a page that matches its parent. Its own checksum shows neither that it is the latest
//! version, nor that no other row is missing: the disk may have lost a write.

use super::free_list::FreeList;
use super::header::{Commit, Header};
use super::leaf::Leaf;
use super::packed::PackedLeaf;
use super::page::{
    BLOCK_BYTES, BRANCH, Branch, Fences, LEAF, LEVELS_MAX, PACKED, PageRef, WIDE_LEAF, checksum,
    is_within, used_bytes,
};
use super::page_file::{Page, read_page};
use super::row_buffer::RowBuffer;
use crate::fs::Backing;
use crate::ids::TableId;
use crate::metadata::WAL_POSITION_KEY;
use crate::rows::{split_row_key, verify_row_value};

/// An upper bound on the number of tables in a database.
const TABLES_MAX: u32 = 1 << 20;

/// The memory limit for the bounds of lost ranges. Beyond it, further losses extend the last range.
const LOST_BYTES_MAX: usize = 32 << 20;

/// One result of the scan.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Finding<'p> {
    /// An intact row: its key, its value, and whether it is certainly the latest version.
    Row(&'p [u8], &'p [u8], bool),
    /// A row that does not match its checksum: its key, which may be damaged as well.
    Damaged(&'p [u8]),
    /// Rows may be missing after the first of these keys, up to the second.
    Lost(Option<&'p [u8]>, Option<&'p [u8]>),
}

type OnFinding<'t, E> = dyn FnMut(Finding<'_>) -> Result<(), E> + 't;

/// The salvage scan of one file.
pub(crate) struct Scan<'f> {
    file: &'f dyn Backing,
    blocks: u64,
    /// The last commit, and its free blocks.
    commit: Option<Commit>,
    free: Option<FreeList>,
    /// Whether the file is known to have been closed cleanly.
    pub(crate) was_closed: bool,
}

/// A bit for each visited block.
struct VisitedBlocks(Vec<u64>);

#[allow(clippy::cast_possible_truncation)] // The file has fewer blocks than memory has bits.
impl VisitedBlocks {
    fn new(blocks: u64) -> Self {
        Self(vec![0; blocks.div_ceil(64) as usize])
    }

    fn contains(&self, block: u64) -> bool {
        self.0
            .get((block / 64) as usize)
            .is_none_or(|bits| bits & (1 << (block % 64)) != 0)
    }

    fn add(&mut self, page: PageRef) {
        for block in page.block..page.extent().end.min(self.0.len() as u64 * 64) {
            self.0[(block / 64) as usize] |= 1 << (block % 64);
        }
    }
}

/// The state of the tree walk.
struct TreeWalk {
    seen: VisitedBlocks,
    /// The remaining depth limit at the leaves.
    leaf_level: Option<usize>,
    lost: Vec<LostRange>,
    lost_bytes: usize,
}

/// A run of adjacent unreadable pages.
struct LostRange {
    start: Option<Vec<u8>>,
    end: Option<Vec<u8>>,
    /// The remaining depth limit at the highest of them.
    levels: usize,
}

/// Returns whether a key is in one of the lost ranges, which are in order.
fn is_lost(lost: &[LostRange], key: &[u8]) -> bool {
    let before = |lost: &LostRange| lost.end.as_deref().is_some_and(|end| end < key);
    let lost = lost.get(lost.partition_point(before));
    lost.is_some_and(|lost| is_within(key, (lost.start.as_deref(), lost.end.as_deref())))
}

/// Calls `emit` unless the row's key is unwanted, which means that it is misplaced or stale.
fn emit_if<E>(
    found: Finding<'_>,
    is_wanted: impl Fn(&[u8]) -> bool,
    emit: &mut OnFinding<'_, E>,
) -> Result<(), E> {
    match found {
        Finding::Row(key, ..) | Finding::Damaged(key) if !is_wanted(key) => Ok(()),
        found => emit(found),
    }
}

impl TreeWalk {
    fn add_lost(&mut self, (start, end): Fences<'_>, levels: usize) {
        let is_full = self.lost_bytes >= LOST_BYTES_MAX;
        if let Some(last) = self.lost.last_mut()
            && (is_full || last.end.as_deref() == start)
        {
            last.end = end.map(<[u8]>::to_vec);
            last.levels = last.levels.max(levels);
            return;
        }
        let keys = [start, end].into_iter().flatten();
        self.lost_bytes += size_of::<LostRange>() + keys.map(<[u8]>::len).sum::<usize>();
        self.lost.push(LostRange {
            start: start.map(<[u8]>::to_vec),
            end: end.map(<[u8]>::to_vec),
            levels,
        });
    }
}

impl<'f> Scan<'f> {
    /// Finds the last commit of a file, which has had at least `records_min` WAL records.
    pub(crate) fn new(file: &'f dyn Backing, records_min: u64) -> Option<Self> {
        let header = retry(|| Header::read(file)).unwrap_or(Header::BLANK);
        let was_closed = header.is_valid() && !header.is_dirty();
        let mut commits = [header, header.flipped()]
            .iter()
            .filter_map(Header::commit)
            .collect::<Vec<_>>();
        if was_closed || !header.is_valid() {
            // Otherwise the last commit may be torn, which the flags indicate.
            commits.sort_by_key(|commit| std::cmp::Reverse(commit.number));
        }
        let mut scan = Self {
            file,
            blocks: file.length().ok()? / BLOCK_BYTES as u64,
            commit: commits.first().copied(),
            free: None,
            was_closed,
        };
        let free_list = scan.commit.and_then(|commit| commit.free_list);
        scan.free = free_list.and_then(|at| FreeList::decode(&scan.read_intact(at)?));
        if commits.len() < 2 && !(header.is_valid() && header.commit().is_some()) {
            scan.find_last_commit();
            // The flags say nothing about a commit that is older than the lost one, which follows the spare one.
            let is_recent = |found: Commit| commits.iter().any(|kept| kept.number < found.number);
            scan.was_closed &= scan.commit.is_none_or(is_recent);
        } else if scan.records().is_none_or(|records| records < records_min) {
            // The header may be stale.
            let mut newer = Self {
                commit: None,
                free: None,
                was_closed: false,
                ..scan
            };
            newer.find_last_commit();
            if newer.commit.map(|commit| commit.number) > scan.commit.map(|commit| commit.number) {
                return Some(newer);
            }
        }
        Some(scan)
    }

    /// Returns the number of WAL records in the commit.
    fn records(&self) -> Option<u64> {
        let position = wal_position(&self.first_leaf(&self.commit?)?)?;
        Some(u64::from_be_bytes(*position.first_chunk()?))
    }

    /// Returns the leaves with the copy of the system rows, if they are intact.
    fn system_copy(&self) -> Option<Vec<u8>> {
        let commit = self.commit?;
        let page = self.read_intact(commit.free_list?)?;
        let copy = page.get(used_bytes(&page)?.next_multiple_of(BLOCK_BYTES)..)?;
        (checksum(copy) == commit.system_rows).then(|| copy.to_vec())
    }

    /// Calls `emit` with the copy of the system rows, and returns whether that is intact.
    pub(crate) fn system_rows<E>(&self, emit: &mut OnFinding<'_, E>) -> Result<bool, E> {
        let Some(copy) = self.system_copy() else {
            return Ok(false);
        };
        let mut rest = &copy[..];
        while let Some(leaf) = used_bytes(rest).and_then(|used| {
            rest.split_off(..used.clamp(1, copy.len()).next_multiple_of(BLOCK_BYTES))
        }) {
            emit_leaf(leaf, true, emit)?;
        }
        Ok(true)
    }

    /// Reads blocks. A lasting I/O error counts as damage.
    fn read(&self, block: u64, count: u64) -> Option<Page> {
        retry(|| read_page(self.file, block..block + count, None))
    }

    fn read_intact(&self, at: PageRef) -> Option<Page> {
        let page = self.read(at.block, at.blocks)?;
        at.matches(&page).then_some(page)
    }

    /// Reads the rest of a page, given its first block.
    fn read_rest(&self, block: u64, first: Page) -> Option<Page> {
        match used_bytes(&first)?.div_ceil(BLOCK_BYTES) {
            0 | 1 => Some(first),
            count => self.read(block, count as u64),
        }
    }

    /// Finds the last commit without the header, by the newest free list. A later commit's list may be damaged too.
    /// Then another leaf has a higher WAL position, and all rows are uncertain.
    fn find_last_commit(&mut self) {
        let (mut newest, mut max_position) = (None::<(Commit, u64)>, Vec::new());
        for (block, page) in
            (1..self.blocks).filter_map(|block| Some((block, self.read(block, 1)?)))
        {
            let found = FreeList::commit_of(&page).map(|commit| (commit, block));
            newest = newest
                .into_iter()
                .chain(found)
                .max_by_key(|(commit, _)| commit.number);
            max_position = max_position.max(wal_position(&page).unwrap_or_default());
        }
        let newest = newest.filter(|(commit, _)| {
            self.first_leaf(commit).and_then(|leaf| wal_position(&leaf)) == Some(max_position)
        });
        self.commit = newest.map(|(commit, _)| commit);
        self.free = newest
            .and_then(|(_, block)| FreeList::decode(&self.read_rest(block, self.read(block, 1)?)?));
    }

    fn first_leaf(&self, commit: &Commit) -> Option<Page> {
        let read = |at| self.read_intact(at);
        let below = |page: &Page| (page[0] == BRANCH).then(|| read(Branch::new(page).child(0)))?;
        std::iter::successors(read(commit.root?), below)
            .take(LEVELS_MAX)
            .last()
    }

    /// Calls `emit` with every result.
    pub(crate) fn rows<E>(&self, emit: &mut OnFinding<'_, E>) -> Result<(), E> {
        let mut walk = TreeWalk {
            seen: VisitedBlocks::new(self.blocks),
            leaf_level: None,
            lost: Vec::new(),
            lost_bytes: 0,
        };
        if let Some(root) = self.commit.and_then(|commit| commit.root) {
            let all = (None, None);
            self.walk_subtree(root, all, LEVELS_MAX, &mut walk, emit)?;
        } else {
            walk.add_lost((None, None), LEVELS_MAX);
        }
        let lost = walk.lost;
        if lost.iter().any(|lost| Some(lost.levels) != walk.leaf_level) {
            let is_live = |block| self.free.as_ref().is_none_or(|free| !free.contains(block));
            let is_wanted = |block| !walk.seen.contains(block) && is_live(block);
            self.scan_leaves(&is_wanted, &mut |found| {
                emit_if(found, |key| is_lost(&lost, key), emit)
            })?;
        }
        for LostRange { start, end, .. } in lost {
            emit(Finding::Lost(start.as_deref(), end.as_deref()))?;
        }
        Ok(())
    }

    /// Calls `emit` with the stale rows in free pages.
    pub(crate) fn stale_rows<E>(&self, emit: &mut OnFinding<'_, E>) -> Result<(), E> {
        let is_live = |block| self.free.as_ref().is_some_and(|free| !free.contains(block));
        self.scan_leaves(&|block| !is_live(block), emit)
    }

    /// Takes the rows of a page and of those below it.
    fn walk_subtree<E>(
        &self,
        at: PageRef,
        fences: Fences<'_>,
        levels: usize,
        walk: &mut TreeWalk,
        emit: &mut OnFinding<'_, E>,
    ) -> Result<(), E> {
        if at.is_empty() {
            return Ok(());
        }
        let page = (!walk.seen.contains(at.block))
            .then(|| self.read(at.block, at.blocks))
            .flatten();
        walk.seen.add(at);
        let page = page.as_deref().unwrap_or_default();
        match page.first().filter(|_| at.matches(page)) {
            Some(&(LEAF | WIDE_LEAF | PACKED)) => {
                walk.leaf_level = Some(levels);
                emit_leaf(page, true, emit)
            }
            Some(&BRANCH) if levels > 0 => {
                let branch = Branch::new(page);
                (0..=branch.separators).try_for_each(|index| {
                    let fences = branch.fences(index, fences);
                    self.walk_subtree(branch.child(index), fences, levels - 1, walk, emit)
                })
            }
            _ => {
                if Leaf::new(page).has_intact_row() || Leaf::new(page).len == 1 {
                    emit_leaf(page, false, &mut |found| {
                        emit_if(found, |key| is_within(key, fences), emit)
                    })?;
                }
                walk.add_lost(fences, levels);
                Ok(())
            }
        }
    }

    /// Extracts the rows of all leaves in the wanted blocks.
    fn scan_leaves<E>(
        &self,
        is_wanted: &dyn Fn(u64) -> bool,
        emit: &mut OnFinding<'_, E>,
    ) -> Result<(), E> {
        let mut block = 1;
        while block < self.blocks {
            let leaf = is_wanted(block).then(|| self.leaf(block)).flatten();
            if let Some(leaf) = &leaf {
                emit_leaf(leaf, false, emit)?;
            }
            block += leaf.map_or(1, |leaf| (leaf.len() / BLOCK_BYTES) as u64);
        }
        Ok(())
    }

    /// Reads the leaf that begins with a block, if its own checksums show that it is one.
    fn leaf(&self, block: u64) -> Option<Page> {
        let first = self.read(block, 1)?;
        if ![LEAF, WIDE_LEAF].contains(&first[0]) {
            return PackedLeaf::new(&first).is_intact().then_some(first);
        }
        // Check the first key before allocating for a page that only resembles a long leaf.
        let first_key = first
            .get(Leaf::new(&first).field_start(0)..)
            .and_then(split_row_key);
        let is_possible = used_bytes(&first)? <= u16::MAX.into()
            || first_key?.0.as_u32() & !TableId::NODE_FIRST.as_u32() <= TABLES_MAX;
        let page = is_possible.then(|| self.read_rest(block, first))??;
        Leaf::new(&page).has_intact_row().then_some(page)
    }
}

/// Repeats a read that fails, since salvage permanently leaves out what it cannot read.
fn retry<T>(read: impl Fn() -> std::io::Result<T>) -> Option<T> {
    (0..3).find_map(|_| read().ok())
}

/// Returns the file's WAL record count, big-endian, if this leaf has that row.
fn wal_position(page: &[u8]) -> Option<Vec<u8>> {
    let is_position = |key: &[u8]| split_row_key(key) == Some((TableId::META, WAL_POSITION_KEY));
    let (key, value) = Leaf::new(page)
        .rows()
        .flatten()
        .find(|(key, _)| is_position(key))?;
    Some(verify_row_value(&key, value)?.get(8..)?.to_vec())
}

/// Extracts the rows of a leaf that can be delimited.
fn emit_leaf<E>(page: &[u8], is_certain: bool, emit: &mut OnFinding<'_, E>) -> Result<(), E> {
    if page.first() == Some(&PACKED) {
        let (leaf, mut rows) = (PackedLeaf::new(page), RowBuffer::default());
        leaf.decode(0..leaf.groups(), &mut rows);
        return (0..rows.len())
            .try_for_each(|row| emit(Finding::Row(rows.key(row), rows.value(row), is_certain)));
    }
    for (ref key, value) in Leaf::new(page).rows().flatten() {
        emit(match verify_row_value(key, value) {
            Some(value) => Finding::Row(key, value, is_certain),
            None => Finding::Damaged(key),
        })?;
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod page_map;

#[cfg(test)]
mod tests;
