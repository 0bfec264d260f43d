//! Order-preserving key encoding: encoded bytes sort exactly as the values do.
//!
//! Document ids and view keys are stored and compared as bytes. Lookups and range scans rely on three rules, which hold
//! for every type here:
//!
//! 1. **Order**: `a < b` exactly when `a`'s bytes sort before `b`'s.
//! 2. **Round trip**: decoding the bytes of a value gives an equal value, whatever
//!    [`ByteSource`] they come in.
//! 3. **No panics**: bytes that no value encodes to are an error (or, where the error type is
//!    [`Infallible`](std::convert::Infallible), some value), never a panic.
//!
//! Floats have a total order: -0 equals 0, and all NaNs are one value above infinity. [`Reverse`](std::cmp::Reverse) makes
//! any key descend.
//!
//! The deprecated forms ([`OptionKeyV1`], [`TupleEncodingV1`]) exist to read data written long
//! ago and keep only the last two.
//!
//! ```
//! use bonsaidb_core::key::{ByteSource, Key, KeyEncoding};
//!
//! let low = (-5_i32, String::from("b"));
//! let high = (3_i32, String::from("a"));
//! let low_bytes = low.as_ord_bytes().unwrap();
//! assert!(low_bytes < high.as_ord_bytes().unwrap());
//!
//! let decoded = <(i32, String)>::from_ord_bytes(ByteSource::Borrowed(&low_bytes)).unwrap();
//! assert_eq!(decoded, low);
//! ```

mod address;
pub(crate) mod basic;
mod bytes;
mod composite;
mod converted;
pub(crate) mod decimal;
#[cfg(feature = "compat")]
mod deprecated;
pub(crate) mod descending;
mod describe;
#[cfg(feature = "compat")]
mod enum_key;
mod first_fields;
mod float;
mod format;
mod integer;
mod layout;
mod lowercase;
mod non_zero;
mod option;
pub(crate) mod path;
pub(crate) mod prefix;
pub(crate) mod range;
mod result;
mod source;
mod text;
mod text_key;
pub mod time;
pub(crate) mod timestamp;
mod traits;
mod tuple;
mod unit;
#[cfg(feature = "uuid")]
mod uuid;
mod varint;

pub use bonsaidb_macros::Key;

pub use self::composite::{
    AllowNullBytes, CompositeKeyDecoder, CompositeKeyEncoder, CompositeKeyError,
    CompositeKeyFieldContainsNullByte, CompositeKeyNullHandler, DenyNullBytes, EscapeNullBytes,
};
pub(crate) use self::composite::{ByteRange, append_field};
pub use self::converted::InvalidKey;
#[allow(deprecated)]
#[cfg(feature = "compat")]
pub use self::deprecated::{
    OptionKeyV1, TupleEncodingV1, decode_composite_field, encode_composite_field,
};
pub use self::describe::{
    CompositeKeyDescription, CompositeKind, KeyAttibuteValue, KeyDescription, KeyKind, KeyVisitor,
};
#[cfg(feature = "compat")]
pub use self::enum_key::EnumKey;
pub use self::first_fields::FirstFields;
pub use self::format::KeyFormat;
pub use self::integer::IncorrectByteLength;
pub(crate) use self::layout::is_fieldless;
pub use self::layout::{KeyField, KeyLayout, KeyVariant};
pub(crate) use self::lowercase::FOLDING_VERSION;
pub use self::lowercase::{Lowercase, lowercase};
pub use self::non_zero::NonZeroKeyError;
pub use self::prefix::IntoPrefixRange;
pub use self::source::ByteSource;
pub use self::text_key::TextKey;
pub use self::traits::UnknownEnumVariant;
pub use self::traits::{Key, KeyEncoding, NextValueError};
pub use self::tuple::CompositeKey;
pub use self::varint::{VarInt, VariableInteger};
