//! `FileInfo`: the database name and path of an open B+ tree file, from which its I/O and corruption errors are built,
//! and the flag that fails reads once the file is closed.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};

use crate::error::{Error, Result, VERIFY, WRITE, is_full};
use crate::fs::WAL_FOLDER;

const OPEN: u8 = 0;
const CLOSED: u8 = 1;
const DELETED: u8 = 2;

/// The callback for each page that is found damaged.
pub(crate) type OnDamage = OnceLock<Box<dyn Fn() + Send + Sync>>;

/// Names one open database file.
pub(crate) struct FileInfo {
    pub(crate) database: String,
    pub(crate) path: PathBuf,
    pub(crate) on_damage: Arc<OnDamage>,
    /// Whether the file ends with the process. It is never synced, and its damage is not that of the database.
    pub(crate) is_temporary: bool,
    status: AtomicU8,
}

impl FileInfo {
    pub(crate) fn new(database: String, path: PathBuf) -> Self {
        Self {
            database,
            path,
            on_damage: Arc::default(),
            is_temporary: false,
            status: AtomicU8::new(OPEN),
        }
    }

    pub(super) fn io(&self, action: &'static str, cause: io::Error) -> Error {
        Error::Io {
            action,
            path: self.path.clone(),
            cause,
        }
    }

    /// Wraps a write error. A full disk is retryable; anything else is fatal.
    pub(super) fn write_failed(&self, cause: io::Error) -> Error {
        if !is_full(&cause) {
            return self.io(WRITE, cause);
        }
        Error::commit_failed(&self.database, &Arc::new(self.io(WRITE, cause)))
    }

    pub(crate) fn corrupted(&self, detail: impl Into<String>) -> Error {
        if self.is_temporary {
            let cause =
                "a temporary file is damaged, and the next opening restores its rows from the WAL";
            return self.io(VERIFY, io::Error::other(cause));
        }
        Error::Corrupted {
            path: self.path.clone(),
            detail: detail.into(),
        }
    }

    /// Returns the error for a gap between the file and the WAL.
    pub(crate) fn missing_wal(&self) -> Error {
        // The file is in the folder of the database, beside that of the WAL.
        let folder = self.path.ancestors().nth(2).unwrap_or(&self.path);
        Error::MissingLog {
            path: folder.join(WAL_FOLDER),
            databases: vec![self.database.clone()],
        }
    }

    /// Returns the error for using a closed file.
    #[cold]
    pub(crate) fn closed_error(&self) -> Error {
        if self.status.load(Ordering::Acquire) == DELETED {
            Error::DatabaseDeleted(self.database.clone())
        } else {
            Error::Closed
        }
    }

    /// Fails if the file has been closed under a snapshot.
    pub(crate) fn check_open(&self) -> Result<()> {
        if self.is_open() {
            Ok(())
        } else {
            Err(self.closed_error())
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.status.load(Ordering::Acquire) == OPEN
    }

    pub(crate) fn mark_closed(&self, deleted: bool) {
        let status = if deleted { DELETED } else { CLOSED };
        self.status.store(status, Ordering::Release);
    }
}
