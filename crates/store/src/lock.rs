//! The file lock that keeps two processes, or two handles in one, from opening the same data directory.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use crate::error::{Error, Result};
use crate::process::Process;

/// The pause between attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A lock on a file, released when dropped.
#[derive(Debug)]
pub struct Lock {
    file: Option<File>,
    process: Process,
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
    pub fn acquire(path: impl AsRef<Path>, wait: Duration, shared: bool) -> Result<Self> {
        let path = path.as_ref();
        let holding = |file| Self {
            file,
            process: Process::current(),
        };
        let failed = |action, source| Error::Io {
            action,
            path: path.to_owned(),
            source,
        };
        let opened = if shared {
            File::open(path)
        } else {
            OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .open(path)
        };
        let file = match opened {
            Err(error) if shared && error.kind() == io::ErrorKind::NotFound => {
                return Ok(holding(None));
            }
            opened => opened.map_err(|source| failed("open", source))?,
        };
        let started = Instant::now();
        loop {
            let attempt = if shared {
                file.try_lock_shared()
            } else {
                file.try_lock()
            };
            match attempt {
                Ok(()) => return Ok(holding(Some(file))),
                Err(TryLockError::WouldBlock) => {
                    let left = wait.saturating_sub(started.elapsed());
                    if left.is_zero() {
                        return Err(Error::InUse { path: path.into() });
                    }
                    thread::sleep(POLL_INTERVAL.min(left));
                }
                Err(TryLockError::Error(source)) => return Err(failed("lock", source)),
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // A child of `fork` shares the lock with its parent, and must not release it.
        if let Some(file) = self.file.take()
            && !self.process.is_forked()
        {
            // Closing the file releases the lock as well; a child process that inherited the
            // descriptor would otherwise keep it.
            let _ = file.unlock();
        }
    }
}
