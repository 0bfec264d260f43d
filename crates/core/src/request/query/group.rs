//! The results of an aggregation: groups with partial aggregates, which can be merged across ranges and shards.

use arc_bytes::serde::Bytes;
use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use super::Aggregate;
use crate::catalog::reductions::{Average, DecimalSum, Reduction, Sum};
use crate::expr::evaluate::Numeric;
use crate::value::serialization::{Value, to_vec};
use crate::{Error, Result};

/// The documents that agree in the fields of a grouping.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// Bytes that sort as the groups do.
    pub key: Bytes,
    /// The [`values`](super::values) of these fields.
    pub values: Bytes,
    /// One result for each aggregate function.
    pub results: Vec<Partial>,
}

impl Group {
    /// Returns a group without documents.
    #[doc(hidden)]
    pub fn empty<'a>(
        key: &[u8],
        values: &[Value],
        aggregates: impl Iterator<Item = &'a Aggregate>,
    ) -> Result<Self> {
        Ok(Self {
            key: key.into(),
            values: to_vec(values)?.into(),
            results: aggregates.map(Partial::empty).collect_vec(),
        })
    }

    /// Adds the results for other documents of the same group.
    ///
    /// # Errors
    ///
    /// Those of [`Partial::merge`].
    pub fn merge(&mut self, other: Self) -> Result<()> {
        self.results
            .iter_mut()
            .zip(other.results)
            .try_for_each(|(result, more)| result.merge(more))
    }

    /// Returns the approximate size in memory.
    pub fn bytes(&self) -> usize {
        let results = self.results.iter().map(|result| match result {
            Partial::Min(Some((key, value))) | Partial::Max(Some((key, value))) => {
                size_of::<Partial>() + key.0.capacity() + value.0.capacity()
            }
            Partial::Computed(value) => size_of::<Partial>() + value.len(),
            _ => size_of::<Partial>(),
        });
        size_of::<Self>() + self.key.len() + self.values.0.capacity() + results.sum::<usize>()
    }
}

/// The state of an [`Aggregate`] function over some documents.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Partial {
    /// The number of documents.
    Count(u64),
    /// A sum, in two parts.
    Sum {
        /// The sum of the integers and decimals.
        exact: DecimalSum,
        /// The sum of the floats, if there were any.
        floats: Option<Sum<f64>>,
    },
    /// The key bytes of the smallest value, and that value in the [default format](crate::serialization).
    Min(Option<(Bytes, Bytes)>),
    /// The same for the greatest value.
    Max(Option<(Bytes, Bytes)>),
    /// The mean.
    Average(Average),
    /// A final value, in the [default format](crate::serialization).
    Computed(Bytes),
}

impl Partial {
    /// Returns the state over no documents.
    pub fn empty(aggregate: &Aggregate) -> Self {
        match aggregate {
            Aggregate::Count | Aggregate::CountDistinct(_) => Self::Count(0),
            Aggregate::Computed(_) => Self::Computed(Bytes::default()),
            Aggregate::Sum(_) => Self::Sum {
                exact: DecimalSum::default(),
                floats: None,
            },
            Aggregate::Min(_) => Self::Min(None),
            Aggregate::Max(_) => Self::Max(None),
            Aggregate::Average(_) => Self::Average(Average::default()),
        }
    }

    /// Returns the result. An extreme or a mean of no values is `None`, and a sum with decimal places is text.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] if the bytes of an extreme are malformed.
    pub fn value(&self) -> Result<Value> {
        Ok(match self {
            Self::Count(count) => Value::Unsigned((*count).into()),
            Self::Sum {
                exact,
                floats: Some(floats),
            } => Value::Float(floats.get() + exact.to_f64()),
            Self::Sum {
                exact,
                floats: None,
            } => exact
                .to_integer()
                .map_or_else(|| Value::Text(exact.to_string()), Value::from),
            Self::Min(Some((_, value))) | Self::Max(Some((_, value))) | Self::Computed(value) => {
                Value::from_slice(value)?
            }
            Self::Min(None) | Self::Max(None) => Value::None,
            Self::Average(average) => average.get().map_or(Value::None, Value::Float),
        })
    }

    /// Adds the state of the same function over other documents.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`] if a sum leaves the range of `i128`, and [`Error::Protocol`] for another function.
    pub fn merge(&mut self, other: Self) -> Result<()> {
        match (&mut *self, &other) {
            (Self::Count(count), Self::Count(more)) => *count = count.saturating_add(*more),
            (
                Self::Sum { exact, floats },
                Self::Sum {
                    exact: more,
                    floats: more_floats,
                },
            ) => {
                *exact = exact.checked_add(more).ok_or_else(overflow)?;
                if let Some(more) = more_floats {
                    floats.get_or_insert_default().append(more);
                }
            }
            (Self::Average(average), Self::Average(more)) => average.append(more),
            (Self::Min(_), Self::Min(extreme)) | (Self::Max(_), Self::Max(extreme)) => {
                if extreme
                    .as_ref()
                    .is_some_and(|(key, _)| self.is_improved_by(key))
                {
                    *self = other;
                }
            }
            _ => {
                return Err(Error::protocol(
                    "the results belong to different aggregate functions",
                ));
            }
        }
        Ok(())
    }

    /// Adds a number to a sum or a mean.
    #[doc(hidden)]
    #[inline]
    pub fn add(&mut self, number: Numeric) -> Result<()> {
        match self {
            Self::Sum { exact, floats } => match DecimalSum::of(number) {
                Some(more) => *exact = exact.checked_add(&more).ok_or_else(overflow)?,
                None => floats
                    .get_or_insert_default()
                    .append(&Sum::of(number.to_f64())),
            },
            Self::Average(average) => average.append(&Average::of(number.to_f64())),
            _ => {}
        }
        Ok(())
    }

    /// Adds a stored sum, which may have more digits than one number. A decimal is text.
    #[doc(hidden)]
    pub fn add_sum(&mut self, value: &Value) -> Result<()> {
        let no_number = || Error::serialization("a value to add is not a number");
        let (exact, float) = match value {
            Value::None | Value::Unit | Value::Some(_) => return Ok(()),
            Value::Float(number) => (DecimalSum::default(), Some(*number)),
            Value::Unsigned(number) => (
                i128::try_from(*number).map_err(|_| overflow())?.into(),
                None,
            ),
            Value::Negative(number) => ((*number).into(), None),
            Value::Text(text) => (DecimalSum::parse(text).ok_or_else(no_number)?, None),
            _ => return Err(no_number()),
        };
        self.merge(Self::Sum {
            exact,
            floats: float.map(Sum::of),
        })
    }

    /// Whether a value with these key bytes would be a new extreme.
    #[doc(hidden)]
    #[inline]
    pub fn is_improved_by(&self, key: &[u8]) -> bool {
        match self {
            Self::Min(Some((smallest, _))) => *key < smallest[..],
            Self::Max(Some((greatest, _))) => *key > greatest[..],
            _ => true,
        }
    }

    /// Replaces an extreme. Returns false, and changes nothing, for `None` and NaN.
    #[doc(hidden)]
    pub fn replace(&mut self, key: &[u8], value: &Value) -> Result<bool> {
        match (self, value) {
            (_, Value::None | Value::Unit) => return Ok(false),
            (_, Value::Float(number)) if number.is_nan() => return Ok(false),
            (Self::Min(extreme) | Self::Max(extreme), _) => {
                *extreme = Some((key.into(), to_vec(value)?.into()));
            }
            _ => {}
        }
        Ok(true)
    }
}

fn overflow() -> Error {
    Error::limit_exceeded("the sum does not fit into 128 bits with a sign")
}
