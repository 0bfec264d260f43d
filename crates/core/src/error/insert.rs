//! The error of a failed insert, which returns the contents to the caller.

use std::fmt::{self, Debug, Display};

use crate::Error;

/// A failed insert: the error and the contents. Its message and source are those of the inner error.
#[derive(Debug)]
pub struct InsertError<T> {
    /// The contents that were not inserted.
    pub contents: T,
    /// The cause.
    pub error: Error,
}

impl<T> Display for InsertError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.error, f)
    }
}

impl<T: Debug> std::error::Error for InsertError<T> {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.error.source()
    }
}
