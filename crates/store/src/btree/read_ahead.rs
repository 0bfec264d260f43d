//! Random read-ahead, as in `InnoDB`: several reads within one extent trigger a prefetch of all of it.
//!
//! An extent takes as long to read as about six blocks, so a cold file gets warm several times sooner. Where reads are spread over many
//! gigabytes, extents displace each other's counters, and nothing is read ahead.

use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

const EXTENT_BLOCKS: u64 = 64;
/// The count wraps around, so an extent that does not stay in memory is read ahead once in 256 reads.
const THRESHOLD: u8 = 13;
const COUNTERS: usize = 4_096;
/// Shorter files get no counters.
const FIRST_BLOCK: u64 = 1_024;

/// A direct-mapped table. An entry has a count in its lowest byte, and the number of its extent in the others.
#[derive(Default)]
pub(super) struct RandomReadAhead(OnceLock<Box<[AtomicU32]>>);

impl RandomReadAhead {
    /// Counts the read of a block, and returns the blocks to read ahead. Threads may lose each other's counts.
    #[allow(clippy::cast_possible_truncation)] // The truncation is intended.
    pub fn count(&self, block: u64) -> Option<Range<u64>> {
        let extent = (block >= FIRST_BLOCK).then_some(block / EXTENT_BLOCKS)?;
        let counters = self
            .0
            .get_or_init(|| (0..COUNTERS).map(|_| AtomicU32::new(0)).collect());
        let (counter, tag) = (&counters[extent as usize % COUNTERS], (extent as u32) << 8);
        let count = u8::try_from(counter.load(Relaxed) ^ tag)
            .unwrap_or(0)
            .wrapping_add(1);
        counter.store(tag | u32::from(count), Relaxed);
        (count == THRESHOLD).then(|| extent * EXTENT_BLOCKS..(extent + 1) * EXTENT_BLOCKS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of extents that are read ahead in 200,000 scattered reads.
    fn extents_read_ahead(file_blocks: u64) -> usize {
        let read_ahead = RandomReadAhead::default();
        let blocks = (0..200_000).map(|read| FIRST_BLOCK + read * 2_654_435_761 % file_blocks);
        blocks
            .filter(|block| {
                read_ahead
                    .count(*block)
                    .is_some_and(|extent| extent.contains(block))
            })
            .count()
    }

    #[test]
    fn a_file_is_read_ahead_once_unless_it_is_very_large() {
        assert_eq!(extents_read_ahead(2_000 * EXTENT_BLOCKS), 2_000);
        assert_eq!(extents_read_ahead(40_000 * EXTENT_BLOCKS), 0);
    }
}
