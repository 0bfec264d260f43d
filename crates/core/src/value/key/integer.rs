//! Key encoding of fixed-width integers: big-endian, with the sign bit of signed types flipped, so that negative values
//! sort first.

use std::array::TryFromSliceError;
use std::borrow::Cow;

use super::{ByteSource, Key, NextValueError};
use crate::value::key::basic::basic_encoding;

/// The encoded key has the wrong length for its type.
#[derive(Debug, thiserror::Error)]
#[error("the stored key has another length than its type: was the type changed?")]
pub struct IncorrectByteLength;

impl From<TryFromSliceError> for IncorrectByteLength {
    fn from(_: TryFromSliceError) -> Self {
        Self
    }
}

macro_rules! impl_integer_key {
    ($($integer:ty => $kind:ident),+ $(,)?) => {$(
        impl<'k> Key<'k> for $integer {
            const CAN_OWN_BYTES: bool = false;

            #[inline]
            fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
                let distance = Self::from_be_bytes(bytes.as_ref().try_into()?);
                Ok(distance.wrapping_add(Self::MIN))
            }

            fn first_value() -> Result<Self, NextValueError> {
                Ok(0)
            }

            fn next_value(&self) -> Result<Self, NextValueError> {
                self.checked_add(1).ok_or(NextValueError::WouldWrap)
            }
        }

        basic_encoding!(
            [] $integer => Self,
            $kind,
            Some(size_of::<$integer>()),
            IncorrectByteLength,
            |this| {
                let distance = this.wrapping_sub(Self::MIN);
                Ok(Cow::Owned(distance.to_be_bytes().to_vec()))
            }
        );
    )+};
}

impl_integer_key! {
    u8 => U8,
    u16 => U16,
    u32 => U32,
    u64 => U64,
    u128 => U128,
    i8 => I8,
    i16 => I16,
    i32 => I32,
    i64 => I64,
    i128 => I128,
}
