//! The differences between operating systems that concern the control socket.

use std::io;
use std::path::Path;

/// Whether a receive that times out may drop bytes that arrive at that moment.
pub const TIMEOUTS_DROP_BYTES: bool = cfg!(windows);
/// Whether there are sockets with the permissions of files.
pub const HAS_UNIX_SOCKETS: bool = cfg!(unix);

/// Lets only the user of this process use a file.
#[cfg(unix)]
pub fn make_private(path: &Path) -> io::Result<()> {
    std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600))
}

#[cfg(not(unix))]
pub fn make_private(_: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns whether some users may read a file but not write it, as on a file system whose mount options fix all modes.
#[cfg(unix)]
pub fn has_mere_readers(path: &Path) -> io::Result<bool> {
    let mode = std::os::unix::fs::MetadataExt::mode(&path.metadata()?);
    Ok(mode & 0o060 == 0o040 || mode & 0o006 == 0o004)
}

/// Returns false: on a local file system without access control lists, every user may also write.
#[cfg(not(unix))]
#[allow(clippy::unnecessary_wraps)] // the same signature as on Unix
pub fn has_mere_readers(_: &Path) -> io::Result<bool> {
    Ok(false)
}

/// Returns the id and the program of a process that has locked a file, if the system tells.
#[cfg(target_os = "linux")]
pub fn locker(path: &Path) -> Option<(u32, Option<String>)> {
    use std::fs;
    let (inode, path) = (FileId::of(path).ok()?.0, path.canonicalize().ok()?);
    fs::read_to_string("/proc/locks")
        .ok()?
        .lines()
        .find_map(|line| {
            let mut words = line.split_whitespace().skip(4);
            let (id, file) = (words.next()?.parse().ok()?, words.next()?);
            file.strip_suffix(&format!(":{inode}"))?;
            // Some file systems list another device there than their files have.
            let mut open = fs::read_dir(format!("/proc/{id}/fd")).ok()?.flatten();
            open.find(|file| file.path().read_link().is_ok_and(|target| target == path))?;
            let program = fs::read_to_string(format!("/proc/{id}/comm")).ok();
            Some((id, program.map(|name| name.replace(char::is_control, ""))))
        })
}

#[cfg(not(target_os = "linux"))]
pub fn locker(_: &Path) -> Option<(u32, Option<String>)> {
    None
}

/// What distinguishes a file from its copy: its inode, and the time of its creation.
#[derive(Clone, Copy)]
pub struct FileId(u64, Option<std::time::SystemTime>);

impl FileId {
    pub fn of(path: &Path) -> io::Result<Self> {
        let metadata = path.metadata()?;
        #[cfg(unix)]
        let inode = std::os::unix::fs::MetadataExt::ino(&metadata);
        #[cfg(not(unix))]
        let inode = 0; // Windows moves no folder with open files.
        Ok(Self(inode, metadata.created().ok()))
    }

    /// Either part alone can change: the inode on FAT, and the time on an overlay.
    pub fn is_other_than(self, other: Self) -> bool {
        self.0 != other.0 && self.1 != other.1
    }
}
