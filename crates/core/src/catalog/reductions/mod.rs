//! Built-in aggregates for views: count, sum, minimum, maximum, average, first and last.
//!
//! A view whose `value` is one of them, or a tuple of several, needs no `reduce` function: the flag `reduce` of its
//! derive is enough. The indexes of a [`Collection`](crate::schema::Collection) have them by name.
//!
//! ```
//! # fn main() -> Result<(), bonsaidb_local::Error> {
//! # let folder = tempfile::tempdir()?;
//! # use bonsaidb_core::connection::Connection;
//! # use bonsaidb_core::document::{CollectionDocument, Emit};
//! # use bonsaidb_core::schema::{
//! #     Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
//! # };
//! # use bonsaidb_local::Database;
//! # use bonsaidb_local::config::{Builder, StorageConfiguration};
//! # use serde::{Deserialize, Serialize};
//! use bonsaidb_core::schema::reductions::{Average, Max};
//!
//! #[derive(Debug, Serialize, Deserialize, Collection)]
//! #[collection(name = "readings", views = [ByCountry])]
//! struct Reading {
//!     station: String, // "CH-Davos"
//!     celsius: f64,
//! }
//!
//! #[derive(Debug, Clone, View, ViewSchema)]
//! #[view(collection = Reading, key = String, value = (Average, Max<f64>), reduce)]
//! struct ByCountry;
//!
//! impl CollectionMapReduce for ByCountry {
//!     fn map<'doc>(&self, reading: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
//!         let Reading { station, celsius } = reading.contents;
//!         let country = station[..2].to_owned();
//!         reading.header.emit_key_and_value(country, (Average::of(celsius), Max::of(celsius)))
//!     }
//! }
//!
//! let db = Database::open::<Reading>(StorageConfiguration::new(folder.path()))?;
//! for (station, celsius) in [("CH-Davos", -4.0), ("CH-Basel", 7.0), ("IT-Rome", 15.0)] {
//!     Reading { station: station.to_owned(), celsius }.push_into(&db)?;
//! }
//! let (average, max) = db.view::<ByCountry>().with_key("CH").reduce()?;
//! assert_eq!((average.get(), max.get()), (Some(1.5), Some(&7.0)));
//! # Ok(())
//! # }
//! ```

mod decimal;
mod selectors;
mod shape;
mod sums;

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

pub use self::decimal::DecimalSum;
pub use self::selectors::{First, Last, Max, Min};
pub use self::shape::Shape;
pub use self::sums::{Average, FloatSum, Number, Sum, Summand};

/// A view value that defines its own reduction.
///
/// It must be a monoid: [`append`](Self::append) is associative, and the default is its identity. It need not be
/// commutative.
pub trait Reduction: Clone + Default + Send + Sync + 'static {
    /// Merges `next`, which covers the mappings after those of `self`.
    fn append(&mut self, next: &Self);

    /// Returns the shape of the serialized value, for tools.
    #[must_use]
    fn shape() -> Shape {
        Shape::Plain
    }

    /// Reduces `values` to one.
    fn reduce<'a>(values: impl Iterator<Item = &'a Self>) -> Self {
        values.fold(Self::default(), |mut reduced, next| {
            reduced.append(next);
            reduced
        })
    }
}

/// The number of mappings.
#[derive(
    Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Hash, Default, Serialize, Deserialize,
)]
pub struct Count(u64);

impl Count {
    /// One mapping.
    pub const ONE: Self = Self(1);

    /// Returns the number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl Reduction for Count {
    fn append(&mut self, next: &Self) {
        self.0 = self.0.saturating_add(next.0);
    }
}

/// A reduction that counts mappings: a [`Count`], or a tuple that starts with one.
#[diagnostic::on_unimplemented(
    message = "the view is reduced to `{Self}`, and does not count its mappings",
    label = "no `Count`",
    note = "put `count` in front of the reductions of an index: `reduce = (count, ..)`"
)]
pub trait WithCount {
    /// Returns the number of mappings.
    fn count(&self) -> u64;
}

impl WithCount for Count {
    fn count(&self) -> u64 {
        self.0
    }
}

impl From<Count> for u64 {
    fn from(count: Count) -> Self {
        count.0
    }
}

impl PartialEq<u64> for Count {
    fn eq(&self, other: &u64) -> bool {
        self.0 == *other
    }
}

impl Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

fn display<T: Display>(value: Option<&T>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match value {
        Some(value) => Display::fmt(value, f),
        None => f.pad("-"),
    }
}

