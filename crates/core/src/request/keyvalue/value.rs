//! A value of the key-value store: bytes or a number.

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::keyvalue::Numeric;
use crate::value::serialization;
use crate::{Error, Result};

/// A value in the key-value store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Value {
    /// Bytes: a value in the Pot format, or whatever the program stored.
    Bytes(Bytes),
    /// A number.
    Numeric(Numeric),
}

impl Value {
    /// Returns `value` as [`set_key`](crate::keyvalue::KeyValue::set_key) stores it.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if it cannot be serialized.
    pub fn serialized<V: Serialize + ?Sized>(value: &V) -> Result<Self> {
        match serialization::to_vec(value) {
            Ok(bytes) => Ok(Self::Bytes(bytes.into())),
            Err(error) => Err(Error::key_value(error)),
        }
    }

    /// Returns the value, unless it is NaN.
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`].
    pub fn validate(self) -> Result<Self> {
        match self {
            Self::Numeric(number) => number.validate().map(Self::Numeric),
            Self::Bytes(_) => Ok(self),
        }
    }

    /// Deserializes a value that [`set_key`](crate::keyvalue::KeyValue::set_key) stored.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if this is a number, or not a `V` in the Pot format.
    pub fn deserialize<V: for<'de> Deserialize<'de>>(&self) -> Result<V> {
        match self {
            Self::Bytes(bytes) => serialization::from_slice(bytes).map_err(Error::key_value),
            Self::Numeric(_) => Err(Error::key_value(
                "the value is a number; read it as one, such as with `into_u64`",
            )),
        }
    }

    /// Converts a number to an `i64`, if that is exact.
    pub fn as_i64(&self) -> Option<i64> {
        self.number()?.as_i64()
    }

    /// Converts a number to a `u64`, if that is exact.
    pub fn as_u64(&self) -> Option<u64> {
        self.number()?.as_u64()
    }

    /// Converts a number to an `f64`, if that is exact.
    pub const fn as_f64(&self) -> Option<f64> {
        match self {
            Self::Bytes(_) => None,
            Self::Numeric(number) => number.as_f64(),
        }
    }

    /// Returns the number as [`Numeric::as_i64_lossy`] does, or `None` for bytes.
    pub fn as_i64_lossy(&self, saturating: bool) -> Option<i64> {
        Some(self.number()?.as_i64_lossy(saturating))
    }

    /// Returns the number as [`Numeric::as_u64_lossy`] does, or `None` for bytes.
    pub fn as_u64_lossy(&self, saturating: bool) -> Option<u64> {
        Some(self.number()?.as_u64_lossy(saturating))
    }

    /// Returns the nearest `f64`, or `None` for bytes.
    pub const fn as_f64_lossy(&self) -> Option<f64> {
        match self {
            Self::Bytes(_) => None,
            Self::Numeric(number) => Some(number.as_f64_lossy()),
        }
    }

    const fn number(&self) -> Option<&Numeric> {
        match self {
            Self::Bytes(_) => None,
            Self::Numeric(number) => Some(number),
        }
    }
}

crate::support::impl_from! { for Value:
    |number: Numeric| Self::Numeric(number);
    |number: u64| Self::Numeric(number.into());
    |number: i64| Self::Numeric(number.into());
    |number: f64| Self::Numeric(number.into());
    |bytes: Vec<u8>| Self::Bytes(bytes.into());
    |bytes: &[u8]| Self::Bytes(bytes.into());
}
