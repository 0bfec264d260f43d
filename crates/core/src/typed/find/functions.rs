//! The typed aggregate functions, and their tuples.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;

use crate::request::query::{Aggregate, Partial};
use crate::typed::field::{AsField, Numeric};
use crate::typed::schema::reductions::{Shape, Summand};
use crate::value::serialization::Value;
use crate::{Error, Result};

/// An aggregate function on the collection `C`, with a result of the type `T`.
#[must_use]
pub struct Function<C, T> {
    aggregate: Aggregate,
    decode: fn(&Partial) -> Result<T>,
    collection: PhantomData<fn() -> C>,
}

impl<C, T> Function<C, T> {
    const fn new(aggregate: Aggregate, decode: fn(&Partial) -> Result<T>) -> Self {
        Self {
            aggregate,
            decode,
            collection: PhantomData,
        }
    }
}

/// The number of documents.
pub fn count<C>() -> Function<C, u64> {
    Function::new(Aggregate::Count, |result| match result {
        Partial::Count(count) => Ok(*count),
        _ => Err(mismatch()),
    })
}

/// The sum of a field, in a [wider type](Summand). `None` adds nothing.
///
/// The database adds the serialized numbers, so the [`Summand`] of a newtype must do the same.
#[allow(clippy::needless_pass_by_value)] // fields are `Copy`
pub fn sum<C, F: AsField<C, Value: Numeric + Summand>>(
    field: F,
) -> Function<C, <F::Value as Summand>::Total> {
    Function::new(Aggregate::Sum(field.path()), total::<F::Value>)
}

/// The smallest value of a field, if there is one. It skips `None` and NaN, so the result for an option can be flattened.
#[allow(clippy::needless_pass_by_value)]
pub fn min<C, F: AsField<C, Value: DeserializeOwned>>(field: F) -> Function<C, Option<F::Value>> {
    Function::new(Aggregate::Min(field.path()), optional)
}

/// The greatest value of a field, if there is one. It skips `None` and NaN, so the result for an option can be flattened.
#[allow(clippy::needless_pass_by_value)]
pub fn max<C, F: AsField<C, Value: DeserializeOwned>>(field: F) -> Function<C, Option<F::Value>> {
    Function::new(Aggregate::Max(field.path()), optional)
}

/// The mean of a field, if it has a value. It skips `None`.
#[allow(clippy::needless_pass_by_value)]
pub fn average<C, F: AsField<C, Value: Numeric>>(field: F) -> Function<C, Option<f64>> {
    Function::new(Aggregate::Average(field.path()), optional)
}

fn optional<T: DeserializeOwned>(result: &Partial) -> Result<Option<T>> {
    match result.value()? {
        Value::None => Ok(None),
        value => Ok(Some(value.deserialize_as()?)),
    }
}

/// Reads a sum as the accumulator of `T`. That of decimals is text, also for a whole number.
fn total<T: Summand>(result: &Partial) -> Result<T::Total> {
    let state = match (T::SHAPE, result.value()?) {
        (Shape::FloatSum, sum) => Value::List(vec![sum, Value::Float(0.)]),
        (_, sum) => sum,
    };
    let sum = state.deserialize_as().or_else(|error| {
        Value::Text(state.to_string())
            .deserialize_as()
            .map_err(|_| error)
    });
    Ok(T::total(&sum?))
}

/// A [`Function`], or a tuple of up to eight.
pub trait Aggregates<C> {
    /// The result, or the tuple of results.
    type Output;

    #[doc(hidden)]
    fn aggregates(&self) -> Vec<Aggregate>;

    #[doc(hidden)]
    fn decode(&self, results: &[Partial]) -> Result<Self::Output>;
}

impl<C, T> Aggregates<C> for Function<C, T> {
    type Output = T;

    fn aggregates(&self) -> Vec<Aggregate> {
        vec![self.aggregate.clone()]
    }

    fn decode(&self, results: &[Partial]) -> Result<T> {
        (self.decode)(results.first().ok_or_else(mismatch)?)
    }
}

macro_rules! impl_tuples {
    ($(($($type:ident.$index:tt),+))+) => {$(
        impl<C, $($type),+> Aggregates<C> for ($(Function<C, $type>,)+) {
            type Output = ($($type,)+);

            fn aggregates(&self) -> Vec<Aggregate> {
                vec![$(self.$index.aggregate.clone()),+]
            }

            fn decode(&self, results: &[Partial]) -> Result<Self::Output> {
                Ok(($(self.$index.decode(results.get($index..).unwrap_or_default())?,)+))
            }
        }
    )+};
}

impl_tuples! {
    (S.0, T.1)
    (S.0, T.1, U.2)
    (S.0, T.1, U.2, V.3)
    (S.0, T.1, U.2, V.3, W.4)
    (S.0, T.1, U.2, V.3, W.4, X.5)
    (S.0, T.1, U.2, V.3, W.4, X.5, Y.6)
    (S.0, T.1, U.2, V.3, W.4, X.5, Y.6, Z.7)
}

pub(super) fn mismatch() -> Error {
    Error::protocol("the results do not belong to the query")
}
