//! The lossless JSON deserializer. It decodes the [tagged forms](super) of values that plain JSON cannot hold, tracks
//! the path of an error, and records ignored fields.

use std::any::TypeId;
use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::fmt::{self, Write};
use std::str::FromStr;
use std::{iter, slice};

use serde::de::value::MapDeserializer;
use serde::de::{self, DeserializeSeed, Deserializer, Error as _, Expected, Unexpected, Visitor};

use super::node::{Json, Node, Number, is_finite};
use super::probe::Error;
use super::write::VERBATIM;

type Result<T, E = Error> = std::result::Result<T, E>;

/// The limits on the paths of ignored fields, each of which repeats its parents: the total length of the nested paths that are
/// reported, and the number of paths after which deep ones are no longer recorded.
const NESTED_BYTES_MAX: usize = 16 << 10;
const DEEP_PATHS_MAX: usize = 16;
const SHALLOW_STEPS_MAX: usize = 8;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Mode {
    /// Forms are plain objects.
    #[default]
    Literal,
    Forms,
    /// With forms. An enum may have two variants, of which a patch has added the second.
    Patched,
}

/// A step of the path to a value.
#[derive(Clone, Copy)]
pub(super) enum Step<'de> {
    Key(Json<'de>),
    Index(usize),
}

/// The fields of a struct, or the variants of an enum.
type Names = &'static [&'static str];

/// The state of reading one value.
#[derive(Default)]
pub(super) struct Reading<'de> {
    pub mode: Mode,
    /// The path of the value that is being read, or that has failed.
    path: RefCell<Vec<Step<'de>>>,
    pub ignored: RefCell<Vec<Vec<Step<'de>>>>,
    /// Whether an object was read as a map, or a long number as any value. Serde buffers tagged and flattened values as maps,
    /// and drops their unknown fields silently. An unknown type may round the number.
    pub may_lose: Cell<bool>,
    /// These numbers, in the order of the input.
    pub long_numbers: RefCell<Vec<Json<'de>>>,
    pub has_forms: Cell<bool>,
    /// The number of forms that are a non-finite number, and of those that are `$some`.
    pub numbers: Cell<usize>,
    pub somes: Cell<usize>,
}

impl<'de> Reading<'de> {
    pub fn new(mode: Mode) -> Self {
        Self {
            mode,
            ..Self::default()
        }
    }

    /// Returns the deserializer of the whole value.
    pub fn root(&self, json: Json<'de>) -> Reader<'_, 'de> {
        Reader {
            reading: self,
            json,
            depth: 0,
            is_key: false,
        }
    }

    /// Adds the path to an error of the deserializer.
    pub fn explain(&self, error: &Error) -> crate::Error {
        let path = format_path(&self.path.borrow());
        let mut explained = match &*path {
            "" => super::invalid(error),
            _ => super::invalid_field(path.clone(), error),
        };
        if let (crate::Error::InvalidJson { field, .. }, Some(name)) =
            (&mut explained, error.missing())
        {
            *field = Some(if path.is_empty() {
                name.to_owned()
            } else {
                format!("{path}.{name}")
            });
        }
        explained
    }

    /// Returns the paths of the ignored fields: all of the outermost level, and the first of the others.
    pub fn ignored(&self) -> Vec<String> {
        let (mut paths, mut nested_bytes) = (Vec::new(), 0);
        for path in &*self.ignored.borrow() {
            if path.len() <= 1 {
                paths.push(format_path(path));
            } else if nested_bytes < NESTED_BYTES_MAX {
                let text = format_path(path);
                nested_bytes += text.len();
                paths.push(text);
            }
        }
        paths
    }
}

#[cfg_attr(
    not(feature = "rust_decimal"),
    allow(unused_variables, clippy::missing_const_for_fn)
)]
fn is_decimal(id: TypeId) -> bool {
    #[cfg(feature = "rust_decimal")]
    return [
        TypeId::of::<rust_decimal::Decimal>(),
        TypeId::of::<Option<rust_decimal::Decimal>>(),
    ]
    .contains(&id);
    #[cfg(not(feature = "rust_decimal"))]
    false
}

