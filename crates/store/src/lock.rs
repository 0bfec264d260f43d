//! The file lock that keeps two processes, or two handles in one, from opening the same data directory.

use std::io::ErrorKind;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use crate::error::{Error, Result};
use crate::fs::{Backing, Folder, OpenMode};

/// The pause between attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A lock on a file, released when its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Lock {
    file: Option<Arc<dyn Backing>>,
}

impl Lock {
    /// Locks the file at `path`, trying again until `wait` is over.
    ///
    /// An exclusive lock creates the file when it is missing. A shared lock writes nothing, so that it can be taken on
    /// a read-only medium: when the file is missing, no writer has ever opened the store, and no lock is taken.
    ///
    /// # Errors
    ///
    /// [`Error::InUse`] when another process or handle still holds the lock after `wait`, or
    /// [`Error::Io`] when the file cannot be opened or locked.
    pub fn acquire(folder: &dyn Folder, path: &str, wait: Duration, shared: bool) -> Result<Self> {
        let mode = if shared {
            OpenMode::LockShared
        } else {
            OpenMode::LockExclusive
        };
        let started = Instant::now();
        loop {
            match folder.open(path, mode) {
                Ok(file) => return Ok(Self { file: Some(file) }),
                Err(error) if shared && error.kind() == ErrorKind::NotFound => {
                    return Ok(Self { file: None });
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(source) => return Err(folder.error("lock", path, source)),
            }
            let left = wait.saturating_sub(started.elapsed());
            if left.is_zero() {
                let path = folder.locate(path);
                return Err(Error::InUse { path });
            }
            thread::sleep(POLL_INTERVAL.min(left));
        }
    }

    /// Returns the locked file, unless it is missing. Where locks are mandatory, no other handle can use it.
    pub fn file(&self) -> Option<&dyn Backing> {
        self.file.as_deref()
    }
}
