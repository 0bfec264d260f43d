//! The errors of encoding and decoding composite keys.

use std::io;
use std::num::TryFromIntError;

use crate::AnyError;

/// A composite key could not be encoded or decoded.
#[derive(thiserror::Error, Debug)]
#[error("composite key: {0}")]
pub struct CompositeKeyError(Box<dyn std::error::Error + Send + Sync>);

impl CompositeKeyError {
    /// Wraps `error`.
    pub fn new<E: AnyError>(error: E) -> Self {
        Self(Box::new(error))
    }

    /// Returns the error that was wrapped.
    pub fn get_ref(&self) -> &(dyn std::error::Error + Send + Sync + 'static) {
        &*self.0
    }
}

crate::support::impl_from! { for CompositeKeyError:
    |error: TryFromIntError| Self::new(error);
    |error: io::Error| Self::new(error);
}

/// A field contains a null byte and the composite key denies them.
#[derive(thiserror::Error, Debug)]
#[error("a field of a composite key contains a null byte")]
pub struct CompositeKeyFieldContainsNullByte;
