//! A lazy JSON parser for document input, which parses one nesting level at a time. Numbers keep their digits, and
//! objects their field order.
//!
//! It does not use `serde_json`'s `RawValue`, whose feature changes how the whole program reads a `serde_json::Value`.

use std::borrow::Cow;
use std::iter;

use serde::de::IgnoredAny;
use serde::ser::Error as _;
use serde::{Serialize, Serializer};
use serde_json::{Error, from_str};

use super::spans::Spans;
use crate::support::hex;
use crate::value::serialization::Value;

/// The maximum nesting, which bounds stack use: the 256 levels of a stored document, and an envelope.
pub(super) const DEPTH_MAX: usize = 260;
/// The levels that are scanned without [`Spans`], so that most documents never build them.
const SCANNED_LEVELS: u16 = 3;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns whether an object whose only field has this name needs the form `$map`.
fn is_form_name(name: &str) -> bool {
    matches!(name, "$bytes" | "$map" | "$number" | "$some")
}

/// A valid JSON value. Serializing it interprets its [forms](super).
#[derive(Clone, Copy, Debug)]
pub struct Json<'a> {
    text: &'a str,
    depth: u16,
    /// The index of the enclosing text. Each recursive traversal sets it first, which keeps its work linear.
    spans: Option<&'a Spans<'a>>,
    /// Whether it is `null` or the form `$some`. It is known below a `$some`, so that a chain of them is walked once.
    is_like_none: Option<bool>,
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
        serde_json::from_slice::<IgnoredAny>(json).map_err(super::invalid)?;
        let text = str::from_utf8(json).map_err(|error| {
            let lines = json[..=error.valid_up_to()].split(|byte| *byte == b'\n');
            let (line, column) = lines.fold((0, 0), |(count, _), line| (count + 1, line.len()));
            super::invalid(format_args!(
                "invalid unicode code point at line {line} column {column}"
            ))
        })?;
        let text = text.trim_ascii();
        Ok(Self::new(text, 0))
    }

    const fn new(text: &'a str, depth: u16) -> Self {
        Self {
            text,
            depth,
            spans: None,
            is_like_none: None,
        }
    }

    /// Attaches the index of a text that contains this value, unless it has one.
    pub(super) fn with(self, spans: &'a Spans<'a>) -> Self {
        Self {
            spans: self.spans.or(Some(spans)),
            ..self
        }
    }

    /// Wraps valid JSON that the caller has written.
    #[must_use]
    pub const fn unchecked(text: &'a str) -> Self {
        Self::new(text, 0)
    }

    /// Runs a recursive traversal, whose work is then linear at any depth.
    pub fn indexed<T>(self, traverse: impl FnOnce(Json<'_>) -> T) -> T {
        traverse(self.with(&Spans::new(self.text)))
    }

    /// Returns whether it is one of the [forms](super).
    #[must_use]
    pub fn is_form(self) -> bool {
        self.interpret().is_ok_and(|(_, is_form)| is_form)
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

    /// Iterates over the elements of an array, or the alternating keys and values of an object. A scalar has none.
    pub fn children(self) -> impl Iterator<Item = Self> {
        let (mut rest, depth) = (self.text, self.depth.saturating_add(1));
        let spans = self.spans.filter(|_| depth > SCANNED_LEVELS);
        iter::from_fn(move || {
            rest = rest
                .trim_ascii_start()
                .strip_prefix(['[', '{', ',', ':'])?
                .trim_ascii_start();
            let length = spans.and_then(|spans| spans.length(rest));
            let text = rest.get(..length.or_else(|| value_length(rest))?)?;
            rest = &rest[text.len()..];
            Some(Self {
                spans: self.spans,
                ..Self::new(text, depth)
            })
        })
    }

    /// Returns the bytes of the form `$bytes`, or `None` for another value.
    #[must_use]
    pub fn bytes(self) -> Option<Vec<u8>> {
        match self.literal().ok()?.form() {
            Some(Node::Bytes(bytes)) => Some(bytes),
            _ => None,
        }
    }

    /// Returns whether this is an integer of more than 64 bits that an `f64` would round.
    #[must_use]
    pub fn is_wide_integer(self) -> bool {
        let Ok(Node::Number(text)) = self.literal().map(|node| node.form().unwrap_or(node)) else {
            return false;
        };
        matches!(Number::parse(&text), Ok(Number::U128(_) | Number::I128(_)))
    }

    /// Converts it to a dynamic value. `null` becomes `()`, and integers of up to 128 bits stay integers.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidJson`](crate::Error::InvalidJson) for a number that is out of range, or too deep a nesting.
    pub fn to_value(self) -> Result<Value, crate::Error> {
        self.with(&Spans::new(self.text)).value()
    }

    fn value(self) -> Result<Value, crate::Error> {
        let entry = |(key, value): (Self, Self)| Ok((key.value()?, value.value()?));
        Ok(match self.node().map_err(super::invalid)? {
            Node::Array(items) => Value::List(
                items
                    .into_iter()
                    .map(Self::value)
                    .collect::<Result<_, _>>()?,
            ),
            Node::Object(entries) => Value::Map(
                entries
                    .into_iter()
                    .map(entry)
                    .collect::<crate::Result<_>>()?,
            ),
            _ => match (self.text.parse(), self.text.parse()) {
                (Ok(number), _) => Value::Unsigned(number),
                (_, Ok(number @ ..0)) => Value::Negative(number),
                _ => Value::from_serialize(&self).map_err(super::invalid)?,
            },
        })
    }

    /// Returns the contents of a string.
    #[must_use]
    pub fn name(self) -> Option<Cow<'a, str>> {
        match self.unescaped() {
            None if self.text.starts_with('"') => from_str(self.text).ok().map(Cow::Owned),
            text => text.map(Cow::Borrowed),
        }
    }

    /// Returns the contents of a string that has no escapes.
    pub(super) fn unescaped(self) -> Option<&'a str> {
        let quoted = self.text.strip_prefix('"')?.strip_suffix('"')?;
        (!quoted.as_bytes().contains(&b'\\')).then_some(quoted)
    }

    /// Parses the outermost level, and treats forms as plain objects.
    pub(super) fn literal(self) -> Result<Node<'a>, Error> {
        Ok(match self.text.as_bytes().first() {
            Some(b'[' | b'{') if usize::from(self.depth) >= DEPTH_MAX => {
                return Err(serde::de::Error::custom("the value is nested too deep"));
            }
            Some(b'[') => Node::Array(self.children().collect()),
            Some(b'{') => {
                let mut children = self.children();
                Node::Object(iter::from_fn(|| children.next().zip(children.next())).collect())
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
        self.interpret().map(|(node, _)| node)
    }

    /// Like [`node`](Self::node). Also returns whether it is a form.
    pub(super) fn interpret(self) -> Result<(Node<'a>, bool), Error> {
        let mut node = self.literal()?;
        if let Some(value) = node.below_some() {
            value.is_like_none = self.is_like_none.or_else(|| Some(value.ends_in_null()));
            if value.is_like_none == Some(true) {
                return Ok((Node::Some(*value), true));
            }
        }
        Ok(node.form().map_or((node, false), |form| (form, true)))
    }

    /// Returns whether this is `null` within any number of `$some`.
    fn ends_in_null(mut self) -> bool {
        while self.text.starts_with('{')
            && let Ok(mut node) = self.literal()
            && let Some(value) = node.below_some()
        {
            self = *value;
        }
        self.text == "null"
    }
}

/// Returns the length of the value at the start of `text`, or `None` at a closing bracket.
fn value_length(text: &str) -> Option<usize> {
    let (bytes, mut length, mut depth) = (text.as_bytes(), 0, 0_usize);
    while length == 0 || depth > 0 {
        match bytes.get(length)? {
            b'"' => length = string_end(bytes, length + 1)?,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.checked_sub(1)?,
            _ if depth == 0 => {
                let is_inside = |byte: &&u8| !matches!(byte, b',' | b']' | b'}' | ..=b' ');
                length = bytes[1..].iter().take_while(is_inside).count();
            }
            _ => {}
        }
        length += 1;
    }
    #[cfg(test)]
    super::work_tests::SCANNED_BYTES.with(|bytes| bytes.update(|sum| sum + length));
    Some(length)
}

/// Returns the offset of the quote that ends a string. It tests eight bytes at a time.
#[inline]
fn string_end(bytes: &[u8], mut at: usize) -> Option<usize> {
    const ONES: u64 = u64::MAX / 255;
    loop {
        if let Some(chunk) = bytes.get(at..)?.first_chunk() {
            let find = |byte: u8| {
                let word = u64::from_le_bytes(*chunk) ^ (ONES * u64::from(byte));
                word.wrapping_sub(ONES) & !word & (ONES << 7)
            };
            at += (find(b'"') | find(b'\\')).trailing_zeros() as usize / 8;
        }
        match bytes.get(at)? {
            b'"' => return Some(at),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

impl<'a> Node<'a> {
    /// Returns the value of an object whose only field is `$some`.
    fn below_some(&mut self) -> Option<&mut Json<'a>> {
        match self {
            Self::Object(entries) => match &mut entries[..] {
                [(name, value)] if name.name()? == "$some" => Some(value),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns the value of this form, if it is a form other than `$some` and the value needs one.
    fn form(&self) -> Option<Self> {
        let Self::Object(entries) = self else {
            return None;
        };
        let [(name, value)] = entries[..] else {
            return None;
        };
        match &*name.name()? {
            "$bytes" => hex::decode(&value.name()?).map(Self::Bytes),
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
        let spans = Spans::new(self.text);
        match self.with(&spans).node().map_err(S::Error::custom)? {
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
