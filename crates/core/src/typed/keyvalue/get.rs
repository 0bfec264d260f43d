//! The builder that reads an entry of the key-value store.

use bonsaidb_macros::twin;
use serde::Deserialize;

use crate::request::keyvalue::{Command, Value};
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;
use crate::typed::keyvalue::target::Target;
use crate::{Error, Result};

/// Reads a key, from [`AsyncKeyValue::get_key`].
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until a method such as `query` is called.
#[must_use]
#[twin(optional)]
pub struct AsyncBuilder<'a, K> {
    target: Target<'a, K>,
    delete: bool,
    #[only(async)]
    running: Running<'a, Option<Value>>,
}

#[twin(optional)]
impl<'a, K: AsyncKeyValue> AsyncBuilder<'a, K> {
    pub(super) const fn new(target: Target<'a, K>) -> Self {
        Self {
            target,
            delete: false,
            #[only(async)]
            running: None,
        }
    }

    /// Deletes the key in the same operation.
    pub const fn and_delete(mut self) -> Self {
        self.delete = true;
        self
    }

    /// Deserializes a value that [`set_key`](AsyncKeyValue::set_key) stored. Returns `None` if the key is missing.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if it is a number or not a `V`.
    pub async fn into<V: for<'de> Deserialize<'de>>(self) -> Result<Option<V>> {
        let value = self.query().await?;
        value.map(|value| value.deserialize()).transpose()
    }

    /// Returns the number.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if the value is not exactly representable as a `u64`.
    pub async fn into_u64(self) -> Result<Option<u64>> {
        number("u64", self.query().await?, Value::as_u64)
    }

    /// Returns the number.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if the value is not exactly representable as an `i64`.
    pub async fn into_i64(self) -> Result<Option<i64>> {
        number("i64", self.query().await?, Value::as_i64)
    }

    /// Returns the number.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if the value is not exactly representable as an `f64`.
    pub async fn into_f64(self) -> Result<Option<f64>> {
        number("f64", self.query().await?, Value::as_f64)
    }

    /// Returns the number, converted by [`Numeric::as_u64_lossy`](crate::keyvalue::Numeric::as_u64_lossy).
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if it is not a number.
    pub async fn into_u64_lossy(self, saturating: bool) -> Result<Option<u64>> {
        let convert = |value: &Value| value.as_u64_lossy(saturating);
        number("u64", self.query().await?, convert)
    }

    /// Returns the number, converted by [`Numeric::as_i64_lossy`](crate::keyvalue::Numeric::as_i64_lossy).
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if it is not a number.
    pub async fn into_i64_lossy(self, saturating: bool) -> Result<Option<i64>> {
        let convert = |value: &Value| value.as_i64_lossy(saturating);
        number("i64", self.query().await?, convert)
    }

    /// Returns the nearest float.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key-value` if it is not a number.
    pub async fn into_f64_lossy(self) -> Result<Option<f64>> {
        number("f64", self.query().await?, Value::as_f64_lossy)
    }

    /// Returns the value as it is stored.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    pub async fn query(self) -> Result<Option<Value>> {
        let command = Command::Get {
            delete: self.delete,
        };
        self.target.execute_async(command).await?.value()
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, K] for AsyncBuilder<'a, K> => Option<Value>,
    |this| AsyncBuilder { target: this.target.take(), delete: this.delete, running: None }, query
    where
        K: AsyncKeyValue,
}

/// Applies a conversion that must succeed if there is a value.
fn number<T>(
    wanted: &str,
    value: Option<Value>,
    convert: impl FnOnce(&Value) -> Option<T>,
) -> Result<Option<T>> {
    let Some(value) = value else {
        return Ok(None);
    };
    match (convert(&value), value) {
        (Some(converted), _) => Ok(Some(converted)),
        (None, Value::Bytes(_)) => Err(Error::key_value("the value is not a number")),
        (None, Value::Numeric(number)) => Err(Error::key_value(format!(
            "{number:?} cannot be represented exactly as {wanted}"
        ))),
    }
}
