//! WAL segment files: their names and headers.
//!
//! The header has [`HEADER_BYTES`]. It names the previous segment and its end, so that an unacknowledged tail never
//! reappears. Its salt seeds every checksum, so that stale blocks of another file are never accepted.
//!
//! Once the next segment has a durable group, the header also links to it. This lets recovery detect lost trailing
//! segments.

use std::ops::Range;

use crate::environment;
use crate::fs::WAL_FOLDER;
use crate::metadata::FORMAT;
use crate::rows::seeded_crc;

pub(super) const HEADER_BYTES: usize = 96;
/// A segment grows in multiples of this size.
pub(super) const STEP_BYTES: u64 = 1 << 20;
const MAGIC: &[u8; 8] = b"BonsaiLg";

const CHECKED_BYTES: usize = HEADER_BYTES - 4;
/// The forward link. It is written later and has its own checksum; the header's checksum treats it as zeros.
pub(super) const NEXT: Range<usize> = 76..88;

/// A position between two frames.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Position {
    /// The segment, 0 when there was none yet.
    pub(super) segment: u64,
    pub(super) offset: u64,
    /// The number of the group that follows, or is being continued.
    pub(super) group: u64,
    /// The checksum of the frame before.
    pub(super) chain: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) id: u64,
    pub(super) salt: [u8; 16],
    /// The end of the previous segment.
    pub(super) before: Position,
    /// The greatest length of the file.
    pub(super) length: u64,
    /// The next segment that has a group, if linked.
    pub(super) next: Option<u64>,
    /// The segment before which damage is known, and no longer an error.
    pub(super) accepted: u32,
}

/// The result of decoding a header.
#[derive(Debug)]
pub(super) enum DecodedHeader {
    Header(Header),
    OtherFormat(u32),
    Unreadable,
}

impl Header {
    pub(super) fn new(id: u64, before: Position, length: u64) -> Self {
        let mut salt = [0; 16];
        for half in salt.chunks_mut(8) {
            half.copy_from_slice(&environment::random().to_le_bytes());
        }
        Self {
            id,
            salt,
            before,
            length,
            next: None,
            accepted: 0,
        }
    }

    /// Encodes the forward link at [`NEXT`].
    pub(super) fn encode_next(next: u64) -> [u8; NEXT.end - NEXT.start] {
        let mut bytes = [0; NEXT.end - NEXT.start];
        bytes[..8].copy_from_slice(&next.to_le_bytes());
        let checksum = crc32fast::hash(&bytes[..8]);
        bytes[8..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Returns whether a file length is valid for this header. A segment grows in steps, and is truncated to its header
    /// when obsolete.
    pub(super) fn allows(&self, length: u64) -> bool {
        length == self.length
            || length == HEADER_BYTES as u64
            || (0 < length && length < self.length && length.is_multiple_of(STEP_BYTES))
    }

    /// Returns the seed of this segment's frame checksums.
    pub(super) fn seed(&self) -> u32 {
        seeded_crc(crc32fast::hash(&self.salt), &self.id.to_le_bytes())
    }

    pub(super) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&FORMAT.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.accepted.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.id.to_le_bytes());
        bytes[24..40].copy_from_slice(&self.salt);
        bytes[40..48].copy_from_slice(&self.before.segment.to_le_bytes());
        bytes[48..56].copy_from_slice(&self.before.offset.to_le_bytes());
        bytes[56..64].copy_from_slice(&self.before.group.to_le_bytes());
        bytes[64..68].copy_from_slice(&self.before.chain.to_le_bytes());
        bytes[68..76].copy_from_slice(&self.length.to_le_bytes());
        // 76 to 87: the next segment; 88 to 91: zero.
        let checksum = crc32fast::hash(&bytes[..CHECKED_BYTES]);
        bytes[CHECKED_BYTES..].copy_from_slice(&checksum.to_le_bytes());
        if let Some(next) = self.next {
            bytes[NEXT].copy_from_slice(&Self::encode_next(next));
        }
        bytes
    }

