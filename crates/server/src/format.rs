//! The serialization formats of application-defined RPCs (custom APIs): binary Pot for native clients, and JSON for
//! HTTP.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::{Error, Result, serialization};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The encoding of a request and its response.
#[derive(Clone, Copy, Debug)]
pub enum Format {
    /// For Rust clients.
    Pot,
    /// For HTTP and the command line.
    #[cfg(feature = "json")]
    Json,
}

impl Format {
    pub(crate) fn read<T: Serialize + DeserializeOwned>(self, bytes: &[u8]) -> Result<T> {
        match self {
            Self::Pot => serialization::from_slice(bytes).map_err(Error::from),
            #[cfg(feature = "json")]
            Self::Json => bonsaidb_core::internal::value::json::read(bytes).map(|read| read.value),
        }
    }

    pub(crate) fn write<T: Serialize + DeserializeOwned>(self, value: &T) -> Result<Bytes> {
        let bytes = match self {
            Self::Pot => serialization::to_vec(value).map_err(Error::from),
            #[cfg(feature = "json")]
            Self::Json => {
                let mut json = Vec::new();
                bonsaidb_core::internal::value::json::write(value, &mut json).map(|()| json)
            }
        };
        bytes.map(Bytes::from)
    }
}
