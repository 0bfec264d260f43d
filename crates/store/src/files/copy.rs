//! The temporary file of an incoming Raft snapshot.

use std::sync::Arc;

use super::{COPY_FILE, Files};
use crate::btree::Engine;
use crate::encryption;
use crate::error::Error;
use crate::fs::{Backing, DATA_FILE, IncrementalSync, OpenMode, reclaim};

impl Files {
    /// Creates an empty snapshot file.
    pub(crate) fn create_copy(&self, is_encrypted: bool) -> Result<Arc<Engine>, Error> {
        self.remove_if_there(COPY_FILE)?;
        let path = self.path(COPY_FILE);
        let created = self.copy_file(OpenMode::Create).and_then(|file| {
            self.folder.sync_names(&self.database)?;
            self.engine(self.begin(&path, file, is_encrypted)?, false)
        });
        created.inspect_err(|_| self.remove_copy())
    }

    /// Opens the file of an earlier attempt, if it is usable.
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

    /// Rewraps the file's data key, since the master key may have been rotated during the transfer.
    pub(crate) fn renew_copy_key(&self) -> Result<(), Error> {
        self.renew_keys_of(&[COPY_FILE])
    }

    /// Replaces the database file by the snapshot. Both must be closed.
    pub(crate) fn adopt_copy(&self) -> Result<(), Error> {
        let old = self.folder.open(&self.path(DATA_FILE), OpenMode::Write);
        self.rename(COPY_FILE, DATA_FILE)?;
        if let Ok(old) = old {
            reclaim(old);
        }
        Ok(())
    }

    /// Removes the snapshot file. If that fails, the next opening finds it again.
    pub(crate) fn remove_copy(&self) {
        let _ = self.remove_if_there(COPY_FILE);
    }
}
