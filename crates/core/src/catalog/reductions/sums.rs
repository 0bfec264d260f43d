//! The view aggregates `Sum` and `Average`, with compensated summation of floats.

use std::fmt::{self, Display};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Reduction, Shape, display};

/// A type that can be summed. Integers accumulate in a wider type, so that sums do not overflow.
pub trait Summand: Clone + fmt::Debug + PartialEq + Send + Sync + 'static {
    /// The accumulator.
    type Sum: Clone + Default + PartialEq + fmt::Debug + Serialize + DeserializeOwned + Send + Sync;
    /// The result type.
    type Total;

    /// The shape of the serialized accumulator, for tools.
    const SHAPE: Shape = Shape::Plain;

    /// Returns an accumulator of this one value.
    fn into_sum(self) -> Self::Sum;
    /// Adds one sum to another one.
    fn add(sum: &mut Self::Sum, other: &Self::Sum);
    /// Returns the result of an accumulator.
    fn total(sum: &Self::Sum) -> Self::Total;
}

/// The sum of values.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Sum<T: Summand>(T::Sum);

impl<T: Summand> Sum<T> {
    /// The sum of one value.
    pub fn of(value: T) -> Self {
        Self(value.into_sum())
    }

    /// Returns the sum.
    pub fn get(&self) -> T::Total {
        T::total(&self.0)
    }
}

impl<T: Summand> Default for Sum<T> {
    fn default() -> Self {
        Self(T::Sum::default())
    }
}

impl<T: Summand> Reduction for Sum<T> {
    fn append(&mut self, next: &Self) {
        T::add(&mut self.0, &next.0);
    }

    fn shape() -> Shape {
        T::SHAPE
    }
}

impl<T: Summand<Total: Display>> Display for Sum<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.get(), f)
    }
}

macro_rules! impl_summand {
    ($($sum:ty: $($number:ty),+;)+) => {$($(
        impl Summand for $number {
            type Sum = $sum;
            type Total = $sum;

            fn into_sum(self) -> $sum {
                self as $sum
            }

            fn add(sum: &mut $sum, other: &$sum) {
                *sum = sum.saturating_add(*other);
            }

            fn total(sum: &$sum) -> $sum {
                *sum
            }
        }
    )+)+};
}

#[allow(clippy::cast_lossless)] // includes `usize`
mod integers {
    use super::Summand;

    impl_summand! {
        u64: u8, u16, u32;
        i64: i8, i16, i32;
        u128: u64, usize;
        i128: i64, isize;
    }
}

/// A compensated floating-point sum: the rounded sum and its rounding error. The order of additions hardly affects it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FloatSum(f64, f64);

impl FloatSum {
    const fn of(value: f64) -> Self {
        Self(value, 0.0)
    }

    fn add(&mut self, other: Self) {
        let (sum, error) = two_sum(self.0, other.0);
        *self = if sum.is_finite() {
            let (sum, error) = two_sum(sum, error + self.1 + other.1);
            Self(sum, error)
        } else {
            Self::of(sum) // An infinite sum has no rounding error.
        };
    }
}

/// Returns the rounded sum and its rounding error (the 2Sum algorithm of Møller and Knuth).
fn two_sum(a: f64, b: f64) -> (f64, f64) {
    let sum = a + b;
    let b_in_sum = sum - a;
    (sum, (a - (sum - b_in_sum)) + (b - b_in_sum))
}

macro_rules! impl_float_summand {
    ($($float:ty),+) => {$(
        impl Summand for $float {
            type Sum = FloatSum;
            type Total = f64;

            const SHAPE: Shape = Shape::FloatSum;

            fn into_sum(self) -> FloatSum {
                FloatSum::of(self.into())
            }

            fn add(sum: &mut FloatSum, other: &FloatSum) {
                sum.add(*other);
            }

            fn total(sum: &FloatSum) -> f64 {
                sum.0
            }
        }
    )+};
}

impl_float_summand!(f32, f64);

/// `None` adds nothing.
impl<T: Summand> Summand for Option<T> {
    type Sum = T::Sum;
    type Total = T::Total;

    const SHAPE: Shape = T::SHAPE;

    fn into_sum(self) -> T::Sum {
        self.map(T::into_sum).unwrap_or_default()
    }

    fn add(sum: &mut T::Sum, other: &T::Sum) {
        T::add(sum, other);
    }

    fn total(sum: &T::Sum) -> T::Total {
        T::total(sum)
    }
}

/// A number that can be averaged.
pub trait Number {
    /// Returns the nearest floating-point number.
    fn to_f64(self) -> f64;
}

macro_rules! impl_number {
    ($($number:ty),+) => {$(
        impl Number for $number {
            #[allow(clippy::cast_lossless, clippy::cast_precision_loss)] // rounds to the nearest float
            fn to_f64(self) -> f64 {
                self as f64
            }
        }
    )+};
}

impl_number!(u8, u16, u32, u64, usize, i8, i16, i32, i64, isize, f32, f64);

/// The mean of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Average(FloatSum, u64);

impl Average {
    /// The average of one value.
    pub fn of(value: impl Number) -> Self {
        Self(FloatSum::of(value.to_f64()), 1)
    }

    /// Returns the mean, unless there are no values.
    #[allow(clippy::cast_precision_loss)]
    pub fn get(&self) -> Option<f64> {
        (self.1 > 0).then(|| self.0.0 / self.1 as f64)
    }

    /// Returns the number of values.
    pub const fn count(&self) -> u64 {
        self.1
    }
}

/// The mean, or `-` if there are no values.
impl Display for Average {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        display(self.get().as_ref(), f)
    }
}

impl Reduction for Average {
    fn append(&mut self, next: &Self) {
        self.0.add(next.0);
        self.1 = self.1.saturating_add(next.1);
    }

    fn shape() -> Shape {
        Shape::Average
    }
}
