//! The types of columns, and the conversion between the JSON of a value and its cell.

use std::time::Duration;

use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::key::{KeyEncoding, KeyLayout};
use serde::{Deserialize, Serialize};

use crate::dump::manifest::Hint;

/// The last second of the year 9999, after which SQLite and RFC 3339 have no dates.
const SECONDS_MAX: u64 = 253_402_300_799;

/// The contents of an exported cell.
#[derive(Clone, Debug, PartialEq)]
pub enum Datum {
    Null,
    Boolean(bool),
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ColumnType {
    Boolean,
    Integer,
    /// Floats. SQLite would turn NaN into `NULL`, so it is the text `NaN`.
    Real,
    /// Numbers that a type affinity would change: integers among floats, -0, and integers beyond `i64`, which are text.
    Number,
    Text,
    Bytes,
    /// A `Vec<u8>`, which serde treats as a list of numbers.
    ByteList,
    /// A `SystemTime`, as RFC 3339. It has nine digits of fraction, so that it sorts as text.
    SystemTime,
    /// The same for a type that is stored as such text.
    Instant,
    Json,
}

impl ColumnType {
    /// Returns the narrowest type that holds `value`, and the cell that it has there.
    pub fn classify(value: Json<'_>, hint: Hint) -> (Self, Datum) {
        let text = value.as_str();
        let native = match text.as_bytes().first() {
            Some(b't' | b'f') => Some((Self::Boolean, Datum::Boolean(text == "true"))),
            Some(b'"') => serde_json::from_str(text).ok().map(|text: String| {
                match hint {
                    Hint::Instant => padded(&text),
                    _ => None,
                }
                .map_or((Self::Text, Datum::Text(text)), |time| {
                    (Self::Instant, Datum::Text(time))
                })
            }),
            Some(b'-' | b'0'..=b'9') => number(text),
            Some(b'[') if hint == Hint::Bytes => serde_json::from_str(text)
                .ok()
                .map(|bytes| (Self::ByteList, Datum::Blob(bytes))),
            _ if text.starts_with(r#"{"$"#) => form(value),
            _ => system_time(text).map(|time| (Self::SystemTime, Datum::Text(time))),
        };
        native.unwrap_or_else(|| (Self::Json, Datum::Text(text.to_owned())))
    }

    /// Returns the type of a column without values.
    pub const fn expected(hint: Hint) -> Self {
        match hint {
            Hint::Boolean => Self::Boolean,
            Hint::Integer => Self::Integer,
            Hint::Real => Self::Real,
            Hint::Text => Self::Text,
            Hint::Bytes => Self::ByteList,
            Hint::SystemTime => Self::SystemTime,
            Hint::Instant => Self::Instant,
            Hint::Other => Self::Json,
        }
    }

    /// Returns the narrowest type that holds the values of both.
    pub fn union(self, other: Self) -> Self {
        match (self, other) {
            _ if self == other => self,
            (Self::Text | Self::Instant, Self::Text | Self::Instant) => Self::Text,
            (
                Self::Integer | Self::Real | Self::Number,
                Self::Integer | Self::Real | Self::Number,
            ) => Self::Number,
            _ => Self::Json,
        }
    }

    /// Returns the cell of a value that this type holds.
    pub fn datum(self, value: Json<'_>) -> Datum {
        match self {
            Self::Json => Datum::Text(value.as_str().to_owned()),
            Self::Instant => Self::classify(value, Hint::Instant).1,
            _ => Self::classify(value, Hint::Bytes).1,
        }
    }
}

fn number(text: &str) -> Option<(ColumnType, Datum)> {
    if !text.contains(['.', 'e', 'E']) && text != "-0" {
        let wide = |_| (ColumnType::Number, Datum::Text(text.to_owned()));
        return Some(text.parse().map_or_else(wide, |integer| {
            (ColumnType::Integer, Datum::Integer(integer))
        }));
    }
    // Numbers of arbitrary precision keep their digits, as JSON.
    let real = text.parse::<f64>().ok()?;
    let is_float = serde_json::to_string(&real).ok()? == text
        || serde_json::to_string(&text.parse::<f32>().ok()?).ok()? == text;
    let column_type = if text == "-0.0" {
        ColumnType::Number
    } else {
        ColumnType::Real
    };
    is_float.then_some((column_type, Datum::Real(real)))
}

fn form(value: Json<'_>) -> Option<(ColumnType, Datum)> {
    Some(match value.as_str() {
        r#"{"$number":"NaN"}"# => (ColumnType::Real, Datum::Text("NaN".to_owned())),
        r#"{"$number":"inf"}"# => (ColumnType::Real, Datum::Real(f64::INFINITY)),
        r#"{"$number":"-inf"}"# => (ColumnType::Real, Datum::Real(f64::NEG_INFINITY)),
        _ => (ColumnType::Bytes, Datum::Blob(value.bytes()?)),
    })
}

/// Converts serde's form of a `SystemTime` to RFC 3339.
fn system_time(json: &str) -> Option<String> {
    let (seconds, nanos) = json
        .strip_prefix(r#"{"secs_since_epoch":"#)?
        .strip_suffix('}')?
        .split_once(r#","nanos_since_epoch":"#)?;
    let (seconds @ ..=SECONDS_MAX, nanos @ ..1_000_000_000) =
        (seconds.parse::<u64>().ok()?, nanos.parse::<u32>().ok()?)
    else {
        return None;
    };
    let time = KeyLayout::SystemTime
        .decode(&Duration::new(seconds, nanos).as_ord_bytes().ok()?)
        .ok()?;
    padded(time.as_str()?)
}

/// Gives a time of RFC 3339 in UTC nine digits of fraction.
fn padded(time: &str) -> Option<String> {
    let (whole, fraction) = time
        .strip_suffix('Z')?
        .split_at_checked("2031-03-20T04:31:47".len())?;
    let digits = fraction
        .strip_prefix('.')
        .or(fraction.is_empty().then_some(""))?;
    time.parse::<jiff::Timestamp>()
        .ok()
        .map(|_| format!("{whole}.{digits:0<9}Z"))
}
