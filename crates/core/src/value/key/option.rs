//! Key encoding of `Option`: `00` for `None`, which sorts first, or `01` and the value. If the value has a fixed
//! length, `None` is padded with zeros, so the option has one too and needs no terminator in a composite key.

use std::borrow::Cow;

use super::{ByteSource, CompositeKind, Key, KeyEncoding, KeyLayout, KeyVisitor, NextValueError};

const NONE: u8 = 0;
const SOME: u8 = 1;

/// A padded `None` up to this length needs no allocation.
static ZEROS: [u8; 64] = [0; 64];

impl<'k, T: Key<'k>> Key<'k> for Option<T> {
    const CAN_OWN_BYTES: bool = T::CAN_OWN_BYTES;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        match bytes.first() {
            None | Some(&NONE) => Ok(None),
            Some(_) => T::from_ord_bytes(bytes.without_first()).map(Some),
        }
    }

    fn first_value() -> Result<Self, NextValueError> {
        T::first_value().map(Some)
    }

    fn next_value(&self) -> Result<Self, NextValueError> {
        self.as_ref().map(T::next_value).transpose()
    }
}

impl<T: KeyEncoding<K>, K: KeyEncoding<K>> KeyEncoding<Option<K>> for Option<T> {
    type Error = T::Error;

    // The key type's length, not `T`'s: the decoder knows only the key type.
    const LENGTH: Option<usize> = match <K as KeyEncoding<K>>::LENGTH {
        Some(length) => Some(1 + length),
        None => None,
    };

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        visitor.visit_composite(CompositeKind::Option, 1);
        T::describe(visitor);
    }

    fn layout() -> KeyLayout {
        KeyLayout::Option(Box::new(T::layout()))
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        let Some(value) = self else {
            let length = Self::LENGTH.unwrap_or(1);
            return Ok(match ZEROS.get(..length) {
                Some(zeros) => Cow::Borrowed(zeros),
                None => Cow::Owned(vec![NONE; length]),
            });
        };
        let value = value.as_ord_bytes()?;
        Ok(Cow::Owned([&[SOME], &*value].concat()))
    }
}
