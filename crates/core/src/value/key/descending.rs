//! Key encoding of [`Reverse`], which sorts in descending order: the bytes of a composite key of one field, inverted.
//!
//! The terminator of a variable-length field becomes `ff`, so a text sorts after all texts that begin with it.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::composite::{append_field, unescaped};
use super::{
    ByteSource, CompositeKeyError, CompositeKind, InvalidKey, Key, KeyEncoding, KeyField,
    KeyLayout, KeyVisitor,
};

/// Appends the encoded key `field` to a sort key, whose bytes compare field by field.
pub fn append_sort_key(buffer: &mut Vec<u8>, field: &[u8], descending: bool) {
    let start = buffer.len();
    append_field(buffer, field, None);
    if descending {
        invert(&mut buffer[start..]);
    }
}

/// Converts an ascending key. `length` is the fixed length of its type, if any.
pub(crate) fn encode(ascending: &[u8], length: Option<usize>) -> Vec<u8> {
    let mut key = Vec::with_capacity(ascending.len() + 1);
    append_field(&mut key, ascending, length);
    invert(&mut key);
    key
}

/// The inverse of [`encode`].
pub(crate) fn decode(key: &[u8], length: Option<usize>) -> Result<Vec<u8>, CompositeKeyError> {
    let mut key = key.to_vec();
    invert(&mut key);
    match (length, &key[..]) {
        (Some(_), _) => Ok(key),
        (None, [escaped @ .., 0]) => unescaped(escaped),
        (None, _) => Err(CompositeKeyError::new(InvalidKey("Reverse"))),
    }
}

fn invert(bytes: &mut [u8]) {
    for byte in bytes {
        *byte = !*byte;
    }
}

impl<'k, T: Key<'k>> Key<'k> for Reverse<T> {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        let value = T::from_ord_bytes(ByteSource::Owned(decode(&bytes, T::LENGTH)?));
        value.map(Self).map_err(CompositeKeyError::new)
    }
}

impl<T: KeyEncoding<K>, K: KeyEncoding<K>> KeyEncoding<Reverse<K>> for Reverse<T> {
    type Error = CompositeKeyError;

    const LENGTH: Option<usize> = K::LENGTH;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        visitor.visit_composite(CompositeKind::Struct(Cow::Borrowed("std::cmp::Reverse")), 1);
        T::describe(visitor);
    }

    fn layout() -> KeyLayout {
        KeyLayout::Descending(Box::new(KeyField::new::<K>("0")))
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        let ascending = self.0.as_ord_bytes().map_err(CompositeKeyError::new)?;
        Ok(Cow::Owned(encode(&ascending, K::LENGTH)))
    }
}
