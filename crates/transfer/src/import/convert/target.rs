//! [`Target`]: what a type expects at one position.

use super::scalar::Scalar;
use super::time::{DurationForm, TimeForm, Unit};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Target {
    /// The type has not been asked yet.
    #[default]
    Unknown,
    /// It has refused no probe: it ignores the value, or takes any.
    Unread,
    /// A `serde_json::Value`.
    Any,
    /// A type with its own visitor.
    Custom,
    Scalar(Scalar),
    Option,
    /// With the length of an array.
    List(Option<usize>),
    Tuple,
    Map,
    Struct,
    /// The name of a variant, or a map from that to its content.
    Enum,
    /// The name of a variant, which decides the types of the fields beside it.
    Tag,
}

impl Target {
    /// Recognizes a visitor by its description of itself. Unlike a `TypeId`, that needs no feature for the type's crate.
    pub fn of(expected: &str) -> Self {
        let begins = |starts: &[&str]| starts.iter().any(|start| expected.starts_with(start));
        if let Some(scalar) = scalar(expected) {
            return Self::Scalar(scalar);
        } else if let Some(length) = expected.strip_prefix("an array of length ") {
            return Self::List(length.parse().ok());
        }
        match expected {
            "any valid JSON value" => Self::Any,
            "a sequence" => Self::List(None),
            "a map" => Self::Map,
            "variant identifier" => Self::Tag,
            _ if begins(&["a variant", "string or map", "variant of enum "]) => Self::Enum,
            _ if begins(&["a tuple of size ", "tuple struct ", "tuple variant"]) => Self::Tuple,
            _ if begins(&[
                "struct ",
                "internally tagged enum ",
                "adjacently tagged enum ",
            ]) =>
            {
                Self::Struct
            }
            _ => Self::Custom,
        }
    }

    pub const fn is_temporal(self) -> bool {
        matches!(self, Self::Scalar(Scalar::Time(_) | Scalar::Duration(_)))
    }
}

fn scalar(expected: &str) -> Option<Scalar> {
    Some(match expected {
        "a boolean" => Scalar::Bool,
        "f32" | "f64" => Scalar::Float,
        "a string" | "a character" | "path string" => Scalar::Text,
        "bytes" | "byte array" => Scalar::Bytes,
        "struct Duration" => Scalar::Duration(DurationForm::Struct),
        "a `Duration`" | "a `SignedDuration`" => Scalar::Duration(DurationForm::Tuple),
        "a signed duration string" | "an unsigned duration string" => {
            Scalar::Duration(DurationForm::Iso8601)
        }
        _ if expected.starts_with("a Decimal type") => Scalar::Decimal,
        _ if expected.ends_with("UUID string") => Scalar::Uuid,
        _ => {
            return time(expected)
                .map(Scalar::Time)
                .or_else(|| integer(expected));
        }
    })
}

fn integer(expected: &str) -> Option<Scalar> {
    let (sign, bits) = expected
        .trim_start_matches("a nonzero ")
        .split_at_checked(1)?;
    let bits = if bits == "size" {
        64
    } else {
        bits.parse().ok()?
    };
    match sign {
        "u" => Some(Scalar::Unsigned(bits)),
        "i" => Some(Scalar::Signed(bits)),
        _ => None,
    }
}

fn time(expected: &str) -> Option<TimeForm> {
    let is_tuple = expected.ends_with('`');
    Some(match expected {
        "struct SystemTime" => TimeForm::SYSTEM_TIME,
        "struct Timestamp" => TimeForm::Struct(&["seconds", "nanos"]),
        "a timestamp string" | "an RFC 3339 formatted date and time string" => TimeForm::Rfc3339,
        "a zoned datetime string" => TimeForm::Zoned,
        "an `OffsetDateTime`" => TimeForm::OffsetTuple,
        "a `UtcDateTime`" => TimeForm::UtcTuple,
        "a `Timestamp`" => TimeForm::Number(Unit::Nanoseconds),
        "a datetime string"
        | "a formatted date and time string"
        | "a `PlainDateTime`"
        | "a `PrimitiveDateTime`" => TimeForm::Civil { is_tuple },
        "a date string" | "a formatted date string" | "a `Date`" => TimeForm::Date { is_tuple },
        "a time string" | "a formatted time string" | "a `Time`" => TimeForm::Time { is_tuple },
        _ if expected.ends_with("RFC3339-formatted `OffsetDateTime`") => TimeForm::Rfc3339,
        _ if expected.contains("unix timestamp in") || expected.contains("from the Unix epoch") => {
            TimeForm::Number(expected.split(' ').find_map(|word| word.parse().ok())?)
        }
        _ => return None,
    })
}
