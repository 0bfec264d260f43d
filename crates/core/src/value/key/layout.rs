//! `KeyLayout`: the byte layout of a key type. A database stores it to decode keys without the program's types
//! ([`KeyLayout::decode`]), and to detect a changed key type.
//!
//! A [`KeyDescription`] cannot do this: it does not say which fields have a fixed length, which
//! variant a field belongs to, or which unit a time is counted in.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::describe::Describer;
use super::{CompositeKind, KeyDescription, KeyEncoding, KeyKind};
use crate::value::time_text;

/// The byte layout of a key type.
///
/// ```
/// use bonsaidb_core::key::{KeyEncoding, KeyLayout};
///
/// let layout = <(String, u32)>::layout();
/// let key = ("a".to_owned(), 7_u32);
/// let value = layout.decode(&key.as_ord_bytes()?)?;
/// assert_eq!(value.to_string(), "[a, 7]");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Eq, PartialEq, Hash, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum KeyLayout {
    /// A built-in kind.
    Basic(KeyKind),
    /// An `Option` of this.
    Option(Box<Self>),
    /// A `Result` of these two.
    Result(Box<Self>, Box<Self>),
    /// A composite key of these fields: a tuple, or a struct if they have names.
    Composite(Vec<KeyField>),
    /// An enum.
    Enum {
        /// The length of a discriminant in bytes, if it is fixed.
        length: Option<usize>,
        /// The variants.
        variants: Vec<KeyVariant>,
    },
    /// A UUID.
    Uuid,
    /// A [`Duration`](std::time::Duration).
    Duration,
    /// A [`SystemTime`](std::time::SystemTime).
    SystemTime,
    /// A [`Timestamp`](crate::keyvalue::Timestamp).
    Timestamp,
    /// Units of time, as a signed integer of variable length.
    Units {
        /// The length of one unit in nanoseconds.
        nanos: u64,
        /// For a timestamp, its epoch in nanoseconds since 1970.
        epoch: Option<u64>,
    },
    /// A key type of unknown layout, with a name for display.
    Other(String),
    /// An `f32`.
    F32,
    /// An `f64`.
    F64,
    /// A `char`.
    Char,
    /// A decimal number.
    Decimal,
    /// An instant: seconds since 1970 in UTC (`i64`), and nanoseconds (`u32`).
    Instant,
    /// A date and time without a zone, encoded as the [`Instant`](Self::Instant) that it would be in UTC.
    DateTime,
    /// A date: days since 1970 (`i32`).
    Date,
    /// A time of day: seconds since midnight (`i64`), and nanoseconds (`u32`).
    TimeOfDay,
    /// A [`Lowercase`](super::Lowercase).
    Lowercase,
    /// A [`Reverse`](std::cmp::Reverse) of this.
    Descending(Box<KeyField>),
    /// A duration that may be negative: nanoseconds (`i128`).
    SignedDuration,
    /// A [`PathBuf`](std::path::PathBuf).
    Path,
    /// An [`IpAddr`](std::net::IpAddr).
    IpAddr,
    /// An [`Ipv4Addr`](std::net::Ipv4Addr).
    Ipv4Addr,
    /// An [`Ipv6Addr`](std::net::Ipv6Addr).
    Ipv6Addr,
}

/// A field of a composite key.
#[derive(Debug, Eq, PartialEq, Hash, Clone, Serialize, Deserialize)]
pub struct KeyField {
    /// The name; `None` for a positional field.
    pub name: Option<String>,
    /// The length in bytes, if it is fixed. Otherwise the field is escaped, and terminated by `00`.
    pub length: Option<usize>,
    /// The layout of the value.
    pub layout: KeyLayout,
}

impl KeyField {
    /// Returns a field of the type `T`. A numeric name makes it positional, as in a tuple.
    pub fn new<T: KeyEncoding<T>>(name: &str) -> Self {
        let is_positional = name.bytes().all(|byte| byte.is_ascii_digit());
        Self {
            name: (!is_positional).then(|| name.to_owned()),
            length: T::LENGTH,
            layout: T::layout(),
        }
    }
}

/// A variant of an enum.
#[derive(Debug, Eq, PartialEq, Hash, Clone, Serialize, Deserialize)]
pub struct KeyVariant {
    /// Its name.
    pub name: String,
    /// The encoded discriminant.
    pub discriminant: Vec<u8>,
    /// The fields after the discriminant.
    pub fields: Vec<KeyField>,
}

impl KeyVariant {
    /// Returns a variant.
    pub fn new<Repr: KeyEncoding<Repr>>(
        name: &str,
        discriminant: &Repr,
        fields: Vec<KeyField>,
    ) -> Self {
        let discriminant = discriminant.as_ord_bytes();
        Self {
            name: name.to_owned(),
            // Without an encoding there are no keys of this variant.
            discriminant: discriminant.map(Into::into).unwrap_or_default(),
            fields,
        }
    }
}

impl KeyLayout {
    /// Returns whether any part of the key is a `SystemTime`.
    pub(crate) fn has_system_time(&self) -> bool {
        let any = |fields: &[KeyField]| fields.iter().any(|field| field.layout.has_system_time());
        match self {
            Self::SystemTime => true,
            Self::Option(inner) => inner.has_system_time(),
            Self::Result(ok, error) => ok.has_system_time() || error.has_system_time(),
            Self::Descending(field) => field.layout.has_system_time(),
            Self::Composite(fields) => any(fields),
            Self::Enum { variants, .. } => variants.iter().any(|variant| any(&variant.fields)),
            _ => false,
        }
    }

