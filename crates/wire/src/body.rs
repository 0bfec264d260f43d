//! The bytes of a request.

use bonsaidb_core::Error;
use serde::{Deserialize, Serialize};

/// A request: whom it is from, what it is about, and the operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request<'a> {
    /// The session of the connection that the request is from, or 0.
    pub session: u64,
    /// For how many milliseconds the client waits for the answer.
    pub milliseconds: u32,
    /// What tells a repetition from another write.
    pub write: Option<WriteNumber>,
    /// The name of the database, unless it is about the storage.
    pub database: Option<&'a str>,
    /// The id of the request that created the subscriber which this one is about, or 0.
    pub subscriber: u32,
    /// Which operation it is.
    pub tag: u32,
    /// Its arguments, encoded.
    pub arguments: &'a [u8],
}

/// Stands for a write of a client. A request that has the same number as the last one of its slot is the same write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteNumber {
    /// Of the writes that wait for an answer, each has its own slot.
    pub slot: u16,
    /// How many writes the slot has had.
    pub number: u64,
}

/// Encodes what has a place in a request or an answer.
///
/// # Errors
///
/// [`Error::Other`] if it cannot be serialized.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    postcard::to_stdvec(value).map_err(Error::protocol)
}

/// Decodes it again. Bytes behind it are a mistake.
///
/// # Errors
///
/// [`Error::Other`] if the bytes are not those of a `T`.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Error> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(Error::protocol("there is more than was expected")),
        Err(error) => Err(Error::protocol(error)),
    }
}

/// Decodes the first fields of a value, and ignores the rest.
///
/// # Errors
///
/// [`Error::Other`] if the bytes do not begin with such a value.
pub fn decode_prefix<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Error> {
    postcard::from_bytes(bytes).map_err(Error::protocol)
}
