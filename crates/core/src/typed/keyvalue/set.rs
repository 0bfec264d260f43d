//! The builder that sets an entry of the key-value store, with expiration and compare-and-set.

use std::marker::PhantomData;
use std::time::{Duration, SystemTime};

#[cfg(feature = "async")]
use arc_bytes::serde::Bytes;
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::request::keyvalue::{KeyCheck, KeyStatus, Output, SetCommand, Value};
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;
use crate::typed::keyvalue::target::Target;
use crate::value::key::timestamp::Timestamp;

/// Sets a key, from [`AsyncKeyValue::set_key`], [`AsyncKeyValue::set_binary_key`] or
/// [`AsyncKeyValue::set_numeric_key`].
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until it executes.
#[must_use]
#[twin(optional)]
pub struct AsyncBuilder<'a, K, V> {
    target: Target<'a, K>,
    /// The serialized value. A serialization error is deferred until execution.
    value: Result<Value>,
    expiration: Option<Timestamp>,
    expires_in: Option<Duration>,
    keep_existing_expiration: bool,
    check: Option<KeyCheck>,
    /// The value that the key must have.
    expected: Option<Result<Value>>,
    value_type: PhantomData<&'a V>,
    #[only(async)]
    running: Running<'a, KeyStatus>,
}

#[twin(optional)]
impl<'a, K: AsyncKeyValue, V: Serialize + Send + Sync> AsyncBuilder<'a, K, V> {
    pub(super) const fn new(target: Target<'a, K>, value: Result<Value>) -> Self {
        Self {
            target,
            value,
            expiration: None,
            expires_in: None,
            keep_existing_expiration: false,
            check: None,
            expected: None,
            value_type: PhantomData,
            #[only(async)]
            running: None,
        }
    }

    /// Expires the key `duration` after it is set, by the database's clock.
    pub const fn expire_in(mut self, duration: Duration) -> Self {
        (self.expiration, self.expires_in) = (None, Some(duration));
        self
    }

    /// Expires the key at `time`, or immediately if that is in the past.
    pub fn expire_at(mut self, time: SystemTime) -> Self {
        let at = Timestamp::from(time.max(SystemTime::UNIX_EPOCH));
        (self.expiration, self.expires_in) = (Some(at), None);
        self
    }

    crate::support::setters! {
        /// Keeps an existing key's expiration, or its lack of one. This overrides the other expiration options.
        pub const fn keep_existing_expiration() { keep_existing_expiration = true }
        /// Changes nothing unless the key exists. Overrides [`only_if_vacant`](Self::only_if_vacant).
        pub const fn only_if_exists() { check = Some(KeyCheck::OnlyIfPresent) }
        /// Changes nothing if the key exists. Overrides [`only_if_exists`](Self::only_if_exists).
        pub const fn only_if_vacant() { check = Some(KeyCheck::OnlyIfVacant) }
        /// Changes nothing unless the key holds this number or these bytes. Numbers must also have the same type.
        pub fn only_if_value(expected: impl Into<Value>) { expected = Some(Ok(expected.into())) }
    }

    /// Changes nothing unless the key has this value, as [`set_key`](AsyncKeyValue::set_key) stored it:
    /// compare and set.
    /// @blocking ```
    /// @blocking use bonsaidb_core::Error;
    /// @blocking use bonsaidb_core::keyvalue::{KeyStatus, KeyValue};
    /// @blocking
    /// @blocking /// Reassigns a task, unless its owner has changed.
    /// @blocking fn reassign<K: KeyValue>(tasks: &K, task: &str, from: &str, to: &str) -> Result<bool, Error> {
    /// @blocking     let status = tasks.set_key(task, &to).only_if_equal(&from).execute()?;
    /// @blocking     Ok(status == KeyStatus::Updated)
    /// @blocking }
    /// @blocking ```
    pub fn only_if_equal<Expected: Serialize + ?Sized>(mut self, expected: &Expected) -> Self {
        self.expected = Some(Value::serialized(expected));
        self
    }

    /// Sets the key and returns the value it had: `None` if there was none, or if nothing was changed.
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`](crate::Error::NotANumber), [`Error::Other`](crate::Error::Other) of origin `key-value` if the value cannot be
    /// serialized, [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    pub async fn returning_previous(self) -> Result<Option<Value>> {
        self.output_async(true).await?.previous()
    }

    /// Sets the key and returns the value it had, which was set by
    /// [`set_key`](AsyncKeyValue::set_key): `None` if there was none, or if nothing was changed.
    ///
    /// # Errors
    ///
    /// The errors of [`returning_previous`](Self::returning_previous), and [`Error::Other`](crate::Error::Other) of origin `key-value` if the
    /// previous value is not an `OtherV`. The key is set in that case too.
    pub async fn returning_previous_as<OtherV: for<'de> Deserialize<'de>>(
        self,
    ) -> Result<Option<OtherV>> {
        let previous = self.returning_previous().await?;
        previous.map(|value| value.deserialize()).transpose()
    }

    /// Sets the key.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// The errors of [`returning_previous`](Self::returning_previous).
    pub async fn execute(self) -> Result<KeyStatus> {
        self.output_async(false).await?.status()
    }

    async fn output_async(self, return_previous_value: bool) -> Result<Output> {
        let set = SetCommand {
            value: self.value?,
            expiration: self.expiration,
            keep_existing_expiration: self.keep_existing_expiration,
            check: self.check,
            return_previous_value,
        };
        let command = set.expiring_in(self.expires_in);
        let Some(expected) = self.expected else {
            return self.target.execute_async(command).await;
        };
        self.target.execute_if_async(expected?, command).await
    }
}

#[cfg(feature = "async")]
impl<K, V> AsyncBuilder<'_, K, V> {
    /// Moves the builder out from behind a reference.
    fn take(&mut self) -> Self {
        let nothing = Ok(Value::Bytes(Bytes::default()));
        Self {
            target: self.target.take(),
            value: std::mem::replace(&mut self.value, nothing),
            expected: self.expected.take(),
            running: None,
            ..*self
        }
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, K, V] for AsyncBuilder<'a, K, V> => KeyStatus,
    |this| this.take(), execute
    where
        K: AsyncKeyValue,
        V: Serialize + Send + Sync,
}
