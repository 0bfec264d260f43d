//! The differences between operating systems. `unix` and `windows` define the same functions.

#[cfg(feature = "machine")]
pub mod machine;
mod names;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::path::{self, Path, PathBuf};

pub use self::names::is_portable_name;
#[cfg(unix)]
pub(crate) use self::unix::*;
#[cfg(windows)]
pub(crate) use self::windows::*;
use crate::error::Error;

/// Whether the allocator is glibc's, with ample address space, in which untouched pages cost nothing.
pub(crate) const IS_GLIBC_64: bool = cfg!(all(
    target_os = "linux",
    target_env = "gnu",
    target_pointer_width = "64"
));

/// The default for the most open database files: a quarter of the usual limit of a process, which is 256 on Apple's
/// systems and 1,024 on Linux.
pub const OPEN_DATABASES_MAX: usize = if cfg!(target_vendor = "apple") {
    64
} else {
    256
};

/// Returns the absolute path, with symbolic links resolved in the part that exists.
pub fn resolve(path: &Path) -> PathBuf {
    let path = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found = path.ancestors().find_map(|folder| {
        let rest = path.strip_prefix(folder).ok()?;
        Some(folder.canonicalize().ok()?.join(rest))
    });
    // Drop a trailing slash.
    found.unwrap_or(path).components().collect()
}

impl Error {
    /// Returns whether the process or the system has run out of file descriptors.
    pub fn is_too_many_open_files(&self) -> bool {
        matches!(self, Self::Io { cause, .. } if is_too_many_open_files(cause))
    }
}
