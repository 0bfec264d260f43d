//! File operations on Windows. `unix.rs` documents what each must do.
//!
//! The standard library opens files with `FILE_SHARE_DELETE`, so this crate can rename and remove its own open files.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::windows::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use windows_permissions::constants::{SeObjectType, SecurityInformation};
use windows_permissions::{LocalBox, SecurityDescriptor, utilities, wrappers};

const FILE_SHARE_READ: u32 = 1;
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
const GENERIC_READ: u32 = 0x8000_0000;
const WRITE_DAC: u32 = 0x0004_0000;

const ERROR_INVALID_FUNCTION: i32 = 1;
const ERROR_ACCESS_DENIED: i32 = 5;
const ERROR_SHARING_VIOLATION: i32 = 32;
const ERROR_LOCK_VIOLATION: i32 = 33;
const ERROR_NOT_SUPPORTED: i32 = 50;
const ERROR_INVALID_PARAMETER: i32 = 87;
const ERROR_DELETE_PENDING: i32 = 303;
const ERROR_USER_MAPPED_FILE: i32 = 1224;

pub(crate) const HAS_SYNCFS: bool = false;

/// The kernel holds the lock of a synchronous handle for a whole call, also for a sync.
pub(crate) const SERIALIZES_HANDLES: bool = true;

pub(crate) fn is_entry_name(name: &str) -> bool {
    super::names::is_windows_name(name)
}

/// A delayed delete, and a rename over an open file, report that access is denied.
pub(crate) fn is_sharing_violation(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(
            ERROR_ACCESS_DENIED
                | ERROR_SHARING_VIOLATION
                | ERROR_LOCK_VIOLATION
                | ERROR_DELETE_PENDING
                | ERROR_USER_MAPPED_FILE
        )
    )
}

/// Returns whether the process or the system has too many open files.
pub(crate) fn is_too_many_open_files(error: &io::Error) -> bool {
    const TOO_MANY_OPEN_FILES: i32 = 4;
    error.raw_os_error() == Some(TOO_MANY_OPEN_FILES)
}

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir(path)?;
    let mut options = File::options();
    options
        .access_mode(GENERIC_READ | WRITE_DAC)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    let restricted = options
        .open(path)
        .and_then(|folder| restrict(folder, "OICI"));
    match restricted {
        Err(error) if is_refused_by_share(&error, path) => Ok(()),
        restricted => restricted.inspect_err(|_| drop(fs::remove_dir(path))),
    }
}

pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    // Without sharing, nobody can open the file while it has the permissions of its folder.
    let mut options = File::options();
    options
        .write(true)
        .create_new(true)
        .access_mode(GENERIC_READ | WRITE_DAC)
        .share_mode(0);
    let restricted = options
        .open(path)
        .and_then(|file| restrict(file, "").inspect_err(|_| drop(fs::remove_file(path))));
    match restricted {
        Ok(()) => File::options().read(true).write(true).open(path),
        Err(error) if is_refused_by_share(&error, path) => File::create_new(path),
        Err(error) => Err(error),
    }
}

/// Returns whether a network share may have reserved permissions to its administrator. Its own permissions apply then.
fn is_refused_by_share(error: &io::Error, path: &Path) -> bool {
    error.raw_os_error() == Some(ERROR_ACCESS_DENIED)
        && super::resolve(path)
            .to_string_lossy()
            .starts_with(r"\\?\UNC\")
}

/// Replaces the inherited access control list. The new one admits the user, the file's owner (who may differ on a
/// network share), the system and the administrators. `inheritance` has the flags of its entries, in SDDL.
fn restrict(mut file: File, inheritance: &str) -> io::Result<()> {
    let user = utilities::current_process_sid()?.to_string();
    let entries =
        [&*user, "OW", "SY", "BA"].map(|trustee| format!("(A;{inheritance};FA;;;{trustee})"));
    let descriptor: LocalBox<SecurityDescriptor> = format!("D:P{}", entries.concat()).parse()?;
    let restricted = wrappers::SetSecurityInfo(
        &mut file,
        SeObjectType::SE_FILE_OBJECT,
        SecurityInformation::Dacl | SecurityInformation::ProtectedDacl,
        None,
        None,
        descriptor.dacl(),
        None,
    );
    // FAT has no permissions.
    ignore(restricted, &[ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED])
}

fn ignore(result: io::Result<()>, codes: &[i32]) -> io::Result<()> {
    match result {
        Err(error)
            if error
                .raw_os_error()
                .is_some_and(|code| codes.contains(&code)) =>
        {
            Ok(())
        }
        result => result,
    }
}

/// The lock is a handle that refuses writers, and it is exclusive if it writes itself. Unlike `LockFileEx`, it lets other
/// programs copy the file.
pub(crate) fn open_locked(
    path: &Path,
    options: &mut OpenOptions,
    is_shared: bool,
) -> io::Result<File> {
    match options
        .write(!is_shared)
        .share_mode(FILE_SHARE_READ)
        .open(path)
    {
        Err(error) if error.raw_os_error() == Some(ERROR_SHARING_VIOLATION) => {
            Err(ErrorKind::WouldBlock.into())
        }
        opened => opened,
    }
}

pub(crate) fn unlock(_: &File) {}

pub(crate) fn read_at(file: &File, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
    transfer(
        offset,
        buffer.len(),
        ErrorKind::UnexpectedEof,
        |at, done| file.seek_read(&mut buffer[done..], at),
    )
}

pub(crate) fn write_at(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    transfer(offset, bytes.len(), ErrorKind::WriteZero, |at, done| {
        file.seek_write(&bytes[done..], at)
    })
}

/// Repeats a partial read or write, which gets its file offset and the bytes done so far.
fn transfer(
    offset: u64,
    length: usize,
    at_end: ErrorKind,
    mut step: impl FnMut(u64, usize) -> io::Result<usize>,
) -> io::Result<()> {
    // Negative offsets mean the end of the file, or the current position.
    i64::try_from(offset).map_err(|_| ErrorKind::InvalidInput)?;
    let mut done = 0;
    while done < length {
        match step(offset + done as u64, done)? {
            0 => return Err(at_end.into()),
            count => done += count,
        }
    }
    Ok(())
}

pub(crate) fn will_need(_: &File, _: Range<u64>) {}

/// Files have no holes unless they are marked as sparse.
pub(crate) fn allocated_bytes(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.len())
}

