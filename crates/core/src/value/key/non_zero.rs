//! Key encoding of non-zero integers: that of the inner integer. Decoding rejects zero.

use std::array::TryFromSliceError;
use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::num::{
    NonZeroI8, NonZeroI16, NonZeroI32, NonZeroI64, NonZeroI128, NonZeroIsize, NonZeroU8,
    NonZeroU16, NonZeroU32, NonZeroU64, NonZeroU128, NonZeroUsize,
};

use super::{ByteSource, IncorrectByteLength, Key, KeyEncoding, KeyVisitor, NextValueError};

/// An error of decoding a non-zero integer.
#[derive(Debug, thiserror::Error)]
pub enum NonZeroKeyError {
    /// The encoded key has the wrong length for the integer.
    #[error("the stored key has another length than its type: was the type changed?")]
    IncorrectByteLength,
    /// The integer is zero.
    #[error("the value of a non-zero key is zero")]
    ValueIsZero,
}

crate::support::impl_from! { for NonZeroKeyError:
    |_: TryFromSliceError| Self::IncorrectByteLength;
    |_: IncorrectByteLength| Self::IncorrectByteLength;
}

impl From<NonZeroKeyError> for io::Error {
    fn from(error: NonZeroKeyError) -> Self {
        Self::new(ErrorKind::InvalidData, error)
    }
}

macro_rules! impl_non_zero_key {
    ($error:ty: $($non_zero:ident($integer:ty)),+ $(,)?) => {$(
        impl<'k> Key<'k> for $non_zero {
            const CAN_OWN_BYTES: bool = false;

            fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
                let value = <$integer>::from_ord_bytes(bytes)?;
                Self::new(value).ok_or_else(|| NonZeroKeyError::ValueIsZero.into())
            }

            fn first_value() -> Result<Self, NextValueError> {
                Ok(const { Self::new(1).expect("one is not zero") })
            }

            fn next_value(&self) -> Result<Self, NextValueError> {
                let next = self.get().checked_add(1).ok_or(NextValueError::WouldWrap)?;
                // Skip zero: the successor of -1 is 1.
                Ok(Self::new(next).unwrap_or(const { Self::new(1).expect("one is not zero") }))
            }
        }

        impl KeyEncoding for $non_zero {
            type Error = $error;

            const LENGTH: Option<usize> = <$integer as KeyEncoding>::LENGTH;

            fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
                <$integer>::describe(visitor);
            }

            fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
                Ok(Cow::Owned(self.get().as_ord_bytes()?.into_owned()))
            }
        }
    )+};
}

impl_non_zero_key! {
    NonZeroKeyError:
    NonZeroU8(u8),
    NonZeroU16(u16),
    NonZeroU32(u32),
    NonZeroU64(u64),
    NonZeroU128(u128),
    NonZeroI8(i8),
    NonZeroI16(i16),
    NonZeroI32(i32),
    NonZeroI64(i64),
    NonZeroI128(i128),
}

impl_non_zero_key! {
    io::Error:
    NonZeroUsize(usize),
    NonZeroIsize(isize),
}
