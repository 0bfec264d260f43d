//! The error type of a view's `map` and `reduce` functions, and of encoding its keys.

use crate::AnyError;

/// An error of a view's functions, or of the keys they emit.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A key could not be encoded or decoded.
    #[error("a key of a view cannot be encoded or decoded: {0}")]
    KeySerialization(Box<dyn AnyError>),
    /// Anything else.
    #[error(transparent)]
    Core(#[from] crate::Error),
}

impl Error {
    /// Returns [`KeySerialization`](Self::KeySerialization) of `error`.
    pub fn key_serialization<E: AnyError>(error: E) -> Self {
        Self::KeySerialization(Box::new(error))
    }
}

crate::support::impl_from! { for Error:
    |error: crate::value::serialization::Error| Self::Core(error.into());
    #[cfg(feature = "compat")]
    |error: transmog_pot::pot::Error| Self::Core(error.into());
}

impl From<Error> for crate::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Core(error) => error,
            other @ Error::KeySerialization(_) => Self::view(other),
        }
    }
}
