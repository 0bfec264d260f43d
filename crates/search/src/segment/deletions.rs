//! The bitmap of a segment's deleted documents, which is the only part of it that changes.

use std::ops::Range;

use bonsaidb_store::{Read, Snapshot, TableId};

use super::rows::RowKind;
use crate::error::{Result, intact};

/// The number of 64-bit words in a row. A row without deletions is not stored.
const ROW_WORDS: usize = 64;

/// A set of document numbers, and the sum of their lengths.
#[derive(Clone, Debug, Default)]
pub struct Deletions {
    /// Whole rows, up to the last deleted document.
    bits: Vec<u64>,
    /// The number of documents.
    pub count: u32,
    /// The number of their words.
    pub words: u64,
}

impl Deletions {
    /// Reads the bitmap of a segment with this many documents. The caller stores the two counters.
    pub fn load(
        snapshot: &Snapshot,
        table: TableId,
        documents: u32,
        (count, words): (u32, u64),
    ) -> Result<Self> {
        let mut bits = Vec::new();
        for row in snapshot.range_from(table, &RowKind::Deletions.key(0))? {
            let (key, value) = row?;
            let number = u32::from_be_bytes(*intact(key.last_chunk())?) as usize;
            intact(
                (number <= documents as usize / 64 / ROW_WORDS && value.len() == 8 * ROW_WORDS)
                    .then_some(()),
            )?;
            bits.resize(number * ROW_WORDS, 0);
            bits.extend(value.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        }
        let deletions = Self { bits, count, words };
        intact((deletions.within(0..documents).count() == count as usize).then_some(deletions))
    }

    /// Returns the rows that differ from those of an earlier state.
    pub fn changed_rows<'a>(
        &'a self,
        stored: &'a Self,
    ) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> + 'a {
        let before = stored
            .bits
            .chunks(ROW_WORDS)
            .chain(std::iter::repeat(&[0; ROW_WORDS][..]));
        let rows = self.bits.chunks(ROW_WORDS).zip(before).enumerate();
        rows.filter(|(_, (row, before))| row != before)
            .map(|(number, (row, _))| {
                (
                    RowKind::Deletions.key(number).to_vec(),
                    row.iter().flat_map(|word| word.to_le_bytes()).collect(),
                )
            })
    }

    /// Returns the memory in use.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.bits)
    }

    #[inline]
    pub(crate) fn contains(&self, document: u32) -> bool {
        self.bits
            .get(document as usize / 64)
            .is_some_and(|word| word >> (document % 64) & 1 == 1)
    }

    /// Adds a live document of `length` words.
    pub(crate) fn insert(&mut self, document: u32, length: u32) {
        let at = document as usize / 64;
        self.bits
            .resize(self.bits.len().max((at + 1).next_multiple_of(ROW_WORDS)), 0);
        self.bits[at] |= 1 << (document % 64);
        self.count += 1;
        self.words = self.words.saturating_add(length.into());
    }

    /// Returns the first deleted document in a range.
    #[inline]
    pub(crate) fn first(&self, mut range: Range<u32>) -> Option<u32> {
        while !range.is_empty() {
            match self.bits.get(range.start as usize / 64)? >> (range.start % 64) {
                0 => range.start = (range.start | 63).saturating_add(1),
                word => {
                    return Some(range.start + word.trailing_zeros())
                        .filter(|first| *first < range.end);
                }
            }
        }
        None
    }

    pub(crate) fn within(&self, range: Range<u32>) -> impl Iterator<Item = u32> {
        std::iter::successors(self.first(range.clone()), move |last| {
            self.first(last + 1..range.end)
        })
    }
}