/// Whether a text is an integer that JavaScript would round. An id has that form, and so may a reference to it.
fn is_quoted_id(text: &str) -> bool {
    text.trim_start_matches('-')
        .parse()
        .is_ok_and(|number: u128| number >= 1 << 53)
}

pub(super) fn format_path(path: &[Step<'_>]) -> String {
    let mut text = String::new();
    for step in path {
        let dot = if text.is_empty() { "" } else { "." };
        let _ = match step {
            Step::Index(index) => write!(text, "[{index}]"),
            Step::Key(key) => write!(text, "{dot}{}", key.name().unwrap_or(key.as_str().into())),
        };
    }
    text
}

/// The deserializer of one value. Its generic methods are compiled for each visitor, so they only dispatch.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'r, 'de> {
    reading: &'r Reading<'de>,
    json: Json<'de>,
    /// The length of its path.
    depth: usize,
    /// Whether it is the key of a map, which has numbers and `bool` in quotes.
    is_key: bool,
}

impl<'r, 'de> Reader<'r, 'de> {
    fn peek(self) -> Result<(Node<'de>, bool)> {
        match self.reading.mode {
            Mode::Literal => Ok((self.json.literal()?, false)),
            Mode::Forms | Mode::Patched => Ok(self.json.interpret()?),
        }
    }

