//! Removal that frees a name at once, also where deletes are delayed.
//!
//! A file first becomes *trash*: it gets a unique name, `removed-HEX.tmp`, in its own folder. If another handle delays
//! its delete, it then blocks no name, and cannot return under its old one after a loss of power. Opening a store
//! removes the trash that is left.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use super::{Backing, Folder, OpenMode, is_busy, join, parent};
use crate::environment;
use crate::error::{Error, Result, is_full};

/// Returns a new path for trash in a folder.
pub(crate) fn trash_path(folder: &str) -> String {
    let number = environment::random();
    join(folder, &format!("removed-{number:016x}.tmp"))
}

fn is_trash(name: &str) -> bool {
    let number = name
        .strip_prefix("removed-")
        .and_then(|rest| rest.strip_suffix(".tmp"));
    number.is_some_and(|number| number.len() == 16 && u64::from_str_radix(number, 16).is_ok())
}

impl dyn Folder {
    /// Removes a file, which may be open or missing.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn remove_if_exists(&self, path: &str) -> Result<()> {
        let trash = trash_path(parent(path));
        match self.rename(path, &trash) {
            Ok(()) => self.unlink(&trash),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            // A new name may need space.
            Err(error) if is_full(&error) => self.unlink(path),
            Err(cause) => Err(self.error("remove", path, cause)),
        }
    }

    /// Removes a file under its present name, if it exists.
    pub(crate) fn unlink(&self, path: &str) -> Result<()> {
        match self.remove(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(|cause| self.error("remove", path, cause)),
        }
    }

    /// Removes the trash in a folder. It waits briefly for earlier deletes that are delayed, and returns the first error.
    pub(crate) fn empty_trash(&self, folder: &str) -> Result<()> {
        let mut result = Ok(());
        for name in self.names(folder)? {
            if is_trash(&name) {
                result = result.and(self.unlink(&join(folder, &name)));
            }
        }
        result
    }

    /// Like `empty_trash`, but leaves files that are in use.
    pub(crate) fn empty_idle_trash(&self, folder: &str) -> Result<()> {
        match self.empty_trash(folder) {
            Err(Error::Io { cause, .. }) if is_busy(&cause) => Ok(()),
            emptied => emptied,
        }
    }

    /// Creates a private file in a folder, and removes it. Its space is free when it is closed or the process ends.
    pub(crate) fn anonymous_file(&self, folder: &str) -> io::Result<Arc<dyn Backing>> {
        let path = trash_path(folder);
        let file = self.open(&path, OpenMode::CreatePrivate)?;
        match self.remove(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(file),
        }
    }
}
