//! The unique id of a data directory, and the file `storage-id` that holds it and also serves as the directory's lock
//! file.

use std::fmt::{self, Debug, Display};
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::{Error, Result};

/// The id of a storage.
#[derive(Clone, Copy, Eq, PartialEq, Hash)]
pub struct StorageId(u64);

impl From<u64> for StorageId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl StorageId {
    /// Returns the id as a number.
    pub const fn as_u64(self) -> u64 {
        self.0
    }

    /// Returns a new id. Ids need not be secret; the standard library's hasher is seeded by the system.
    pub(crate) fn random() -> Self {
        Self(RandomState::new().hash_one(std::process::id()))
    }

    /// The file of the storage in `folder`: `storage-id`, or `server-id` of former versions.
    pub(crate) fn file(folder: &Path) -> PathBuf {
        let former = folder.join("server-id");
        if former.exists() {
            former
        } else {
            folder.join("storage-id")
        }
    }

    /// Reads the id from `file`, which is locked; writes a new one if there is none.
    pub(crate) fn read_or_create(file: &Path, given: Option<u64>, read_only: bool) -> Result<Self> {
        let at = |error: io::Error| Error::io_at(file, &error);
        let text = match fs::read_to_string(file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(invalid(file)),
            Err(error) => return Err(at(error)),
        };
        if text.is_empty() {
            let id = given.unwrap_or_else(|| Self::random().0);
            if !read_only {
                write(file, id).map_err(at)?;
            }
            return Ok(Self(id));
        }
        let stored = text.trim().parse().map_err(|_| invalid(file))?;
        Ok(Self(given.unwrap_or(stored)))
    }
}

/// Writes the id in place, because replacing the file would lose its lock.
fn write(file: &Path, id: u64) -> io::Result<()> {
    let mut file = fs::File::create(file)?;
    file.write_all(id.to_string().as_bytes())?;
    file.sync_all()
}

fn invalid(file: &Path) -> Error {
    Error::InvalidStorageId {
        path: file.to_owned(),
    }
}

impl Display for StorageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl Debug for StorageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
