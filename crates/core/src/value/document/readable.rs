//! The serialized forms of revisions and of a `CollectionHeader`: that of the HTTP API, and the compact one of BonsaiDb 0.5.

use std::fmt;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{CollectionHeader, Revision};
use crate::support::hex;
use crate::value::serialization::Value;

/// A header in Pot, and in a format that is not human-readable.
#[derive(Serialize, Deserialize)]
#[serde(rename = "CollectionHeader")]
pub(crate) struct CompactHeader<PrimaryKey> {
    pub id: PrimaryKey,
    pub revision: Revision,
}

impl<PrimaryKey> CompactHeader<PrimaryKey> {
    pub fn into_header(self) -> CollectionHeader<PrimaryKey> {
        let Self { id, revision } = self;
        CollectionHeader { id, revision }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(
    rename = "CollectionHeader",
    bound(deserialize = "PrimaryKey: Deserialize<'de>")
)]
struct ReadableHeader<PrimaryKey> {
    #[serde(deserialize_with = "unquote")]
    id: PrimaryKey,
    #[serde(alias = "revision")]
    rev: RevisionText,
}

impl<PrimaryKey: Serialize> Serialize for CollectionHeader<PrimaryKey> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (id, revision) = (&self.id, self.revision);
        if !bonsaidb_pot::is_text(&to) {
            return CompactHeader { id, revision }.serialize(to);
        }
        let rev = RevisionText(revision);
        let value = Value::from_serialize(id).ok();
        if let Some(digits) = value.as_ref().and_then(large_integer) {
            return ReadableHeader { id: digits, rev }.serialize(to);
        }
        ReadableHeader { id, rev }.serialize(to)
    }
}

impl<'de, PrimaryKey: Deserialize<'de>> Deserialize<'de> for CollectionHeader<PrimaryKey> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if !from.is_human_readable() {
            return CompactHeader::<PrimaryKey>::deserialize(from).map(CompactHeader::into_header);
        }
        let ReadableHeader { id, rev } = ReadableHeader::<PrimaryKey>::deserialize(from)?;
        let revision = rev.0;
        Ok(Self { id, revision })
    }
}

/// A revision that is written as it displays. Its fields are read as well.
pub(crate) struct RevisionText(pub Revision);

impl Serialize for RevisionText {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&self.0.to_string())
    }
}

impl<'de> Deserialize<'de> for RevisionText {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "a revision is a text or a struct")]
        enum Form {
            Text(String),
            Fields(Revision),
        }

        let revision = match Form::deserialize(from)? {
            Form::Text(text) => parse_revision(&text),
            Form::Fields(revision) => Some(revision),
        };
        let expected = "a revision is a number, `-` and 64 hexadecimal digits";
        revision
            .map(Self)
            .ok_or_else(|| de::Error::custom(expected))
    }
}

fn parse_revision(text: &str) -> Option<Revision> {
    let (id, digits) = text.split_once('-')?;
    Some(Revision {
        id: id.parse().ok()?,
        sha256: hex::decode(digits)?.try_into().ok()?,
    })
}

/// Returns the digits of an integer that JavaScript would round.
pub(crate) fn large_integer(value: &Value) -> Option<String> {
    const EXACT_MAX: u128 = 1 << 53;
    match value {
        Value::Unsigned(number) if *number > EXACT_MAX => Some(number.to_string()),
        Value::Negative(number) if number.unsigned_abs() > EXACT_MAX => Some(number.to_string()),
        _ => None,
    }
}

fn unquote<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<T, D::Error> {
    T::deserialize(Unquote(from))
}

/// A deserializer, or its visitor, that also reads a wide integer from a string, within any options and newtypes.
struct Unquote<T>(T);

macro_rules! forward {
    ($($method:ident($($argument:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(
            self,
            $($argument: $type,)*
            visitor: V,
        ) -> Result<V::Value, D::Error> {
            self.0.$method($($argument,)* visitor)
        }
    )*};
}

macro_rules! integers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.0.deserialize_any(Unquote(visitor))
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Unquote<D> {
    type Error = D::Error;

    integers!(deserialize_i64 deserialize_i128 deserialize_u64 deserialize_u128);

    forward! {
        deserialize_any() deserialize_ignored_any() deserialize_identifier() deserialize_bool()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_f32() deserialize_f64()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_char() deserialize_str()
        deserialize_string() deserialize_bytes() deserialize_byte_buf() deserialize_unit()
        deserialize_seq() deserialize_map() deserialize_tuple(length: usize)
        deserialize_unit_struct(name: &'static str)
        deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_struct(name: &'static str, fields: &'static [&'static str])
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.0.deserialize_option(Unquote(visitor))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.0.deserialize_newtype_struct(name, Unquote(visitor))
    }
}

macro_rules! numbers {
    ($($method:ident($type:ty))*) => {
        $(fn $method<E: de::Error>(self, number: $type) -> Result<V::Value, E> {
            self.0.$method(number)
        })*

        fn visit_str<E: de::Error>(self, text: &str) -> Result<V::Value, E> {
            $(if let Ok(number) = text.parse::<$type>() {
                return self.0.$method(number);
            })*
            self.0.visit_str(text)
        }
    };
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Unquote<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    numbers!(visit_u64(u64) visit_i64(i64) visit_u128(u128) visit_i128(i128));

    fn visit_none<E: de::Error>(self) -> Result<V::Value, E> {
        self.0.visit_none()
    }

    fn visit_unit<E: de::Error>(self) -> Result<V::Value, E> {
        self.0.visit_unit()
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Unquote(from))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        self.0.visit_newtype_struct(Unquote(from))
    }
}
