//! Descriptions of Rust types as serde stores them, and their comparison.
//!
//! A description is partial, and a little wrong for some types. So it never validates a document or computes a key: the Rust
//! type alone decides how a document is read.

mod bounds;
mod canonical;
mod compare;
mod computed;
mod difference;
mod document_type;
mod flattened;
mod node;

use std::borrow::Cow;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

pub use self::bounds::InvalidType;
pub(crate) use self::bounds::{DEPTH_MAX, NODES_MAX};
pub use self::compare::compare;
pub use self::difference::{Change, Difference, Step};
pub use self::document_type::{DocumentType, Fingerprint};
pub use self::node::Node;

/// The stored name of a field or variant.
pub type Name = Cow<'static, str>;

/// The description of a Rust type. Newtypes and pointers are described as their content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Type {
    /// Nothing is known. It agrees with every type.
    #[default]
    Opaque,
    /// Any value, as in `serde_json::Value`.
    Any,
    /// A type of the language, or `String`.
    Primitive(Primitive),
    /// A well-known type, and its description by a build that does not know it.
    Known(Known, Box<Self>),
    /// A type of which only the stored kind is known: not its order, its equality, or the values that it takes.
    Custom(Kind),
    /// An `Option`.
    Option(Box<Self>),
    /// A sequence of any length. Below a struct without `Fields`, this may be a set.
    List(Box<Self>),
    /// A set.
    Set(Box<Self>),
    /// A map, with its keys and its values.
    Map(Box<[Self; 2]>),
    /// A tuple, a tuple struct or an array.
    Tuple(Vec<Self>),
    /// A struct with named fields.
    Struct(Struct),
    /// An enum.
    Enum(Enum),
    /// The type that is so many levels above this one. [`Node`] resolves it.
    Recursive(u16),
}

/// A scalar of the language.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Primitive {
    Unit,
    Bool,
    /// With its number of bits.
    Unsigned(u8),
    /// With its number of bits.
    Signed(u8),
    /// With its number of bits.
    Float(u8),
    Char,
    Text,
}

/// The meaning of a well-known type. Types of different crates may have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Known {
    /// A UUID.
    Uuid,
    /// A decimal, whose equal values can have several spellings.
    Decimal,
    /// A point in time, with one stored form: a text, a struct, a tuple or a number.
    Instant,
    /// A point in time with an offset or a time zone, so that equal values can have several stored forms.
    OffsetInstant,
    /// A date and a time of day, without an offset.
    DateTime,
    /// A date.
    Date,
    /// A time of day.
    Time,
    /// A length of time.
    Duration,
    /// An IP address, or one with a port.
    Address,
    /// A path of a file.
    Path,
}

/// The kind of a stored value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Kind {
    Unit,
    Bool,
    Integer,
    Float,
    Text,
    Bytes,
    List,
    Map,
}

/// A struct, or a variant with named fields. The fields of a flattened struct are its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Struct {
    /// The fields, in the order of their declaration.
    pub fields: Vec<Field>,
    /// The treatment of other names.
    pub others: Others,
}

/// What a struct does with a name that is none of its listed fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Others {
    /// It skips the value.
    #[default]
    Ignored,
    /// It fails, by `deny_unknown_fields`.
    Denied,
    /// It may read the value, since it flattens a type whose names are not known.
    Hidden,
    /// It may read the value, since it flattens these enums, options or maps, and perhaps an opaque type. They tell two releases
    /// apart, but the merge of unknown fields does not enter them.
    Flattened(Vec<Type>),
}

/// A named field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    /// The name that is written.
    pub name: Name,
    /// The other names that are read.
    pub aliases: Vec<Name>,
    /// The type, as it is stored.
    pub ty: Type,
    /// Its value in a document that lacks it.
    pub absent: Absent,
    /// The path in serde's `with` or `serialize_with`, followed by those in `was_with`. Only `Fields` shows them.
    pub with: Vec<Name>,
}

/// The value of a field in a document that lacks it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Absent {
    /// It could not be found out.
    #[default]
    Unknown,
    /// The document cannot be read.
    Error,
    /// `None`, or a default that is the same at each read. With a hash of that value, if it is known.
    Constant(Option<u64>),
    /// A default that differs between reads, such as a new UUID or the time.
    Computed,
}

/// An enum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enum {
    /// The variants, in the order of their declaration.
    pub variants: Vec<Variant>,
    /// The place of the variant's name.
    pub tagging: Tagging,
    /// Whether it reads unknown variants too, by serde's `other` or an untagged variant.
    pub has_other: bool,
}

/// Serde's representations of an enum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tagging {
    /// The name, or a map from the name to the content.
    #[default]
    External,
    /// The name is in this field, beside those of the content.
    Internal(Name),
    /// The name is in the first field, and the content in the second.
    Adjacent(Name, Name),
    /// The name is not stored.
    Untagged,
}

