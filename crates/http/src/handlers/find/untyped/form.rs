//! `Form`: the kind of value that a stored text spells, in the spelling that its type writes.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::value::time_text::parse_time;
use bonsaidb_core::serialization::Value;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    Time,
    Number,
    Uuid,
    Address,
    TimeOfDay,
    /// As in ISO 8601, such as `PT2H`.
    Duration,
    Other,
}

impl Form {
    /// Returns the form of a value of an untyped column.
    pub fn of(value: &Value, column: &Column) -> Self {
        let class = |value: &Value| column.affinity_key(value)[0];
        match value.as_str() {
            _ if class(value) == class(&"2030-01-01".into()) => Self::Time,
            Some(_) if class(value) == class(&0_u8.into()) => Self::Number,
            Some(text) if is_uuid(text) => Self::Uuid,
            Some(text) if is_canonical::<IpAddr>(text) || is_canonical::<SocketAddr>(text) => {
                Self::Address
            }
            Some(text)
                if text.split([':', '.']).take(3).all(|part| part.len() == 2)
                    && parse_time(text).is_some() =>
            {
                Self::TimeOfDay
            }
            Some(text) if is_duration(text) => Self::Duration,
            _ => Self::Other,
        }
    }

    /// Returns whether a text of this form equals all stored spellings of its value.
    pub fn is_comparable(self, text: &str) -> bool {
        match self {
            // Types differ in the zeros that end a fraction.
            Self::TimeOfDay => !text.contains('.'),
            Self::Duration => false,
            _ => true,
        }
    }

    pub const fn plural(self) -> &'static str {
        match self {
            Self::Time => "times",
            Self::Number => "decimals",
            Self::Uuid => "UUIDs in lower case",
            Self::Address => "addresses",
            Self::TimeOfDay => "times of day",
            Self::Duration => "durations",
            Self::Other => "text",
        }
    }
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
}

fn is_canonical<T: FromStr + ToString>(text: &str) -> bool {
    text.parse::<T>()
        .is_ok_and(|value| value.to_string() == text)
}

fn is_duration(text: &str) -> bool {
    let is_unit = |letter| "YMWDHS".contains(letter);
    let parts = text
        .trim_start_matches('-')
        .strip_prefix('P')
        .and_then(|rest| rest.strip_suffix(is_unit));
    parts.is_some_and(|parts| {
        parts
            .split(is_unit)
            .all(|number| number.trim_start_matches('T').parse::<f64>().is_ok())
    })
}
