//! Encoding helpers for the engine's row formats: variable-length integers, and length-prefixed byte strings.

pub use bonsaidb_store::varint::{push, split, split_length};

/// Appends `bytes` after their length.
#[inline]
pub fn push_bytes(bytes: &[u8], output: &mut Vec<u8>) {
    push(bytes.len() as u64, output);
    output.extend_from_slice(bytes);
}

/// Takes length-prefixed bytes off the front of `input`, or returns `None` if they are truncated.
#[inline]
pub fn split_bytes<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = split_length(input)?;
    input.split_off(..length)
}