    /// Returns whether the bytes may be a torn header: a prefix followed by zeros.
    pub(super) fn is_torn(bytes: &[u8; HEADER_BYTES]) -> bool {
        let (checked, checksum) = bytes.split_at(CHECKED_BYTES);
        let expected = crc32fast::hash(checked).to_le_bytes();
        let written = checksum.iter().rposition(|byte| *byte != 0);
        written.is_none_or(|last| checksum[..=last] == expected[..=last])
    }

    /// Reads a header, which must be that of segment `id`.
    pub(super) fn decode(id: u64, bytes: &[u8; HEADER_BYTES]) -> DecodedHeader {
        let mut bytes = *bytes;
        let link = bytes[NEXT].to_vec();
        bytes[NEXT].fill(0);
        let number = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| bytes[at + i]));
        let short = |at: usize| u32::from_le_bytes(std::array::from_fn(|i| bytes[at + i]));
        let is_intact = short(CHECKED_BYTES) == crc32fast::hash(&bytes[..CHECKED_BYTES]);
        if &bytes[..8] != MAGIC || !is_intact || number(16) != id {
            return DecodedHeader::Unreadable;
        }
        if short(8) != FORMAT {
            return DecodedHeader::OtherFormat(short(8));
        }
        DecodedHeader::Header(Self {
            id,
            salt: std::array::from_fn(|i| bytes[24 + i]),
            before: Position {
                segment: number(40),
                offset: number(48),
                group: number(56),
                chain: short(64),
            },
            length: number(68),
            accepted: short(12),
            next: link
                .first_chunk()
                .map(|next| u64::from_le_bytes(*next))
                .filter(|next| link == Self::encode_next(*next)),
        })
    }
}

/// Returns the path of a segment below the folder of the store.
pub(super) fn path_of(id: u64) -> String {
    format!("{WAL_FOLDER}/{id:016x}.log")
}

/// Returns the number in the name of a segment.
pub(super) fn id_of(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".log")?;
    let id = u64::from_str_radix(digits, 16).ok()?;
    (digits.len() == 16 && format!("{id:016x}") == digits).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_round_trips_and_any_bit_flip_is_detected() {
        let before = Position {
            segment: 6,
            offset: 1_000,
            group: 77,
            chain: 0xdead_beef,
        };
        let header = Header::new(7, before, 4_096);
        let bytes = header.encode();
        assert!(
            matches!(Header::decode(7, &bytes), DecodedHeader::Header(found) if found == header)
        );
        assert!(matches!(
            Header::decode(8, &bytes),
            DecodedHeader::Unreadable
        ));
        for bit in (0..bytes.len() * 8).filter(|bit| !NEXT.contains(&(bit / 8))) {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(
                Header::decode(7, &flipped),
                DecodedHeader::Unreadable
            ));
        }
        assert_ne!(Header::new(7, before, 4_096).salt, header.salt);
    }

    #[test]
    fn the_forward_link_is_written_later() {
        let header = Header::new(7, Position::default(), 4_096);
        let next_of = |bytes: &[u8; HEADER_BYTES]| match Header::decode(7, bytes) {
            DecodedHeader::Header(header) => header.next,
            _ => panic!("unreadable"),
        };
        let mut bytes = header.encode();
        assert_eq!(next_of(&bytes), None);
        bytes[NEXT].copy_from_slice(&Header::encode_next(9));
        assert_eq!(next_of(&bytes), Some(9));
        for byte in NEXT {
            let mut torn = bytes;
            torn[byte] ^= 1;
            assert_eq!(next_of(&torn), None);
        }
    }

    #[test]
    fn a_torn_header_differs_from_a_corrupt_one() {
        let bytes = Header::new(7, Position::default(), 4_096).encode();
        for written in 0..HEADER_BYTES {
            let mut begun = bytes;
            begun[written..].fill(0);
            assert!(Header::is_torn(&begun), "{written} bytes");
        }
        for bit in 0..CHECKED_BYTES * 8 {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!Header::is_torn(&flipped), "bit {bit}");
        }
    }

    #[test]
    fn names_are_exact() {
        assert_eq!(id_of("000000000000002a.log"), Some(42));
        for name in [
            "2a.log",
            "000000000000002A.log",
            "000000000000002a",
            ".log",
            "+00000000000002a.log",
        ] {
            assert_eq!(id_of(name), None, "{name}");
        }
        assert_eq!(path_of(42), "_log/000000000000002a.log");
    }
}
