//! The typed aggregate functions, and their tuples.

use serde::de::DeserializeOwned;

use crate::expr::syntax::{Expression, Path, Segment};
use crate::request::query::{Aggregate, Partial};
use crate::typed::field::{AsField, Columns, Field, Numeric};
use crate::typed::schema::reductions::{Shape, Summand};
use crate::value::serialization::Value;
use crate::{Error, Result};

/// An aggregate function on the collection `C`, with a result of the type `T`.
///
/// It is a value of a group, and has the conditions, orders and arithmetic of a field: `sum(b.slots).gt(100)`, `count().desc()`.
pub type Function<C, T> = Field<C, T, Aggregated<T>>;

/// The path of an aggregate function, with the way to read its result.
#[derive(Clone, Debug)]
pub struct Aggregated<T> {
    aggregate: Aggregate,
    /// Only an expression needs it.
    path: std::sync::OnceLock<Path>,
    decode: fn(&Partial) -> Result<T>,
}

impl<T> AsRef<[Segment]> for Aggregated<T> {
    fn as_ref(&self) -> &[Segment] {
        self.path
            .get_or_init(|| Expression::Aggregate(self.aggregate.clone()).into_path())
    }
}

const fn function<C, T>(aggregate: Aggregate, decode: fn(&Partial) -> Result<T>) -> Function<C, T> {
    Field::new(Aggregated {
        aggregate,
        path: std::sync::OnceLock::new(),
        decode,
    })
}

/// The number of documents.
pub fn count<C>() -> Function<C, u64> {
    function(Aggregate::Count, number)
}

/// The number of distinct values of a field. It skips `None`.
#[allow(clippy::needless_pass_by_value)] // fields are `Copy`
pub fn count_distinct<C, F: AsField<C>>(field: F) -> Function<C, u64> {
    function(Aggregate::CountDistinct(field.path()), number)
}

fn number(result: &Partial) -> Result<u64> {
    match result {
        Partial::Count(count) => Ok(*count),
        _ => Err(mismatch()),
    }
}

/// The sum of a field, in a [wider type](Summand). `None` adds nothing.
///
/// The database adds the serialized numbers, so the [`Summand`] of a newtype must do the same.
#[allow(clippy::needless_pass_by_value)] // fields are `Copy`
pub fn sum<C, F: AsField<C, Value: Numeric + Summand>>(
    field: F,
) -> Function<C, <F::Value as Summand>::Total> {
    function(Aggregate::Sum(field.path()), total::<F::Value>)
}

/// The smallest value of a field, if there is one. It skips `None` and NaN, so the result for an option can be flattened.
#[allow(clippy::needless_pass_by_value)]
pub fn min<C, F: AsField<C, Value: DeserializeOwned>>(field: F) -> Function<C, Option<F::Value>> {
    function(Aggregate::Min(field.path()), optional)
}

/// The greatest value of a field, if there is one. It skips `None` and NaN, so the result for an option can be flattened.
#[allow(clippy::needless_pass_by_value)]
pub fn max<C, F: AsField<C, Value: DeserializeOwned>>(field: F) -> Function<C, Option<F::Value>> {
    function(Aggregate::Max(field.path()), optional)
}

/// The mean of a field, if it has a value. It skips `None`.
#[allow(clippy::needless_pass_by_value)]
pub fn average<C, F: AsField<C, Value: Numeric>>(field: F) -> Function<C, Option<f64>> {
    function(Aggregate::Average(field.path()), optional)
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

/// A [`Function`], a value that is computed from such functions and from the keys of a group, or a tuple of up to eight of these.
pub trait Aggregates<C> {
    /// The result, or the tuple of results.
    type Output;

    #[doc(hidden)]
    fn push_to(&self, aggregates: &mut Vec<Aggregate>);

    /// Takes its results off the front.
    #[doc(hidden)]
    fn decode(&self, results: &mut &[Partial]) -> Result<Self::Output>;
}

impl<C, T> Aggregates<C> for Function<C, T> {
    type Output = T;

    fn push_to(&self, aggregates: &mut Vec<Aggregate>) {
        aggregates.push(self.origin().aggregate.clone());
    }

    fn decode(&self, results: &mut &[Partial]) -> Result<T> {
        (self.origin().decode)(results.split_off_first().ok_or_else(mismatch)?)
    }
}

macro_rules! impl_values {
    ($($field:ty),+) => {$(
        impl<C, T: DeserializeOwned> Aggregates<C> for $field {
            type Output = T;

            fn push_to(&self, aggregates: &mut Vec<Aggregate>) {
                aggregates.push(Aggregate::Computed(self.path()));
            }

            fn decode(&self, results: &mut &[Partial]) -> Result<T> {
                let value = results.split_off_first().ok_or_else(mismatch)?.value()?;
                <Self as Columns<C>>::decode(&[value])
            }
        }
    )+};
}

impl_values!(Field<C, T>, Field<C, T, Path>);

macro_rules! impl_tuples {
    ($(($($type:ident.$index:tt),+))+) => {$(
        impl<C, $($type: Aggregates<C>),+> Aggregates<C> for ($($type,)+) {
            type Output = ($($type::Output,)+);

            fn push_to(&self, aggregates: &mut Vec<Aggregate>) {
                $(self.$index.push_to(aggregates);)+
            }

            fn decode(&self, results: &mut &[Partial]) -> Result<Self::Output> {
                Ok(($(Aggregates::decode(&self.$index, results)?,)+))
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
