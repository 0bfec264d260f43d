//! The unique id of a data directory, and the file `storage-id`. That file holds the id and the format of the
//! directory, and is also its lock file.

use std::fmt::{self, Debug, Display};
use std::hash::{BuildHasher, RandomState};
use std::io;

use bonsaidb_store::{Backing, FORMAT};

pub(crate) const ID_FILE: &str = "storage-id";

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

    /// Reads the id and the format from `file`. Returns `None` if the file is empty. One that an operator has written
    /// may lack the format.
    pub(crate) fn read(file: &dyn Backing) -> io::Result<Option<(Self, Option<u32>)>> {
        let mut buffer = [0; FILE_BYTES_MAX];
        let length = usize::try_from(file.length()?).unwrap_or(usize::MAX);
        let bytes = buffer.get_mut(..length).ok_or(io::ErrorKind::InvalidData)?;
        file.read(0, bytes)?;
        // A loss of power during the first write can leave zeros.
        if bytes.iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let text = String::from_utf8_lossy(bytes);
        let (id, rest) = text.trim_start().split_once('\n').unwrap_or((&text, ""));
        let id = id.trim().parse().map_err(|_| io::ErrorKind::InvalidData)?;
        // Without its line feed, the number may be incomplete.
        let format = rest
            .split_once('\n')
            .and_then(|(line, _)| line.trim().strip_prefix("format ")?.parse().ok());
        Ok(Some((Self(id), format)))
    }

    /// Returns the content of the file.
    #[doc(hidden)] // for cluster nodes
    pub fn file_content(self) -> String {
        format!("{}\nformat {FORMAT}\n", self.0)
    }

    /// Writes the id in place, because replacing the file would lose its lock.
    pub(crate) fn write(self, file: &dyn Backing) -> io::Result<()> {
        let text = self.file_content();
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
