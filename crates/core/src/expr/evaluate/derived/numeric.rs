//! The arithmetic of computed values: integers in 128 bits, decimals by `rust_decimal`, and floats.

use std::cmp::Ordering;

use crate::Error;
use crate::expr::evaluate::Column;
use crate::expr::evaluate::errors::refused;
use crate::expr::reflect::{Level, Levels};
use crate::expr::syntax::{DisplayPath, Function, Literal};
use crate::value::key::KeyLayout;
use crate::value::serialization::Value;

/// The most decimal places.
const PLACES_MAX: u32 = 28;
/// The most digits that always fit into an `i128`.
const DIGITS_MAX: usize = 38;

/// A number to compute with.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Numeric {
    /// An integer.
    Integer(i128),
    /// The digits of a decimal, and how many of them follow its point: at most 28.
    Decimal(i128, u32),
    /// A float.
    Float(f64),
}

/// The type of a computed number. Two operands give the greater of their classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::expr::evaluate) enum Class {
    Integer,
    /// Each value has its own.
    Dynamic,
    Decimal,
    F32,
    F64,
}

/// The reason why a value cannot be computed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault(pub &'static str);

pub(super) const OVERFLOW: Fault = Fault("overflows");
const DIVISION: Fault = Fault("divides by zero");
const NO_NUMBER: Fault = Fault("is not a number");

impl Fault {
    #[cold]
    pub(super) fn of(self, column: &Column) -> Error {
        Error::invalid_request(format!(
            "`{:.200}` {}",
            DisplayPath(column.path()).to_string(),
            self.0
        ))
    }
}

impl Class {
    pub fn of(column: &Column) -> crate::Result<Self> {
        let is_decimal = |constant: &Literal| match constant {
            Literal::Text(text) => Numeric::parse(text.as_bytes()).is_some(),
            _ => false,
        };
        Ok(match column.layout() {
            Some(KeyLayout::Decimal) => Self::Decimal,
            Some(KeyLayout::F32) => Self::F32,
            Some(KeyLayout::F64) => Self::F64,
            Some(
                KeyLayout::Date | KeyLayout::DateTime | KeyLayout::Instant | KeyLayout::SystemTime,
            ) => {
                return Err(refused(
                    column.path(),
                    &"is no number: a time takes `add_seconds` and `seconds_since`",
                ));
            }
            _ if column.integer_range().is_some() => Self::Integer,
            _ if column.is_number() => Self::Dynamic,
            // JSON has decimals as text.
            _ if column.literal().is_some_and(is_decimal) => Self::Decimal,
            _ => return Err(refused(column.path(), &"is no number")),
        })
    }

    /// Returns the class of a result. A constant such as `1.1` takes that of a decimal or an `f32` beside it.
    pub fn common(first: &Column, second: &Column) -> crate::Result<Self> {
        Ok(match (Self::of(first)?, Self::of(second)?) {
            (class @ (Self::Decimal | Self::F32), Self::F64) if second.literal().is_some() => class,
            (Self::F64, class @ (Self::Decimal | Self::F32)) if first.literal().is_some() => class,
            (first, second) => first.max(second),
        })
    }

    pub const fn ty(self) -> Levels {
        Levels(match self {
            Self::Integer => const { &[Level::scalar::<i128>()] },
            #[cfg(feature = "rust_decimal")]
            Self::Decimal => const { &[Level::scalar::<rust_decimal::Decimal>()] },
            #[cfg(not(feature = "rust_decimal"))]
            Self::Decimal => return Levels::UNKNOWN,
            Self::F32 => const { &[Level::scalar::<f32>()] },
            Self::F64 => const { &[Level::scalar::<f64>()] },
            Self::Dynamic => &[],
        })
    }
}

impl Column {
    /// Whether both are numbers, and one is a decimal.
    pub(in crate::expr::evaluate) fn is_compared_as_decimal(&self, other: &Self) -> bool {
        matches!(
            (Class::of(self), Class::of(other)),
            (Ok(Class::Decimal), Ok(_)) | (Ok(_), Ok(Class::Decimal))
        )
    }
}

