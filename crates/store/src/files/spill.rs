//! Spill files: anonymous temporary files for the runs of an external sort, and for [spilled](crate::spill) memtables.
//!
//! 1. A file is removed before its first write. Only a loss of power during a delayed delete leaves it behind, as trash.
//! 2. The file of an encrypted database is encrypted, with a key of its own.
//! 3. A read-only store writes nothing to its folder, and uses the temporary folder of the system.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use super::DatabaseFiles;
use crate::btree::{BTreeFile, FileInfo};
use crate::error::{Error, Result, WRITE};
use crate::fs::{Backing, DiskFolder, Folder};

/// The size of a block's header: its length and its CRC-32, little-endian.
const HEADER_BYTES: usize = 8 + 4;

/// An append-only sequence of checksummed blocks. Dropping it frees its space.
#[derive(Debug)]
pub struct SpillFile {
    file: Arc<dyn Backing>,
    /// The path to show in messages.
    path: PathBuf,
    end: u64,
}

impl SpillFile {
    /// Returns the offset of the next block.
    pub const fn end(&self) -> u64 {
        self.end
    }

    /// Appends a block.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn append(&mut self, block: &[u8]) -> Result<()> {
        let (length, checksum) = (block.len() as u64, crc32fast::hash(block));
        let bytes = [&length.to_le_bytes()[..], &checksum.to_le_bytes(), block].concat();
        let written = self.file.write(self.end, &bytes);
        written.map_err(|cause| self.error(WRITE, cause))?;
        self.end += bytes.len() as u64;
        Ok(())
    }

    /// Replaces `block` by the one at `offset`, and returns the offset of the next.
    ///
    /// # Errors
    ///
    /// [`Error::Io`], also if the block does not match its checksum.
    pub fn read(&self, offset: u64, block: &mut Vec<u8>) -> Result<u64> {
        self.read_checked(offset, block)
            .map_err(|cause| self.error("read", cause))
    }

    fn read_checked(&self, offset: u64, block: &mut Vec<u8>) -> io::Result<u64> {
        let mut header = [0; HEADER_BYTES];
        self.file.read(offset, &mut header)?;
        let [length @ .., _, _, _, _] = header;
        let length = u64::from_le_bytes(length).min(self.end);
        block.resize(usize::try_from(length).map_err(io::Error::other)?, 0);
        let start = offset + HEADER_BYTES as u64;
        self.file.read(start, block)?;
        if !header.ends_with(&crc32fast::hash(block).to_le_bytes()) {
            return Err(io::Error::other("a block does not match its checksum"));
        }
        Ok(start + length)
    }

    fn error(&self, action: &'static str, cause: io::Error) -> Error {
        let path = self.path.clone();
        Error::Io {
            action,
            path,
            cause,
        }
    }
}

impl DatabaseFiles {
    pub(crate) fn spill_file(&self, read_only: bool) -> Result<SpillFile> {
        let (file, path) = self.temporary_file(read_only)?;
        Ok(SpillFile { file, path, end: 0 })
    }

    /// Returns an empty B+ tree in a spill file.
    pub(crate) fn spill_btree(&self, read_only: bool) -> Result<Arc<BTreeFile>> {
        let (file, path) = self.temporary_file(read_only)?;
        let mut info = FileInfo::new(self.database.clone(), path);
        info.is_temporary = true;
        self.list_btree(info, file, true)
    }

    /// Returns a new file, and the path of its folder.
    fn temporary_file(&self, read_only: bool) -> Result<(Arc<dyn Backing>, PathBuf)> {
        let (file, path) = if read_only && self.folder.is_durable() {
            let folder = std::env::temp_dir();
            (
                <dyn Folder>::anonymous_file(&DiskFolder::new(&folder), ""),
                folder,
            )
        } else {
            let file = self.folder.anonymous_file(&self.subfolder);
            (file, self.folder.locate(&self.subfolder))
        };
        let file = file.map_err(|cause| Error::Io {
            action: "create a temporary file in",
            path: path.clone(),
            cause,
        })?;
        let file = self.init_encryption(&self.subfolder, file, self.is_encrypted())?;
        Ok((file, path))
    }
}
