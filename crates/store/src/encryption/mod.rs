//! Encryption at rest for database files and WAL records.
//!
//! ```text
//! master keys      given by the program, by numbers; the greatest is used for what is new
//!   |-- data keys  one for each file of a database, encrypted in its header     (header.rs, file.rs, xts.rs)
//!   `-- records    of databases that are encrypted, in the log                  (../log/record.rs)
//! ```
//!
//! Rotating the master key rewrites only the headers. Compaction rotates a file's data key.
//!
//! Pages use AES-256-XTS, so a torn write damages only the blocks being written, which the B+ tree relies on.
//! Everything else uses XChaCha20-Poly1305 with associated data.
//!
//! Without the feature `encryption` there are no keys, and encrypted files are refused by name.

#[cfg(not(feature = "encryption"))]
mod absent;
#[cfg(feature = "encryption")]
mod file;
#[cfg(feature = "encryption")]
mod header;
#[cfg(feature = "encryption")]
mod keys;
#[cfg(feature = "encryption")]
mod xts;

use std::io;
#[cfg(feature = "encryption")]
use std::path::PathBuf;

#[cfg(not(feature = "encryption"))]
pub(crate) use self::absent::MasterKeys;
#[cfg(feature = "encryption")]
pub use self::keys::{MasterKeys, Unreadable};
use crate::engine::has_header;
#[cfg(feature = "encryption")]
use crate::error::Error;
#[cfg(feature = "encryption")]
use crate::files::{DATA_FILE, io_error};
use crate::folder::Backing;
#[cfg(feature = "encryption")]
use crate::folder::{Folder, OpenMode};

/// The first bytes of an encrypted file.
const MAGIC: &[u8; 8] = b"BonsaiEn";
/// The length of the magic and the header format.
const START_BYTES: usize = MAGIC.len() + 4;
/// The offsets of the header's copies. Format 1 has the magic only at the first.
const HEADERS_AT: [u64; 2] = [0, 60 << 10];

/// The ciphertext overhead: key number, nonce and tag.
pub(crate) const AROUND_BYTES: usize = 4 + 24 + 16;

/// Whether a file is encrypted.
pub(crate) fn is_encrypted(file: &dyn Backing) -> io::Result<bool> {
    Ok(format_of(file)?.is_some())
}

/// The format of the header of an encrypted file.
fn format_of(file: &dyn Backing) -> io::Result<Option<u32>> {
    let mut is_read = Ok(());
    for place in HEADERS_AT {
        let mut start = [0; START_BYTES];
        if file.length()? < place + start.len() as u64 {
            break;
        }
        match file.read(place, &mut start) {
            // In a plaintext file, the second offset holds user data.
            Ok(()) if has_header(&start) => break,
            Ok(()) => {}
            Err(error) => is_read = Err(error),
        }
        if let Some(format) = start.strip_prefix(MAGIC)
            && let Some(format) = format.first_chunk()
        {
            return Ok(Some(u32::from_le_bytes(*format)));
        }
    }
    is_read.map(|()| None)
}

/// Returns the path of a file in `folder` that is encrypted and belongs to a database of a `wanted` name, if there is one.
///
/// # Errors
///
/// [`Error::Io`].
#[cfg(feature = "encryption")]
pub fn find_encrypted(
    folder: &dyn Folder,
    wanted: impl Fn(&str) -> bool,
) -> Result<Option<PathBuf>, Error> {
    let names = folder.list("");
    let names = names.map_err(|source| io_error(folder, "list", "", source))?;
    for name in names.iter().filter(|name| wanted(name)) {
        if has_encrypted_file(folder, name)? {
            return Ok(Some(folder.locate(&format!("{name}/{DATA_FILE}"))));
        }
    }
    Ok(None)
}

#[cfg(feature = "encryption")]
pub(crate) fn has_encrypted_file(folder: &dyn Folder, database: &str) -> Result<bool, Error> {
    let path = format!("{database}/{DATA_FILE}");
    let io = |source| io_error(folder, "read", &path, source);
    Ok(folder.exists(&path).map_err(io)?
        && is_encrypted(&*folder.open(&path, OpenMode::Read).map_err(io)?).map_err(io)?)
}