    /// The layout of a type that only has a description.
    pub(super) fn described<KE: KeyEncoding<K> + ?Sized, K>() -> Self {
        Self::from_description(Describer::run(KE::describe, std::any::type_name::<KE>()))
    }

    fn from_description(description: KeyDescription) -> Self {
        let name = match description {
            KeyDescription::Basic(KeyKind::Usize) => return Self::Basic(KeyKind::Unsigned),
            KeyDescription::Basic(KeyKind::Isize) => return Self::Basic(KeyKind::Signed),
            KeyDescription::Basic(kind) => return Self::Basic(kind),
            KeyDescription::Other(name) => name.into_owned(),
            KeyDescription::Composite(composite) => match composite.kind {
                CompositeKind::Struct(name) => name.into_owned(),
                kind => format!("{kind:?}"),
            },
        };
        Self::Other(name)
    }

    /// Returns true if keys of `former` keep their meaning when they are read as keys of this layout.
    ///
    /// Names of types, and new names of fields and variants, make no difference; nor does an added
    /// variant. Nothing is known of [`Other`](Self::Other), which therefore passes.
    #[must_use]
    pub fn reads(&self, former: &Self) -> bool {
        match (self, former) {
            (Self::Other(_), _)
            | (_, Self::Other(_))
            | (Self::Basic(KeyKind::Bytes), Self::Basic(KeyKind::String)) => true,
            (Self::Descending(this), Self::Descending(former)) => {
                this.length == former.length && this.layout.reads(&former.layout)
            }
            (Self::Option(this), Self::Option(former)) => this.reads(former),
            (Self::Result(ok, error), Self::Result(former_ok, former_error)) => {
                ok.reads(former_ok) && error.reads(former_error)
            }
            (Self::Composite(fields), Self::Composite(former)) => fields_compatible(fields, former),
            (
                Self::Enum { length, variants },
                Self::Enum {
                    length: former_length,
                    variants: former,
                },
            ) => {
                // A discriminant of variable length ends with `00` where fields may follow.
                let is_compatible =
                    length.is_some() || is_fieldless(variants) == is_fieldless(former);
                length == former_length && is_compatible && variants_compatible(variants, former)
            }
            _ => self == former,
        }
    }
}

/// Whether keys of an enum are discriminants and nothing else.
pub(crate) fn is_fieldless(variants: &[KeyVariant]) -> bool {
    variants.iter().all(|variant| variant.fields.is_empty())
}

fn fields_compatible(fields: &[KeyField], former: &[KeyField]) -> bool {
    let reads = |(field, former): (&KeyField, &KeyField)| {
        // A moved field is not a renamed one.
        let moved = field.name != former.name
            && former.name.is_some()
            && fields.iter().any(|field| field.name == former.name);
        !moved && field.length == former.length && field.layout.reads(&former.layout)
    };
    fields.len() == former.len() && fields.iter().zip(former).all(reads)
}

fn variants_compatible(variants: &[KeyVariant], former: &[KeyVariant]) -> bool {
    let reads = |former: &KeyVariant| {
        let same = |variant: &&KeyVariant| variant.discriminant == former.discriminant;
        match variants.iter().find(|variant| variant.name == former.name) {
            Some(variant) => same(&variant) && fields_compatible(&variant.fields, &former.fields),
            None => variants
                .iter()
                .find(same)
                .is_none_or(|variant| fields_compatible(&variant.fields, &former.fields)),
        }
    };
    former.iter().all(reads)
}

/// Formats the layout like a Rust type.
impl Display for KeyLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Basic(KeyKind::Unit) => f.write_str("()"),
            Self::Basic(kind @ (KeyKind::String | KeyKind::Bytes)) => write!(f, "{kind:?}"),
            Self::Basic(KeyKind::Signed) => f.write_str("VarInt<i128>"),
            Self::Basic(KeyKind::Unsigned) => f.write_str("VarInt<u128>"),
            Self::Basic(kind) => f.write_str(&format!("{kind:?}").to_ascii_lowercase()),
            Self::Option(value) => write!(f, "Option<{value}>"),
            Self::Result(ok, error) => write!(f, "Result<{ok}, {error}>"),
            Self::Composite(fields) => write_fields(fields, f),
            Self::Enum { variants, .. } => {
                f.write_str("enum {")?;
                for (index, variant) in variants.iter().enumerate() {
                    f.write_str(if index == 0 { " " } else { ", " })?;
                    f.write_str(&variant.name)?;
                    if !variant.fields.is_empty() {
                        write_fields(&variant.fields, f)?;
                    }
                }
                f.write_str(" }")
            }
            Self::Units { nanos, epoch } => {
                let what = if epoch.is_some() {
                    "Timestamp"
                } else {
                    "Duration"
                };
                write!(
                    f,
                    "{what} in units of {}",
                    time_text::duration(i128::from(*nanos))
                )
            }
            Self::Other(name) => f.write_str(name),
            Self::Descending(field) => write!(f, "Reverse<{}>", field.layout),
            Self::F32 | Self::F64 | Self::Char => {
                f.write_str(&format!("{self:?}").to_ascii_lowercase())
            }
            _ => {
                write!(f, "{self:?}")
            }
        }
    }
}

fn write_fields(fields: &[KeyField], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str("(")?;
    for (index, field) in fields.iter().enumerate() {
        f.write_str(if index == 0 { "" } else { ", " })?;
        if let Some(name) = &field.name {
            write!(f, "{name}: ")?;
        }
        write!(f, "{}", field.layout)?;
    }
    f.write_str(")")
}
