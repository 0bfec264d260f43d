//! Seeking in a stored file: an interpolation search for the variable-length chunk (block) that contains a byte offset.
//!
//! Most files have full blocks, so the first guess is right. Otherwise interpolation and bisection steps alternate,
//! which takes at most 2 log₂ n probes for any block lengths.

use crate::block::{Block, Boundary};
use crate::extent::Extent;

/// The search for the block with the byte at `offset`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Search {
    pub offset: u64,
    /// The lower bound of the search.
    low: Boundary,
    /// The byte is before this.
    high: Boundary,
    misses: u32,
}

impl Search {
    /// Starts a search. The byte must be in the extent.
    pub const fn new(extent: &Extent, offset: u64) -> Self {
        Self::after(extent.first, extent, offset)
    }

    /// Returns the search for a byte that is after a known boundary.
    pub const fn after(boundary: Boundary, extent: &Extent, offset: u64) -> Self {
        Self {
            offset,
            low: boundary,
            high: extent.next,
            misses: 0,
        }
    }

    /// Returns whether any probe has missed.
    pub const fn has_missed(&self) -> bool {
        self.misses > 0
    }

    /// Returns whether the byte is at a known block boundary.
    pub const fn is_known(&self) -> bool {
        self.offset == self.low.offset
    }

    /// Returns the number of the block to probe, or `None` in a corrupt file.
    pub fn guess(&self, block_size: u64) -> Option<u32> {
        let numbers = u64::from(self.high.number.checked_sub(self.low.number)?);
        let last = numbers.checked_sub(1)?;
        let before = self.offset.saturating_sub(self.low.offset);
        let guess = match self.misses {
            0 => before / block_size.max(1),
            misses if misses % 2 == 1 => {
                let bytes = self.high.offset.saturating_sub(self.low.offset).max(1);
                let guess = u128::from(before) * u128::from(numbers) / u128::from(bytes);
                u64::try_from(guess).unwrap_or(last)
            }
            _ => numbers / 2,
        };
        let guess = u32::try_from(guess.min(last)).ok()?;
        self.low.number.checked_add(guess)
    }

    /// Narrows the search by a probed block. Returns whether it contains the byte.
    pub fn narrow(&mut self, block: &Block) -> bool {
        let end = block.end();
        if self.offset < block.start.offset {
            self.high = block.start;
        } else if self.offset >= end.offset {
            self.low = end;
        } else {
            return true;
        }
        self.misses += 1;
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Searches for every byte at the beginning or the end of a block. Returns the greatest number of probes.
    fn worst(lengths: &[usize], block_size: u64) -> u32 {
        let mut blocks = Vec::new();
        let mut extent = Extent::empty();
        for length in lengths {
            let block = Block {
                start: extent.next,
                generation: 0,
                bytes: vec![0; *length],
            };
            extent.next = block.end();
            blocks.push(block);
        }
        let mut worst = 0;
        for for_lookup in &blocks {
            for offset in [for_lookup.start.offset, for_lookup.end().offset - 1] {
                let mut search = Search::new(&extent, offset);
                let found = loop {
                    let number = search.guess(block_size).unwrap();
                    let block = &blocks[number as usize - 1];
                    if search.narrow(block) {
                        break block;
                    }
                };
                assert_eq!(found.start, for_lookup.start);
                worst = worst.max(search.misses + 1);
            }
        }
        worst
    }

    #[test]
    fn full_blocks_are_found_at_once() {
        let mut lengths = vec![100; 1_000];
        lengths.push(1);
        assert_eq!(worst(&lengths, 100), 1);
    }

    #[test]
    fn blocks_of_any_lengths_are_found_in_logarithmic_time() {
        let growing: Vec<_> = (1..=1_024).collect();
        let falling: Vec<_> = (1..=1_024).rev().collect();
        let one_is_long: Vec<_> = (0..1_024)
            .map(|n| if n == 700 { 9_999 } else { 1 })
            .collect();
        let mixed: Vec<_> = (0..1_024_usize).map(|n| 1 + n * n % 97 * (n % 5)).collect();
        for lengths in [growing, falling, one_is_long, mixed] {
            assert!(worst(&lengths, 10_000) <= 21, "{}", worst(&lengths, 10_000));
        }
    }

    /// The search must terminate even if damaged blocks contradict the extent.
    #[test]
    fn a_search_ends_where_there_is_no_such_byte() {
        let mut extent = Extent::empty();
        extent.next = Boundary {
            number: 1_000,
            offset: 5_000,
        };
        for offset in [0, 2_500, 4_999] {
            for claimed in [0, 9_000] {
                let mut search = Search::new(&extent, offset);
                while let Some(number) = search.guess(5) {
                    assert!((1..1_000).contains(&number));
                    let start = Boundary {
                        number,
                        offset: claimed,
                    };
                    let block = Block {
                        start,
                        generation: 0,
                        bytes: Vec::new(),
                    };
                    assert!(!search.narrow(&block));
                }
            }
        }
    }
}
