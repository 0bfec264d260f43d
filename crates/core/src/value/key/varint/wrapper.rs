//! `VarInt`: any primitive integer, encoded in as few bytes as its value needs. The bytes do not
//! depend on the integer's width, so a key may be widened later.

use std::borrow::Cow;
use std::fmt::{Debug, Display, Formatter};
use std::hash::Hash;
use std::io;
use std::ops::{Add, BitAnd, BitOr, BitXor, Deref, DerefMut, Div, Mul, Not, Rem, Shl, Shr, Sub};

use ordered_varint::Variable;
use serde::{Deserialize, Serialize};

use self::sealed::Sealed;
use super::{decode, encode};
use crate::value::key::{
    ByteSource, CompositeKind, Key, KeyEncoding, KeyKind, KeyLayout, KeyVisitor,
};

mod sealed {
    /// Restricts [`VariableInteger`](super::VariableInteger) to the primitive integers.
    pub trait Sealed {
        /// `Signed` or `Unsigned`.
        const KIND: super::KeyKind;
    }
}

/// A primitive integer that can be the value of a [`VarInt`].
pub trait VariableInteger:
    Sealed + Variable + Copy + Ord + Hash + Debug + Display + Default + Send + Sync + 'static
{
}

/// An integer key that takes only as many bytes as its value needs.
///
/// ```
/// use bonsaidb_core::key::{KeyEncoding, VarInt};
///
/// assert_eq!(VarInt(7_u64).as_ord_bytes().unwrap().len(), 1);
/// assert_eq!(VarInt(u64::MAX).as_ord_bytes().unwrap().len(), 9);
/// ```
#[derive(
    Debug, Default, Clone, Copy, Eq, PartialEq, Ord, PartialOrd, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct VarInt<T>(pub T)
where
    T: VariableInteger;

impl<'k, T: VariableInteger> Key<'k> for VarInt<T> {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        decode(&bytes).map(Self)
    }
}

impl<T: VariableInteger> KeyEncoding for VarInt<T> {
    type Error = io::Error;

    const LENGTH: Option<usize> = None;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        visitor.visit_composite(
            CompositeKind::Struct(Cow::Borrowed("bonsaidb::core::key::VarInt")),
            1,
        );
        visitor.visit_type(T::KIND);
    }

    fn layout() -> KeyLayout {
        KeyLayout::Basic(T::KIND)
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        encode(&self.0)
    }
}

impl<T: VariableInteger> Display for VarInt<T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        Display::fmt(&self.0, f)
    }
}

impl<T: VariableInteger> From<T> for VarInt<T> {
    fn from(value: T) -> Self {
        Self(value)
    }
}

impl<T: VariableInteger> Deref for VarInt<T> {
    type Target = T;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<T: VariableInteger> DerefMut for VarInt<T> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<T: VariableInteger + Not<Output = T>> Not for VarInt<T> {
    type Output = Self;

    fn not(self) -> Self::Output {
        Self(!self.0)
    }
}

macro_rules! impl_operators {
    ($($operator:ident::$method:ident),+ $(,)?) => {$(
        impl<T: VariableInteger + $operator<Output = T>> $operator<T> for VarInt<T> {
            type Output = Self;

            fn $method(self, rhs: T) -> Self::Output {
                Self(self.0.$method(rhs))
            }
        }
    )+};
}

impl_operators! {
    Add::add,
    Sub::sub,
    Mul::mul,
    Div::div,
    Rem::rem,
    BitAnd::bitand,
    BitOr::bitor,
    BitXor::bitxor,
    Shl::shl,
    Shr::shr,
}

macro_rules! impl_variable_integers {
    ($kind:ident: $($integer:ty),+ $(,)?) => {$(
        impl Sealed for $integer {
            const KIND: KeyKind = KeyKind::$kind;
        }

        impl VariableInteger for $integer {}

        impl From<VarInt<$integer>> for $integer {
            fn from(value: VarInt<$integer>) -> Self {
                value.0
            }
        }
    )+};
}

impl_variable_integers!(Unsigned: u8, u16, u32, u64, u128, usize);
impl_variable_integers!(Signed: i8, i16, i32, i64, i128, isize);
