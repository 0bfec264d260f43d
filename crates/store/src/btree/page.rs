//! The layout of B+ tree branch (interior) pages, and checksummed page pointers.
//!
//! Any bytes may be damaged, so a field outside of its page reads as empty. `docs/internals/format.md` has the layout.

use std::ops::Range;

use twox_hash::XxHash3_128;

use super::leaf::Leaf;
use crate::memory::prefetch_start;
use crate::rows::is_less;

/// The unit of the file. A page takes one or more blocks.
pub(crate) const BLOCK_BYTES: usize = 4_096;
/// An upper bound on the height of a tree.
pub(super) const LEVELS_MAX: usize = 64;

// The first byte of a page.
pub(super) const WIDE_LEAF: u8 = 1;
pub(super) const BRANCH: u8 = 2;
pub(super) const PACKED: u8 = 3;
pub(super) const FREE_LIST: u8 = 4;
pub(super) const LEAF: u8 = 5;

pub(super) type Checksum = [u8; 16];

pub(super) fn checksum(bytes: &[u8]) -> Checksum {
    XxHash3_128::oneshot(bytes).to_le_bytes()
}

/// The location of a page, and the checksum of its used bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PageRef {
    /// The first block. Block 0 is the header.
    pub block: u64,
    pub blocks: u64,
    pub checksum: Checksum,
}

impl PageRef {
    /// A leaf without rows, which has no block and so cannot be damaged.
    pub const EMPTY: Self = Self {
        block: 0,
        blocks: 0,
        checksum: [0; 16],
    };

    pub const fn is_empty(self) -> bool {
        self.blocks == 0
    }

    /// Reads a page number and a checksum.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (number, rest) = bytes.split_first_chunk()?;
        Some(Self::decode(*number, *rest.first_chunk()?))
    }

    /// A page number has 40 bits for the block, and 19 for further blocks.
    fn decode(number: [u8; 8], checksum: Checksum) -> Self {
        let number = u64::from_le_bytes(number);
        if number == u64::MAX {
            return Self::EMPTY;
        }
        Self {
            block: 1 + (number & 0xff_ffff_ffff),
            blocks: 1 + ((number >> 40) & 0x7_ffff),
            checksum,
        }
    }

    pub const fn number(self) -> [u8; 8] {
        if self.is_empty() {
            return [u8::MAX; 8];
        }

        ((self.block - 1) | (self.blocks - 1) << 40).to_le_bytes()
    }

    pub const fn extent(self) -> Range<u64> {
        self.block..self.block + self.blocks
    }

    pub fn matches(self, page: &[u8]) -> bool {
        let used = used_bytes(page).and_then(|used| page.get(..used));
        used.is_some_and(|used| checksum(used) == self.checksum)
    }
}

pub(super) const fn offset_of(block: u64) -> u64 {
    block.saturating_mul(BLOCK_BYTES as u64)
}

/// Returns the number of bytes that a page's checksum covers.
pub(super) fn used_bytes(page: &[u8]) -> Option<usize> {
    match *page.first()? {
        LEAF | WIDE_LEAF => Some(Leaf::new(page).used_bytes()),
        BRANCH => Some(Branch::new(page).key_start(u16_at(page, 2))),
        PACKED | FREE_LIST => Some(u32_at(page, 4)),
        _ => None,
    }
}

#[inline]
pub(super) fn u16_at(page: &[u8], at: usize) -> usize {
    let bytes = page.get(at..).and_then(<[u8]>::first_chunk);
    bytes.map_or(0, |bytes| u16::from_le_bytes(*bytes).into())
}

#[inline]
pub(super) fn u32_at(page: &[u8], at: usize) -> usize {
    let bytes = page.get(at..at + 4).and_then(<[u8]>::first_chunk);
    bytes.map_or(usize::MAX, |bytes| u32::from_le_bytes(*bytes) as usize)
}

