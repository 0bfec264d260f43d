//! AES-256 in XTS mode (IEEE 1619), by sectors of 4 KiB.
//!
//! Each 16-byte block is encrypted independently, with a tweak from its offset. An all-zero block decrypts to zeros, so
//! holes read as in any file. A real ciphertext is zero with a probability of 2^-128.

use aes::Aes256;
use aes::cipher::{Array, BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};

/// The AES block size.
pub(super) const BLOCK_BYTES: usize = 16;
/// The combined length of the block key and the tweak key.
pub(super) const KEY_BYTES: usize = 64;

const SECTOR_BYTES: usize = 4096;
const SECTOR_BLOCKS: u64 = (SECTOR_BYTES / BLOCK_BYTES) as u64;
/// The number of blocks per batch, which the processor pipelines.
const BATCH_BLOCKS: usize = 32;

type Block = [u8; BLOCK_BYTES];

pub(super) struct Xts {
    blocks: Aes256,
    tweak_cipher: Aes256,
}

impl Xts {
    pub(super) fn new(key: &[u8; KEY_BYTES]) -> Self {
        let (keys, _) = key.as_chunks::<{ KEY_BYTES / 2 }>();
        Self {
            blocks: Aes256::new((&keys[0]).into()),
            tweak_cipher: Aes256::new((&keys[1]).into()),
        }
    }

    /// Encrypts whole blocks for the block-aligned `offset`.
    pub(super) fn encrypt(&self, offset: u64, bytes: &mut [u8]) {
        let mut tweaks = Tweaks::new(&self.tweak_cipher, offset);
        for batch in batches(bytes) {
            let tweaks = tweaks.take(batch.len());
            xor_tweaks(batch, &tweaks);
            self.blocks
                .encrypt_blocks(Array::cast_slice_from_core_mut(batch));
            xor_tweaks(batch, &tweaks);
        }
    }

    /// Decrypts whole blocks from `offset`.
    pub(super) fn decrypt(&self, offset: u64, bytes: &mut [u8]) {
        let mut tweaks = Tweaks::new(&self.tweak_cipher, offset);
        for batch in batches(bytes) {
            let tweaks = tweaks.take(batch.len());
            let mut holes = 0_u32;
            for (index, block) in batch.iter().enumerate() {
                holes |= u32::from(*block == [0; BLOCK_BYTES]) << index;
            }
            if holes.count_ones() as usize == batch.len() {
                continue;
            }
            xor_tweaks(batch, &tweaks);
            self.blocks
                .decrypt_blocks(Array::cast_slice_from_core_mut(batch));
            xor_tweaks(batch, &tweaks);
            while holes > 0 {
                batch[holes.trailing_zeros() as usize] = [0; BLOCK_BYTES];
                holes &= holes - 1;
            }
        }
    }
}

fn batches(bytes: &mut [u8]) -> impl Iterator<Item = &mut [Block]> {
    let (blocks, rest) = bytes.as_chunks_mut();
    debug_assert!(rest.is_empty(), "{} bytes of a block", rest.len());
    blocks.chunks_mut(BATCH_BLOCKS)
}

fn xor_tweaks(blocks: &mut [Block], tweaks: &[u128; BATCH_BLOCKS]) {
    for (block, tweak) in blocks.iter_mut().zip(tweaks) {
        *block = (u128::from_le_bytes(*block) ^ tweak).to_le_bytes();
    }
}

/// The tweaks of consecutive blocks.
struct Tweaks<'a> {
    tweak_cipher: &'a Aes256,
    /// The number of the next block in the file.
    number: u64,
    next: u128,
}

impl<'a> Tweaks<'a> {
    fn new(tweak_cipher: &'a Aes256, offset: u64) -> Self {
        let number = offset / BLOCK_BYTES as u64;
        let mut tweaks = Self {
            tweak_cipher,
            number: number - number % SECTOR_BLOCKS,
            next: 0,
        };
        while tweaks.number < number {
            tweaks.advance();
        }
        tweaks
    }

    fn take(&mut self, count: usize) -> [u128; BATCH_BLOCKS] {
        let mut taken = [0; BATCH_BLOCKS];
        for tweak in &mut taken[..count] {
            *tweak = self.advance();
        }
        taken
    }

    fn advance(&mut self) -> u128 {
        if self.number.is_multiple_of(SECTOR_BLOCKS) {
            let sector = u128::from(self.number / SECTOR_BLOCKS);
            let mut first = sector.to_le_bytes().into();
            self.tweak_cipher.encrypt_block(&mut first);
            self.next = u128::from_le_bytes(first.into());
        }
        let tweak = self.next;
        // Multiplied by x in GF(2^128).
        self.next = (tweak << 1) ^ (0x87 * (tweak >> 127));
        self.number += 1;
        tweak
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> [u8; KEY_BYTES] {
        std::array::from_fn(|at| u8::try_from(at * 3).unwrap())
    }

    /// The expected bytes come from Python's `cryptography` 48, with sectors of 4 KiB.
    #[test]
    fn the_ciphertext_matches_a_reference_implementation() {
        let mut bytes = (0..2 * SECTOR_BYTES)
            .map(|at| u8::try_from(at % 251).unwrap())
            .collect::<Vec<_>>();
        Xts::new(&key()).encrypt(7 * SECTOR_BYTES as u64, &mut bytes);
        assert_eq!(crc32fast::hash(&bytes), 3_570_224_608);
        assert_eq!(
            bytes[..16],
            [
                10, 142, 1, 155, 52, 12, 130, 76, 151, 57, 123, 79, 204, 68, 205, 64
            ]
        );
    }

    #[test]
    fn blocks_can_be_written_and_read_one_by_one() {
        let xts = Xts::new(&key());
        let plain = (0..3 * SECTOR_BYTES)
            .map(|at| u8::try_from(at % 249).unwrap())
            .collect::<Vec<_>>();
        let mut whole = plain.clone();
        xts.encrypt(0, &mut whole);
        let mut pieces = plain.clone();
        for (number, block) in pieces.chunks_mut(BLOCK_BYTES).enumerate() {
            xts.encrypt((number * BLOCK_BYTES) as u64, block);
        }
        assert!(whole == pieces);
        for (number, block) in pieces.chunks_mut(5 * BLOCK_BYTES).enumerate() {
            xts.decrypt((number * 5 * BLOCK_BYTES) as u64, block);
        }
        assert!(pieces == plain);
    }

    #[test]
    fn holes_read_as_zeros() {
        let xts = Xts::new(&key());
        let mut bytes = vec![7; SECTOR_BYTES];
        xts.encrypt(0, &mut bytes);
        bytes[64..96].fill(0);
        xts.decrypt(0, &mut bytes);
        assert!(
            bytes[..64]
                .iter()
                .chain(&bytes[96..])
                .all(|byte| *byte == 7)
        );
        assert_eq!(bytes[64..96], [0; 32]);
        let mut hole = vec![0; SECTOR_BYTES];
        xts.decrypt(SECTOR_BYTES as u64, &mut hole);
        assert!(hole.iter().all(|byte| *byte == 0));
    }
}
