//! A dynamically typed value of the binary document format Pot, like `serde_json::Value`, for documents and keys whose
//! Rust type is unknown.

use std::fmt::{self, Display};

use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};

use crate::reader::{self, Reader, Token};
use crate::{Error, Result, atom};

/// Any value that Pot can hold. A unit variant is its name, and a variant with fields is a map with one entry.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// `None`.
    None,
    /// `()`, a unit struct, or JSON's `null`.
    Unit,
    /// A `Some` around `None`, `()` or another of these. Other `Some`s are their content.
    Some(Box<Self>),
    /// `true` or `false`.
    Bool(bool),
    /// A non-negative integer of any width.
    Unsigned(u128),
    /// An integer below 0.
    Negative(i128),
    /// A float of any width.
    Float(f64),
    /// Text, or a character.
    Text(String),
    /// Bytes. Those that the crate `pot` has written are text if they are UTF-8.
    Bytes(Vec<u8>),
    /// A list or a tuple.
    List(Vec<Self>),
    /// The entries of a map or the fields of a struct, in their order.
    Map(Vec<(Self, Self)>),
}

impl Value {
    /// Reads any Pot.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` are not Pot.
    pub fn from_slice(bytes: &[u8]) -> Result<Self> {
        Self::with_variants(bytes, &mut |_| ())
    }

    /// Like [`from_slice`](Self::from_slice), and reports the texts that are unit variants, other than keys of maps.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` are not Pot.
    #[doc(hidden)]
    pub fn with_variants(bytes: &[u8], on_variant: &mut dyn FnMut(&str)) -> Result<Self> {
        reader::read(bytes, |reader| Self::read(reader, on_variant))
    }

    /// Converts `value` to its stored form.
    ///
    /// # Errors
    ///
    /// Those of [`to_vec`](crate::to_vec).
    pub fn from_serialize<T: Serialize + ?Sized>(value: &T) -> Result<Self> {
        Self::from_slice(&crate::to_vec(value)?)
    }

    /// Deserializes this value as a `T`.
    ///
    /// # Errors
    ///
    /// Fails if it does not match `T`.
    pub fn deserialize_as<T: DeserializeOwned>(&self) -> Result<T> {
        crate::from_slice(&crate::to_vec(self)?)
    }

    /// Returns the text, if this is one.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    fn read(reader: &mut Reader<'_>, on_variant: &mut dyn FnMut(&str)) -> Result<Self> {
        let within = |somes, null| (0..somes).fold(null, |inner, _| Self::Some(Box::new(inner)));
        let is_name = matches!(reader.kind(), Some(atom::SYMBOL | atom::SPECIAL));
        let value = match reader.token()? {
            Token::None(somes) => within(somes, Self::None),
            Token::Unit(somes) => within(somes, Self::Unit),
            Token::Bool(value) => Self::Bool(value),
            Token::Signed(number) => number.into(),
            Token::Unsigned(number) => number.into(),
            Token::Float(number) => Self::Float(number),
            Token::Char(character) => Self::Text(character.into()),
            Token::Text(text) => text.into(),
            Token::Bytes(bytes) => Self::Bytes(bytes.to_vec()),
            Token::List(count) => Self::List(
                (0..count)
                    .map(|_| Self::inner(reader, on_variant))
                    .collect::<Result<_, _>>()?,
            ),
            Token::Map(mut left) => {
                let mut entries = Vec::new();
                while reader.has_entry(&mut left) {
                    entries.push((
                        Self::inner(reader, &mut |_| ())?,
                        Self::inner(reader, on_variant)?,
                    ));
                }
                Self::Map(entries)
            }
            Token::Variant => match reader.name()?.into() {
                name if reader.has_fields() => {
                    Self::Map(vec![(name, Self::inner(reader, on_variant)?)])
                }
                name => name,
            },
            Token::End => return Err(Error::malformed()),
        };
        if let (Self::Text(name), true) = (&value, is_name) {
            on_variant(name);
        }
        Ok(value)
    }

    fn inner(reader: &mut Reader<'_>, on_variant: &mut dyn FnMut(&str)) -> Result<Self> {
        reader.enter()?;
        let value = Self::read(reader, on_variant)?;
        reader.leave();
        Ok(value)
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::None => to.serialize_none(),
            Self::Unit => to.serialize_unit(),
            Self::Some(inner) => to.serialize_some(inner),
            Self::Bool(value) => to.serialize_bool(*value),
            Self::Unsigned(number) => to.serialize_u128(*number),
            Self::Negative(number) => to.serialize_i128(*number),
            Self::Float(number) => to.serialize_f64(*number),
            Self::Text(text) => to.serialize_str(text),
            Self::Bytes(bytes) => to.serialize_bytes(bytes),
            Self::List(elements) => to.collect_seq(elements),
            Self::Map(entries) => to.collect_map(entries.iter().map(|(key, value)| (key, value))),
        }
    }
}

/// The alternate form, `{:#}`, quotes texts and gives each float a fraction or an exponent.
impl Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { ", " };
        match self {
            Self::None => f.write_str("None"),
            Self::Unit => f.write_str("()"),
            Self::Some(inner) => {
                f.write_str("Some(")?;
                inner.fmt(f)?;
                f.write_str(")")
            }
            Self::Bool(value) => value.fmt(f),
            Self::Unsigned(number) => number.fmt(f),
            Self::Negative(number) => number.fmt(f),
            Self::Float(number) if f.alternate() => write!(f, "{number:?}"),
            Self::Float(number) => number.fmt(f),
            Self::Text(text) if f.alternate() => write!(f, "{text:?}"),
            Self::Text(text) => f.write_str(text),
            Self::Bytes(bytes) => {
                f.write_str("0x")?;
                bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
            Self::List(elements) => {
                f.write_str("[")?;
                for (index, element) in elements.iter().enumerate() {
                    f.write_str(comma(index))?;
                    element.fmt(f)?;
                }
                f.write_str("]")
            }
            Self::Map(entries) => {
                f.write_str("{")?;
                for (index, (key, value)) in entries.iter().enumerate() {
                    f.write_str(comma(index))?;
                    key.fmt(f)?;
                    f.write_str(": ")?;
                    value.fmt(f)?;
                }
                f.write_str("}")
            }
        }
    }
}

impl From<i128> for Value {
    fn from(number: i128) -> Self {
        number
            .try_into()
            .map_or(Self::Negative(number), Self::Unsigned)
    }
}

macro_rules! conversions {
    ($($($type:ty),* => $make:expr;)*) => {$($(
        impl From<$type> for Value {
            fn from(value: $type) -> Self {
                $make(value.into())
            }
        }
    )*)*};
}

conversions! {
    bool => Self::Bool;
    u8, u16, u32, u64, u128 => Self::Unsigned;
    i8, i16, i32, i64 => <Self as From<i128>>::from;
    &str, String => Self::Text;
    Vec<u8> => Self::Bytes;
}
