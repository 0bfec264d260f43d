//! Operations on whole files and trees, for any [`Folder`].

use std::io::{self, Write};
use std::sync::Arc;

use super::{Backing, DATA_FILE, EntryKind, FileCursor, Folder, NEXT_FILE, OpenMode, join, parent};
use crate::error::{Error, Result, SYNC};
use crate::platform;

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
    ///
    /// # Errors
    ///
    /// Any I/O error.
    pub fn read_start(&self, path: &str, limit: u64) -> io::Result<Option<Vec<u8>>> {
        let file = match self.open(path, OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let length = usize::try_from(file.length()?.min(limit)).map_err(io::Error::other)?;
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(length)?;
        bytes.resize(length, 0);
        file.read(0, &mut bytes)?;
        Ok(Some(bytes))
    }

    /// Replaces a file atomically and durably by a private one, whose temporary name ends in `.new`.
    ///
    /// # Errors
    ///
    /// Any I/O error.
    pub fn replace_file(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        self.replace_with(path, |file| file.write_all(bytes))
    }

    /// Like `replace_file`, with contents that `write` produces.
    ///
    /// # Errors
    ///
    /// Those of `write`, and any I/O error.
    pub fn replace_with<E: From<io::Error>>(
        &self,
        path: &str,
        write: impl FnOnce(&mut FileCursor) -> Result<(), E>,
    ) -> Result<(), E> {
        let new = format!("{path}.new");
        let file = self.open(&new, OpenMode::CreatePrivate)?;
        write(&mut FileCursor::new(Arc::clone(&file)))?;
        file.sync()?;
        drop(file);
        self.rename(&new, path)?;
        Ok(self.sync(parent(path))?)
    }

    /// Opens a file for writing, and creates it if it is missing.
    pub(crate) fn open_or_create(&self, path: &str) -> Result<Arc<dyn Backing>> {
        let file = match self.open(path, OpenMode::Write) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.open(path, OpenMode::Create)
            }
            file => file,
        };
        file.map_err(|cause| self.error("open", path, cause))
    }

    /// Adds the action and the full path to an I/O error.
    pub(crate) fn error(&self, action: &'static str, path: &str, cause: io::Error) -> Error {
        Error::Io {
            action,
            path: self.locate(path),
            cause,
        }
    }

    /// Like [`Folder::list`], with the store's error type.
    pub(crate) fn names(&self, path: &str) -> Result<Vec<String>> {
        self.list(path)
            .map_err(|cause| self.error("list", path, cause))
    }

    /// Like [`Folder::exists`], with the store's error type.
    pub(crate) fn has(&self, path: &str) -> Result<bool> {
        self.exists(path)
            .map_err(|cause| self.error("look for", path, cause))
    }

    /// Returns the path of the database file in the folder `database`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn find_data_file(&self, database: &str) -> Result<Option<String>> {
        for name in [DATA_FILE, NEXT_FILE] {
            let path = join(database, name);
            if self.has(&path)? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// Like [`Folder::sync`], with the store's error type.
    pub(crate) fn sync_folder(&self, path: &str) -> Result<()> {
        self.sync(path).map_err(|cause| {
            // The folder has to be opened first, and without that nothing has happened.
            let action = if platform::is_too_many_open_files(&cause) {
                "open"
            } else {
                SYNC
            };
            self.error(action, path, cause)
        })
    }
}

/// Visits `path` and all entries below it, each folder after its contents. It follows no symbolic link.
pub(super) fn walk<F: Folder + ?Sized>(
    folder: &F,
    path: &str,
    visit: &mut dyn FnMut(&str, EntryKind) -> io::Result<()>,
) -> io::Result<()> {
    let Some(kind) = folder.kind(path)? else {
        return Ok(());
    };
    if kind == EntryKind::Folder {
        for name in folder.list(path)? {
            walk(folder, &join(path, &name), visit)?;
        }
    }
    visit(path, kind)
}
