//! The unique id of a data directory, and the file `storage-id` that holds it and also serves as the directory's lock
//! file.

use std::fmt::{self, Debug, Display};
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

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

    /// Reads the id from `file`. Returns `None` if the file is missing or empty.
    pub(crate) fn read(file: &Path) -> io::Result<Option<Self>> {
        match fs::read_to_string(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Ok(text) if text.is_empty() => Ok(None),
            text => {
                let id = text?
                    .trim()
                    .parse()
                    .map_err(|_| io::ErrorKind::InvalidData)?;
                Ok(Some(Self(id)))
            }
        }
    }

    /// Writes the id in place, because replacing the file would lose its lock.
    pub(crate) fn write(self, file: &Path) -> io::Result<()> {
        let mut file = fs::File::create(file)?;
        file.write_all(self.0.to_string().as_bytes())?;
        file.sync_all()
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
