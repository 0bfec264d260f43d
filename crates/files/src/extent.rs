//! The extent: a record for each stored file with the range of its chunk (block) numbers and byte offsets, and thus its
//! length.
//!
//! ```text
//! numbers      1     2     3     4     5                  first = 3, next = 6
//!            [gone][gone][-----][-----][---]
//! offsets    0           start              end           counted from the first byte that the file ever had
//! ```
//!
//! 1. The blocks `first..next` are stored, without gaps, and each begins where the one before it ends.
//! 2. Every transaction that adds or removes blocks replaces the extent that it read. So concurrent ones conflict and
//!    retry, and bytes are in commit order.
//! 3. A block number is reused only in a later `generation`. Each block records its generation, so a reader detects
//!    replaced blocks.

use bonsaidb_core::key::time::TimestampAsNanoseconds;

use crate::block::Boundary;

/// The stored range of a file's blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    /// The start of the first block.
    pub first: Boundary,
    /// The start of the next block to append.
    pub next: Boundary,
    /// The number of truncations at the end.
    pub generation: u64,
    /// The time of the last append.
    pub appended_at: TimestampAsNanoseconds,
}

impl Extent {
    const BYTES: usize = 40;
    /// Number 0 is the extent's own.
    const BEGINNING: Boundary = Boundary {
        number: 1,
        offset: 0,
    };

    /// Returns the extent of a new file.
    pub const fn empty() -> Self {
        Self {
            first: Self::BEGINNING,
            next: Self::BEGINNING,
            generation: 0,
            appended_at: TimestampAsNanoseconds::from_representation(0),
        }
    }

    pub const fn len(&self) -> u64 {
        self.next.offset.saturating_sub(self.first.offset)
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the time of the last append, unless the file is empty.
    pub fn last_appended_at(&self) -> Option<TimestampAsNanoseconds> {
        (!self.is_empty()).then_some(self.appended_at)
    }

    /// Returns whether it still has all blocks of an earlier extent of its file.
    pub fn continues(&self, earlier: &Self) -> bool {
        (self.first, self.generation) == (earlier.first, earlier.generation)
    }

    /// Returns the extent without the blocks from `end` on.
    pub fn ending_at(self, end: Boundary) -> Self {
        // If nothing is left, the numbers restart.
        let (first, next) = if end.number == self.first.number {
            (Self::BEGINNING, Self::BEGINNING)
        } else {
            (self.first, end)
        };
        Self {
            first,
            next,
            generation: self.generation.saturating_add(1),
            ..self
        }
    }

    /// Returns the extent without the blocks before `start`.
    pub fn starting_at(self, start: Boundary) -> Self {
        if start.number == self.next.number {
            self.ending_at(self.first)
        } else {
            Self {
                first: start,
                ..self
            }
        }
    }

    pub fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Self::BYTES);
        for boundary in [self.first, self.next] {
            bytes.extend(boundary.number.to_be_bytes());
            bytes.extend(boundary.offset.to_be_bytes());
        }
        bytes.extend(self.generation.to_be_bytes());
        bytes.extend(self.appended_at.representation().to_be_bytes());
        bytes
    }

    /// Decodes an extent. Returns `None` if it is malformed.
    pub fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let extent = Self {
            first: Boundary {
                number: u32::from_be_bytes(take(&mut bytes)?),
                offset: u64::from_be_bytes(take(&mut bytes)?),
            },
            next: Boundary {
                number: u32::from_be_bytes(take(&mut bytes)?),
                offset: u64::from_be_bytes(take(&mut bytes)?),
            },
            generation: u64::from_be_bytes(take(&mut bytes)?),
            appended_at: TimestampAsNanoseconds::from_representation(i64::from_be_bytes(take(
                &mut bytes,
            )?)),
        };
        let is_ordered = extent.first.number > 0
            && extent.first.number <= extent.next.number
            && extent.first.offset <= extent.next.offset
            && (extent.first.number == extent.next.number) == extent.is_empty();
        (bytes.is_empty() && is_ordered).then_some(extent)
    }
}

/// Takes the first bytes away from `bytes`.
fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*taken)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(number: u32, offset: u64) -> Boundary {
        Boundary { number, offset }
    }

    fn extent() -> Extent {
        Extent {
            first: at(3, 200),
            next: at(6, 450),
            generation: 7,
            appended_at: TimestampAsNanoseconds::now(),
        }
    }

    #[test]
    fn bytes_round_trip() {
        for extent in [extent(), Extent::empty()] {
            let bytes = extent.to_bytes();
            assert_eq!(bytes.len(), Extent::BYTES);
            assert_eq!(Extent::from_bytes(&bytes), Some(extent));
        }
    }

    #[test]
    fn a_malformed_extent_is_refused() {
        let bytes = extent().to_bytes();
        assert_eq!(Extent::from_bytes(&[]), None);
        assert_eq!(Extent::from_bytes(&bytes[1..]), None);
        assert_eq!(Extent::from_bytes(&[&bytes[..], &[0]].concat()), None);
        for (first, next) in [
            (at(0, 0), at(1, 1)),
            (at(2, 0), at(1, 1)),
            (at(1, 2), at(2, 1)),
            (at(1, 0), at(1, 1)),
            (at(1, 1), at(2, 1)),
        ] {
            let disordered = Extent {
                first,
                next,
                ..extent()
            };
            assert_eq!(Extent::from_bytes(&disordered.to_bytes()), None);
        }
    }

    #[test]
    fn blocks_are_removed_at_either_end() {
        let end = extent().ending_at(at(5, 400));
        assert_eq!(
            (end.first, end.next, end.generation),
            (at(3, 200), at(5, 400), 8)
        );
        let start = extent().starting_at(at(4, 300));
        assert_eq!(
            (start.first, start.next, start.generation),
            (at(4, 300), at(6, 450), 7)
        );
    }

    /// Otherwise a log that is emptied from time to time would run out of block numbers.
    #[test]
    fn an_emptied_file_begins_with_the_first_number_again() {
        for empty in [
            extent().ending_at(at(3, 200)),
            extent().starting_at(at(6, 450)),
        ] {
            assert_eq!((empty.first, empty.next), (at(1, 0), at(1, 0)));
            assert_eq!(empty.generation, 8);
            assert_eq!(empty.last_appended_at(), None);
        }
    }
}
