//! Deserialization of lists, maps, structs and enums in the binary document format Pot (serde's access traits). Each
//! adds its step to the field path of an error.

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor,
};

use super::name::Name;
use crate::fault::{Identify, Request};
use crate::reader::{Reader, Token};
use crate::scalar::key_text;
use crate::{Error, Result};

#[cold]
fn too_many() -> Error {
    Error::new(&"it has more elements than the type")
}

#[cold]
fn no_struct(token: Token<'_>, fields: &'static [&'static str], value: Identify) -> Error {
    token
        .unexpected("a struct")
        .asking_for(Request::Struct(fields), value)
}

pub(super) fn visit_list<'de, V: Visitor<'de>>(
    reader: &mut Reader<'de>,
    count: usize,
    visitor: V,
) -> Result<V::Value> {
    reader.enter()?;
    let mut elements = Elements {
        reader,
        next: 0,
        count,
    };
    let value = visitor.visit_seq(&mut elements)?;
    elements.reader.leave();
    if elements.next < count {
        Err(too_many())
    } else {
        Ok(value)
    }
}

struct Elements<'a, 'de> {
    reader: &'a mut Reader<'de>,
    next: usize,
    count: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    #[inline]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.next == self.count {
            return Ok(None);
        }
        self.next += 1;
        match seed.deserialize(&mut *self.reader) {
            Ok(element) => Ok(Some(element)),
            Err(error) => Err(error
                .at_index(self.next - 1)
                .in_value(typeid::of::<T::Value>)),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.count - self.next)
    }
}

/// The entries of a map, whose keys have any type.
pub(super) struct Entries<'a, 'de> {
    reader: &'a mut Reader<'de>,
    left: Option<usize>,
    /// The input from the last key on.
    key: &'de [u8],
}

impl<'a, 'de> Entries<'a, 'de> {
    pub fn visit<V: Visitor<'de>>(
        reader: &'a mut Reader<'de>,
        left: Option<usize>,
        visitor: V,
    ) -> Result<V::Value> {
        reader.enter()?;
        let mut entries = Self {
            reader,
            left,
            key: &[],
        };
        let value = visitor.visit_map(&mut entries)?;
        leave_map(entries.reader, entries.left).map(|()| value)
    }

    #[cold]
    fn in_entry(&mut self, error: Error) -> Error {
        let rest = std::mem::replace(&mut self.reader.rest, self.key);
        let key = self.reader.token();
        self.reader.rest = rest;
        match key {
            Ok(Token::Text(name)) => error.in_field(name),
            key => error.in_field(key.ok().and_then(key_text).as_deref().unwrap_or("?")),
        }
    }
}

#[inline]
fn leave_map(reader: &mut Reader<'_>, mut left: Option<usize>) -> Result<()> {
    reader.leave();
    if reader.has_entry(&mut left) {
        Err(too_many())
    } else {
        Ok(())
    }
}

impl<'de> MapAccess<'de> for Entries<'_, 'de> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        if !self.reader.has_entry(&mut self.left) {
            return Ok(None);
        }
        (self.key, self.reader.key_at) = (self.reader.rest, self.reader.rest.len());
        match seed.deserialize(&mut *self.reader) {
            Ok(key) => Ok(Some(key)),
            Err(error) => Err(error.in_key(typeid::of::<K::Value>)),
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        match seed.deserialize(&mut *self.reader) {
            Ok(value) => Ok(value),
            Err(error) => Err(self.in_entry(error).in_value(typeid::of::<V::Value>)),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        self.left
    }
}

/// The fields of a struct. Their keys must be names: serde would take a number for the position of a field.
pub(super) struct Fields<'a, 'de> {
    reader: &'a mut Reader<'de>,
    left: Option<usize>,
    /// The fields of the type that are likely to come next.
    expected: &'static [&'static str],
    name: &'de str,
}

