//! The file for a copy from another node.

use std::sync::Arc;

use super::{COPY_FILE, DATA_FILE, Files};
use crate::encryption;
use crate::engine::Engine;
use crate::error::Error;
use crate::folder::{Backing, IncrementalSync, OpenMode, reclaim};

impl Files {
    /// Makes an empty one.
    pub(crate) fn create_copy(&self, is_encrypted: bool) -> Result<Arc<Engine>, Error> {
        self.remove_if_there(COPY_FILE)?;
        let path = self.path(COPY_FILE);
        let created = self.copy_file(OpenMode::Create).and_then(|file| {
            self.io("sync", &self.database, self.folder.sync(&self.database))?;
            self.engine(self.begin(&path, file, is_encrypted)?, false)
        });
        created.inspect_err(|_| self.remove_copy())
    }

    /// Opens that of an earlier attempt, if it can be used.
    pub(crate) fn open_copy(&self, is_encrypted: bool) -> Option<Arc<Engine>> {
        let file = self.copy_file(OpenMode::Write).ok()?;
        if encryption::is_encrypted(&*file).ok()? != is_encrypted {
            return None;
        }
        let file = self.decrypted(&self.path(COPY_FILE), file).ok()?;
        self.engine(file, false).ok()
    }

    fn copy_file(&self, mode: OpenMode) -> Result<Arc<dyn Backing>, Error> {
        let path = self.path(COPY_FILE);
        let file = self.io("open", &path, self.folder.open(&path, mode))?;
        Ok(Arc::new(IncrementalSync::new(file)))
    }

    pub(crate) fn has_copy(&self) -> Result<bool, Error> {
        self.exists(COPY_FILE)
    }

    /// Has it need the current master key alone: keys may have been renewed since it was created.
    pub(crate) fn renew_copy_key(&self) -> Result<(), Error> {
        self.renew_keys_of(&[COPY_FILE])
    }

    /// Puts it in the place of the file of the database. Both must be closed.
    pub(crate) fn adopt_copy(&self) -> Result<(), Error> {
        let old = self.folder.open(&self.path(DATA_FILE), OpenMode::Write);
        self.rename(COPY_FILE, DATA_FILE)?;
        if let Ok(old) = old {
            reclaim(old);
        }
        Ok(())
    }

    /// Removes it. If that fails, it is found again when the database is opened.
    pub(crate) fn remove_copy(&self) {
        let _ = self.remove_if_there(COPY_FILE);
    }
}
