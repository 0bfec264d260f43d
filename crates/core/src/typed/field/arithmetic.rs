//! The operators `+`, `-`, `*`, `/` and `%` of typed paths, and the types of their results.

use std::ops::{Add, Div, Mul, Rem, Sub};

#[cfg(feature = "rust_decimal")]
use rust_decimal::Decimal;

use super::{Field, Operand};
use crate::expr::syntax::{Function, Literal, Path, Segment};

/// A type that the database can compute with: an integer, a float, a `Decimal`, or an `Option` of one.
///
/// - Integers are computed in 128 bits with a sign, and must fit their type only where they are returned or stored. Their
///   quotient is rounded towards zero.
/// - Decimals are computed as `rust_decimal` does: exactly, up to 28 digits.
/// - An overflow and a division by zero fail the query, also with floats.
/// - If an operand is `None`, so is the result.
#[diagnostic::on_unimplemented(message = "a query cannot compute with `{Self}`")]
pub trait Number {
    /// The type without its `Option`.
    type Bare;
    /// `T`, in an `Option` if this type is one.
    type Like<T>;
    /// `T`, in an `Option` if this type or `N` is one.
    type LikeEither<N: Number, T>;

    #[doc(hidden)]
    fn one() -> Literal;
}

impl<B: Number> Number for Option<B> {
    type Bare = B::Bare;
    type Like<T> = Option<T>;
    type LikeEither<N: Number, T> = Option<T>;

    fn one() -> Literal {
        B::one()
    }
}

/// The type of a result with operands of two types.
///
/// Equal types give that type, and different integers an `i64`. An integer takes the type of a float or a decimal, and two of
/// those give an `f64`.
pub trait Promote<Other> {
    /// That type.
    type Output;
}

/// The right side of an operator after a value of the type `T`: a number, or another value of the document `C`.
#[diagnostic::on_unimplemented(message = "a query cannot compute with `{T}` and `{Self}`")]
pub trait Term<C, T> {
    /// The type of the result.
    type Output;

    #[doc(hidden)]
    fn to_path(&self) -> Path;
}

macro_rules! fields {
    ($($field:ty),+) => {$(
        #[diagnostic::do_not_recommend]
        impl<C, T: Number, U: Number, P: AsRef<[Segment]>> Term<C, T> for $field
        where
            T::Bare: Promote<U::Bare>,
        {
            type Output = T::LikeEither<U, <T::Bare as Promote<U::Bare>>::Output>;

            fn to_path(&self) -> Path {
                self.path()
            }
        }

        fields!(@ $field: Add add Add, Sub sub Subtract, Mul mul Multiply, Div div Divide,
            Rem rem Remainder);
    )+};
    (@ $field:ty: $($trait:ident $method:ident $function:ident),+) => {$(
        impl<C, U, P: AsRef<[Segment]>, R: Term<C, U>> $trait<R> for $field {
            type Output = Field<C, R::Output, Path>;

            fn $method(self, other: R) -> Self::Output {
                Field::new(Function::$function.of(self.path(), other.to_path()))
            }
        }
    )+};
}

fields!(Field<C, U, P>, &Field<C, U, P>);

/// A constant for values of the type `T`. Each has one type of integers and one of floats, so that the compiler infers literals.
pub trait ConstantFor<T> {}

/// A type of numbers that is not `T`, or an `Option` of one.
pub trait OtherNumber<T> {}

impl<T, U: OtherNumber<T>> OtherNumber<T> for Option<U> {}

/// A type of integers.
#[diagnostic::on_unimplemented(
    message = "`cast` takes an integer, and not `{Self}`",
    note = "fields of different numbers can be compared, combined and assigned without it"
)]
pub trait Integer {}

/// Lets fields of other numbers be compared with those of one type, and be assigned to them.
macro_rules! operands {
    ($number:ty: $($given:ty => $field:ty),+) => {$(
        #[diagnostic::do_not_recommend]
        impl<C, U: OtherNumber<$number>, P: AsRef<[Segment]>> Operand<C, $field> for $given {
            fn to_untyped(&self) -> Result<Literal, Path> {
                Err(self.path())
            }
        }
    )+};
}

macro_rules! numbers {
    ($($number:ty),+ => $one:expr, $literal:expr) => {$(
        impl Number for $number {
            type Bare = Self;
            type Like<T> = T;
            type LikeEither<N: Number, T> = N::Like<T>;

            fn one() -> Literal {
                $literal(&$one)
            }
        }

        impl Promote<Self> for $number {
            type Output = Self;
        }

        impl ConstantFor<Self> for $number {}

        operands!($number: Field<C, U, P> => $number, Field<C, U, P> => Option<$number>);
        operands!($number: &Field<C, U, P> => $number, &Field<C, U, P> => Option<$number>);

        #[diagnostic::do_not_recommend]
        impl<C, T: Number<Bare: Promote<Self>>> Term<C, T> for $number
        where
            Self: ConstantFor<T::Bare>,
        {
            type Output = T::Like<<T::Bare as Promote<Self>>::Output>;

            fn to_path(&self) -> Path {
                $literal(self).into_path()
            }
        }
    )+};
}

macro_rules! promote {
    ($one:ty, [$($other:ty),*] => $output:ty) => {$(
        impl OtherNumber<$other> for $one {}
        impl OtherNumber<$one> for $other {}

        impl Promote<$other> for $one {
            type Output = $output;
        }

        impl Promote<$one> for $other {
            type Output = $output;
        }
    )*};
}

macro_rules! integers {
    () => {};
    ($first:ty $(, $rest:ty)*) => {
        numbers!($first => 1, Literal::of);
        promote!($first, [$($rest),*] => i64);
        promote!($first, [f32] => f32);
        promote!($first, [f64] => f64);
        impl Integer for $first {}
        impl ConstantFor<$first> for f64 {}
        #[cfg(feature = "rust_decimal")]
        promote!($first, [Decimal] => Decimal);
        #[cfg(feature = "rust_decimal")]
        impl ConstantFor<$first> for Decimal {}
        integers!($($rest),*);
    };
}

integers!(
    u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize
);
numbers!(f32, f64 => 1., Literal::of);
promote!(f32, [f64] => f64);
impl ConstantFor<f32> for i32 {}
impl ConstantFor<f64> for i32 {}

#[cfg(feature = "rust_decimal")]
const _: () = {
    numbers!(Decimal => Decimal::ONE, decimal);
    promote!(Decimal, [f32, f64] => f64);
    impl ConstantFor<Decimal> for i32 {}

    /// With some features of its crate, it would be serialized as a float.
    fn decimal(number: &Decimal) -> Literal {
        Literal::Text(number.to_string())
    }
};

impl<C, T: Number, P: AsRef<[Segment]>> Field<C, T, P> {
    /// Returns an integer as another type of number, to have room for a result: `b.slots.cast::<i64>() - 8`.
    pub fn cast<U: Number>(&self) -> Field<C, T::Like<U>, Path>
    where
        T::Bare: Integer,
    {
        Field::new(Function::Multiply.of(self.path(), U::one().into_path()))
    }

    /// Rounds to a number of decimal places, and halves away from zero. With -1 it rounds to tens.
    pub fn round(&self, places: i8) -> Field<C, T, Path> {
        Field::new(Function::Round.of(self.path(), Literal::of(&places).into_path()))
    }
}