pub(crate) fn is_unlinked(_: &File) -> bool {
    false
}

/// Nothing: Windows refuses to remove a locked file, and to move its folder.
#[derive(Debug)]
pub(crate) struct FileIdentity;

#[allow(clippy::unnecessary_wraps, clippy::unused_self)] // the signatures of Unix
impl FileIdentity {
    pub(crate) fn of(_: &Path) -> io::Result<Self> {
        Ok(Self)
    }

    pub(crate) fn has_left(&self, _: &Path) -> bool {
        false
    }
}

pub(crate) fn total_and_free_bytes(folder: &Path) -> io::Result<(u64, u64)> {
    // The name of a network share must end in a separator.
    let (folder, mut total, mut free) = (folder.join(""), 0, 0);
    let folder = folder.to_str().ok_or(ErrorKind::InvalidFilename)?;
    winsafe::GetDiskFreeSpaceEx(Some(folder), Some(&mut free), Some(&mut total), None)
        .map_err(|code| io::Error::from_raw_os_error(code.raw().cast_signed()))?;
    Ok((total, free))
}

pub(crate) fn sync_file(file: &File) -> io::Result<()> {
    file.sync_data()
}

/// A sync needs write access, which a user may lack for a parent such as `C:\`, and some file systems cannot sync a
/// folder. The names are then as durable as the file system's journal makes them.
pub(crate) fn sync_folder(path: &Path) -> io::Result<()> {
    let folder = File::options()
        .write(true)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path);
    ignore(
        folder.and_then(|folder| folder.sync_all()),
        &[
            ERROR_ACCESS_DENIED,
            ERROR_INVALID_FUNCTION,
            ERROR_NOT_SUPPORTED,
            ERROR_INVALID_PARAMETER,
        ],
    )
}

pub(crate) fn flush(file: &Path) -> io::Result<()> {
    File::options().write(true).open(file)?.sync_all()
}

pub(crate) fn finish_flushes(folder: &Path) -> io::Result<()> {
    sync_folder(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_entries_admit_no_other_user() {
        let root = tempfile::tempdir().unwrap();
        let [folder, file] = ["folder", "file"].map(|name| root.path().join(name));
        let (object, dacl) = (SeObjectType::SE_FILE_OBJECT, SecurityInformation::Dacl);
        let public: LocalBox<SecurityDescriptor> = "D:(A;OICI;FA;;;WD)".parse().unwrap();
        wrappers::SetNamedSecurityInfo(root.path(), object, dacl, None, None, public.dacl(), None)
            .unwrap();
        let admits_everyone = |path: &Path| {
            let found = wrappers::GetNamedSecurityInfo(path, object, dacl).unwrap();
            let text = wrappers::ConvertSecurityDescriptorToStringSecurityDescriptor(&found, dacl);
            text.unwrap().to_string_lossy().contains(";WD)")
        };
        fs::write(root.path().join("plain"), "").unwrap();
        assert!(admits_everyone(&root.path().join("plain")));
        create_private_folder(&folder).unwrap();
        create_private_file(&file).unwrap();
        // Wine ignores `PROTECTED_DACL_SECURITY_INFORMATION`, and always adds the parent's entries.
        if std::env::var_os("WINECONFIGDIR").is_none() {
            assert!(!admits_everyone(&folder) && !admits_everyone(&file));
        }
    }
}