impl Numeric {
    /// Returns the number in a serde value, unless that is `None`. A decimal is text.
    pub(super) fn of(value: &Value) -> Result<Option<Self>, Fault> {
        Ok(Some(match value {
            Value::None | Value::Unit | Value::Some(_) => return Ok(None),
            Value::Unsigned(number) => Self::Integer((*number).try_into().or(Err(OVERFLOW))?),
            Value::Negative(number) => Self::Integer(*number),
            Value::Float(number) => Self::Float(*number),
            Value::Text(text) => Self::parse(text.as_bytes()).ok_or(NO_NUMBER)?,
            _ => return Err(NO_NUMBER),
        }))
    }

    /// Like [`Self::of`], but a decimal loses the places that do not fit into 128 bits. An exact sum can have such.
    pub(super) fn of_truncated(value: &Value) -> Result<Option<Self>, Fault> {
        Self::of(value).or_else(|fault| {
            let text = value.as_str().map(str::as_bytes);
            let parts = text.and_then(|text| text.split_at_checked(DIGITS_MAX + 1));
            match parts {
                Some((kept, rest))
                    if kept.contains(&b'.') && rest.iter().all(u8::is_ascii_digit) =>
                {
                    Self::parse(kept).map(Some).ok_or(fault)
                }
                _ => Err(fault),
            }
        })
    }

