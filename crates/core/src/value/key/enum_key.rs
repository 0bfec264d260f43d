//! `EnumKey`: key encoding of a fieldless enum as its discriminant, by `num_traits`. Keys sort by that number.

use std::borrow::Cow;
use std::fmt::Debug;
use std::io::{self, ErrorKind};

use num_traits::{FromPrimitive, ToPrimitive};

use super::{ByteSource, Key, KeyEncoding, KeyKind, KeyVisitor, UnknownEnumVariant, varint};

/// A key that stores an enum as an unsigned variable-length integer.
#[derive(Debug, Clone, Copy, Eq, PartialEq, Ord, PartialOrd)]
pub struct EnumKey<T>(pub T)
where
    T: ToPrimitive + FromPrimitive + Clone + Eq + Ord + Debug + Send + Sync;

impl<'k, T> Key<'k> for EnumKey<T>
where
    T: ToPrimitive + FromPrimitive + Clone + Eq + Ord + Debug + Send + Sync,
{
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        let number = varint::decode::<u64>(&bytes)?;
        T::from_u64(number)
            .map(Self)
            .ok_or_else(|| io::Error::new(ErrorKind::InvalidData, UnknownEnumVariant))
    }
}

impl<T> KeyEncoding for EnumKey<T>
where
    T: ToPrimitive + FromPrimitive + Clone + Eq + Ord + Debug + Send + Sync,
{
    type Error = io::Error;

    const LENGTH: Option<usize> = None;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        visitor.visit_type(KeyKind::Unsigned);
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        let number = self.0.to_u64().ok_or_else(|| {
            io::Error::new(
                ErrorKind::InvalidData,
                "the number of the enum variant is not a u64",
            )
        })?;
        varint::encode(&number)
    }
}
