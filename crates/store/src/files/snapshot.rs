//! The temporary file of an incoming Raft snapshot.

use std::sync::Arc;

use super::{DatabaseFiles, SNAPSHOT_FILE};
use crate::btree::BTreeFile;
use crate::encryption;
use crate::error::Error;
use crate::fs::{Backing, DATA_FILE, IncrementalSync, OpenMode, reclaim};

impl DatabaseFiles {
    /// Creates an empty snapshot file.
    pub(crate) fn create_snapshot(&self, is_encrypted: bool) -> Result<Arc<BTreeFile>, Error> {
        self.remove_if_there(SNAPSHOT_FILE)?;
        let path = self.path(SNAPSHOT_FILE);
        let created = self.snapshot_file(OpenMode::Create).and_then(|file| {
            self.folder.sync_names(&self.database)?;
            self.btree(self.begin(&path, file, is_encrypted)?, false)
        });
        created.inspect_err(|_| self.remove_snapshot())
    }

    /// Opens the file of an earlier attempt, if it is usable.
    pub(crate) fn open_snapshot(&self, is_encrypted: bool) -> Option<Arc<BTreeFile>> {
        let file = self.snapshot_file(OpenMode::Write).ok()?;
        if encryption::is_encrypted(&*file).ok()? != is_encrypted {
            return None;
        }
        let file = self.decrypted(&self.path(SNAPSHOT_FILE), file).ok()?;
        self.btree(file, false).ok()
    }

    fn snapshot_file(&self, mode: OpenMode) -> Result<Arc<dyn Backing>, Error> {
        let path = self.path(SNAPSHOT_FILE);
        let file = self.io("open", &path, self.folder.open(&path, mode))?;
        Ok(Arc::new(IncrementalSync::new(file)))
    }

    pub(crate) fn has_snapshot(&self) -> Result<bool, Error> {
        self.exists(SNAPSHOT_FILE)
    }

    /// Rewraps the file's data key, since the master key may have been rotated during the transfer.
    pub(crate) fn renew_snapshot_key(&self) -> Result<(), Error> {
        self.renew_keys_of(&[SNAPSHOT_FILE])
    }

    /// Replaces the database file by the snapshot. Both must be closed.
    pub(crate) fn install_snapshot(&self) -> Result<(), Error> {
        let old = self.folder.open(&self.path(DATA_FILE), OpenMode::Write);
        self.rename(SNAPSHOT_FILE, DATA_FILE)?;
        if let Ok(old) = old {
            reclaim(old);
        }
        Ok(())
    }

    /// Removes the snapshot file. If that fails, the next opening finds it again.
    pub(crate) fn remove_snapshot(&self) {
        let _ = self.remove_if_there(SNAPSHOT_FILE);
    }
}
