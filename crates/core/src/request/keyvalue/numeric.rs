//! Numbers in the key-value store: conversions and arithmetic.
//!
//! A conversion without `lossy` in its name is exact, or returns `None`.

use serde::{Deserialize, Serialize};

use crate::{Error, Result};

/// 2⁵³: every integer up to it is exact as an `f64`.
const FLOAT_EXACT_MAX: u64 = 1 << 53;
/// 2⁶³, the first float beyond every `i64`.
const I64_END: f64 = 9_223_372_036_854_775_808.0;
/// 2⁶⁴, the first float beyond every `u64`.
const U64_END: f64 = 18_446_744_073_709_551_616.0;

/// A number in the key-value store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Numeric {
    /// A signed integer.
    Integer(i64),
    /// An unsigned integer.
    UnsignedInteger(u64),
    /// A floating-point number.
    Float(f64),
}

/// A number does not have the requested type.
#[derive(Debug, thiserror::Error)]
#[error("the number is of another type")]
pub struct IncompatibleTypeError;

impl Numeric {
    /// Returns the number, unless it is NaN.
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`].
    pub fn validate(self) -> Result<Self> {
        match self {
            Self::Float(value) if value.is_nan() => Err(Error::NotANumber),
            number => Ok(number),
        }
    }

    /// Converts to an `i64`, if that is exact.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Self::Integer(value) => Some(*value),
            Self::UnsignedInteger(value) => i64::try_from(*value).ok(),
            Self::Float(value) => {
                let fits = (-I64_END..I64_END).contains(value) && value.fract() == 0.0;
                fits.then(|| self.as_i64_lossy(true))
            }
        }
    }

    /// Converts to a `u64`, if that is exact.
    pub fn as_u64(&self) -> Option<u64> {
        match self {
            Self::Integer(value) => u64::try_from(*value).ok(),
            Self::UnsignedInteger(value) => Some(*value),
            Self::Float(value) => {
                let fits = (0.0..U64_END).contains(value) && value.fract() == 0.0;
                fits.then(|| self.as_u64_lossy(true))
            }
        }
    }

    /// Converts to an `f64`. Returns `None` for an integer of more than 53 bits, even if it is representable.
    pub const fn as_f64(&self) -> Option<f64> {
        let fits = match self {
            Self::Integer(value) => value.unsigned_abs() <= FLOAT_EXACT_MAX,
            Self::UnsignedInteger(value) => *value <= FLOAT_EXACT_MAX,
            Self::Float(_) => true,
        };
        if fits {
            Some(self.as_f64_lossy())
        } else {
            None
        }
    }

    /// Converts to an `i64`. An integer out of range saturates or wraps, as `saturating` selects. A float is truncated
    /// and always saturates; NaN becomes 0.
    #[allow(clippy::cast_possible_truncation)] // lossy by contract
    pub fn as_i64_lossy(&self, saturating: bool) -> i64 {
        match self {
            Self::Integer(value) => *value,
            Self::UnsignedInteger(value) if saturating => i64::try_from(*value).unwrap_or(i64::MAX),
            Self::UnsignedInteger(value) => value.cast_signed(),
            Self::Float(value) => *value as i64,
        }
    }

    /// Converts to a `u64`. A negative integer becomes 0 if `saturating`, and otherwise wraps. A float is truncated and
    /// always saturates; NaN becomes 0.
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // lossy by contract
    pub fn as_u64_lossy(&self, saturating: bool) -> u64 {
        match self {
            Self::Integer(value) if saturating => u64::try_from(*value).unwrap_or(0),
            Self::Integer(value) => value.cast_unsigned(),
            Self::UnsignedInteger(value) => *value,
            Self::Float(value) => *value as u64,
        }
    }

    /// Returns the nearest `f64`.
    #[allow(clippy::cast_precision_loss)] // lossy by contract
    pub const fn as_f64_lossy(&self) -> f64 {
        match self {
            Self::Integer(value) => *value as f64,
            Self::UnsignedInteger(value) => *value as f64,
            Self::Float(value) => *value,
        }
    }

    /// Returns the result of [`Command::Increment`] on this number, in the type of `amount`. Integers saturate or wrap,
    /// as `saturating` selects.
    ///
    /// ```
    /// use bonsaidb_core::keyvalue::Numeric;
    ///
    /// let stored = Numeric::UnsignedInteger(7);
    /// let sum = stored.incremented_by(&Numeric::Float(0.5), true)?;
    /// assert_eq!(sum, Numeric::Float(7.5));
    /// # Ok::<(), bonsaidb_core::Error>(())
    /// ```
    ///
    /// [`Command::Increment`]: crate::keyvalue::Command::Increment
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`] if the amount or the sum is NaN.
    pub fn incremented_by(&self, amount: &Self, saturating: bool) -> Result<Self> {
        let (signed, unsigned) = (self.as_i64_lossy(saturating), self.as_u64_lossy(saturating));
        Ok(match (amount, saturating) {
            (Self::Integer(amount), true) => signed.saturating_add(*amount).into(),
            (Self::Integer(amount), false) => signed.wrapping_add(*amount).into(),
            (Self::UnsignedInteger(amount), true) => unsigned.saturating_add(*amount).into(),
            (Self::UnsignedInteger(amount), false) => unsigned.wrapping_add(*amount).into(),
            (Self::Float(amount), _) => Self::Float(self.as_f64_lossy() + amount).validate()?,
        })
    }

    /// Returns the result of [`Command::Decrement`] on this number. See [`incremented_by`](Self::incremented_by).
    ///
    /// [`Command::Decrement`]: crate::keyvalue::Command::Decrement
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`] if the amount or the difference is NaN.
    pub fn decremented_by(&self, amount: &Self, saturating: bool) -> Result<Self> {
        let (signed, unsigned) = (self.as_i64_lossy(saturating), self.as_u64_lossy(saturating));
        Ok(match (amount, saturating) {
            (Self::Integer(amount), true) => signed.saturating_sub(*amount).into(),
            (Self::Integer(amount), false) => signed.wrapping_sub(*amount).into(),
            (Self::UnsignedInteger(amount), true) => unsigned.saturating_sub(*amount).into(),
            (Self::UnsignedInteger(amount), false) => unsigned.wrapping_sub(*amount).into(),
            (Self::Float(amount), _) => Self::Float(self.as_f64_lossy() - amount).validate()?,
        })
    }
}

/// Implements the conversions between a variant and its primitive type.
macro_rules! conversions {
    ($variant:ident, $type:ty) => {
        impl From<$type> for Numeric {
            fn from(value: $type) -> Self {
                Self::$variant(value)
            }
        }

        impl TryFrom<Numeric> for $type {
            type Error = IncompatibleTypeError;

            fn try_from(number: Numeric) -> Result<Self, Self::Error> {
                match number {
                    Numeric::$variant(value) => Ok(value),
                    _ => Err(IncompatibleTypeError),
                }
            }
        }
    };
}
conversions!(Integer, i64);
conversions!(UnsignedInteger, u64);
conversions!(Float, f64);
