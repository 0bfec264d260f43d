//! The unique id of a data directory, and the file `storage-id` that holds it and also serves as the directory's lock
//! file.

use std::fmt::{self, Debug, Display};
use std::hash::{BuildHasher, RandomState};
use std::io;

use bonsaidb_store::{Backing, Folder};

/// The greatest length of the file, with any white space that an editor adds.
const FILE_BYTES_MAX: usize = 256;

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
    pub(crate) fn file(folder: &dyn Folder) -> io::Result<&'static str> {
        let is_former = folder.exists("server-id")?;
        Ok(if is_former { "server-id" } else { "storage-id" })
    }

    /// Reads the id from `file`. Returns `None` if the file is empty.
    pub(crate) fn read(file: &dyn Backing) -> io::Result<Option<Self>> {
        let mut buffer = [0; FILE_BYTES_MAX];
        let length = usize::try_from(file.length()?).unwrap_or(usize::MAX);
        let bytes = buffer.get_mut(..length).ok_or(io::ErrorKind::InvalidData)?;
        file.read(0, bytes)?;
        // A loss of power during the first write can leave zeros.
        if bytes.iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let id = String::from_utf8_lossy(bytes).trim().parse();
        Ok(Some(Self(id.map_err(|_| io::ErrorKind::InvalidData)?)))
    }

    /// Writes the id in place, because replacing the file would lose its lock.
    pub(crate) fn write(self, file: &dyn Backing) -> io::Result<()> {
        let text = self.0.to_string();
        file.write(0, text.as_bytes())?;
        file.resize(text.len() as u64)?;
        file.sync()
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
