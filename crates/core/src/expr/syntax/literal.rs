//! The constants of filters and updates.

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use super::Number;
use crate::value::key::lowercase;
use crate::value::serialization;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// A constant. Binding converts it to the type of its field.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Literal {
    /// `None`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number.
    Number(Number),
    /// Text, or the text form of a time, a UUID or a variant.
    Text(String),
    /// Any value, in the [default format](crate::serialization).
    Value(Bytes),
    /// The [key bytes](crate::key) of a value of the field's type.
    Key(Bytes),
    /// A value that could not be serialized, with the reason. Binding refuses it.
    Invalid(String),
}

impl Literal {
    /// Returns the literal of any serializable value.
    pub fn of<T: Serialize + ?Sized>(value: &T) -> Self {
        Self::serialized(serialization::to_vec(value), true)
    }

    /// Returns the simplest literal for serialized bytes. Unless `is_text`, text stays a [`Value`](Self::Value): it stands for
    /// a type with an order of its own.
    pub(crate) fn serialized(bytes: Result<Vec<u8>, serialization::Error>, is_text: bool) -> Self {
        let bytes = match bytes {
            Ok(bytes) if bonsaidb_pot::is_container(&bytes) => return Self::Value(bytes.into()),
            Ok(bytes) => bytes,
            Err(error) => return Self::Invalid(error.to_string()),
        };
        match Value::from_slice(&bytes) {
            Ok(Value::None | Value::Unit) => Self::Null,
            Ok(Value::Bool(value)) => Self::Bool(value),
            Ok(Value::Text(text)) if is_text => Self::Text(text),
            value => value
                .ok()
                .as_ref()
                .and_then(Number::of)
                .map_or_else(|| Self::Value(bytes.into()), Self::Number),
        }
    }

    /// Returns the constant as an operand.
    pub(crate) fn into_path(self) -> super::Path {
        super::Expression::Constant(self).into_path()
    }

    /// Returns the constant for a comparison with `lower(..)`.
    pub(crate) fn folded(&self) -> Self {
        let text = match self {
            Self::Text(text) => Some(text.as_str()),
            // Text of another type, such as an `Arc<str>`.
            Self::Value(bytes) => serialization::from_slice(bytes).ok(),
            _ => None,
        };
        text.map_or_else(|| self.clone(), |text| Self::Text(lowercase(text)))
    }

    /// Returns the serde value.
    pub(crate) fn value(&self) -> Result<Value> {
        Ok(match self {
            Self::Null => Value::None,
            Self::Bool(value) => Value::Bool(*value),
            Self::Number(number) => (*number).into(),
            Self::Text(text) => Value::Text(text.clone()),
            Self::Value(bytes) => Value::from_slice(bytes).map_err(Error::invalid_request)?,
            Self::Key(_) => {
                return Err(Error::invalid_request(
                    "key bytes can only be compared with a key",
                ));
            }
            Self::Invalid(reason) => return Err(Error::invalid_request(reason)),
        })
    }
}
