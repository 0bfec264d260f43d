//! Key encoding of `usize`, `isize` and the integers of `ordered_varint` as order-preserving varints, so that the bytes
//! do not depend on the machine's word size.

use std::io;

use ordered_varint::{Signed, Unsigned};

use super::{decode, encode};
use crate::value::key::basic::basic_encoding;
use crate::value::key::{ByteSource, Key, NextValueError};

macro_rules! impl_varint_key {
    ($integer:ty, $kind:ident, $zero:expr, $next:expr) => {
        impl<'k> Key<'k> for $integer {
            const CAN_OWN_BYTES: bool = false;

            fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
                decode(&bytes)
            }

            fn first_value() -> Result<Self, NextValueError> {
                Ok($zero)
            }

            fn next_value(&self) -> Result<Self, NextValueError> {
                $next(*self).ok_or(NextValueError::WouldWrap)
            }
        }

        basic_encoding!([] $integer => Self, $kind, None, io::Error, |this| encode(this));
    };
}

impl_varint_key!(usize, Unsigned, 0, |value: Self| value.checked_add(1));
impl_varint_key!(isize, Signed, 0, |value: Self| value.checked_add(1));
impl_varint_key!(Unsigned, Unsigned, Self::from(0_u8), next_unsigned);
impl_varint_key!(Signed, Signed, Self::from(0_i8), next_signed);

/// The largest number that an ordered varint can hold, plus one.
const UNSIGNED_END: u128 = 1 << 124;
const SIGNED_END: i128 = 1 << 123;

fn next_unsigned(value: Unsigned) -> Option<Unsigned> {
    let next = u128::from(value).checked_add(1)?;
    (next < UNSIGNED_END).then(|| Unsigned::from(next))
}

fn next_signed(value: Signed) -> Option<Signed> {
    let next = i128::from(value).checked_add(1)?;
    (next < SIGNED_END).then(|| Signed::from(next))
}