    /// Parses a decimal such as `-12.50`.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        let (sign, text) = text.strip_prefix(b"-").map_or((1, text), |rest| (-1, rest));
        let (mut digits, mut places) = (0_u128, None);
        text.first().filter(|first| first.is_ascii_digit())?;
        for byte in text {
            match (byte, places) {
                (b'.', None) => places = Some(0),
                (b'0'..=b'9', None | Some(..PLACES_MAX)) => {
                    digits = digits.checked_mul(10)?.checked_add((byte - b'0').into())?;
                    places = places.map(|places| places + 1);
                }
                _ => return None,
            }
        }
        Some(Self::Decimal(
            sign * i128::try_from(digits).ok()?,
            places.unwrap_or(0),
        ))
    }

    pub(super) const fn class(self) -> Class {
        match self {
            Self::Integer(_) => Class::Integer,
            Self::Decimal(..) => Class::Decimal,
            Self::Float(_) => Class::F64,
        }
    }

    pub(super) fn value(self) -> Value {
        match self {
            Self::Integer(number) => number.into(),
            Self::Float(number) => Value::Float(number),
            Self::Decimal(digits, 0) => digits.to_string().into(),
            Self::Decimal(digits, places) => {
                let (sign, unit) = (if digits < 0 { "-" } else { "" }, 10_u128.pow(places));
                let (digits, places) = (digits.unsigned_abs(), places as usize);
                format!("{sign}{}.{:0places$}", digits / unit, digits % unit).into()
            }
        }
    }

    #[allow(clippy::cast_precision_loss)] // rounds to the nearest float
    pub(crate) fn to_f64(self) -> f64 {
        match self {
            Self::Integer(number) => number as f64,
            Self::Decimal(digits, places) => digits as f64 / 10_u128.pow(places) as f64,
            Self::Float(number) => number,
        }
    }

    #[allow(clippy::cast_possible_truncation)] // as an `f32` would round
    #[inline]
    pub(super) fn to(self, class: Class) -> Result<Self, Fault> {
        Ok(match (self, class) {
            (Self::Integer(number), Class::Decimal) => Self::Decimal(number, 0),
            (Self::Float(number), Class::Decimal) => {
                Self::parse(number.to_string().as_bytes()).ok_or(OVERFLOW)?
            }
            (_, Class::F32) => Self::Float((self.to_f64() as f32).into()),
            (_, Class::F64) => Self::Float(self.to_f64()),
            _ => self,
        })
    }

    /// Applies an operator, or `round`.
    #[inline]
    pub(super) fn apply(
        self,
        function: Function,
        other: Self,
        class: Class,
    ) -> Result<Self, Fault> {
        let class = if class == Class::Dynamic {
            self.class().max(other.class())
        } else {
            class
        };
        if matches!(function, Function::Divide | Function::Remainder) && other.to_f64() == 0. {
            return Err(DIVISION);
        }
        match (self.to(class)?, other.to(class)?) {
            (number, _) if function == Function::Round => number.round(other.to_f64())?.to(class),
            (Self::Integer(one), Self::Integer(other)) => match function {
                Function::Add => one.checked_add(other),
                Function::Subtract => one.checked_sub(other),
                Function::Multiply => one.checked_mul(other),
                Function::Divide => one.checked_div(other),
                _ => one.checked_rem(other),
            }
            .map(Self::Integer)
            .ok_or(OVERFLOW),
            (Self::Float(one), Self::Float(other)) => {
                let result = Self::Float(match function {
                    Function::Add => one + other,
                    Function::Subtract => one - other,
                    Function::Multiply => one * other,
                    Function::Divide => one / other,
                    _ => one % other,
                })
                .to(class)?;
                let overflows =
                    !result.to_f64().is_finite() && one.is_finite() && other.is_finite();
                if overflows { Err(OVERFLOW) } else { Ok(result) }
            }
            #[cfg(feature = "rust_decimal")]
            (one, other) => {
                let (one, other) = (one.decimal()?, other.decimal()?);
                let result = match function {
                    Function::Add => one.checked_add(other),
                    Function::Subtract => one.checked_sub(other),
                    Function::Multiply => one.checked_mul(other),
                    Function::Divide => one.checked_div(other),
                    _ => one.checked_rem(other),
                };
                result
                    .map(|result| Self::Decimal(result.mantissa(), result.scale()))
                    .ok_or(OVERFLOW)
            }
            #[cfg(not(feature = "rust_decimal"))]
            _ => Err(Fault("has decimals, which take the feature `rust_decimal`")),
        }
    }

    #[cfg(feature = "rust_decimal")]
    pub(super) fn decimal(self) -> Result<rust_decimal::Decimal, Fault> {
        let Self::Decimal(digits, places) = self else {
            return Err(NO_NUMBER);
        };
        // An exact sum can have more digits than the type. Its parser rounds the last places.
        rust_decimal::Decimal::try_from_i128_with_scale(digits, places)
            .ok()
            .or_else(|| self.value().as_str()?.parse().ok())
            .ok_or(OVERFLOW)
    }

    #[allow(clippy::cast_possible_truncation)] // checked
    fn round(self, places: f64) -> Result<Self, Fault> {
        if places.fract() != 0. || places.abs() > PLACES_MAX.into() {
            return Err(Fault("takes a whole number of places, from -28 to 28"));
        }
        let (digits, own) = match self {
            Self::Integer(digits) => (digits, 0),
            Self::Decimal(digits, own) => (digits, own),
            Self::Float(number) => {
                let unit = 10_f64.powf(places.abs());
                let rounded = if places < 0. {
                    (number / unit).round() * unit
                } else {
                    (number * unit).round() / unit
                };
                return Ok(if rounded.is_finite() {
                    Self::Float(rounded)
                } else {
                    self
                });
            }
        };
        let places = places as i32;
        let Some(dropped @ 1..) = own.checked_add_signed(-places) else {
            return Ok(self);
        };
        let kept = 10_i128
            .checked_pow(dropped)
            .map_or(0, |unit| digits / unit + digits % unit / (unit / 2));
        match u32::try_from(places) {
            Ok(places) => Ok(Self::Decimal(kept, places)),
            Err(_) => kept
                .checked_mul(10_i128.pow(places.unsigned_abs()))
                .map(Self::Integer)
                .ok_or(OVERFLOW),
        }
    }

    /// Compares exactly, unless one is a float.
    pub(super) fn compare(self, other: Self) -> Option<Ordering> {
        match self.parts().zip(other.parts()) {
            Some((one, other)) => Some(one.cmp(&other)),
            None => self.to_f64().partial_cmp(&other.to_f64()),
        }
    }

    /// Returns the next lower integer, and the rest in units of the 28th place, unless it is a float.
    #[inline]
    pub(crate) fn parts(self) -> Option<(i128, i128)> {
        const POWERS: [i128; PLACES_MAX as usize + 1] = {
            let (mut powers, mut exponent) = ([1; PLACES_MAX as usize + 1], 1);
            while exponent < powers.len() {
                powers[exponent] = 10 * powers[exponent - 1];
                exponent += 1;
            }
            powers
        };
        match self {
            Self::Integer(number) | Self::Decimal(number, 0) => Some((number, 0)),
            Self::Decimal(digits, places) => {
                let unit = *POWERS.get(places as usize)?;
                let (whole, rest) = (digits / unit, digits % unit);
                let (whole, rest) = if rest < 0 {
                    (whole - 1, rest + unit)
                } else {
                    (whole, rest)
                };
                Some((whole, rest * POWERS[(PLACES_MAX - places) as usize]))
            }
            Self::Float(_) => None,
        }
    }
}
