//! Computed values of any type: a constant, a choice, a fallback for `None`, the start of a text, and the elements of a list.

use serde::Serialize;

use super::{Condition, Constant, Elements, Field, Operand, Text};
use crate::expr::syntax::{Expression, Function, Literal, Path, Segment};

/// Returns a constant as a value of each document, for the left side of an operator: `constant(100) - b.percent`.
#[allow(clippy::needless_pass_by_value)] // like other constants
pub fn constant<C, T: Serialize + 'static>(value: T) -> Field<C, T, Path> {
    Field::new(Constant::<T>::to_literal(&value).into_path())
}

/// The first value of a [choice](Condition::if_else), which decides its type: a value of the document `C`, text, or a number.
#[diagnostic::on_unimplemented(note = "write any other constant as `constant(..)`")]
pub trait Branch<C, T>: Operand<C, T> {}

impl<C, T, P: AsRef<[Segment]>> Branch<C, T> for Field<C, T, P> {}
impl<C, T, P: AsRef<[Segment]>> Branch<C, T> for &Field<C, T, P> {}
impl<C> Branch<C, String> for &str {}

macro_rules! branches {
    ($($type:ty),+) => {$(
        impl<C> Branch<C, Self> for $type {}
    )+};
}

branches!(
    String, bool, f32, f64, u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize
);
#[cfg(feature = "rust_decimal")]
branches!(rust_decimal::Decimal);

#[allow(clippy::needless_pass_by_value)] // References are constants too.
impl<C> Condition<C> {
    /// Returns `then` where it holds, and `otherwise` elsewhere. Only that one is computed.
    pub fn if_else<T>(
        self,
        then: impl Branch<C, T>,
        otherwise: impl Operand<C, T>,
    ) -> Field<C, T, Path> {
        Field::new(
            Expression::Choice(
                self.into_filter(),
                vec![then.to_path(), otherwise.to_path()],
            )
            .into_path(),
        )
    }
}

impl<C, P: AsRef<[Segment]>> Field<C, bool, P> {
    /// Like [`Condition::if_else`].
    pub fn if_else<T>(
        &self,
        then: impl Branch<C, T>,
        otherwise: impl Operand<C, T>,
    ) -> Field<C, T, Path> {
        self.eq(true).if_else(then, otherwise)
    }
}

impl<C, T, P: AsRef<[Segment]>> Field<C, Option<T>, P> {
    /// Returns the value, or `fallback` for `None`.
    #[allow(clippy::needless_pass_by_value)] // References are constants too.
    pub fn unwrap_or(&self, fallback: impl Operand<C, T>) -> Field<C, T, Path> {
        Field::new(Function::Coalesce.of(self.path(), fallback.to_path()))
    }
}

impl<C, T, P: AsRef<[Segment]>> Field<C, T, P> {
    /// Returns the first `count` characters of the text, as `chars()` counts them.
    pub fn left(&self, count: usize) -> Field<C, T, Path>
    where
        T: Text,
    {
        Field::new(Function::Left.of(self.path(), Literal::of(&count).into_path()))
    }

    /// Stands for each element in `group_by`. A document is then in the group of each distinct element, once.
    pub fn each(&self) -> Field<C, T::Part, Path>
    where
        T: Elements,
    {
        self.join(&[Segment::Each])
    }
}
