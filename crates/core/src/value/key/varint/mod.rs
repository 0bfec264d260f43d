//! Order-preserving variable-length integers as keys. The format is that of [`ordered_varint`], with a strict decoder
//! that accepts only canonical encodings.

mod codec;
mod keys;
mod wrapper;

pub(super) use self::codec::{decode, encode};
pub use self::wrapper::{VarInt, VariableInteger};