macro_rules! impl_tuple {
    ($($field:ident.$index:tt),*) => {
        impl<A: Reduction, $($field: Reduction),*> Reduction for (A, $($field,)*) {
            fn append(&mut self, next: &Self) {
                self.0.append(&next.0);
                $(self.$index.append(&next.$index);)*
            }

            fn shape() -> Shape {
                Shape::Tuple(vec![A::shape(), $($field::shape()),*])
            }
        }

        impl<$($field),*> WithCount for (Count, $($field,)*) {
            fn count(&self) -> u64 {
                self.0.get()
            }
        }
    };
}

impl_tuple!();
impl_tuple!(B.1);
impl_tuple!(B.1, C.2);
impl_tuple!(B.1, C.2, D.3);
impl_tuple!(B.1, C.2, D.3, E.4);
impl_tuple!(B.1, C.2, D.3, E.4, F.5);
impl_tuple!(B.1, C.2, D.3, E.4, F.5, G.6);
impl_tuple!(B.1, C.2, D.3, E.4, F.5, G.6, H.7);

#[cfg(test)]
mod tests {
    use super::*;

    type All = (
        Count,
        Sum<f64>,
        Min<f64>,
        Max<f64>,
        Average,
        First<f64>,
        Last<f64>,
    );

    fn one(value: f64) -> All {
        (
            Count::ONE,
            Sum::of(value),
            Min::of(value),
            Max::of(value),
            Average::of(value),
            First::of(value),
            Last::of(value),
        )
    }

    #[test]
    fn every_grouping_has_the_same_result() {
        let values = [0.1, 1e16, 0.2, f64::NAN.min(0.3), -1e16, 7.5, -0.1, 1e-9].map(one);
        let whole = All::reduce(values.iter());
        for first in 0..=values.len() {
            for second in first..=values.len() {
                let groups = [&values[..first], &values[first..second], &values[second..]];
                let groups = groups.map(|group| All::reduce(group.iter()));
                let reduced = All::reduce(groups.iter());
                assert_eq!(reduced.1.get().to_bits(), whole.1.get().to_bits());
                assert_eq!(reduced.4.get(), whole.4.get());
                let rest = |all: &All| (all.0, all.2, all.3, all.5, all.6);
                assert_eq!(rest(&reduced), rest(&whole));
            }
        }
        assert_eq!(whole.0, 8);
        assert_eq!((whole.2.get(), whole.3.get()), (Some(&-1e16), Some(&1e16)));
        assert_eq!((whole.5.get(), whole.6.get()), (Some(&0.1), Some(&1e-9)));
    }

    #[test]
    fn no_values_reduce_to_the_identity() {
        let nothing = All::reduce([].iter());
        assert_eq!((nothing.0.get(), nothing.1.get()), (0, 0.0));
        assert_eq!((nothing.2.get(), nothing.4.get()), (None, None));
    }

    #[test]
    fn min_and_max_ignore_nan() {
        for values in [[f64::NAN, 1.0], [1.0, f64::NAN]] {
            assert_eq!(Min::reduce(values.map(Min::of).iter()).get(), Some(&1.0));
            assert_eq!(Max::reduce(values.map(Max::of).iter()).get(), Some(&1.0));
        }
    }

    /// Regression: `Last` returned an older document's value when the last value was `None`.
    #[test]
    fn a_none_value_is_preserved() {
        let last = Last::reduce([Some(1), None].map(Last::of).iter());
        assert_eq!(last.get(), Some(&None));
        let stored = crate::value::serialization::to_vec(&last).unwrap();
        assert_eq!(
            crate::value::serialization::from_slice::<Last<Option<i32>>>(&stored).unwrap(),
            last
        );
    }

    #[test]
    fn infinite_sums_stay_infinite() {
        let sum = Sum::reduce([f64::INFINITY, 1.0].map(Sum::of).iter());
        assert!(sum.get().is_infinite());
    }

    #[test]
    fn sums_of_integers_do_not_overflow() {
        let sum = Sum::reduce([u64::MAX, u64::MAX].map(Sum::of).iter());
        assert_eq!(sum.get(), 2 * u128::from(u64::MAX));
    }

    #[test]
    fn stored_values_are_short() {
        fn length(value: &impl Serialize) -> usize {
            crate::value::serialization::to_vec(value).unwrap().len()
        }
        assert!(length(&Count::ONE) <= 6, "{}", length(&Count::ONE));
        assert!(length(&Sum::of(7_u32)) <= 6, "{}", length(&Sum::of(7_u32)));
        assert!(length(&one(1.5)) <= 60, "{}", length(&one(1.5)));
    }
}
