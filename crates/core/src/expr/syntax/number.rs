//! The numeric type of document filter expressions, which compares integers and floats exactly.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use crate::value::serialization::Value;

/// A number of any of Rust's types. Comparisons are by value, without rounding.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[allow(missing_docs)] // the variants are named after their types
pub enum Number {
    Unsigned(u128),
    Signed(i128),
    Float(f64),
}

impl From<Number> for Value {
    fn from(number: Number) -> Self {
        match number {
            Number::Unsigned(number) => number.into(),
            Number::Signed(number) => number.into(),
            Number::Float(number) => Self::Float(number),
        }
    }
}

impl Number {
    /// Returns the number that a value is, if it is one.
    pub const fn of(value: &Value) -> Option<Self> {
        match *value {
            Value::Unsigned(number) => Some(Self::Unsigned(number)),
            Value::Negative(number) => Some(Self::Signed(number)),
            Value::Float(number) => Some(Self::Float(number)),
            _ => None,
        }
    }

    /// Parses digits as JSON has them, or `inf`, `-inf` or `NaN`.
    #[cfg(feature = "json")]
    pub(super) fn parse(text: &str) -> Option<Self> {
        let unsigned = text.parse().map(Self::Unsigned);
        let signed = unsigned.or_else(|_| text.parse().map(Self::Signed));
        signed.or_else(|_| text.parse().map(Self::Float)).ok()
    }
}

/// Compares an integer, given by its sign and magnitude, with a floating-point number.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // within the range, and the fraction is compared by itself
fn compare(is_negative: bool, magnitude: u128, float: f64) -> Option<Ordering> {
    if is_negative {
        return compare(false, magnitude, -float).map(Ordering::reverse);
    }
    if float < 0.0 {
        return Some(Ordering::Greater);
    }
    if float >= 2_f64.powi(128) {
        return Some(Ordering::Less);
    }
    let fraction = 0_f64.partial_cmp(&float.fract())?;
    Some(magnitude.cmp(&(float as u128)).then(fraction))
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (*self, *other) {
            (Self::Unsigned(one), Self::Unsigned(other)) => Some(one.cmp(&other)),
            (Self::Signed(one), Self::Signed(other)) => Some(one.cmp(&other)),
            (Self::Float(one), Self::Float(other)) => one.partial_cmp(&other),
            (Self::Unsigned(one), Self::Signed(other)) => {
                Some(u128::try_from(other).map_or(Ordering::Greater, |other| one.cmp(&other)))
            }
            (Self::Unsigned(one), Self::Float(other)) => compare(false, one, other),
            (Self::Signed(one), Self::Float(other)) => compare(one < 0, one.unsigned_abs(), other),
            (one, other) => other.partial_cmp(&one).map(Ordering::reverse),
        }
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Self) -> bool {
        self.partial_cmp(other) == Some(Ordering::Equal)
    }
}
