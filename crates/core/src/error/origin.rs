//! The origins of [`Error::Other`] that the API of BonsaiDb 0.5 prescribes.
//!
//! These failures cannot have variants, so their origin is their code. No other file compares an origin.

use std::fmt::{self, Display};

use super::Error;

const SERIALIZATION: &str = "serialization";
const CLIENT: &str = "bonsaidb-client";

impl Error {
    /// A key could not be encoded or decoded.
    pub(crate) fn key_serialization(error: impl Display) -> Self {
        Self::other("key serialization", error)
    }

    /// A key of a view could not be encoded or decoded.
    pub(crate) fn view(error: impl Display) -> Self {
        Self::other("view", error)
    }

    /// A value of the key-value store could not be converted.
    pub(crate) fn key_value(error: impl Display) -> Self {
        Self::other("key-value", error)
    }

    /// Contents or a view's value could not be serialized or deserialized.
    #[doc(hidden)]
    pub fn serialization(error: impl Display) -> Self {
        Self::other(SERIALIZATION, error)
    }

    /// Returns whether [`serialization`](Self::serialization) has made this error.
    #[doc(hidden)]
    #[must_use]
    pub fn is_serialization(&self) -> bool {
        self.has_origin(SERIALIZATION)
    }

    /// A client has failed by itself, for example to open a WebSocket.
    #[doc(hidden)]
    pub fn client(error: impl Display) -> Self {
        Self::other(CLIENT, error)
    }

    /// Returns whether [`client`](Self::client) has made this error.
    pub(crate) fn is_of_client(&self) -> bool {
        self.has_origin(CLIENT)
    }

    fn has_origin(&self, wanted: &str) -> bool {
        matches!(self, Self::Other { origin, .. } if origin == wanted)
    }
}

/// An origin as the prefix of a message. The names of our own crates are omitted.
pub(super) struct Prefix<'a>(pub &'a str);

impl Display for Prefix<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.starts_with("bonsaidb") {
            return Ok(());
        }
        write!(f, "{}: ", self.0)
    }
}
