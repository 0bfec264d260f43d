//! Key encoding of `()` (no bytes) and `bool` (`00` or `01`). Decoding accepts any bytes.

use std::borrow::Cow;
use std::convert::Infallible;

use super::{ByteSource, Key};
use crate::value::key::basic::basic_encoding;

impl<'k> Key<'k> for () {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(_: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        Ok(())
    }
}

basic_encoding!([] () => Self, Unit, Some(0), Infallible, |()| Ok(Cow::Borrowed(&[])));

impl<'k> Key<'k> for bool {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        Ok(bytes.first().is_some_and(|&byte| byte != 0))
    }
}

basic_encoding!(
    [] bool => Self,
    Bool,
    Some(1),
    Infallible,
    |this| Ok(Cow::Borrowed(if *this { &[1] } else { &[0] }))
);
