//! The lossless JSON serializer. It writes the output of `serde_json`, or a [tagged form](super) where that would lose
//! information.

use std::collections::HashSet;
use std::fmt::Display;

use serde::ser::{self, Serialize, Serializer};
use serde_json::{Error, Result};

use super::node::needs_map_form;
use crate::support::hex;

/// The structs by which `serde_json` passes JSON text: a `RawValue`, or a number of arbitrary precision.
pub(super) const VERBATIM: &str = "$serde_json::private::";

/// The values that get forms, beyond those that always do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    /// None. As with `serde_json`, keys that are numbers or `bool` become names of fields, and bytes become lists.
    Conventional,
    /// Those keys, and bytes.
    Exact,
    /// Also what other readers lose: integers beyond 64 bits, and maps that repeat a name.
    Portable,
}

pub(crate) struct Writer<'a> {
    json: &'a mut Vec<u8>,
    style: Style,
    /// The number of keys and byte strings written conventionally. Serde may read them back as another type.
    pub ambiguous: usize,
    /// The number of `$number` and `$some` forms written.
    pub numbers: usize,
    pub somes: usize,
}

impl<'a> Writer<'a> {
    pub const fn new(json: &'a mut Vec<u8>) -> Self {
        Self {
            json,
            style: Style::Conventional,
            ambiguous: 0,
            numbers: 0,
            somes: 0,
        }
    }

    pub const fn with_style(mut self, style: Style) -> Self {
        self.style = style;
        self
    }

    fn plain(&mut self, value: &(impl Serialize + ?Sized)) -> Result<()> {
        serde_json::to_writer(&mut *self.json, value)
    }

    fn number_form(&mut self, number: &dyn Display) {
        self.numbers += 1;
        let form = format!(r#"{{"$number":"{number}"}}"#);
        self.json.extend_from_slice(form.as_bytes());
    }

    fn variant(&mut self, name: &str) -> Result<Object> {
        let mut object = Object::begin(self.json);
        self.name(&mut object, name)?;
        Ok(object)
    }

    fn name(&mut self, object: &mut Object, name: &str) -> Result<()> {
        object.begin_key(self.json);
        self.plain(name)?;
        object.begin_value(self.json);
        Ok(())
    }

    fn array<'w>(&'w mut self, variant: Option<Object>) -> Array<'w, 'a> {
        self.json.push(b'[');
        Array {
            start: self.json.len(),
            writer: self,
            variant,
        }
    }

    fn map<'w>(&'w mut self, variant: Option<Object>) -> Map<'w, 'a> {
        Map {
            object: Object::begin(self.json),
            writer: self,
            variant,
            is_verbatim: false,
        }
    }
}

