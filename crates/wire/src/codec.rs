//! The serialization of RPC request and response bodies, in the compact binary format postcard.

use bonsaidb_core::{Error, Result};
use serde::{Deserialize, Serialize};

/// Most bodies fit, and so are never reallocated.
const INITIAL_BYTES: usize = 128;

/// Encodes a value.
///
/// # Errors
///
/// A [protocol](Error::protocol) error if it cannot be serialized.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>> {
    postcard::to_io(value, Vec::with_capacity(INITIAL_BYTES)).map_err(Error::protocol)
}

/// Decodes a value that fills `bytes`.
///
/// # Errors
///
/// A [protocol](Error::protocol) error if the bytes are not exactly those of a `T`.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    match postcard::take_from_bytes(bytes).map_err(Error::protocol)? {
        (value, []) => Ok(value),
        _ => Err(Error::protocol("the message has trailing bytes")),
    }
}

/// Decodes the first fields of a value, and ignores the rest.
///
/// # Errors
///
/// A [protocol](Error::protocol) error if the bytes do not begin with a `T`.
pub fn decode_prefix<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    postcard::from_bytes(bytes).map_err(Error::protocol)
}
