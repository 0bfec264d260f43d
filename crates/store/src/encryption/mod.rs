//! Encryption at rest for database files and WAL records.
//!
//! ```text
//! master keys      given by the program, by numbers; the greatest is used for what is new
//!   |-- data keys  one for each file of a database, encrypted in its header     (header.rs, file.rs, xts.rs)
//!   `-- records    of databases that are encrypted, in the WAL                  (../wal/record.rs)
//! ```
//!
//! Rotating the master key rewrites only the headers. Compaction rotates a file's data key.
//!
//! Pages use AES-256-XTS, so a torn write damages only the blocks being written, which the B+ tree relies on.
//! Everything else uses XChaCha20-Poly1305 with associated data.
//!
//! Without the feature `encryption` there are no keys, and encrypted files are refused by name.

#[cfg(not(feature = "encryption"))]
mod disabled;
#[cfg(feature = "encryption")]
mod file;
#[cfg(feature = "encryption")]
mod header;
#[cfg(feature = "encryption")]
mod keys;
#[cfg(feature = "encryption")]
mod xts;

use std::io;

#[cfg(not(feature = "encryption"))]
pub(crate) use self::disabled::MasterKeys;
#[cfg(feature = "encryption")]
pub use self::{
    file::find_encrypted,
    keys::{DecryptError, MasterKeys},
};
use crate::btree::has_header;
use crate::fs::Backing;

/// The first bytes of an encrypted file.
const MAGIC: &[u8; 8] = b"BonsaiEn";
/// The length of the magic and the header format.
const START_BYTES: usize = MAGIC.len() + 4;
/// The offsets of the header's copies.
const HEADER_OFFSETS: [u64; 2] = [0, 60 << 10];

/// The ciphertext overhead: key number, nonce and tag.
pub(crate) const OVERHEAD_BYTES: usize = 4 + 24 + 16;

/// Returns whether a file is encrypted.
pub(crate) fn is_encrypted(file: &dyn Backing) -> io::Result<bool> {
    Ok(format_of(file)?.is_some())
}

/// Returns the format of the header of an encrypted file.
fn format_of(file: &dyn Backing) -> io::Result<Option<u32>> {
    let mut result = Ok(());
    for offset in HEADER_OFFSETS {
        let mut start = [0; START_BYTES];
        if file.length()? < offset + start.len() as u64 {
            break;
        }
        match file.read(offset, &mut start) {
            // In a plaintext file, the second offset holds user data.
            Ok(()) if has_header(&start) => break,
            Ok(()) => {}
            Err(error) => result = Err(error),
        }
        if let Some(format) = start.strip_prefix(MAGIC)
            && let Some(format) = format.first_chunk()
        {
            return Ok(Some(u32::from_le_bytes(*format)));
        }
    }
    result.map(|()| None)
}
