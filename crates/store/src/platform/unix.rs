//! File operations on Linux, Android, macOS, iOS and the BSDs.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use rustix::fs::{FlockOperation, flock};
use rustix::io::{Errno, retry_on_intr};

/// Whether [`finish_flushes`] syncs the whole file system, so that no [`flush`] is needed.
pub(crate) const HAS_SYNCFS: bool = cfg!(target_os = "linux");

/// Whether the calls on one handle run one at a time.
pub(crate) const SERIALIZES_HANDLES: bool = false;

/// Returns whether `name` refers to an entry of its folder.
pub(crate) fn is_entry_name(name: &str) -> bool {
    name != ".."
}

/// Returns whether a call may have failed because another handle has the file open.
pub(crate) fn is_sharing_violation(_: &io::Error) -> bool {
    false
}

/// Creates a folder that only its owner can access.
pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Creates a file that only its owner can access. Fails if the name exists.
pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    File::options()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

/// Opens and locks a file, or fails with `WouldBlock`. [`File::try_lock`] would fail with `Unsupported` on Android.
pub(crate) fn open_locked(
    path: &Path,
    options: &mut OpenOptions,
    is_shared: bool,
) -> io::Result<File> {
    let operation = if is_shared {
        FlockOperation::NonBlockingLockShared
    } else {
        FlockOperation::NonBlockingLockExclusive
    };
    let file = options.open(path)?;
    flock(&file, operation)?;
    Ok(file)
}

/// Releases a lock. Closing the file is not enough while a child process has inherited the descriptor.
pub(crate) fn unlock(file: &File) {
    let _ = flock(file, FlockOperation::Unlock);
}

#[inline]
pub(crate) fn read_at(file: &File, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
    file.read_exact_at(buffer, offset)
}

#[inline]
pub(crate) fn write_at(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

#[cfg(any(target_os = "linux", target_os = "android"))]
pub(crate) fn will_need(file: &File, bytes: Range<u64>) {
    let length = std::num::NonZero::new(bytes.end.saturating_sub(bytes.start).max(1));
    let _ = rustix::fs::fadvise(file, bytes.start, length, rustix::fs::Advice::WillNeed);
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(crate) fn will_need(_: &File, _: Range<u64>) {}

pub(crate) fn allocated_bytes(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.blocks().saturating_mul(512))
}

pub(crate) fn is_unlinked(file: &File) -> bool {
    // Since Linux 6.13, a read of the timestamps makes the next write update the inode. That can slow its sync by a third.
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, StatxFlags, statx};
        if let Ok(found) = statx(file, c"", AtFlags::EMPTY_PATH, StatxFlags::NLINK)
            && found.stx_mask & StatxFlags::NLINK.bits() != 0
        {
            return found.stx_nlink == 0;
        }
    }
    file.metadata().is_ok_and(|metadata| metadata.nlink() == 0)
}

/// A file's device and inode. It stays open, so that no other file gets them.
#[derive(Debug)]
pub(crate) struct FileIdentity(File);

impl FileIdentity {
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        File::open(path).map(Self)
    }

    /// Returns whether the path is known to lead to another file, or to none.
    pub(crate) fn has_left(&self, path: &Path) -> bool {
        match (rustix::fs::stat(path), rustix::fs::fstat(&self.0)) {
            (Ok(found), Ok(own)) => (found.st_dev, found.st_ino) != (own.st_dev, own.st_ino),
            (found, _) => matches!(found, Err(Errno::NOENT | Errno::NOTDIR)),
        }
    }
}

/// Returns the size of the folder's file system and its free space, in bytes.
pub(crate) fn total_and_free_bytes(folder: &Path) -> io::Result<(u64, u64)> {
    let found = rustix::fs::statvfs(folder)?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok((bytes(found.f_blocks), bytes(found.f_bavail)))
}

pub(crate) fn sync_file(file: &File) -> io::Result<()> {
    file.sync_data()
        .or_else(|error| fall_back_to_fsync(file, error))
}

pub(crate) fn sync_folder(path: &Path) -> io::Result<()> {
    let folder = File::open(path)?;
    folder
        .sync_all()
        .or_else(|error| fall_back_to_fsync(&folder, error))
}

/// On Apple's systems the standard library syncs with `F_FULLFSYNC`, which network and FUSE file systems may lack. Any
/// other error is final: a second sync could succeed without the lost writes.
fn fall_back_to_fsync(file: &File, error: io::Error) -> io::Result<()> {
    const UNSUPPORTED: [Errno; 4] = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY, Errno::INVAL];
    if cfg!(target_vendor = "apple")
        && Errno::from_io_error(&error).is_some_and(|code| UNSUPPORTED.contains(&code))
    {
        return fsync(file);
    }
    Err(error)
}

fn fsync(file: &File) -> io::Result<()> {
    Ok(retry_on_intr(|| rustix::fs::fsync(file))?)
}

/// Writes a file to its device. It is durable after [`finish_flushes`].
pub(crate) fn flush(file: &Path) -> io::Result<()> {
    fsync(&File::open(file)?)
}

/// Makes the flushed files below a folder durable. On macOS, this empties the device's cache once for all of them.
pub(crate) fn finish_flushes(folder: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::fs::syncfs(File::open(folder)?)?);
    #[cfg(not(target_os = "linux"))]
    sync_folder(folder)
}

/// Returns whether the process or the system has too many open files.
pub(crate) fn is_too_many_open_files(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE)
    )
}
