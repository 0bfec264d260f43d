//! Typed paths as the columns and sort keys of a query.

use std::marker::PhantomData;

use bonsaidb_collections::IteratorExt;
use serde::de::DeserializeOwned;

use super::Field;
use crate::expr::syntax::{Order, Path, Segment};
use crate::value::serialization;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// A field of a document `C`, or a reference to one.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no field of `{C}`",
    note = "return a field: `|b| b.votes`"
)]
pub trait AsField<C> {
    /// The type of the field.
    type Value;

    /// Returns the untyped path.
    fn path(&self) -> Path;
}

/// A field of a document `C`, or a tuple of up to 12.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no field of `{C}`, and no tuple of fields",
    note = "return fields: `|b| (b.title, b.votes)`; a condition becomes one by `if_else`"
)]
pub trait Columns<C> {
    /// The type of the field, or the tuple of their types.
    type Output;

    /// Returns the untyped paths.
    fn paths(&self) -> Vec<Path>;

    /// Decodes one value for each path.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] if a value is absent or of another type.
    fn decode(values: &[Value]) -> Result<Self::Output>;
}

/// The order of documents `C`: a field, which ascends, a [`SortKey`], or a tuple or list of these.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no order of `{C}`",
    note = "return fields: `|b| (b.priority, b.created.desc())`"
)]
pub trait Orders<C> {
    /// Returns the untyped sort keys.
    fn into_orders(self) -> Vec<Order>;
}

/// A field of a document `C`, with a direction.
pub struct SortKey<C>(Order, Option<bool>, PhantomData<fn(C)>);

impl<C> SortKey<C> {
    /// Sorts `None` after all values. No index gives that order for an ascending key.
    #[must_use]
    pub fn none_last(self) -> Self {
        Self(self.0, Some(true), PhantomData)
    }

    /// Sorts `None` before all values. No index gives that order for a descending key.
    #[must_use]
    pub fn none_first(self) -> Self {
        Self(self.0, Some(false), PhantomData)
    }
}

crate::support::debug_fields!([C] self => SortKey<C> { order: self.0 });

impl<C> Clone for SortKey<C> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), self.1, PhantomData)
    }
}

impl<C, T, P: AsRef<[Segment]>> Field<C, T, P> {
    /// Sorts in ascending order, with `None` first.
    pub fn asc(&self) -> SortKey<C> {
        SortKey(
            Order {
                path: self.path(),
                descending: false,
            },
            None,
            PhantomData,
        )
    }

    /// Sorts in descending order, with `None` last.
    pub fn desc(&self) -> SortKey<C> {
        SortKey(
            Order {
                path: self.path(),
                descending: true,
            },
            None,
            PhantomData,
        )
    }
}

impl<C> Orders<C> for SortKey<C> {
    fn into_orders(self) -> Vec<Order> {
        match self.1.and_then(|is_last| self.0.of_none(is_last)) {
            Some(first) => vec![first, self.0],
            None => vec![self.0],
        }
    }
}

impl<C, O: Orders<C>> Orders<C> for Vec<O> {
    fn into_orders(self) -> Vec<Order> {
        self.into_iter().flat_map(O::into_orders).collect_vec()
    }
}

fn decode<T: DeserializeOwned>(values: &[Value], index: usize) -> Result<T> {
    let value = values
        .get(index)
        .ok_or_else(|| Error::protocol("a row has too few columns"))?;
    value
        .deserialize_as()
        .map_err(|error| undecodable(value, index, &error))
}

#[cold]
fn undecodable(value: &Value, index: usize, error: &serialization::Error) -> Error {
    let remedy = match value {
        Value::None => ": select a field that can be absent with `.optional()`",
        Value::Unsigned(_) | Value::Negative(_) => {
            ": if a computed value overflows its type, `cast` it to a wider one"
        }
        _ => "",
    };
    Error::serialization(format_args!("column {}: {error}{remedy}", index + 1))
}

macro_rules! single {
    ($($field:ty),*) => {$(
        impl<C, T, P: AsRef<[Segment]>> AsField<C> for $field {
            type Value = T;

            fn path(&self) -> Path {
                self.segments().to_vec()
            }
        }

        impl<C, T: DeserializeOwned, P: AsRef<[Segment]>> Columns<C> for $field {
            type Output = T;

            fn paths(&self) -> Vec<Path> {
                vec![self.path()]
            }

            fn decode(values: &[Value]) -> Result<T> {
                decode(values, 0)
            }
        }

        impl<C, T, P: AsRef<[Segment]>> Orders<C> for $field {
            fn into_orders(self) -> Vec<Order> {
                self.asc().into_orders()
            }
        }
    )*};
}

single!(Field<C, T, P>, &Field<C, T, P>);

/// Implements the traits for the tuple in brackets and one more element, and so on.
macro_rules! tuples {
    ([$($done:tt)*]) => {};
    ([$($done:tt)*] $next:tt $($rest:tt)*) => {
        tuples!(@impl $($done)* $next);
        tuples!([$($done)* $next] $($rest)*);
    };
    (@impl $(($type:ident $index:tt))*) => {
        #[diagnostic::do_not_recommend]
        impl<C, $($type: AsField<C, Value: DeserializeOwned>),*> Columns<C> for ($($type,)*) {
            type Output = ($($type::Value,)*);

            fn paths(&self) -> Vec<Path> {
                vec![$(self.$index.path()),*]
            }

            fn decode(values: &[Value]) -> Result<Self::Output> {
                Ok(($(decode(values, $index)?,)*))
            }
        }

        #[diagnostic::do_not_recommend]
        impl<C, $($type: Orders<C>),*> Orders<C> for ($($type,)*) {
            fn into_orders(self) -> Vec<Order> {
                [$(self.$index.into_orders()),*].concat()
            }
        }
    };
}

tuples!([] (F0 0) (F1 1) (F2 2) (F3 3) (F4 4) (F5 5) (F6 6) (F7 7) (F8 8) (F9 9) (F10 10) (F11 11));
