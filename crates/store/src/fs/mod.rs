//! The virtual file system: traits for folders and files, and their implementations.
//!
//! A [`Folder`] names files by relative paths with `/` between the parts; a [`Backing`] is one
//! open file. The engine uses nothing else to reach a disk, so a store can live in memory,
//! or on a simulated disk that loses power.

mod cursor;
mod database_folder;
mod disk;
mod incremental;
mod memory;
mod operations;
mod reclaim;
mod retry;
mod trash;

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

pub use self::cursor::FileCursor;
pub(crate) use self::database_folder::check_name;
pub use self::database_folder::database_folder;
pub use self::disk::DiskFolder;
pub(crate) use self::incremental::IncrementalSync;
pub use self::memory::MemoryFolder;
use self::operations::walk;
pub(crate) use self::reclaim::reclaim;
pub(crate) use self::retry::is_busy;
pub use self::retry::retry_while_busy;
pub(crate) use self::trash::trash_path;

/// The access mode of [`Folder::open`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, only to be read.
    Read,
    /// An existing file, to be read and written.
    Write,
    /// Creates an empty file for reading and writing, and replaces any existing one.
    Create,
    /// Like `Create`, for a file that only its owner and the administrators can open, if the file system has permissions.
    CreatePrivate,
    /// Like `Read`, with a lock that only other shared locks can join.
    LockShared,
    /// Like `Write`, with an exclusive lock. Creates a missing file.
    LockExclusive,
}

impl OpenMode {
    /// Returns whether the handle can write.
    pub const fn writes(self) -> bool {
        !matches!(self, Self::Read | Self::LockShared)
    }

    /// Returns whether the file starts empty.
    pub const fn replaces(self) -> bool {
        matches!(self, Self::Create | Self::CreatePrivate)
    }

    /// Returns whether the handle holds a lock until it is dropped. The lock may be mandatory, so that other handles
    /// cannot read or write the file.
    pub const fn locks(self) -> bool {
        matches!(self, Self::LockShared | Self::LockExclusive)
    }

    /// Returns whether the two modes take locks that exclude each other.
    pub const fn conflicts_with(self, other: Self) -> bool {
        self.locks() && other.locks() && (self.writes() || other.writes())
    }
}

/// The type of an entry of a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A regular file.
    File,
    /// A folder.
    Folder,
    /// A symbolic link, a socket or a device.
    Other,
}

/// A directory tree of files, with the guarantees that Linux, macOS and Windows have in common.
///
/// Names should be [portable](crate::is_portable_name), and may be case-insensitive. A call may fail without effect
/// while another program has the file open; implementations [retry](retry_while_busy) it briefly.
///
/// The name of a new, renamed or removed file is certain to survive a loss of power only after
/// [`sync`](Self::sync) of the folder it is in.
pub trait Folder: Debug + Send + Sync + 'static {
    /// Opens a file.
    ///
    /// # Errors
    ///
    /// Any I/O error; `NotFound` when the file is missing and not to be created, and `WouldBlock` when another handle
    /// has a conflicting lock.
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>>;

    /// Returns the type of an entry, if it exists. It does not follow a symbolic link at the end of `path`.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>>;

    /// Returns whether this name leads to a file or folder.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn exists(&self, path: &str) -> io::Result<bool> {
        Ok(self.kind(path)?.is_some())
    }

    /// Returns the names of the files and folders in a folder, in no particular order. The empty
    /// path stands for this folder itself; a missing folder has no entries.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn list(&self, path: &str) -> io::Result<Vec<String>>;

    /// Creates a private folder, and its parents, unless it exists. The name is durable on return, also if an interrupted
    /// call has created it.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn create_folder(&self, path: &str) -> io::Result<()>;

    /// Removes a file. Open handles stay usable. Until the last one is closed, the name may remain (a delayed delete):
    /// it can then be neither opened nor reused, and a loss of power restores the file.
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

    /// Renames a file, which may be open, and atomically replaces the target, which must not be open.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Gives a file a second name.
    ///
    /// # Errors
    ///
    /// Any I/O error. Some file systems have no hard links.
    fn hard_link(&self, _from: &str, _to: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Makes the names within a folder durable.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn sync(&self, path: &str) -> io::Result<()>;

    /// Makes all files and names below a folder durable. It syncs each file, unless there is a
    /// [bulk sync](Self::has_bulk_sync).
    ///
    /// # Errors
    ///
    /// Any I/O error.
    fn sync_tree(&self, path: &str) -> io::Result<()> {
        walk(self, path, &mut |path, kind| match kind {
            EntryKind::File => self.open(path, OpenMode::Write)?.sync(),
            EntryKind::Folder => self.sync(path),
            EntryKind::Other => Ok(()),
        })
    }

    /// Returns whether [`sync_tree`](Self::sync_tree) is one system call for any number of files.
    fn has_bulk_sync(&self) -> bool {
        false
    }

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
}

/// Returns the path of an entry of a folder.
fn join(folder: &str, name: &str) -> String {
    if folder.is_empty() {
        name.to_owned()
    } else {
        format!("{folder}/{name}")
    }
}

/// Returns the folder part of a path, empty when there is none.
pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Folder of the WAL, below the folder of the store.
pub(crate) const WAL_FOLDER: &str = "_log";

/// The file of a database.
pub const DATA_FILE: &str = "data.btree";

/// The complete replacement of [`DATA_FILE`]. It is the file of the database while that one is missing.
pub(crate) const NEXT_FILE: &str = "data.btree.next";
