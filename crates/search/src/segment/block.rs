//! The codec of a block of postings: three packed arrays, which are decoded one by one on demand.
//!
//! They hold the gaps between document numbers; for each field, the number of occurrences in each document; and for each document
//! and field, the gaps between positions.

use crate::codec::{push_packed, split_packed};
use crate::error::{Result, intact};

/// A position has the number of its word in this many bits, and its field above them.
pub const POSITION_BITS: u32 = 28;
/// The most fields of an index.
pub const FIELDS_MAX: usize = 1 << (u32::BITS - POSITION_BITS);

const DOCUMENTS_MAX: usize = 128;
/// Only a block of one document has more positions. A reader keeps no larger buffer between its calls.
pub const POSITIONS_MAX: usize = 16_384;

#[inline]
pub const fn field_of(position: u32) -> usize {
    (position >> POSITION_BITS) as usize
}

/// A block that takes postings.
pub struct BlockEncoder {
    gaps: Vec<u32>,
    /// `DOCUMENTS_MAX` slots for each field.
    counts: Vec<u32>,
    positions: Vec<u32>,
}

impl BlockEncoder {
    pub fn new(fields: usize) -> Self {
        Self {
            gaps: Vec::new(),
            counts: vec![0; fields * DOCUMENTS_MAX],
            positions: Vec::new(),
        }
    }

    pub const fn len(&self) -> usize {
        self.gaps.len()
    }

    /// Returns whether a document with this many positions belongs into the next block.
    pub const fn is_full(&self, positions: usize) -> bool {
        self.len() == DOCUMENTS_MAX
            || (self.len() > 0 && self.positions.len() + positions > POSITIONS_MAX)
    }

    /// Adds a document, after `gap` others without the term. Its positions ascend.
    #[inline]
    pub fn push(&mut self, gap: u32, positions: &[u32]) {
        let mut previous = 0;
        for &position in positions {
            self.counts[field_of(position) * DOCUMENTS_MAX + self.gaps.len()] += 1;
            self.positions
                .push(position - previous.max(position >> POSITION_BITS << POSITION_BITS));
            previous = position;
        }
        self.gaps.push(gap);
    }

    /// Appends the block to `output`, and clears it.
    pub fn finish(&mut self, output: &mut Vec<u8>) {
        let documents = self.len();
        push_packed(&self.gaps, output);
        self.gaps.clear();
        for field in self.counts.chunks_mut(DOCUMENTS_MAX) {
            self.gaps
                .extend(field[..documents].iter_mut().map(std::mem::take));
        }
        push_packed(&self.gaps, output);
        push_packed(&self.positions, output);
        self.gaps.clear();
        self.positions.clear();
    }
}

/// A partly decoded block.
#[derive(Default)]
pub struct Block {
    pub bytes: Vec<u8>,
    pub documents: Vec<u32>,
    /// The number of bytes at the end that are not decoded.
    unread: usize,
    /// Empty until decoded, like `ends`.
    counts: Vec<u32>,
    /// The end of each document's position gaps.
    ends: Vec<usize>,
    gaps: Vec<u32>,
}

impl Block {
    /// Decodes the numbers of `count` documents from `first` on. Returns the number after the last.
    #[allow(clippy::cast_possible_truncation)] // The result is checked.
    pub fn decode_documents(&mut self, count: usize, first: u32) -> Result<u32> {
        let (mut rest, mut next) = (&self.bytes[..], u64::from(first));
        split_packed(&mut rest, count, &mut self.documents)?;
        for document in &mut self.documents {
            next += u64::from(*document) + 1;
            *document = (next - 1) as u32;
        }
        self.unread = rest.len();
        self.counts.clear();
        self.ends.clear();
        intact(next.try_into().ok().filter(|_| count > 0))
    }

    /// Returns the weighted number of occurrences in the document at `index`.
    #[inline]
    pub fn frequency(&mut self, index: usize, weights: &[u32]) -> Result<u32> {
        if self.counts.is_empty() {
            self.decode_counts(weights.len())?;
        }
        let mut sum = 0_u32;
        for (field, weight) in weights.iter().enumerate() {
            sum = sum.saturating_add(
                self.counts[field * self.documents.len() + index].saturating_mul(*weight),
            );
        }
        Ok(sum)
    }

    /// Replaces `output` by the positions in the document at `index`.
    #[inline]
    pub fn positions(&mut self, index: usize, fields: usize, output: &mut Vec<u32>) -> Result<()> {
        if self.ends.is_empty() {
            self.decode_positions(fields)?;
        }
        output.clear();
        let mut next = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        for (field, tag) in (0..fields).zip(0_u32..) {
            let (count, mut word) = (
                self.counts[field * self.documents.len() + index] as usize,
                0_u32,
            );
            for gap in &self.gaps[next..next + count] {
                word = word.saturating_add(*gap);
                output.push(tag << POSITION_BITS | word);
            }
            intact((field_of(word) == 0).then_some(()))?;
            next += count;
        }
        if self.gaps.len() > POSITIONS_MAX {
            (self.gaps, self.ends) = Default::default();
        }
        Ok(())
    }

    fn decode_counts(&mut self, fields: usize) -> Result<()> {
        let mut rest = &self.bytes[self.bytes.len() - self.unread..];
        split_packed(&mut rest, fields * self.documents.len(), &mut self.counts)?;
        self.unread = rest.len();
        Ok(())
    }

    fn decode_positions(&mut self, fields: usize) -> Result<()> {
        if self.counts.is_empty() {
            self.decode_counts(fields)?;
        }
        let (documents, mut total) = (self.documents.len(), 0_usize);
        self.ends.extend((0..documents).map(|index| {
            for field in 0..fields {
                total = total.saturating_add(self.counts[field * documents + index] as usize);
            }
            total
        }));
        split_packed(
            &mut &self.bytes[self.bytes.len() - self.unread..],
            total,
            &mut self.gaps,
        )
    }
}
