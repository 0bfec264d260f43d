//! The error of a WAL write.

use std::sync::Arc;

use crate::error::Error;

/// A failed WAL write.
#[derive(Clone, Debug)]
pub(crate) struct WalError {
    pub(crate) cause: Arc<Error>,
    /// Whether the WAL is poisoned. Otherwise the record left no trace.
    pub(crate) is_fatal: bool,
    /// Whether the write was attempted.
    pub(crate) was_attempted: bool,
}

impl From<Error> for WalError {
    fn from(error: Error) -> Self {
        Self {
            is_fatal: !error.is_transient(),
            was_attempted: true,
            cause: Arc::new(error),
        }
    }
}

impl std::borrow::Borrow<Error> for WalError {
    fn borrow(&self) -> &Error {
        &self.cause
    }
}

impl WalError {
    pub(super) fn closed() -> Self {
        Self::fatal(&Arc::new(Error::Closed), true)
    }

    pub(super) fn fatal(cause: &Arc<Error>, was_attempted: bool) -> Self {
        Self {
            cause: Arc::clone(cause),
            is_fatal: true,
            was_attempted,
        }
    }

    pub(super) fn transient(cause: &Arc<Error>) -> Self {
        Self {
            cause: Arc::clone(cause),
            is_fatal: false,
            was_attempted: true,
        }
    }
}
