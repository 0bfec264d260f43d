//! The header of an encrypted file, which holds its wrapped data key.
//!
//! ```text
//! 0        512         61440    61952         65536
//! | header | nothing   | header | nothing     | what the file holds
//! ```
//!
//! The data key is random, and wrapped with a master key. Its two slots are far enough apart that local disk damage
//! leaves one. Each has its own sector, and can be rewrapped at any time.
//!
//! Invariants:
//! 1. At least one slot has the key, intact and durable. If both do, it is the same key.

use std::io;

use zeroize::Zeroizing;

use super::keys::{MasterKeys, fill_randomly};
use super::xts::KEY_BYTES;
use super::{HEADER_OFFSETS, MAGIC, OVERHEAD_BYTES, START_BYTES, format_of};
use crate::fs::Backing;

/// The format of the header itself.
const FORMAT: u32 = 2;
/// The header's length: whole pages, to preserve alignment.
pub(super) const HEADER_BYTES: u64 = 64 << 10;
const SECTOR_BYTES: usize = 512;
const WRAPPED_BYTES: usize = KEY_BYTES + OVERHEAD_BYTES;
/// The associated data of a wrapped key.
const ASSOCIATED: &[u8] = b"file";

type Key = Zeroizing<[u8; KEY_BYTES]>;

/// The header of one file.
pub(super) struct Header {
    pub key: Key,
    /// The slot that the key was read from.
    slot: usize,
}

fn invalid(detail: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, detail.into())
}

impl Header {
    /// Initializes an empty file with a new data key.
    pub fn create(keys: &MasterKeys, file: &dyn Backing) -> io::Result<Self> {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        fill_randomly(&mut *key)?;
        let header = Self { key, slot: 0 };
        file.resize(HEADER_BYTES)?;
        for slot in [0, 1] {
            header.write(keys, file, slot)?;
        }
        Ok(header)
    }

    /// Reads the header of an encrypted file, of which the beginning may be lost.
    pub fn read(keys: &MasterKeys, file: &dyn Backing) -> io::Result<Self> {
        // A key that decrypts proves the format.
        for slot in [0, 1] {
            if let Ok(key) = read_key(keys, file, slot) {
                return Ok(Self { key, slot });
            }
        }
        if format_of(file)? != Some(FORMAT) {
            return Err(invalid("another version of this program wrote it"));
        }
        read_key(keys, file, 0).map(|key| Self { key, slot: 0 })
    }

    /// Returns whether both slots have the key.
    pub fn is_intact(&self, keys: &MasterKeys, file: &dyn Backing) -> bool {
        let other = read_key(keys, file, 1 - self.slot);
        other.is_ok_and(|other| other == self.key)
    }

    /// Writes the key again, encrypted with the current master key.
    pub fn rewrap(&self, keys: &MasterKeys, file: &dyn Backing) -> io::Result<()> {
        // Write the known-good slot last: the other may be damaged, and a crash can tear the one being written.
        for slot in [1 - self.slot, self.slot] {
            self.write(keys, file, slot)?;
            file.sync()?;
        }
        Ok(())
    }

    fn write(&self, keys: &MasterKeys, file: &dyn Backing, slot: usize) -> io::Result<()> {
        let mut wrapped = Zeroizing::new(Vec::with_capacity(WRAPPED_BYTES));
        wrapped.extend_from_slice(&*self.key);
        keys.encrypt(ASSOCIATED, &mut wrapped, 0);
        let mut sector = [0; SECTOR_BYTES];
        let (start, rest) = sector.split_at_mut(START_BYTES);
        start[..MAGIC.len()].copy_from_slice(MAGIC);
        start[MAGIC.len()..].copy_from_slice(&FORMAT.to_le_bytes());
        rest[..WRAPPED_BYTES].copy_from_slice(&wrapped);
        file.write(HEADER_OFFSETS[slot], &sector)
    }
}

fn read_key(keys: &MasterKeys, file: &dyn Backing, slot: usize) -> io::Result<Key> {
    let mut wrapped = [0; WRAPPED_BYTES];
    file.read(HEADER_OFFSETS[slot] + START_BYTES as u64, &mut wrapped)?;
    let found = keys.decrypt(ASSOCIATED, &wrapped).map(Zeroizing::new);
    let found = found.map_err(|reason| invalid(reason.to_string()))?;
    let mut key = Zeroizing::new([0; KEY_BYTES]);
    key.copy_from_slice(&found);
    Ok(key)
}
