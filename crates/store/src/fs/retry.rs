//! Retries after sharing violations. On Windows, virus scanners, indexers and sync clients open files for a moment, and
//! meanwhile the system refuses to rename, remove or reopen them.

use std::time::Duration;
use std::{io, thread};

use crate::platform;

/// The first pause. Each one is twice as long as the last.
const FIRST_PAUSE: Duration = Duration::from_micros(250);
/// The pauses add up to one second.
const PAUSES: u32 = 12;

/// Repeats `operation` for about a second while it fails with a sharing violation or `ResourceBusy`. It is for
/// implementations of [`Folder`](super::Folder).
///
/// # Errors
///
/// Any other error at once, or that of the last attempt.
pub fn retry_while_busy<T>(mut operation: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut pauses = 0;
    loop {
        match operation() {
            Err(error) if pauses < PAUSES && is_busy(&error) => {
                thread::sleep(FIRST_PAUSE * (1 << pauses));
            }
            result => return result,
        }
        pauses += 1;
    }
}

/// Returns whether another handle may have caused the error. The call then had no effect.
pub(crate) fn is_busy(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::ResourceBusy || platform::is_sharing_violation(error)
}
