//! The temporary database file into which a follower receives a Raft snapshot, and its atomic swap with the live file.

use std::sync::Arc;

use super::{DatabaseFiles, Replaced, SNAPSHOT_FILE, SwapError};
use crate::btree::BTreeFile;
use crate::encryption;
use crate::error::Result;
use crate::fs::{IncrementalSync, OpenMode, reclaim};
use crate::sync::write;

impl DatabaseFiles {
    /// Creates an empty snapshot file.
    pub(crate) fn create_snapshot(&self, is_encrypted: bool) -> Result<Arc<BTreeFile>> {
        self.remove_if_exists(SNAPSHOT_FILE)?;
        let path = self.path(SNAPSHOT_FILE);
        let created = self
            .open_file(SNAPSHOT_FILE, OpenMode::Create)
            .and_then(|file| {
                let file = Arc::new(IncrementalSync::new(file));
                self.folder.sync_folder(&self.subfolder)?;
                self.btree(self.init_encryption(&path, file, is_encrypted)?, false)
            });
        created.inspect_err(|_| self.discard(SNAPSHOT_FILE))
    }

    /// Opens the file of an earlier attempt, if it is usable.
    pub(crate) fn open_snapshot(&self, is_encrypted: bool) -> Option<Arc<BTreeFile>> {
        let file = self.open_file(SNAPSHOT_FILE, OpenMode::Write).ok()?;
        let file = Arc::new(IncrementalSync::new(file));
        if encryption::is_encrypted(&*file).ok()? != is_encrypted {
            return None;
        }
        let file = self.decrypted(&self.path(SNAPSHOT_FILE), file).ok()?;
        self.btree(file, false).ok()
    }

    pub(crate) fn has_snapshot(&self) -> Result<bool> {
        self.exists(SNAPSHOT_FILE)
    }

    /// Replaces the database file by the closed snapshot. Unless that is refused, the caller must close the database.
    pub(crate) fn install_snapshot(&self) -> Result<Replaced, SwapError> {
        let mut is_deleted = write(&self.is_deleted);
        let swapped = self.swap(SNAPSHOT_FILE, *is_deleted);
        // A running compaction must not bring the old rows back.
        *is_deleted |= !matches!(swapped, Err(SwapError::Refused(_)));
        swapped
    }

    /// Finishes the swap once the old file is closed. If that fails, the next opening does it.
    pub(crate) fn finish_install(&self, old: &Replaced) {
        let file = self.folder.open(&old.0, OpenMode::Write);
        if self.finish_swap(old).is_ok()
            && let Ok(file) = file
        {
            reclaim(file);
        }
    }
}
