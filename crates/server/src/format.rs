//! The encodings of custom API requests and responses.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::{Error, serialization};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// What requests and responses are written in.
#[derive(Clone, Copy, Debug)]
pub enum Format {
    /// That of clients with the types.
    Pot,
    /// That of tools.
    #[cfg(feature = "gateway")]
    Json,
}

impl Format {
    pub(crate) fn read<T: Serialize + DeserializeOwned>(self, bytes: &[u8]) -> Result<T, Error> {
        match self {
            Self::Pot => serialization::from_slice(bytes).map_err(Error::from),
            #[cfg(feature = "gateway")]
            Self::Json => bonsaidb_core::json::read(bytes).map(|read| read.value),
        }
    }

    pub(crate) fn write<T: Serialize + DeserializeOwned>(self, value: &T) -> Result<Bytes, Error> {
        let bytes = match self {
            Self::Pot => serialization::to_vec(value).map_err(Error::from),
            #[cfg(feature = "gateway")]
            Self::Json => {
                let mut json = Vec::new();
                bonsaidb_core::json::write(value, &mut json).map(|()| json)
            }
        };
        bytes.map(Bytes::from)
    }
}
