//! [`Input`]: a value of any source, before it has the type of its field.

use std::borrow::Cow;
use std::fmt::{self, Display, Write};

use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;

use crate::Cell;

#[derive(Clone, Debug)]
pub(super) enum Input<'a> {
    Null,
    Bool(bool),
    Integer(i64),
    Real(f64),
    /// The digits of a JSON number.
    Number(&'a str),
    /// The digits of a `$numberDecimal`.
    Decimal(Cow<'a, str>),
    /// The hexadecimal digits of an `$oid`.
    ObjectId(Cow<'a, str>),
    Text(Cow<'a, str>),
    /// Text of a format without types, which may stand for any value.
    Untyped(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    /// An array or an object, or text that is not valid Unicode.
    Json(Json<'a>),
}

impl<'a> Input<'a> {
    pub fn of_cell(cell: Cell<'a>) -> Result<Self, String> {
        Ok(match cell {
            Cell::Missing | Cell::Null => Self::Null,
            Cell::Integer(number) => Self::Integer(number),
            Cell::Real(number) => Self::Real(number),
            Cell::Text(text) => Self::Text(text.into()),
            Cell::Untyped(text) => Self::Untyped(text.into()),
            Cell::Blob(bytes) => Self::Bytes(bytes.into()),
            Cell::Json(text) | Cell::ExtendedJson(text) => {
                Self::of_json(Json::parse(text.as_bytes()).map_err(|_| "expected JSON")?)
            }
        })
    }

    pub fn of_json(json: Json<'a>) -> Self {
        match json.as_str().as_bytes().first() {
            Some(b'"') => json.name().map_or(Self::Json(json), Self::Text),
            Some(b'[' | b'{') => Self::Json(json),
            Some(b'n') => Self::Null,
            Some(first @ (b't' | b'f')) => Self::Bool(*first == b't'),
            _ => Self::Number(json.as_str()),
        }
    }

    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Untyped(text) | Self::Decimal(text) | Self::ObjectId(text) => {
                Some(text)
            }
            _ => None,
        }
    }

    /// Returns a text without the spaces around it, or the digits of a number.
    pub fn digits(&self) -> Option<Cow<'_, str>> {
        Some(match self {
            Self::Integer(number) => number.to_string().into(),
            // The shortest digits of a large one end in zeros that it does not have.
            Self::Real(number) if number.fract() == 0. && number.abs() < 1e38 => {
                format!("{number:.0}").into()
            }
            Self::Real(number) => number.to_string().into(),
            Self::Number(digits) => (*digits).into(),
            _ => self.text()?.trim_ascii().into(),
        })
    }

    /// Returns the array or object that a text holds. An untyped one may also hold a JSON string.
    pub fn embedded(&self) -> Option<Json<'_>> {
        let text = self.text()?.trim_ascii_start();
        let is_quoted = text.starts_with('"') && matches!(self, Self::Untyped(_));
        (is_quoted || text.starts_with(['[', '{'])).then(|| Json::parse(text.as_bytes()).ok())?
    }

    /// Returns its own JSON, or that which its text holds.
    pub fn json(&self) -> Option<Json<'_>> {
        match self {
            Self::Json(json) => Some(*json),
            _ => self.embedded(),
        }
    }

    /// Appends its JSON, without any conversion.
    pub fn write(&self, json: &mut String) {
        match self {
            Self::Null => json.push_str("null"),
            Self::Bool(flag) => push(flag, json),
            Self::Integer(number) => push_integer(*number, json),
            Self::Real(number) if number.is_finite() => push(format_args!("{number:?}"), json),
            Self::Real(number) => push(format_args!(r#"{{"$number":"{number}"}}"#), json),
            Self::Number(digits) => json.push_str(digits),
            Self::Text(text) | Self::Untyped(text) | Self::Decimal(text) | Self::ObjectId(text) => {
                push_quoted(text, json);
            }
            Self::Bytes(bytes) => json.extend([r#"{"$bytes":""#, &hex::encode(bytes), "\"}"]),
            Self::Json(value) => json.push_str(value.as_str()),
        }
    }
}

/// Formats the start of the value, for error messages.
impl Display for Input<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes(bytes) => Cell::Blob(bytes).fmt(f),
            Self::Real(number) => Cell::Real(*number).fmt(f),
            Self::Text(text) | Self::Untyped(text) => Cell::Text(text).fmt(f),
            _ => {
                let mut json = String::new();
                self.write(&mut json);
                write!(f, "{json:.80}")
            }
        }
    }
}

pub(super) fn push(value: impl Display, json: &mut String) {
    let _ = write!(json, "{value}"); // Writing to a string cannot fail.
}

pub(super) fn push_integer(number: impl itoa::Integer, json: &mut String) {
    json.push_str(itoa::Buffer::new().format(number));
}

/// Appends a JSON string.
#[allow(clippy::needless_bitwise_bool)] // Without branches, the loop is vectorized.
pub(super) fn push_quoted(text: &str, json: &mut String) {
    if text.bytes().fold(false, |found, byte| {
        found | (byte < b' ') | (byte == b'"') | (byte == b'\\')
    }) {
        return push(serde_json::Value::from(text), json);
    }
    json.push('"');
    json.push_str(text);
    json.push('"');
}
