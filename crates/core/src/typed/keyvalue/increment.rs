//! The builder for atomic increments and decrements in the key-value store.

use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::request::keyvalue::{Command, IncompatibleTypeError, Numeric};
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;
use crate::typed::keyvalue::target::Target;
use crate::{Error, Result};

/// Changes a number, from [`AsyncKeyValue::increment_key_by`] or [`AsyncKeyValue::decrement_key_by`].
///
/// Integers saturate by default. A missing key counts as 0. An existing expiration is kept.
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until it executes.
#[must_use]
#[twin(optional)]
pub struct AsyncBuilder<'a, K, V> {
    target: Target<'a, K>,
    amount: Numeric,
    increment: bool,
    saturating: bool,
    output: PhantomData<fn() -> V>,
    #[only(async)]
    running: Running<'a, V>,
}

#[twin(optional)]
impl<'a, K, V> AsyncBuilder<'a, K, V>
where
    K: AsyncKeyValue,
    V: TryFrom<Numeric, Error = IncompatibleTypeError>,
{
    pub(super) const fn new(target: Target<'a, K>, amount: Numeric, increment: bool) -> Self {
        Self {
            target,
            amount,
            increment,
            saturating: true,
            output: PhantomData,
            #[only(async)]
            running: None,
        }
    }

    /// Makes integers wrap around instead of saturating.
    pub const fn allow_overflow(mut self) -> Self {
        self.saturating = false;
        self
    }

    /// Changes the number and returns the new one.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`], [`Error::Other`] if the key holds bytes, [`Error::PermissionDenied`].
    pub async fn execute(self) -> Result<V> {
        let (amount, saturating) = (self.amount, self.saturating);
        let command = if self.increment {
            Command::Increment { amount, saturating }
        } else {
            Command::Decrement { amount, saturating }
        };
        let number = self.target.execute_async(command).await?.number()?;
        V::try_from(number).map_err(Error::key_value)
    }
}

#[cfg(feature = "async")]
impl<K, V> AsyncBuilder<'_, K, V> {
    /// Moves the builder out from behind a reference.
    fn take(&mut self) -> Self {
        Self {
            target: self.target.take(),
            amount: self.amount.clone(),
            running: None,
            ..*self
        }
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, K, V] for AsyncBuilder<'a, K, V> => V,
    |this| this.take(), execute
    where
        K: AsyncKeyValue,
        V: TryFrom<Numeric, Error = IncompatibleTypeError> + 'a,
}