/// Appends the lowest `WIDTH` bytes of a number.
pub(super) fn push_number<const WIDTH: usize>(number: usize, page: &mut Vec<u8>) {
    debug_assert_eq!(number as u64 >> (8 * WIDTH), 0);
    page.extend_from_slice(&number.to_le_bytes()[..WIDTH]);
}

/// Returns the first index for which `is_before` is false, by binary search.
#[inline]
pub(super) fn partition(
    Range { mut start, mut end }: Range<usize>,
    is_before: impl Fn(usize) -> bool,
) -> usize {
    while start < end {
        let middle = start + (end - start) / 2;
        if is_before(middle) {
            start = middle + 1;
        } else {
            end = middle;
        }
    }
    start
}

/// An inner page: the checksums and numbers of its children, and separators. A child has the keys after the separator before it, up to
/// and including its own.
#[derive(Clone, Copy)]
pub(super) struct Branch<'p> {
    pub page: &'p [u8],
    /// One less than there are children.
    pub separators: usize,
}

impl<'p> Branch<'p> {
    pub const HEADER_BYTES: usize = 8;
    /// The size of a child without its separator.
    pub const CHILD_BYTES: usize = 28;

    #[inline]
    pub fn new(page: &'p [u8]) -> Self {
        Self {
            page,
            separators: u16_at(page, 2),
        }
    }

    /// Appends a branch of at least one child. The separator of the last one is left to the parent.
    pub fn write(children: &[(PageRef, Vec<u8>)], page: &mut Vec<u8>) {
        let separators = children[..children.len() - 1]
            .iter()
            .map(|(_, separator)| separator);
        page.extend_from_slice(&[BRANCH, 0]);
        push_number::<2>(separators.len(), page);
        page.extend_from_slice(&[0; 4]);
        page.extend(children.iter().flat_map(|(child, _)| child.checksum));
        page.extend(children.iter().flat_map(|(child, _)| child.number()));
        let mut end = Self::HEADER_BYTES + Self::CHILD_BYTES * children.len() - 4;
        for separator in separators.clone() {
            end += separator.len();
            push_number::<4>(end, page);
        }
        separators.for_each(|separator| page.extend_from_slice(separator));
    }

    #[inline]
    fn key_start(self, index: usize) -> usize {
        let ends = Self::HEADER_BYTES + 24 * (self.separators + 1);
        match index {
            0 => ends + 4 * self.separators,
            _ => u32_at(self.page, ends + 4 * (index - 1)),
        }
    }

    #[inline]
    pub fn separator(self, index: usize) -> &'p [u8] {
        self.page
            .get(self.key_start(index)..self.key_start(index + 1))
            .unwrap_or_default()
    }

    #[inline]
    pub fn child(self, index: usize) -> PageRef {
        let at = |offset: usize| {
            self.page
                .get(Self::HEADER_BYTES + offset..)
                .unwrap_or_default()
        };
        let number = at(16 * (self.separators + 1) + 8 * index)
            .first_chunk()
            .copied();
        PageRef::decode(
            number.unwrap_or_default(),
            at(16 * index).first_chunk().copied().unwrap_or_default(),
        )
    }

    /// Returns the child that has `key`, if any has.
    #[inline]
    pub fn find(self, key: &[u8]) -> usize {
        prefetch_start::<28>(self.page.get(24 * self.separators..).unwrap_or_default());
        partition(0..self.separators, |index| {
            is_less(self.separator(index), key)
        })
    }

    /// Returns the fences of a child, given those of this page.
    pub fn fences(self, index: usize, (lower, upper): Fences<'p>) -> Fences<'p> {
        (
            index
                .checked_sub(1)
                .map(|before| self.separator(before))
                .or(lower),
            (index < self.separators)
                .then(|| self.separator(index))
                .or(upper),
        )
    }
}

/// The bounds of a page: its keys are after the first, up to and including the second.
pub(super) type Fences<'k> = (Option<&'k [u8]>, Option<&'k [u8]>);

pub(super) fn is_within(key: &[u8], (lower, upper): Fences<'_>) -> bool {
    lower.is_none_or(|lower| lower < key) && upper.is_none_or(|upper| key <= upper)
}