impl<'a, 'de> Fields<'a, 'de> {
    #[inline]
    pub fn visit<V: Visitor<'de>>(
        reader: &'a mut Reader<'de>,
        expected: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        let left = match reader.token()? {
            Token::Map(count) => count,
            Token::List(count) => return visit_list(reader, count, visitor),
            other => return Err(no_struct(other, expected, typeid::of::<V::Value>)),
        };
        reader.enter()?;
        let mut fields = Self {
            reader,
            left,
            expected,
            name: "",
        };
        let value = visitor.visit_map(&mut fields)?;
        leave_map(fields.reader, fields.left).map(|()| value)
    }

    #[inline]
    fn next_name(&mut self) -> Result<Option<&'de str>> {
        if !self.reader.has_entry(&mut self.left) {
            return Ok(None);
        }
        self.name = self
            .reader
            .field(self.expected.split_off_first().copied())?;
        Ok(Some(self.name))
    }
}

impl<'de> MapAccess<'de> for Fields<'_, 'de> {
    type Error = Error;

    #[inline]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        match self.next_name()? {
            Some(name) => seed.deserialize(Name(name)).map(Some),
            None => Ok(None),
        }
    }

    #[inline]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        match seed.deserialize(&mut *self.reader) {
            Ok(value) => Ok(value),
            Err(error) => Err(error.in_field(self.name).in_value(typeid::of::<V::Value>)),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        self.left
    }
}

/// A variant of an enum, whose name was read.
pub(super) struct Variant<'a, 'de> {
    reader: &'a mut Reader<'de>,
    name: &'de str,
    form: Form,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Unit,
    /// The entry of a map, as in JSON, with that map's remaining length.
    Fields(Option<usize>),
    /// In version 0, the type decides.
    Either,
}

impl<'a, 'de> Variant<'a, 'de> {
    pub fn read(
        reader: &'a mut Reader<'de>,
        type_name: &'static str,
        variants: &'static [&'static str],
        value: Identify,
    ) -> Result<Self> {
        let (name, form) = match reader.token()? {
            Token::Text(name) => (name, Form::Unit),
            Token::Variant if reader.is_version_0() => match reader.name()? {
                name if reader.may_have_fields() => (name, Form::Either),
                name => (name, Form::Unit),
            },
            Token::Variant | Token::Map(Some(1)) => (reader.name()?, Form::Fields(Some(0))),
            Token::Map(None) => (reader.name()?, Form::Fields(None)),
            other => {
                let error = other.unexpected(&format!("the enum `{type_name}`"));
                return Err(error.asking_for(Request::Enum(variants), value));
            }
        };
        Ok(Self { reader, name, form })
    }

    fn fields<T>(self, read: impl FnOnce(&mut Reader<'de>) -> Result<T>) -> Result<T> {
        let left = match self.form {
            Form::Unit => return Err(self.mismatch("has fields, and was stored without")),
            Form::Fields(left) => left,
            Form::Either => Some(0),
        };
        self.reader.enter()?;
        match read(self.reader) {
            Ok(value) => leave_map(self.reader, left).map(|()| value),
            Err(error) => Err(error.in_field(self.name).in_value(typeid::of::<T>)),
        }
    }

    #[cold]
    fn mismatch(&self, difference: &str) -> Error {
        Error::new(&format_args!("the variant `{}` {difference}", self.name))
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        let variant = seed.deserialize(Name(self.name))?;
        Ok((variant, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        if matches!(self.form, Form::Unit | Form::Either) {
            Ok(())
        } else if matches!(self.reader.peek()?, Token::Unit(_)) {
            self.fields(Reader::unit)
        } else {
            let error = self.mismatch("has no fields, and was stored with some");
            Err(error.asking(Request::Unit).in_value(typeid::of::<()>))
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        self.fields(|reader| seed.deserialize(reader))
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value> {
        self.fields(|reader| reader.deserialize_tuple_struct("", count, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.fields(|reader| Fields::visit(reader, fields, visitor))
    }
}
