//! The error type of file operations.

use bonsaidb_core as core;
use bonsaidb_core::schema::InsertError;

/// An error of a file operation.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The database has failed.
    #[error(transparent)]
    Database(core::Error),
    /// The name of a file is empty, or has a `/` in it.
    #[error("the name of a file must not be empty or contain `/`")]
    InvalidName,
    /// A path is empty, or does not begin with `/`.
    #[error("the path of a file must begin with `/`")]
    InvalidPath,
    /// A file already exists at this path.
    #[error("there is a file at this path already: load it, or choose another path")]
    AlreadyExists,
    /// The file was deleted while it was being opened.
    #[error("the file was deleted while it was being opened: try again")]
    Deleted,
}

impl From<core::Error> for Error {
    fn from(error: core::Error) -> Self {
        match error {
            core::Error::UniqueKeyViolation { .. } => Self::AlreadyExists,
            other => Self::Database(other),
        }
    }
}

impl<T> From<InsertError<T>> for Error {
    fn from(error: InsertError<T>) -> Self {
        Self::from(error.error)
    }
}

impl From<Error> for core::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Database(error) => error,
            other => Self::other("bonsaidb-files", other),
        }
    }
}
