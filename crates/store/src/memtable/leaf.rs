//! A leaf of a memtable's [index](super::sorted): the offsets of a few rows in the [arena](super::arena), in order.
//!
//! Beside each offset is the *head* of its key: the two bytes after those that the fences of the leaf share. Heads decide most
//! comparisons, so a search seldom misses the CPU cache in the arena. For the same reason, a flag links a row to a newer version right
//! before it, so a scan mostly reads one row of such a *version chain*.

use std::cmp::Ordering;

use super::arena::{Arena, Row};
use crate::memory::reserve_mapped;
use crate::rows::is_less;

const ROWS_MAX: usize = 64;
const RUN_ROWS_MIN: usize = ROWS_MAX / 2;

/// A key and a version. The rows *before* it have a smaller key, or that key and a later version.
pub(super) type Position<'k> = (&'k [u8], u64);

/// An offset in the upper 47 bits, the link, and a head.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot(u64);

#[allow(clippy::cast_possible_truncation)] // The offset was a `usize`.
impl Slot {
    /// If set, the slot before it in the leaf, if any, has the same key. The converse need not hold.
    const LINK: u64 = 1 << 16;

    fn new(offset: usize, head: u16) -> Self {
        Self((offset as u64) << 17 | u64::from(head))
    }

    pub const fn offset(self) -> usize {
        (self.0 >> 17) as usize
    }

    const fn head(self) -> u16 {
        self.0 as u16
    }

    const fn is_linked(self) -> bool {
        self.0 & Self::LINK != 0
    }

    const fn with_link(self, is_linked: bool) -> Self {
        Self(self.0 & !Self::LINK | if is_linked { Self::LINK } else { 0 })
    }
}

/// Splits adjacent slots of a leaf into version chains. A key may have several.
#[inline]
pub(super) fn chains(slots: &[Slot]) -> impl DoubleEndedIterator<Item = &[Slot]> {
    slots.chunk_by(|_, next| next.is_linked())
}

/// The rows of a memtable, and the slots of all its leaves. Both are in one buffer each, so that their memory returns at once.
#[derive(Debug, Default)]
pub(super) struct Heap {
    pub arena: Arena,
    blocks: Vec<[Slot; ROWS_MAX]>,
}

/// The default is the only leaf of an empty heap.
#[derive(Debug, Default)]
pub(super) struct Leaf {
    block: usize,
    len: usize,
    /// The length of a prefix that all keys between its fences have.
    shared: usize,
    /// The position after the last insertion, and the number of adjacent insertions up to it.
    run: (usize, usize),
}

impl Leaf {
    #[inline]
    pub fn slots<'h>(&self, heap: &'h Heap) -> &'h [Slot] {
        let block = heap.blocks.get(self.block);
        block.map_or(&[], |block| &block[..self.len])
    }

    #[inline]
    fn head(&self, key: &[u8]) -> u16 {
        u16::from_be_bytes([0, 1].map(|at| key.get(self.shared + at).copied().unwrap_or(0)))
    }

    /// Returns the number of rows before a position, which must lie between the fences.
    #[inline]
    pub fn count_before(&self, heap: &Heap, (key, version): Position<'_>) -> usize {
        let (slots, wanted) = (self.slots(heap), self.head(key));
        // Counting loads all cache lines at once, where a binary search would miss serially.
        let first = slots.iter().filter(|slot| slot.head() < wanted).count();
        let end = first + slots[first..].partition_point(|slot| slot.head() == wanted);
        let is_before = |slot: &Slot| match heap.arena.split_key(slot.offset()).0.cmp(key) {
            Ordering::Equal => heap.arena.row(slot.offset()).version > version,
            order => order.is_lt(),
        };
        first + slots[first..end].partition_point(is_before)
    }

    /// Returns whether a row follows `at` others, and has a key after `key`.
    #[inline]
    pub fn has_greater_key_at(&self, heap: &Heap, at: usize, key: &[u8]) -> bool {
        let slot = self.slots(heap).get(at);
        slot.is_some_and(|slot| is_less(key, heap.arena.split_key(slot.offset()).0))
    }

    /// Adds a row after `at` others. If the leaf is then full, it gives up its first rows, and returns them.
    pub fn insert(&mut self, heap: &mut Heap, at: usize, row: Row<'_>) -> Option<Self> {
        if heap.blocks.is_empty() {
            heap.blocks = vec![[Slot(0); ROWS_MAX]];
        }
        let (block, key_head) = (&mut heap.blocks[self.block], self.head(row.key));
        if at < self.len {
            let next = block[at];
            block[at] = next.with_link(
                next.head() == key_head && heap.arena.split_key(next.offset()).0 == row.key,
            );
            block.copy_within(at..self.len, at + 1);
        }
        block[at] = Slot::new(heap.arena.push(row), key_head);
        self.len += 1;
        self.run = if at == self.run.0 {
            (at + 1, self.run.1 + 1)
        } else {
            (at + 1, 1)
        };
        (self.len == ROWS_MAX).then(|| self.split(heap))
    }

    fn split(&mut self, heap: &mut Heap) -> Self {
        let first = heap.blocks[self.block];
        // A run of ascending keys will not come back to the first rows.
        let len = match self.run {
            (end, RUN_ROWS_MIN..) => end.min(ROWS_MAX - 1),
            _ => ROWS_MAX / 2,
        };
        (self.len, self.run) = (ROWS_MAX - len, (0, 0));
        heap.blocks[self.block].copy_within(len.., 0);
        reserve_mapped(&mut heap.blocks).push(first);
        Self {
            block: heap.blocks.len() - 1,
            len,
            ..*self
        }
    }

    /// Removes one version of a row, and returns whether it existed.
    pub fn remove(&mut self, heap: &mut Heap, position: Position<'_>) -> bool {
        let at = self.count_before(heap, position);
        let Some(offset) = self.slots(heap).get(at).map(|slot| slot.offset()) else {
            return false;
        };
        let row = heap.arena.row(offset);
        let exists = (row.key, row.version) == position;
        if exists {
            heap.arena.release(offset);
            let block = &mut heap.blocks[self.block];
            block.copy_within(at + 1..self.len, at);
            block[at] = block[at].with_link(false);
            self.len -= 1;
        }
        exists
    }

    /// Adopts narrower fences, which share so many bytes.
    pub fn narrow(&mut self, heap: &mut Heap, shared: usize) {
        if std::mem::replace(&mut self.shared, shared) != shared {
            for slot in &mut heap.blocks[self.block][..self.len] {
                let (key, _) = heap.arena.split_key(slot.offset());
                *slot = Slot::new(slot.offset(), self.head(key)).with_link(slot.is_linked());
            }
        }
    }
}
