//! WAL frames: the checksummed fragments in which a group commit is written.
//!
//! The checksum covers the segment's salt, the offset, the group and fragment numbers, the previous frame's checksum,
//! and the content. So a frame is valid in only one position.

use crate::rows::seeded_crc;

/// The fixed part of a frame.
pub(super) const FRAME_BYTES: usize = 36;
/// The last byte of a frame. It detects a torn write even if the missing content was all zeros.
const END: u8 = 0xb5;
/// The size of a frame without its content.
pub(super) const OVERHEAD_BYTES: usize = FRAME_BYTES + 1;
/// The longest content of one frame that can be read.
pub(super) const FRAGMENT_BYTES_MAX: usize = 16 << 20;
/// The longest content of one frame that is written.
pub(super) const FRAGMENT_BYTES: usize = 1 << 20;

const LAST: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) length: usize,
    pub(super) offset: u64,
    pub(super) group: u64,
    pub(super) fragment: u32,
    /// The checksum of the previous frame.
    pub(super) before: u32,
    pub(super) is_last: bool,
    pub(super) checksum: u32,
}

impl Frame {
    /// Appends a frame to `buffer` and returns its checksum. `fill` appends the content.
    pub(super) fn write(
        &self,
        seed: u32,
        buffer: &mut Vec<u8>,
        fill: impl FnOnce(&mut Vec<u8>),
    ) -> u32 {
        let start = buffer.len();
        buffer.extend_from_slice(&[0; 4]);
        buffer.extend_from_slice(&(self.length as u64).to_le_bytes()[..4]);
        buffer.extend_from_slice(&self.offset.to_le_bytes());
        buffer.extend_from_slice(&self.group.to_le_bytes());
        buffer.extend_from_slice(&self.fragment.to_le_bytes());
        buffer.extend_from_slice(&self.before.to_le_bytes());
        buffer.extend_from_slice(&[if self.is_last { LAST } else { 0 }, 0, 0, 0]);
        fill(buffer);
        debug_assert_eq!(buffer.len() - start, FRAME_BYTES + self.length);
        buffer.push(END);
        let checksum = seeded_crc(seed, &buffer[start + 4..]);
        buffer[start..start + 4].copy_from_slice(&checksum.to_le_bytes());
        checksum
    }

    /// Decodes the header of a frame at `offset`. Does not verify the content.
    pub(super) fn read(offset: u64, bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.first_chunk::<FRAME_BYTES>()?;
        let number = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| bytes[at + i]));
        let short = |at: usize| u32::from_le_bytes(std::array::from_fn(|i| bytes[at + i]));
        let length = usize::try_from(short(4)).ok()?;
        let frame = Self {
            length,
            offset: number(8),
            group: number(16),
            fragment: short(24),
            before: short(28),
            is_last: bytes[32] & LAST != 0,
            checksum: short(0),
        };
        let is_valid = frame.offset == offset
            && (1..=FRAGMENT_BYTES_MAX).contains(&length)
            && bytes[32] & !LAST == 0
            && bytes[33..] == [0; 3];
        is_valid.then_some(frame)
    }

    /// Returns the length including the header and end marker.
    pub(super) fn total_bytes(&self) -> usize {
        OVERHEAD_BYTES + self.length
    }

    /// Returns whether the frame in `bytes` matches its checksum.
    pub(super) fn is_intact(&self, seed: u32, bytes: &[u8]) -> bool {
        bytes.last() == Some(&END)
            && bytes
                .get(4..self.total_bytes())
                .is_some_and(|checked| seeded_crc(seed, checked) == self.checksum)
    }

    /// Returns the seed with which the frame in `bytes` would be intact, by running its CRC-32 backwards.
    pub(super) fn implied_seed(&self, bytes: &[u8]) -> u32 {
        const POLYNOMIAL: u32 = 0xedb8_8320;
        let undo_bit = |crc: u32, _| {
            if crc >> 31 == 0 {
                crc << 1
            } else {
                (crc ^ POLYNOMIAL) << 1 | 1
            }
        };
        !bytes.iter().skip(4).rfold(!self.checksum, |crc, byte| {
            (0..8).fold(crc, undo_bit) ^ u32::from(*byte)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEED: u32 = 77;

    fn frame(offset: u64, content: &[u8]) -> Vec<u8> {
        let mut buffer = Vec::new();
        let frame = Frame {
            length: content.len(),
            offset,
            group: 5,
            fragment: 1,
            before: 9,
            is_last: true,
            checksum: 0,
        };
        frame.write(SEED, &mut buffer, |buffer| {
            buffer.extend_from_slice(content);
        });
        buffer
    }

    fn is_intact(offset: u64, seed: u32, bytes: &[u8]) -> bool {
        Frame::read(offset, bytes).is_some_and(|frame| {
            let whole = bytes.get(..frame.total_bytes());
            whole.is_some_and(|whole| frame.is_intact(seed, whole))
        })
    }

    #[test]
    fn a_frame_is_valid_only_at_its_offset() {
        let bytes = frame(96, b"content");
        let found = Frame::read(96, &bytes).unwrap();
        assert_eq!((found.length, found.group, found.fragment), (7, 5, 1));
        assert!(found.is_last);
        assert!(is_intact(96, SEED, &bytes));
        assert!(!is_intact(97, SEED, &bytes));
        assert!(!is_intact(96, SEED + 1, &bytes));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!is_intact(96, SEED, &flipped), "bit {bit}");
        }
    }

    #[test]
    fn a_torn_frame_of_zeros_is_invalid() {
        let mut bytes = frame(96, &[0; 100]);
        assert!(is_intact(96, SEED, &bytes));
        *bytes.last_mut().unwrap() = 0;
        assert!(!is_intact(96, SEED, &bytes));
    }
}