    fn node(self) -> Result<Node<'de>> {
        let (node, is_form) = self.peek()?;
        if is_form {
            self.reading.has_forms.set(true);
            match &node {
                Node::Number(text) if !is_finite(text) => {
                    self.reading.numbers.update(|count| count + 1);
                }
                Node::Some(_) => self.reading.somes.update(|count| count + 1),
                _ => {}
            }
        }
        Ok(node)
    }

    /// Returns the node for a type that takes several kinds of value. A decimal gets a long number as text, since an `f64` would round it.
    fn node_for(self, value: fn() -> TypeId) -> Result<Node<'de>> {
        match self.node()? {
            Node::Number(digits) if digits.len() > f64::DIGITS as usize => {
                if is_decimal(value()) {
                    return Ok(Node::Text(digits));
                }
                self.reading.may_lose.set(true);
                self.reading.long_numbers.borrow_mut().push(self.json);
                Ok(Node::Number(digits))
            }
            node => {
                if matches!(node, Node::Object(_)) {
                    self.reading.may_lose.set(true);
                }
                Ok(node)
            }
        }
    }

    /// Parses a number or `bool` from its digits, so that it is rounded once at most.
    fn scalar<T: FromStr>(self) -> Result<Result<(T, bool), Node<'de>>> {
        if let Ok(value) = self.json.as_str().parse() {
            return Ok(Ok((value, true)));
        }
        let node = self.node()?;
        let text = match &node {
            Node::Number(text) => text,
            Node::Text(text) if self.is_key || is_quoted_id(text) => text,
            _ => return Ok(Err(node)),
        };
        let parsed = text.parse().ok().map(|value| (value, is_finite(text)));
        Ok(parsed.ok_or(node))
    }

    /// Returns the reader of a part of this value.
    fn enter(self, step: Step<'de>, json: Json<'de>, is_key: bool) -> Self {
        self.leave();
        self.reading.path.borrow_mut().push(step);
        let depth = self.depth + 1;
        Self {
            json,
            depth,
            is_key,
            ..self
        }
    }

    /// Resets the error path to this value.
    fn leave(self) {
        self.reading.path.borrow_mut().truncate(self.depth);
    }

    /// Returns the entries of a struct.
    fn struct_entries(self, expected: &dyn Expected) -> Result<Vec<Entry<'de>>> {
        match self.node()? {
            Node::Object(entries) => Ok(entries),
            Node::Array(_) => Err(Error::invalid_type(Unexpected::Other("a list"), expected)),
            node => self.visit(&node, Mismatch(expected)),
        }
    }

    /// Returns the reader of an option's value.
    fn some(self) -> Result<Option<Self>> {
        let text = self.json.as_str();
        let is_form = text.starts_with('{') && matches!(self.peek()?.0, Node::Some(_));
        let json = match is_form.then(|| self.node()).transpose()? {
            Some(Node::Some(json)) => json,
            _ => self.json,
        };
        Ok((text != "null").then_some(Self { json, ..self }))
    }

    fn variant(self) -> Result<Variant<'r, 'de>> {
        const EXPECTED: &str = r#"a variant: "Name", or {"Name": fields}"#;
        let expected = || serde_json::Error::custom(format_args!("expected {EXPECTED}"));
        let refuse = |found| Err(Error::mismatch(expected(), found, &EXPECTED));
        let node = self.node()?;
        let variant = match (&node, self.reading.mode) {
            (Node::Null, _) => return refuse(Unexpected::Unit),
            (Node::Bytes(bytes), _) => return refuse(Unexpected::Bytes(bytes)),
            (Node::Text(_), _) => Some((self.json, None)),
            (Node::Object(entries), mode) => match (&entries[..], mode) {
                (&[(name, fields)], _) | (&[_, (name, fields)], Mode::Patched) => {
                    Some((name, Some(fields)))
                }
                _ => None,
            },
            _ => None,
        };
        let (name, fields) = variant.ok_or_else(expected)?;
        Ok(Variant {
            reader: self,
            name,
            fields,
        })
    }

    /// Records that the type ignores this value.
    fn ignore(self) {
        let mut ignored = self.reading.ignored.borrow_mut();
        if self.depth <= SHALLOW_STEPS_MAX || ignored.len() < DEEP_PATHS_MAX {
            ignored.push(self.reading.path.borrow().clone());
        }
    }

    #[inline(never)]
    fn visit<V: Visitor<'de>>(self, node: &Node<'de>, visitor: V) -> Result<V::Value> {
        match node {
            Node::Null => visitor.visit_unit(),
            Node::Bool(value) => visitor.visit_bool(*value),
            Node::Number(text) => match Number::parse(text)? {
                Number::U64(number) => visitor.visit_u64(number),
                Number::I64(number) => visitor.visit_i64(number),
                Number::F64(number) => visitor.visit_f64(number),
                Number::U128(number) => visitor.visit_u128(number),
                Number::I128(number) => visitor.visit_i128(number),
            },
            Node::Text(Cow::Borrowed(text)) => visitor.visit_borrowed_str(text),
            Node::Text(Cow::Owned(text)) => visitor.visit_str(text),
            Node::Bytes(bytes) => visitor.visit_bytes(bytes),
            &Node::Some(json) => visitor.visit_some(Self { json, ..self }),
            Node::Array(items) => {
                let mut items = Items(self, items, 0);
                let value = visitor.visit_seq(&mut items)?;
                items.end().map(|()| value)
            }
            Node::Object(entries) => visitor.visit_map(Entries(self, entries.iter(), None)),
        }
    }
}

macro_rules! exact {
    ($($method:ident $visit:ident;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            match self.scalar()? {
                Ok((value, _)) => visitor.$visit(value),
                Err(node) => self.visit(&node, visitor),
            }
        }
    )*};
}

macro_rules! float {
    ($($method:ident $visit:ident $type:ty;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            match self.scalar::<$type>()? {
                Ok((value, is_finite)) if value.is_finite() == is_finite => visitor.$visit(value),
                Ok(_) => Err(Error::custom("the number is out of range")),
                Err(node) => self.visit(&node, visitor),
            }
        }
    )*};
}

impl<'de> Deserializer<'de> for Reader<'_, 'de> {
    type Error = Error;

    exact! {
        deserialize_bool visit_bool;
        deserialize_i8 visit_i64;
        deserialize_i16 visit_i64;
        deserialize_i32 visit_i64;
        deserialize_i64 visit_i64;
        deserialize_u8 visit_u64;
        deserialize_u16 visit_u64;
        deserialize_u32 visit_u64;
        deserialize_u64 visit_u64;
        deserialize_i128 visit_i128; deserialize_u128 visit_u128;
    }

