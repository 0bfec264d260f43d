//! A lazy JSON parser for document input, which parses one nesting level at a time. Numbers keep their digits, and
//! objects their field order.

use std::borrow::Cow;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use serde_json::{Error, from_str};

use crate::hex;

/// The maximum nesting, which bounds stack use: the 256 levels of a stored document, and an envelope.
const DEPTH_MAX: usize = 260;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns whether an object whose only field has this name needs the form `$map`.
fn is_form_name(name: &str) -> bool {
    matches!(name, "$bytes" | "$map" | "$number" | "$some")
}

/// A valid JSON value. Serializing it interprets its [forms](super).
#[derive(Clone, Copy, Debug)]
pub struct Json<'a> {
    text: &'a str,
    depth: usize,
}

/// The outermost level of a value.
pub(crate) enum Node<'a> {
    Null,
    Bool(bool),
    /// The digits, or the text of the form `$number`.
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    Bytes(Vec<u8>),
    Some(Json<'a>),
    Array(Vec<Json<'a>>),
    Object(Vec<(Json<'a>, Json<'a>)>),
}

/// A number in the first of these types that holds it.
#[derive(Clone, Copy)]
pub(super) enum Number {
    U64(u64),
    I64(i64),
    F64(f64),
    U128(u128),
    I128(i128),
}

impl<'a> Json<'a> {
    /// Checks the syntax of `json`, which may begin with a byte order mark.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidJson`](crate::Error::InvalidJson).
    pub fn parse(json: &'a [u8]) -> Result<Self, crate::Error> {
        let json = json.strip_prefix(BYTE_ORDER_MARK).unwrap_or(json);
        let raw = serde_json::from_slice::<&RawValue>(json).map_err(super::invalid)?;
        Ok(Self::from(raw))
    }

    /// Returns the text.
    #[must_use]
    pub const fn as_str(self) -> &'a str {
        self.text
    }

    /// Returns the names and values of an object in their order, or `None` for another value.
    #[must_use]
    pub fn fields(self) -> Option<Vec<(Cow<'a, str>, Self)>> {
        let Ok(Node::Object(entries)) = self.literal() else {
            return None;
        };
        let field = |(key, value): (Self, Self)| Some((key.name()?, value));
        entries.into_iter().map(field).collect()
    }

    /// Returns the bytes of the form `$bytes`, or `None` for another value.
    #[must_use]
    pub fn bytes(self) -> Option<Vec<u8>> {
        match self.node() {
            Ok(Node::Bytes(bytes)) => Some(bytes),
            _ => None,
        }
    }

    /// Returns whether this is an integer of more than 64 bits that an `f64` would round.
    #[must_use]
    pub fn is_wide_integer(self) -> bool {
        let Ok(Node::Number(text)) = self.node() else {
            return false;
        };
        matches!(Number::parse(&text), Ok(Number::U128(_) | Number::I128(_)))
    }

    /// Returns the contents of a string.
    pub(crate) fn name(self) -> Option<Cow<'a, str>> {
        let quoted = self.text.strip_prefix('"')?.strip_suffix('"')?;
        if quoted.contains('\\') {
            from_str(self.text).ok().map(Cow::Owned)
        } else {
            Some(Cow::Borrowed(quoted))
        }
    }

    /// Parses the outermost level, and treats forms as plain objects.
    pub(super) fn literal(self) -> Result<Node<'a>, Error> {
        let depth = self.depth + 1;
        let inner = |raw: &'a RawValue| Self {
            text: raw.get(),
            depth,
        };
        Ok(match self.text.as_bytes().first() {
            Some(b'[' | b'{') if depth > DEPTH_MAX => {
                return Err(serde::de::Error::custom("the value is nested too deep"));
            }
            Some(b'[') => {
                let items = from_str::<Vec<&RawValue>>(self.text)?;
                Node::Array(items.into_iter().map(inner).collect())
            }
            Some(b'{') => {
                let entries = from_str::<Entries<'_>>(self.text)?.0.into_iter();
                let entries = entries.map(|(key, value)| (inner(key), inner(value)));
                Node::Object(entries.collect())
            }
            Some(b'"') => Node::Text(match self.name() {
                Some(text) => text,
                None => Cow::Owned(from_str(self.text)?),
            }),
            Some(b'n') => Node::Null,
            Some(b't') => Node::Bool(true),
            Some(b'f') => Node::Bool(false),
            _ => Node::Number(Cow::Borrowed(self.text)),
        })
    }

    /// Parses the outermost level, with its form.
    pub(crate) fn node(self) -> Result<Node<'a>, Error> {
        let node = self.literal()?;
        Ok(node.form().unwrap_or(node))
    }
}

