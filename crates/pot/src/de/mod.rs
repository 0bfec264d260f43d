//! The serde `Deserializer` for Pot, the self-describing binary format of documents.
//!
//! These functions are monomorphized for each type, so they delegate as much as possible to the non-generic reader.

mod access;
mod any;
mod name;
mod transparent;

use std::borrow::Cow;

use serde::de::value::SeqDeserializer;
use serde::de::{Deserializer, Expected, Visitor};

use self::access::{Entries, Fields, Variant, visit_list};
pub use self::transparent::transparent;
use crate::fault::{Identify, Request};
use crate::reader::{Reader, Token};
use crate::{Error, Result, atom};

/// The marker name of `serde_json`'s `RawValue`, which serializes as a struct and deserializes as a newtype.
const RAW_JSON: &str = "$serde_json::private::RawValue";

/// The length of a list that is no tuple.
const ANY_LENGTH: usize = usize::MAX;

macro_rules! scalars {
    ($($deserialize:ident: $read:ident => $visit:ident,)*) => {$(
        #[inline]
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            visitor.$visit(self.$read()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    scalars! {
        deserialize_bool: bool => visit_bool,
        deserialize_i8: integer => visit_i8,
        deserialize_i16: integer => visit_i16,
        deserialize_i32: integer => visit_i32,
        deserialize_i64: integer => visit_i64,
        deserialize_i128: integer => visit_i128,
        deserialize_u8: integer => visit_u8,
        deserialize_u16: integer => visit_u16,
        deserialize_u32: integer => visit_u32,
        deserialize_u64: integer => visit_u64,
        deserialize_u128: integer => visit_u128,
        deserialize_f32: f32 => visit_f32,
        deserialize_f64: f64 => visit_f64,
        deserialize_char: char => visit_char,
    }

    #[inline]
    fn is_human_readable(&self) -> bool {
        self.is_marked
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        any::visit(self, visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        // Elsewhere, serde would take a number for the position of a variant.
        if self.is_at_key() {
            any::visit(self, visitor)
        } else {
            self.deserialize_str(visitor)
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.skip()?;
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.text()? {
            Cow::Borrowed(text) => visitor.visit_borrowed_str(text),
            Cow::Owned(text) => visitor.visit_string(text),
        }
    }

    #[inline]
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_string(self.string()?)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.bytes()? {
            Cow::Borrowed(bytes) => visitor.visit_borrowed_bytes(bytes),
            Cow::Owned(bytes) => visitor.visit_byte_buf(bytes),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_bytes(visitor)
    }

    #[inline]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.is_some()? {
            visitor.visit_some(self)
        } else {
            visitor.visit_none()
        }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.unit()?;
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_unit(visitor)
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        if name == RAW_JSON {
            self.deserialize_map(visitor)
        } else if let [atom::END, ..] = self.rest {
            // No value begins like this, so the read fails. Only as an element does the content show its type to the error.
            match visit_list(self, 1, visitor) {
                // Only `transparent` gives no name.
                Err(error) if !name.is_empty() => {
                    Err(error.in_newtype(typeid::of::<V::Value>, typeid::of::<Option<V::Value>>))
                }
                result => result,
            }
        } else {
            visitor.visit_newtype_struct(self)
        }
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_tuple(ANY_LENGTH, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::List(count) => visit_list(self, count, visitor),
            Token::Bytes(bytes) => visit_bytes_as_list(bytes, visitor),
            other => Err(no_list(other, length, typeid::of::<V::Value>)),
        }
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value> {
        match self.token()? {
            Token::List(count) => visit_list(self, count, visitor),
            other => Err(no_list(other, length, typeid::of::<V::Value>)),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Map(count) => Entries::visit(self, count, visitor),
            Token::Variant if !self.is_version_0() => Entries::visit(self, Some(1), visitor),
            other => Err(no_map(other, &visitor, typeid::of::<V::Value>)),
        }
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        Fields::visit(self, fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_enum(Variant::read(self, name, variants, typeid::of::<V::Value>)?)
    }
}

/// Only the visitor tells a map from a struct with flattened fields.
#[cold]
fn no_map(token: Token<'_>, visitor: &dyn Expected, value: Identify) -> Error {
    token
        .unexpected(&visitor.to_string())
        .asking_for(Request::Map, value)
}

#[cold]
fn no_list(token: Token<'_>, length: usize, value: Identify) -> Error {
    let request = match length {
        ANY_LENGTH => Request::List,
        length => Request::Tuple(length),
    };
    token.unexpected("a list").asking_for(request, value)
}

fn visit_bytes_as_list<'de, V: Visitor<'de>>(bytes: &[u8], visitor: V) -> Result<V::Value> {
    SeqDeserializer::new(bytes.iter().copied()).deserialize_any(visitor)
}
