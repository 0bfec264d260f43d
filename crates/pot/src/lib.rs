//! A serde implementation of [Pot](https://docs.rs/pot), the self-describing format of documents, key-value entries and
//! pub/sub messages.
//!
//! 1. A value that `serde_json` can round-trip reads back equal. So do non-finite floats and maps with any keys, and bytes and
//!    `Some(None)` where serde does not buffer them.
//! 2. Reading as another type gives the same value in that type, or an error that names the field.
//! 3. Any input is read within bounds on stack, memory and time, and all that the writer accepts is within them.
//!
//! Types such as `Uuid` and `IpAddr` are written in their human-readable form. The crate `pot` parses all that is written here, and
//! all that it writes is read here. `docs/internals/format.md` has the bytes, and `docs/design/documents.md` the reasons.
//!
//! ```
//! let bytes = bonsaidb_pot::to_vec(&("ada", 1815_u32))?;
//! assert_eq!(bonsaidb_pot::from_slice::<(&str, f64)>(&bytes)?, ("ada", 1815.));
//!
//! let error = bonsaidb_pot::from_slice::<(&str, u8)>(&bytes).unwrap_err();
//! assert_eq!(error.to_string(), "field `[1]`: expected u8, found the number 1815");
//! # Ok::<_, bonsaidb_pot::Error>(())
//! ```

mod atom;
mod byte_pairs;
mod de;
mod dictionary;
mod duplicates;
mod erased;
mod error;
mod fault;
mod guess;
mod half;
mod reader;
mod scalar;
mod ser;
mod stripped;
mod structs;
mod tree;
mod value;
mod writer;

use serde::{Deserialize, Serialize};

#[doc(hidden)]
pub use self::de::transparent;
pub use self::dictionary::{Dictionary, Unstripped};
pub use self::duplicates::find_duplicate;
pub use self::erased::{Input, Output};
pub use self::error::Error;
use self::error::Result;
#[doc(hidden)]
pub use self::fault::{Fault, Part, Request};
use self::reader::Reader;
#[doc(hidden)]
pub use self::ser::is_text;
pub use self::stripped::{Extractor, FieldCursor, Scalar};
pub use self::structs::has_only_structs;
pub use self::tree::Tree;
pub use self::value::Value;
use self::writer::Writer;

/// Serializes a value.
///
/// # Errors
///
/// Fails if the value's `Serialize` fails, or if it is nested more than 256 levels deep.
pub fn to_vec<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    let mut writer = Writer::new();
    value.serialize(&mut writer)?;
    let is_marked = !writer.is_number_or_bool();
    Ok(writer.finish(is_marked))
}

/// Serializes a value whose bytes are compared, such as a topic: text, numbers, and structs, lists and enums of these have the bytes
/// that the crate `pot` gives them.
///
/// # Errors
///
/// Those of [`to_vec`].
pub fn to_identifier<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    let mut writer = Writer::new();
    value.serialize(&mut writer)?;
    Ok(writer.finish(false))
}

/// Serializes a value that was read from bytes without a [mark](is_marked), so that types read their compact forms from it again.
///
/// # Errors
///
/// Those of [`to_vec`].
#[doc(hidden)]
pub fn to_unmarked(value: &Value) -> Result<Vec<u8>, Error> {
    let mut writer = Writer::new();
    value.serialize(&mut writer)?;
    writer.needs_marks.set(false);
    Ok(writer.finish(false))
}

/// Deserializes a value. Text and bytes can be borrowed from `bytes`.
///
/// # Errors
///
/// Fails if `bytes` are not Pot, or not a `T`.
pub fn from_slice<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, Error> {
    reader::read(bytes, |reader: &mut Reader<'de>| T::deserialize(reader))
}

/// Returns whether `bytes` begin a list, a tuple, a map or a struct.
#[inline]
pub fn is_container(bytes: &[u8]) -> bool {
    let root = bytes.get(atom::ROOT).map(|first| first & atom::KIND);
    bytes.starts_with(&atom::MAGIC) && matches!(root, Some(atom::LIST | atom::MAP))
}

/// Returns whether `bytes` begin a marked value, in which types have their human-readable form. The crate `pot` marks none.
#[inline]
pub fn is_marked(bytes: &[u8]) -> bool {
    let root = bytes
        .strip_prefix(&atom::MAGIC)
        .and_then(|rest| atom::Header::split(rest.get(1..)?));
    root.is_some_and(|(root, _)| root.padding > 0)
}
