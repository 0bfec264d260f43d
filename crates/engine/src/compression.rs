//! LZ4 block compression of stored values. The caller stores the uncompressed length.
//!
//! The configuration governs only writes. Reads need just the feature `compression`, and fail without it.

use crate::{Error, Result};

/// The compression algorithm for stored values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// The LZ4 block format. A value stays uncompressed if it has fewer than 128 bytes, or shrinks by less than 1/16.
    Lz4 = 1,
}

/// Shorter values are not compressed.
#[cfg(feature = "compression")]
const BYTES_MIN: usize = 128;

/// The greatest compression ratio of the LZ4 block format.
#[cfg(feature = "compression")]
const RATIO_MAX: usize = 255;

impl Compression {
    /// Returns the bytes compressed, or `None` if they are short or hardly get shorter.
    #[cfg(feature = "compression")]
    #[doc(hidden)]
    pub fn compress(self, bytes: &[u8]) -> Option<Vec<u8>> {
        let Self::Lz4 = self;
        if bytes.len() < BYTES_MIN {
            return None;
        }
        let block = lz4_flex::block::compress(bytes);
        // A smaller saving does not pay for decompression on every read.
        (block.len() <= bytes.len() - bytes.len() / 16).then_some(block)
    }

    /// Without the feature, nothing is compressed.
    #[cfg(not(feature = "compression"))]
    #[allow(clippy::unused_self)]
    #[doc(hidden)]
    pub fn compress(self, _: &[u8]) -> Option<Vec<u8>> {
        None
    }
}

/// Decompresses a block to `length` bytes, and appends them. `name` names the value in errors.
#[cfg(feature = "compression")]
pub fn decompress(
    block: &[u8],
    length: usize,
    bytes: &mut Vec<u8>,
    name: impl FnOnce() -> String,
) -> Result<()> {
    let start = bytes.len();
    // A corrupt length must not cause a huge allocation.
    if length <= block.len().saturating_mul(RATIO_MAX) {
        bytes.resize(start + length, 0);
        let written = lz4_flex::block::decompress_into(block, &mut bytes[start..]);
        if written.is_ok_and(|written| written == length) {
            return Ok(());
        }
    }
    Err(Error::damaged(name()))
}

/// Fails with an error that names the missing feature.
#[cfg(not(feature = "compression"))]
pub fn decompress(
    _: &[u8],
    _: usize,
    _: &mut Vec<u8>,
    name: impl FnOnce() -> String,
) -> Result<()> {
    Err(Error::CompressionDisabled { what: name() })
}

#[cfg(all(test, feature = "compression"))]
mod tests {
    use super::*;

    fn read(block: &[u8], length: usize) -> Result<Vec<u8>> {
        let mut bytes = b"before".to_vec();
        decompress(block, length, &mut bytes, || "document 7".to_owned())?;
        assert_eq!(&bytes[..6], b"before");
        Ok(bytes.split_off(6))
    }

    fn text(length: usize) -> Vec<u8> {
        let words = (0_u32..).flat_map(|number| format!("word {}, ", number % 97).into_bytes());
        words.take(length).collect()
    }

    #[test]
    fn bytes_round_trip() {
        for length in [128, 1_000, 65_000, 300_000] {
            let bytes = text(length);
            let block = Compression::Lz4.compress(&bytes).unwrap();
            assert!(block.len() < length);
            assert_eq!(read(&block, length).unwrap(), bytes);
        }
    }

    #[test]
    fn short_or_incompressible_values_stay_plain() {
        assert_eq!(Compression::Lz4.compress(&[7; 127]), None);
        assert!(Compression::Lz4.compress(&[7; 128]).is_some());
        let mut number = 1_u64;
        let random = std::iter::repeat_with(|| {
            number = number
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (number >> 56) as u8
        });
        let random = random.take(10_000).collect::<Vec<_>>();
        assert_eq!(Compression::Lz4.compress(&random), None);
    }

    #[test]
    fn damaged_blocks_and_lengths_are_errors() {
        let bytes = text(5_000);
        let block = Compression::Lz4.compress(&bytes).unwrap();
        for length in [0, 4_999, 5_001, block.len() * 255, usize::MAX] {
            let error = read(&block, length).unwrap_err();
            assert!(error.to_string().contains("document 7"), "{error}");
        }
        for length in 0..block.len() {
            read(&block[..length], bytes.len()).unwrap_err();
        }
        // Some bit flips decode to other bytes, which checksums detect. None may panic.
        for bit in 0..block.len() * 8 {
            let mut damaged = block.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let _ = read(&damaged, bytes.len());
        }
    }
}