/// A variant of an enum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variant {
    /// The name that is written.
    pub name: Name,
    /// The other names that are read.
    pub aliases: Vec<Name>,
    /// The content: the unit, a struct, a tuple, or the type in a newtype variant.
    pub ty: Type,
}

impl Type {
    /// Returns the type inside all `Option`s.
    pub fn required(&self) -> &Self {
        match self {
            Self::Option(inner) => inner.required(),
            other => other,
        }
    }

    /// Returns the kind of its stored values, if all have the same.
    pub fn kind(&self) -> Option<Kind> {
        Some(match self {
            Self::Primitive(Primitive::Unit) => Kind::Unit,
            Self::Primitive(Primitive::Bool) => Kind::Bool,
            Self::Primitive(Primitive::Unsigned(_) | Primitive::Signed(_)) => Kind::Integer,
            Self::Primitive(Primitive::Float(_)) => Kind::Float,
            Self::Primitive(Primitive::Char | Primitive::Text) => Kind::Text,
            Self::Known(_, stored) => return stored.kind(),
            Self::Custom(kind) => *kind,
            Self::List(_) | Self::Set(_) | Self::Tuple(_) => Kind::List,
            Self::Map(_) | Self::Struct(_) => Kind::Map,
            Self::Enum(one) if one.is_plain() => Kind::Text,
            Self::Opaque | Self::Any | Self::Option(_) | Self::Enum(_) | Self::Recursive(_) => {
                return None;
            }
        })
    }

    /// Returns the types of the values one level below.
    pub fn children(&self) -> impl DoubleEndedIterator<Item = &Self> {
        let (types, fields, variants): (&[Self], &[Field], &[Variant]) = match self {
            Self::Known(_, one) | Self::Option(one) | Self::List(one) | Self::Set(one) => {
                (std::slice::from_ref(one), &[], &[])
            }
            Self::Map(both) => (&**both, &[], &[]),
            Self::Tuple(all) => (all, &[], &[]),
            Self::Struct(one) => (&[], &one.fields, &[]),
            Self::Enum(one) => (&[], &[], &one.variants),
            _ => (&[], &[], &[]),
        };
        let named = fields.iter().map(|field| &field.ty);
        let named = named.chain(variants.iter().map(|variant| &variant.ty));
        types.iter().chain(named)
    }

    /// Returns its [children](Self::children), and then the types that it [flattens](Struct::flattened).
    pub(crate) fn parts(&self) -> impl Iterator<Item = &Self> {
        let flattened = match self {
            Self::Struct(one) => one.flattened(),
            _ => &[],
        };
        self.children().chain(flattened)
    }

    pub(crate) fn parts_mut(&mut self) -> Vec<&mut Self> {
        match self {
            Self::Known(_, one) | Self::Option(one) | Self::List(one) | Self::Set(one) => vec![one],
            Self::Map(both) => both.iter_mut().collect_vec(),
            Self::Tuple(all) => all.iter_mut().collect_vec(),
            Self::Struct(Struct { fields, others }) => {
                let mut parts = fields.iter_mut().map(|field| &mut field.ty).collect_vec();
                if let Others::Flattened(all) = others {
                    parts.extend(all);
                }
                parts
            }
            Self::Enum(one) => one.variants.iter_mut().map(|one| &mut one.ty).collect_vec(),
            _ => Vec::new(),
        }
    }
}

impl Struct {
    /// Returns the field that reads a stored name.
    pub fn field(&self, name: &str) -> Option<&Field> {
        let reads = |one: &&Field| one.name == name || one.aliases.iter().any(|one| one == name);
        self.fields.iter().find(reads)
    }

    /// Whether it may read names that are none of its fields.
    pub const fn hides_names(&self) -> bool {
        matches!(self.others, Others::Hidden | Others::Flattened(_))
    }

    /// Returns the types of [`Others::Flattened`].
    pub fn flattened(&self) -> &[Type] {
        match &self.others {
            Others::Flattened(all) => all,
            _ => &[],
        }
    }
}

impl Tagging {
    /// Whether the content of a variant is the stored value itself, and no part of it.
    pub const fn is_inline(&self) -> bool {
        matches!(self, Self::Internal(_) | Self::Untagged)
    }
}

impl Enum {
    /// Returns the variant that has a stored name.
    pub fn variant(&self, name: &str) -> Option<&Variant> {
        let reads = |one: &&Variant| one.name == name || one.aliases.iter().any(|one| one == name);
        self.variants.iter().find(reads)
    }

    /// Whether each value is stored as a name alone.
    pub fn is_plain(&self) -> bool {
        let is_unit = |one: &Variant| one.ty == Type::Primitive(Primitive::Unit);
        self.tagging == Tagging::External && self.variants.iter().all(is_unit)
    }
}
