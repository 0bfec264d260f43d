//! A blocked Bloom filter over the keys of a memtable, which lets most point reads skip it.
//!
//! Invariants:
//! 1. There are no false negatives.
//! 2. All bits of a row are in one word, so a probe costs one memory access.

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};

/// The maximum number of bits that a row sets.
const BITS_PER_ROW: u32 = 4;
/// The ratio of the rows' size in memtables to the size of their filter.
const SHARE: usize = 64;

#[derive(Debug)]
pub(crate) struct BloomFilter {
    /// A power of two of them.
    words: Box<[AtomicU64]>,
}

impl BloomFilter {
    /// Creates a filter for rows that take about so many bytes in memtables.
    pub(crate) fn new(memtable_bytes: usize) -> Self {
        let count = (memtable_bytes / SHARE / 8).max(1).next_power_of_two();
        Self {
            words: (0..count).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.words)
    }

    /// Adds a row, before a reader can see it. The caller keeps other writers out.
    #[inline]
    pub(crate) fn add(&self, row_key: &[u8]) {
        let (word, bits) = self.probe(row_key);
        word.store(word.load(Ordering::Relaxed) | bits, Ordering::Relaxed);
    }

    /// Returns whether a row may have been added.
    pub(crate) fn may_contain(&self, row_key: &[u8]) -> bool {
        let (word, bits) = self.probe(row_key);
        word.load(Ordering::Relaxed) & bits == bits
    }

    fn probe(&self, row_key: &[u8]) -> (&AtomicU64, u64) {
        let hash = foldhash::quality::FixedState::default().hash_one(row_key);
        let bits = (0..BITS_PER_ROW).fold(0, |bits, n| bits | 1_u64 << (hash >> (6 * n) & 63));
        let word = hash >> (6 * BITS_PER_ROW);
        let mask = self.words.len() as u64 - 1;
        let word = usize::try_from(word & mask).unwrap_or_default();
        (&self.words[word], bits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_are_no_false_negatives_and_few_false_positives() {
        for length in [1, 7, 8, 9, 16, 30] {
            let key = |number: u64| {
                let mut key = number.to_be_bytes().repeat(4);
                key.truncate(length.max(8));
                key.rotate_left(8 - length.min(8));
                key
            };
            let filter = BloomFilter::new(1_250 * 2 * SHARE);
            for number in 0..1_000 {
                filter.add(&key(number));
            }
            assert!((0..1_000).all(|number| filter.may_contain(&key(number))));
            let wrong = (1_000..11_000).filter(|number| filter.may_contain(&key(*number)));
            let wrong = wrong.count();
            assert!(wrong < 800, "{wrong} of 10,000 with {length} bytes");
        }
    }
}