/// The texts in place of an object's opening brace, colons, commas and closing brace.
type Punctuation = [&'static str; 4];

const MAP_FORM: Punctuation = [r#"{"$map":[["#, ",", "],[", "]]}"];
const QUOTED_KEYS: Punctuation = [r#"{""#, r#"":"#, r#",""#, "}"];

/// An unfinished object at the end of the output. Its keys may be any JSON until it is closed.
pub(super) struct Object {
    start: usize,
    /// The offsets of each key and of its colon.
    keys: Vec<(usize, usize)>,
}

impl Object {
    pub fn begin(json: &mut Vec<u8>) -> Self {
        let (start, keys) = (json.len(), Vec::new());
        json.push(b'{');
        Self { start, keys }
    }

    pub fn begin_key(&mut self, json: &mut Vec<u8>) {
        if !self.keys.is_empty() {
            json.push(b',');
        }
        self.keys.push((json.len(), json.len()));
    }

    pub fn begin_value(&mut self, json: &mut Vec<u8>) {
        if let Some((_, colon)) = self.keys.last_mut() {
            *colon = json.len();
        }
        json.push(b':');
    }

    pub fn end(self, json: &mut Vec<u8>) {
        if needs_map_form(self.keys(json)) {
            self.end_as(json, MAP_FORM);
        } else {
            json.push(b'}');
        }
    }

    /// Whether there are keys, and all are numbers or `bool`.
    fn has_scalar_keys(&self, json: &[u8]) -> bool {
        let is_scalar = |key: &[u8]| matches!(key, [b'-' | b'0'..=b'9' | b't' | b'f', ..]);
        !self.keys.is_empty() && self.keys(json).all(is_scalar)
    }

    fn repeats_a_key(&self, json: &[u8]) -> bool {
        self.keys(json).collect::<HashSet<_>>().len() < self.keys.len()
    }

    fn keys<'j>(&self, json: &'j [u8]) -> impl ExactSizeIterator<Item = &'j [u8]> {
        self.keys.iter().map(|&(key, colon)| &json[key..colon])
    }

    /// Ends the object, and replaces all its punctuation.
    fn end_as(self, json: &mut Vec<u8>, [open, colon, comma, close]: Punctuation) {
        let (start, text) = (self.start, json.split_off(self.start));
        let mut copied = 0;
        for (place, &(key, key_end)) in self.keys.iter().enumerate() {
            let before_key = if place == 0 { open } else { comma };
            for (at, replacement) in [(key - 1 - start, before_key), (key_end - start, colon)] {
                json.extend_from_slice(&text[copied..at]);
                json.extend_from_slice(replacement.as_bytes());
                copied = at + 1;
            }
        }
        json.extend_from_slice(&text[copied..]);
        json.extend_from_slice(close.as_bytes());
    }
}

macro_rules! plain {
    ($($method:ident $type:ty;)*) => {$(
        fn $method(self, value: $type) -> Result<()> {
            self.plain(&value)
        }
    )*};
}

impl<'w, 'a> Serializer for &'w mut Writer<'a> {
    type Error = Error;
    type Ok = ();
    type SerializeMap = Map<'w, 'a>;
    type SerializeSeq = Array<'w, 'a>;
    type SerializeStruct = Map<'w, 'a>;
    type SerializeStructVariant = Map<'w, 'a>;
    type SerializeTuple = Array<'w, 'a>;
    type SerializeTupleStruct = Array<'w, 'a>;
    type SerializeTupleVariant = Array<'w, 'a>;

    plain! {
        serialize_bool bool; serialize_char char; serialize_str &str;
        serialize_i8 i8; serialize_i16 i16; serialize_i32 i32; serialize_i64 i64;
        serialize_u8 u8; serialize_u16 u16; serialize_u32 u32; serialize_u64 u64;
    }

    fn serialize_i128(self, value: i128) -> Result<()> {
        if self.style != Style::Portable || i64::try_from(value).is_ok() {
            return self.plain(&value);
        }
        self.number_form(&value);
        Ok(())
    }

    fn serialize_u128(self, value: u128) -> Result<()> {
        if self.style != Style::Portable || u64::try_from(value).is_ok() {
            return self.plain(&value);
        }
        self.number_form(&value);
        Ok(())
    }

    fn serialize_f32(self, value: f32) -> Result<()> {
        // The shortest digits of this one number round to its neighbour where serde reads them as an `f64` first.
        if value.is_finite() && value.abs().to_bits() != 7.038_531e-26_f32.to_bits() {
            return self.plain(&value);
        }
        self.serialize_f64(value.into())
    }

    fn serialize_f64(self, value: f64) -> Result<()> {
        if value.is_finite() {
            return self.plain(&value);
        }
        self.number_form(&value);
        Ok(())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<()> {
        if self.style == Style::Conventional {
            self.ambiguous += 1;
            return self.plain(bytes);
        }
        let form = format!(r#"{{"$bytes":"{}"}}"#, hex::encode(bytes));
        self.json.extend_from_slice(form.as_bytes());
        Ok(())
    }

    fn serialize_none(self) -> Result<()> {
        self.plain(&())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        let start = self.json.len();
        value.serialize(&mut *self)?;
        self.somes += usize::from(wrap_null_in_some(self.json, start));
        Ok(())
    }

    fn serialize_unit(self) -> Result<()> {
        self.plain(&())
    }

    fn serialize_unit_struct(self, _: &str) -> Result<()> {
        self.plain(&())
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Result<()> {
        self.plain(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<()> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<()> {
        let variant = self.variant(variant)?;
        value.serialize(&mut *self)?;
        variant.end(self.json);
        Ok(())
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Array<'w, 'a>> {
        Ok(self.array(None))
    }

    fn serialize_tuple(self, _: usize) -> Result<Array<'w, 'a>> {
        Ok(self.array(None))
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Array<'w, 'a>> {
        Ok(self.array(None))
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Array<'w, 'a>> {
        let variant = self.variant(variant)?;
        Ok(self.array(Some(variant)))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Map<'w, 'a>> {
        Ok(self.map(None))
    }

    fn serialize_struct(self, type_name: &str, _: usize) -> Result<Map<'w, 'a>> {
        let is_verbatim = type_name.starts_with(VERBATIM);
        Ok(Map {
            is_verbatim,
            ..self.map(None)
        })
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Map<'w, 'a>> {
        let variant = self.variant(variant)?;
        Ok(self.map(Some(variant)))
    }
}

/// Puts the value at `start` into the form `$some` if it would be read as `None`, and returns whether it did.
fn wrap_null_in_some(json: &mut Vec<u8>, start: usize) -> bool {
    const OPEN: &[u8] = br#"{"$some":"#;
    let mut value = &json[start..];
    while let Some(inner) = value
        .strip_prefix(OPEN)
        .and_then(|rest| rest.strip_suffix(b"}"))
    {
        value = inner;
    }
    let is_like_none = value == b"null";
    if is_like_none {
        json.splice(start..start, OPEN.iter().copied());
        json.push(b'}');
    }
    is_like_none
}

pub(crate) struct Array<'w, 'a> {
    writer: &'w mut Writer<'a>,
    /// The offset of the first element.
    start: usize,
    /// The object around it, if it is the fields of a variant.
    variant: Option<Object>,
}

macro_rules! array {
    ($($trait:ident $method:ident;)*) => {$(
        impl ser::$trait for Array<'_, '_> {
            type Error = Error;
            type Ok = ();

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
                if self.writer.json.len() > self.start {
                    self.writer.json.push(b',');
                }
                value.serialize(&mut *self.writer)
            }

            fn end(self) -> Result<()> {
                self.writer.json.push(b']');
                if let Some(variant) = self.variant {
                    variant.end(self.writer.json);
                }
                Ok(())
            }
        }
    )*};
}

array! {
    SerializeSeq serialize_element;
    SerializeTuple serialize_element;
    SerializeTupleStruct serialize_field;
    SerializeTupleVariant serialize_field;
}

pub(crate) struct Map<'w, 'a> {
    writer: &'w mut Writer<'a>,
    object: Object,
    /// The object around it, if it is the fields of a variant.
    variant: Option<Object>,
    /// Whether its one field is JSON text, which takes its place.
    is_verbatim: bool,
}

impl ser::SerializeMap for Map<'_, '_> {
    type Error = Error;
    type Ok = ();

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.object.begin_key(self.writer.json);
        key.serialize(&mut *self.writer)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.object.begin_value(self.writer.json);
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Result<()> {
        let Self { writer, object, .. } = self;
        if let (true, [(_, colon)]) = (self.is_verbatim, &object.keys[..]) {
            let text = serde_json::from_slice::<String>(&writer.json[colon + 1..])?;
            writer.json.truncate(object.start);
            // A document is one line. Within strings, line ends are escaped.
            writer.json.extend(text.replace(['\r', '\n'], " ").bytes());
        } else if writer.style == Style::Conventional && object.has_scalar_keys(writer.json) {
            writer.ambiguous += object.keys.len();
            object.end_as(writer.json, QUOTED_KEYS);
        } else if writer.style == Style::Portable && object.repeats_a_key(writer.json) {
            object.end_as(writer.json, MAP_FORM);
        } else {
            object.end(writer.json);
        }
        if let Some(variant) = self.variant {
            variant.end(writer.json);
        }
        Ok(())
    }
}

macro_rules! fields {
    ($($trait:ident)*) => {$(
        impl ser::$trait for Map<'_, '_> {
            type Error = Error;
            type Ok = ();

            fn serialize_field<T: Serialize + ?Sized>(
                &mut self,
                name: &'static str,
                value: &T
            ) -> Result<()> {
                self.writer.name(&mut self.object, name)?;
                value.serialize(&mut *self.writer)
            }

            fn end(self) -> Result<()> {
                ser::SerializeMap::end(self)
            }
        }
    )*};
}

fields!(SerializeStruct SerializeStructVariant);
