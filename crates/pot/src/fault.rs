//! The typed facts of a failed read, from which a type can be described without reading messages.
//!
//! Only the paths of errors record them. So a program needs no second deserializer for its types, and a read costs no more.

use std::any::TypeId;

/// A function that returns the identity of a type. Only an error calls it.
pub(crate) type Identify = fn() -> TypeId;

/// The reason why a type has refused a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Only the message tells.
    Other,
    /// The type has asked for another kind of value. With the type that its visitor makes, if that has parts.
    Mismatch(Request, Option<TypeId>),
    /// A struct lacks this field.
    MissingField(&'static str),
    /// A struct has this field twice, perhaps under an alias.
    DuplicateField(&'static str),
    /// A struct denies a field.
    UnknownField,
    /// An enum has only these variants.
    UnknownVariant(&'static [&'static str]),
}

/// The kind of value that a type asks its deserializer for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Request {
    Unit,
    Bool,
    Integer,
    Float,
    Text,
    Bytes,
    List,
    /// With its length.
    Tuple(usize),
    Map,
    /// With the names and aliases of its fields.
    Struct(&'static [&'static str]),
    /// With the names and aliases of its variants.
    Enum(&'static [&'static str]),
    Any,
}

/// A field, an element, a key or the content of a variant, in which a read has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    /// The type that was read there.
    pub declared: TypeId,
    /// Whether it is the key of a map.
    pub is_key: bool,
    /// The newtype whose content it is, and the option of that. A wrapper such as `Reverse` declares itself, and reads that newtype.
    pub newtype: Option<[TypeId; 2]>,
}