    float! { deserialize_f32 visit_f32 f32; deserialize_f64 visit_f64 f64; }

    serde::forward_to_deserialize_any! {
        char str string bytes byte_buf unit unit_struct seq map identifier
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if let Some(text) = self.json.unescaped() {
            return visitor.visit_borrowed_str(text);
        }
        self.visit(&self.node_for(typeid::of::<V::Value>)?, visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.some()? {
            Some(reader) => visitor.visit_some(reader),
            None => visitor.visit_none(),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        type_name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        if type_name.starts_with(VERBATIM) {
            return visitor.visit_map(MapDeserializer::new(iter::once((
                type_name,
                self.json.as_str(),
            ))));
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_any(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        _: Names,
        visitor: V,
    ) -> Result<V::Value> {
        let entries = self.struct_entries(&visitor)?;
        visitor.visit_map(Entries(self, entries.iter(), None))
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: Names, visitor: V) -> Result<V::Value> {
        visitor.visit_enum(self.variant()?)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.ignore();
        visitor.visit_unit()
    }
}

/// A visitor that accepts nothing, for serde's message about a value that is no struct.
struct Mismatch<'a>(&'a dyn Expected);

impl<'de> Visitor<'de> for Mismatch<'_> {
    type Value = Vec<Entry<'de>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The elements of an array, and the index of the next one.
struct Items<'r, 'de>(Reader<'r, 'de>, &'r [Json<'de>], usize);

impl<'r, 'de> Items<'r, 'de> {
    fn element(&mut self) -> Option<Reader<'r, 'de>> {
        self.0.leave();
        let reader = self
            .0
            .enter(Step::Index(self.2), *self.1.get(self.2)?, false);
        self.2 += 1;
        Some(reader)
    }

    fn end(&self) -> Result<()> {
        self.0.leave();
        if self.2 < self.1.len() {
            return Err(Error::invalid_length(self.1.len(), &"fewer elements"));
        }
        Ok(())
    }
}

impl<'de> de::SeqAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        self.element()
            .map(|item| seed.deserialize(item))
            .transpose()
    }
}

type Entry<'de> = (Json<'de>, Json<'de>);

/// The entries of an object, and the one whose key was read.
struct Entries<'r, 'de>(
    Reader<'r, 'de>,
    slice::Iter<'r, Entry<'de>>,
    Option<Entry<'de>>,
);

impl<'r, 'de> Entries<'r, 'de> {
    fn key(&mut self) -> Option<Reader<'r, 'de>> {
        self.0.leave();
        self.2 = self.1.next().copied();
        let (key, _) = self.2?;
        Some(self.0.enter(Step::Key(key), key, true))
    }

    fn value(&mut self) -> Result<Reader<'r, 'de>> {
        let no_key = || Error::custom("a value has no key");
        let (key, value) = self.2.take().ok_or_else(no_key)?;
        Ok(self.0.enter(Step::Key(key), value, false))
    }
}

impl<'de> de::MapAccess<'de> for Entries<'_, 'de> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        self.key().map(|key| seed.deserialize(key)).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(self.value()?)
    }
}

struct Variant<'r, 'de> {
    reader: Reader<'r, 'de>,
    name: Json<'de>,
    fields: Option<Json<'de>>,
}

impl<'r, 'de> Variant<'r, 'de> {
    fn fields(self) -> Result<Reader<'r, 'de>> {
        let missing = || Error::custom(format_args!("{} lacks its fields", self.name.as_str()));
        let fields = self.fields.ok_or_else(missing)?;
        Ok(self.reader.enter(Step::Key(self.name), fields, false))
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        let json = self.name;
        Ok((
            seed.deserialize(Reader {
                json,
                ..self.reader
            })?,
            self,
        ))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        match self.fields {
            Some(_) => de::Deserialize::deserialize(self.fields()?),
            None => Ok(()),
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.fields()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value> {
        self.fields()?.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, names: Names, visitor: V) -> Result<V::Value> {
        self.fields()?.deserialize_struct("", names, visitor)
    }
}
