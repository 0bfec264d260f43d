//! The virtual file system: traits for folders and files, and their implementations.
//!
//! A [`Folder`] names files by relative paths with `/` between the parts; a [`Backing`] is one
//! open file. The engine uses nothing else to reach a disk, so a store can live in memory,
//! or on a simulated disk that loses power.

mod disk;
mod incremental;
mod memory;

mod reclaim;

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

pub(crate) use self::disk::anonymous_file;
pub use self::disk::{DiskFolder, write_secret};
pub(crate) use self::incremental::IncrementalSync;
pub use self::memory::MemoryFolder;
pub(crate) use self::reclaim::reclaim;
use crate::error::{Error, Result, SYNC};

/// The access mode of [`Folder::open`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, only to be read.
    Read,
    /// An existing file, to be read and written.
    Write,
    /// Creates an empty file for reading and writing, and replaces any existing one.
    Create,
}

/// A directory tree of files.
///
/// The name of a new, renamed or removed file is certain to survive a loss of power only after
/// [`sync`](Self::sync) of the folder it is in.
pub trait Folder: Debug + Send + Sync + 'static {
    /// Opens a file.
    ///
    /// # Errors
    ///
    /// Any I/O error; `NotFound` when the file is missing and not to be created.
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>>;

    /// Returns whether a file or folder has this name.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn exists(&self, path: &str) -> io::Result<bool>;

    /// Returns the names of the files and folders in a folder, in no particular order. The empty
    /// path stands for this folder itself; a missing folder has no entries.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn list(&self, path: &str) -> io::Result<Vec<String>>;

    /// Creates a folder, and its parents, unless it exists. The name is durable on return.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn create_folder(&self, path: &str) -> io::Result<()>;

    /// Removes a file. Open handles stay usable.
    ///
    /// # Errors
    ///
    /// Any I/O error; `NotFound` when there is no such file.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// Removes an empty folder.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn remove_folder(&self, path: &str) -> io::Result<()>;

    /// Renames a file, atomically replacing the target. Open handles keep referring to the same files.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Makes the names within a folder durable.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn sync(&self, path: &str) -> io::Result<()>;

    /// Returns whether synced data outlives the process. If not, the store uses no WAL.
    fn is_durable(&self) -> bool {
        true
    }

    /// Returns the free space in bytes, if it is known.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn free_bytes(&self) -> io::Result<Option<u64>> {
        Ok(None)
    }

    /// Returns the path to show in messages.
    fn locate(&self, path: &str) -> PathBuf;
}

/// One open file. The file is closed when this is dropped.
pub trait Backing: Debug + Send + Sync + 'static {
    /// Returns the length in bytes.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn length(&self) -> io::Result<u64>;

    /// Returns the length without holes, where those are known.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn allocated_bytes(&self) -> io::Result<u64> {
        self.length()
    }

    /// Fills `buffer` with the bytes from `offset` on.
    ///
    /// # Errors
    ///
    /// Any I/O error; `UnexpectedEof` when the file ends before the buffer is full.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Hints that a range of bytes will be read soon. It may reach beyond the end.
    fn will_need(&self, _bytes: std::ops::Range<u64>) {}

    /// Writes all of `bytes` at `offset`, extending the file when needed.
    ///
    /// # Errors
    ///
    /// Any I/O error. Part of the bytes may have been written then.
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn resize(&self, length: u64) -> io::Result<()>;

    /// Makes everything written so far, and the length, durable.
    ///
    /// # Errors
    ///
    /// Any I/O error. The durable state is then unknown, even after a later success.
    fn sync(&self) -> io::Result<()>;

    /// Returns whether the file is known to be unlinked.
    fn is_unlinked(&self) -> bool {
        false
    }

    /// Returns whether the file is encrypted, so that one corrupt byte garbles its neighbours.
    fn is_encrypted(&self) -> bool {
        false
    }
}

impl dyn Folder {
    /// Returns the contents of a small file, or `None` if there is none. Of a longer one, it returns the first MiB.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    pub fn read_file(&self, path: &str) -> io::Result<Option<Vec<u8>>> {
        self.read_start(path, 1 << 20)
    }

    /// Reads up to `limit` bytes from the start of a file, if it exists.
    pub(crate) fn read_start(&self, path: &str, limit: u64) -> io::Result<Option<Vec<u8>>> {
        let file = match self.open(path, OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let length = usize::try_from(file.length()?.min(limit)).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        file.read(0, &mut bytes)?;
        Ok(Some(bytes))
    }

    /// Replaces a file atomically and durably, through one whose name ends in `.new`.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    pub fn replace_file(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        let new = format!("{path}.new");
        let file = self.open(&new, OpenMode::Create)?;
        file.write(0, bytes)?;
        file.sync()?;
        self.rename(&new, path)?;
        self.sync(parent(path))
    }

    /// Adds the action and the full path to an I/O error.
    pub(crate) fn error(&self, action: &'static str, path: &str, source: io::Error) -> Error {
        Error::Io {
            action,
            path: self.locate(path),
            source,
        }
    }

    /// Like [`Folder::list`], with the store's error type.
    pub(crate) fn names(&self, path: &str) -> Result<Vec<String>> {
        self.list(path)
            .map_err(|source| self.error("list", path, source))
    }

    /// Like [`Folder::exists`], with the store's error type.
    pub(crate) fn has(&self, path: &str) -> Result<bool> {
        self.exists(path)
            .map_err(|source| self.error("look for", path, source))
    }

    /// Like [`Folder::sync`], with the store's error type.
    pub(crate) fn sync_folder(&self, path: &str) -> Result<()> {
        self.sync(path)
            .map_err(|source| self.error(SYNC, path, source))
    }

    pub(crate) fn remove_if_exists(&self, path: &str) -> Result<()> {
        match self.remove(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(|source| self.error("remove", path, source)),
        }
    }
}

/// Returns the folder part of a path, empty when there is none.
pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Folder of the WAL, below the folder of the store.
pub(crate) const WAL_FOLDER: &str = "_log";

/// The file of a database.
pub(crate) const DATA_FILE: &str = "data.redb";
