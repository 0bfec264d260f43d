//! The crash-safe swap of a database's file for a compacted one or a Raft snapshot, while readers have the old one open.
//!
//! Windows cannot always rename over an open file, so all systems take these steps, each of them durably:
//!
//! 1. The complete replacement is renamed to `data.btree.next`.
//! 2. `data.btree` is renamed to trash. This is the commit point.
//! 3. `data.btree.next` is renamed to `data.btree`.
//! 4. The trash is removed.
//!
//! The file of a database is `data.btree`, or `data.btree.next` while that is missing. So the database is usable after
//! each step, and a read-only store has nothing to repair.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{COMPACT_FILE, DatabaseFiles};
use crate::error::{Error, Result};
use crate::fs::{Backing, DATA_FILE, NEXT_FILE, OpenMode, trash_path};
use crate::sync::{lock, write};

/// The failure of a swap.
pub(crate) enum SwapError {
    /// The old file is still that of the database.
    Refused(Error),
    /// A crash may leave either file, so neither must be written.
    Undecided(Error),
}

/// The path of a file that a swap has replaced.
#[must_use]
pub(crate) struct Replaced(pub(super) String);

impl DatabaseFiles {
    /// Returns whether the database has a file.
    pub(crate) fn has_data_file(&self) -> Result<bool> {
        if self.exists(DATA_FILE)? {
            return Ok(true);
        }
        let _names = lock(&self.swap_lock);
        Ok(self.folder.find_data_file(&self.subfolder)?.is_some())
    }

    /// Opens the file of the database without decrypting it, if there is one.
    pub(crate) fn open_data_file(&self, mode: OpenMode) -> Result<Option<Arc<dyn Backing>>> {
        if let Some(file) = self.open_if_exists(DATA_FILE, mode)? {
            return Ok(Some(file));
        }
        let _names = lock(&self.swap_lock);
        match self.open_if_exists(DATA_FILE, mode)? {
            None => self.open_if_exists(NEXT_FILE, mode),
            file => Ok(file),
        }
    }

    pub(super) fn open_if_exists(
        &self,
        name: &str,
        mode: OpenMode,
    ) -> Result<Option<Arc<dyn Backing>>> {
        // The database's name may belong to an unrelated file.
        let missing = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
        match self.open_file(name, mode) {
            Err(Error::Io { cause, .. }) if missing.contains(&cause.kind()) => Ok(None),
            file => file.map(Some),
        }
    }

    /// Takes steps 1 and 2 with the file `name`. The caller holds `is_deleted`, and passes its value.
    pub(super) fn swap(&self, name: &str, is_deleted: bool) -> Result<Replaced, SwapError> {
        if is_deleted {
            return Err(SwapError::Refused(Error::DatabaseDeleted(
                self.database.clone(),
            )));
        }
        let refuse = |error| {
            // If this fails as well, the next opening does it.
            let _ = self.settle_swap();
            SwapError::Refused(error)
        };
        self.settle_swap().map_err(SwapError::Refused)?;
        self.rename(name, NEXT_FILE).map_err(refuse)?;
        let (old, trash) = (self.path(DATA_FILE), trash_path(&self.subfolder));
        if let Err(error) = self.io("replace", &old, self.folder.rename(&old, &trash)) {
            return Err(match self.exists(DATA_FILE) {
                Ok(true) => refuse(error),
                _ => SwapError::Undecided(error),
            });
        }
        match self.folder.sync_folder(&self.subfolder) {
            // Both files have the same rows until the next commit, which syncs first.
            Err(error) if error.is_transient() && name == COMPACT_FILE => {
                self.has_unsynced_names.store(true, Ordering::Release);
            }
            synced => synced.map_err(SwapError::Undecided)?,
        }
        Ok(Replaced(trash))
    }

    /// Takes steps 3 and 4. After a failure the database is usable, and the next opening takes them.
    pub(crate) fn finish_swap(&self, old: &Replaced) -> Result<()> {
        let _is_deleted = write(&self.is_deleted);
        self.settle_swap().and(self.folder.unlink(&old.0))?;
        self.folder.sync_folder(&self.subfolder)
    }

    /// Gives the file of the database its usual name, if step 3 was refused.
    #[cfg(feature = "replication")]
    pub(crate) fn restore_name(&self) -> Result<()> {
        let _is_deleted = write(&self.is_deleted);
        self.settle_swap()
    }

    /// Completes a swap that is committed, and rolls back one that is not.
    pub(super) fn settle_swap(&self) -> Result<()> {
        if !self.exists(NEXT_FILE)? {
            return Ok(());
        }
        if self.exists(DATA_FILE)? {
            self.remove_if_exists(NEXT_FILE).inspect_err(|_| {
                // Later writes outdate it, so it must not stand in for a lost file. An empty file counts as damaged.
                if let Ok(file) = self.open_file(NEXT_FILE, OpenMode::Write) {
                    let _ = file.resize(0).and_then(|()| file.sync());
                }
            })?;
        } else {
            let (from, to) = (self.path(NEXT_FILE), self.path(DATA_FILE));
            let _names = lock(&self.swap_lock);
            self.io("rename", &from, self.folder.rename(&from, &to))?;
        }
        self.folder.sync_folder(&self.subfolder)
    }
}
