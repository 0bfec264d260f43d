//! Exact sums of `rust_decimal::Decimal`. That type's own addition rounds and overflows, so it is not associative.

use std::fmt::{self, Display};

#[cfg(feature = "rust_decimal")]
use rust_decimal::{Decimal, prelude::ToPrimitive};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

#[cfg(feature = "rust_decimal")]
use super::{Number, Summand};
use crate::expr::evaluate::Numeric;
use crate::value::key::decimal;

const PLACES: u32 = 28;
const ONE: i128 = 10_i128.pow(PLACES);

/// The exact sum of decimals, serialized as text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DecimalSum {
    /// The sum, rounded down.
    whole: i128,
    /// The rest, from 0 to below [`ONE`].
    fraction: i128,
    /// The greatest number of places among the summands.
    scale: u32,
}

impl DecimalSum {
    const fn new(whole: i128, fraction: i128, scale: u32) -> Self {
        Self {
            whole: whole.saturating_add(fraction.div_euclid(ONE)),
            fraction: fraction.rem_euclid(ONE),
            scale,
        }
    }

    /// Returns the sum of one number, unless that is a float.
    #[inline]
    pub(crate) fn of(number: Numeric) -> Option<Self> {
        let (whole, fraction) = number.parts()?;
        let scale = if let Numeric::Decimal(_, places) = number {
            places
        } else {
            0
        };
        Some(Self {
            whole,
            fraction,
            scale,
        })
    }

    /// Returns `None` at the limits of `i128`.
    #[inline]
    pub(crate) fn checked_add(&self, other: &Self) -> Option<Self> {
        let fraction = self.fraction + other.fraction;
        let carry = i128::from(fraction >= ONE);
        let whole = self.whole.checked_add(other.whole)?.checked_add(carry)?;
        (whole > i128::MIN).then_some(Self {
            whole,
            fraction: fraction - carry * ONE,
            scale: self.scale.max(other.scale),
        })
    }

    /// Returns the sum, unless a summand had decimal places.
    pub(crate) fn to_integer(self) -> Option<i128> {
        (self.scale == 0).then_some(self.whole)
    }

    #[allow(clippy::cast_precision_loss)] // rounds to the nearest float
    pub(crate) fn to_f64(self) -> f64 {
        self.to_integer().map_or_else(
            || self.to_string().parse().unwrap_or(f64::NAN),
            |whole| whole as f64,
        )
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (is_negative, whole, fraction) = decimal::split(text)?;
        let scale = u32::try_from(fraction.len())
            .ok()
            .filter(|scale| *scale <= PLACES)?;
        let sign = if is_negative { -1 } else { 1 };
        let fraction = format!("{fraction:0<28}").parse::<i128>().ok()?;
        Some(Self::new(
            sign * whole.parse::<i128>().ok()?,
            sign * fraction,
            scale,
        ))
    }
}

/// The total is `None` beyond the range of `Decimal`, and is rounded once if it has too many digits.
#[cfg(feature = "rust_decimal")]
impl Summand for Decimal {
    type Sum = DecimalSum;
    type Total = Option<Self>;

    fn into_sum(self) -> DecimalSum {
        let (mantissa, unit) = (self.mantissa(), 10_i128.pow(self.scale()));
        DecimalSum::new(
            mantissa / unit,
            mantissa % unit * (ONE / unit),
            self.scale(),
        )
    }

    fn add(sum: &mut DecimalSum, other: &DecimalSum) {
        let whole = sum.whole.saturating_add(other.whole);
        *sum = DecimalSum::new(
            whole,
            sum.fraction + other.fraction,
            sum.scale.max(other.scale),
        );
    }

    fn total(sum: &DecimalSum) -> Option<Self> {
        sum.to_string().parse().ok()
    }
}

#[cfg(feature = "rust_decimal")]
impl Number for Decimal {
    fn to_f64(self) -> f64 {
        ToPrimitive::to_f64(&self).unwrap_or(f64::NAN)
    }
}

impl From<i128> for DecimalSum {
    fn from(whole: i128) -> Self {
        Self {
            whole,
            ..Self::default()
        }
    }
}

impl Display for DecimalSum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.whole < 0 {
            let magnitude = Self::new(self.whole.saturating_neg(), -self.fraction, self.scale);
            return write!(f, "-{magnitude}");
        }
        let (fraction, places) = (format!("{:028}", self.fraction), self.scale as usize);
        let point = if places > 0 { "." } else { "" };
        write!(f, "{}{point}{fraction:.places$}", self.whole)
    }
}

impl Serialize for DecimalSum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for DecimalSum {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let sum = Self::parse(&String::deserialize(deserializer)?);
        sum.ok_or_else(|| de::Error::custom("not a sum of decimals"))
    }
}