impl<'a> From<&'a RawValue> for Json<'a> {
    fn from(raw: &'a RawValue) -> Self {
        let text = raw.get();
        Self { text, depth: 0 }
    }
}

impl<'a> Node<'a> {
    /// Returns the value of this form, if it is a form and the value needs one.
    pub fn form(&self) -> Option<Self> {
        let Self::Object(entries) = self else {
            return None;
        };
        let [(name, value)] = entries[..] else {
            return None;
        };
        match &*name.name()? {
            "$bytes" => hex::decode(&value.name()?).map(Self::Bytes),
            "$some" => {
                let is_like_none = matches!(value.node(), Ok(Self::Null | Self::Some(_)));
                is_like_none.then_some(Self::Some(value))
            }
            "$number" => {
                let text = value.name()?;
                let is_wide = text.parse::<u128>().is_ok_and(|n| n > u64::MAX.into())
                    || text.parse::<i128>().is_ok_and(|n| n < i64::MIN.into());
                (is_wide || !is_finite(&text)).then_some(Self::Number(text))
            }
            "$map" => Self::map(value),
            _ => None,
        }
    }

    fn map(pairs: Json<'a>) -> Option<Self> {
        let Ok(Self::Array(pairs)) = pairs.literal() else {
            return None;
        };
        let entry = |pair: Json<'a>| match pair.literal() {
            Ok(Self::Array(pair)) if pair.len() == 2 => Some((pair[0], pair[1])),
            _ => None,
        };
        let entries = pairs.into_iter().map(entry).collect::<Option<Vec<_>>>()?;
        needs_map_form(entries.iter().map(|(key, _)| key.text.as_bytes()))
            .then_some(Self::Object(entries))
    }
}

/// Returns whether a map with keys of this JSON cannot be an object.
pub(super) fn needs_map_form<'k>(mut keys: impl ExactSizeIterator<Item = &'k [u8]>) -> bool {
    let is_alone = keys.len() == 1;
    keys.any(|key| match key {
        [b'"', name @ .., b'"'] => is_alone && str::from_utf8(name).is_ok_and(is_form_name),
        _ => true,
    })
}

/// Returns whether the text of a [`Node::Number`] has digits.
pub(super) fn is_finite(number: &str) -> bool {
    !matches!(number, "inf" | "-inf" | "NaN")
}

impl Number {
    pub fn parse(text: &str) -> Result<Self, Error> {
        if let Ok(number) = text.parse() {
            return Ok(Self::U64(number));
        }
        if let Ok(number @ ..0) = text.parse() {
            return Ok(Self::I64(number));
        }
        let float = text.parse::<f64>().ok();
        let float = float.filter(|float| float.is_finite() == is_finite(text));
        let is_integer = is_finite(text) && !text.contains(['.', 'e', 'E']);
        // JavaScript writes 1e20 with all its zeros.
        let float = float.filter(|float| !is_integer || float.to_string() == text);
        let number = float.map(Self::F64);
        let number = number.or_else(|| text.parse().ok().map(Self::U128));
        let number = number.or_else(|| text.parse().ok().map(Self::I128));
        number.ok_or_else(|| serde::de::Error::custom("the number is out of range"))
    }
}

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.node().map_err(S::Error::custom)? {
            Node::Null => to.serialize_unit(),
            Node::Bool(value) => to.serialize_bool(value),
            Node::Number(text) => match Number::parse(&text).map_err(S::Error::custom)? {
                Number::U64(number) => to.serialize_u64(number),
                Number::I64(number) => to.serialize_i64(number),
                Number::F64(number) => to.serialize_f64(number),
                Number::U128(number) => to.serialize_u128(number),
                Number::I128(number) => to.serialize_i128(number),
            },
            Node::Text(text) => to.serialize_str(&text),
            Node::Bytes(bytes) => to.serialize_bytes(&bytes),
            Node::Some(value) => to.serialize_some(&value),
            Node::Array(items) => to.collect_seq(items),
            Node::Object(entries) => to.collect_map(entries),
        }
    }
}

struct Entries<'a>(Vec<(&'a RawValue, &'a RawValue)>);

impl<'de> Deserialize<'de> for Entries<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Entries<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some(entry) = entries.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}
