//! The decoder that splits a composite (multi-field) index key into its fields.

use std::io::{self, ErrorKind};
use std::ops::Range;

use super::{
    AllowNullBytes, CompositeKeyError, CompositeKeyNullHandler, DenyNullBytes, EscapeNullBytes,
};
use crate::value::key::{ByteSource, Key};

/// Decodes the values that a [`CompositeKeyEncoder`](super::CompositeKeyEncoder) put into one key.
#[derive(Debug)]
pub struct CompositeKeyDecoder<'key, 'ephemeral, NullHandling = EscapeNullBytes> {
    bytes: ByteSource<'key, 'ephemeral>,
    offset: usize,
    null_handling: NullHandling,
}

impl<'key, 'ephemeral> CompositeKeyDecoder<'key, 'ephemeral, EscapeNullBytes> {
    /// Returns a decoder of a key that the default encoder wrote.
    pub fn default_for(bytes: ByteSource<'key, 'ephemeral>) -> Self {
        Self::new(bytes, EscapeNullBytes)
    }
}

impl<'key, 'ephemeral> CompositeKeyDecoder<'key, 'ephemeral, AllowNullBytes> {
    /// Returns a decoder of a key whose encoder allowed null bytes.
    pub fn allowing_null_bytes(bytes: ByteSource<'key, 'ephemeral>) -> Self {
        Self::new(bytes, AllowNullBytes)
    }
}

impl<'key, 'ephemeral> CompositeKeyDecoder<'key, 'ephemeral, DenyNullBytes> {
    /// Returns a decoder of a key whose encoder denied null bytes.
    pub fn denying_null_bytes(bytes: ByteSource<'key, 'ephemeral>) -> Self {
        Self::new(bytes, DenyNullBytes)
    }
}

impl<'key, 'ephemeral, NullHandling> CompositeKeyDecoder<'key, 'ephemeral, NullHandling>
where
    NullHandling: CompositeKeyNullHandler,
{
    fn new(bytes: ByteSource<'key, 'ephemeral>, null_handling: NullHandling) -> Self {
        Self {
            bytes,
            offset: 0,
            null_handling,
        }
    }

    /// Decodes the next field.
    ///
    /// The value may borrow from the key if the key is [`ByteSource::Borrowed`] and the field
    /// contains no escaped bytes.
    ///
    /// # Errors
    ///
    /// Returns an error which wraps
    ///
    /// - an [`io::Error`] of kind `UnexpectedEof` if the key ends before the field does,
    /// - an [`io::Error`] of kind `InvalidData` if an escaped byte is damaged, or
    /// - the error of `T` if the field is not a `T`.
    #[inline]
    pub fn decode<T: Key<'key>>(&mut self) -> Result<T, CompositeKeyError> {
        let field = self.field(T::LENGTH)?;
        T::from_ord_bytes(field).map_err(CompositeKeyError::new)
    }

    /// Consumes the next field. `length` is the fixed length of its type, if any.
    #[inline]
    pub(crate) fn field(
        &mut self,
        length: Option<usize>,
    ) -> Result<ByteSource<'key, '_>, CompositeKeyError> {
        let (start, rest) = (self.offset, &self.bytes[self.offset..]);
        let found = length.or_else(|| rest.iter().position(|&byte| byte == 0));
        let found = found.filter(|found| *found <= rest.len());
        let end = start + found.ok_or_else(|| io::Error::from(ErrorKind::UnexpectedEof))?;
        // A field of variable length is escaped, and has a terminator.
        self.offset = end + usize::from(length.is_none());
        let field = self.slice(start..end);
        match length {
            Some(_) => Ok(field),
            None => self.null_handling.decode_nulls_if_needed(field),
        }
    }

    /// Returns the number of bytes consumed.
    pub(crate) const fn consumed(&self) -> usize {
        self.offset
    }

    /// Ends decoding.
    ///
    /// # Errors
    ///
    /// Returns an error which wraps an [`io::Error`] of kind `InvalidData` if there are bytes left.
    pub fn finish(self) -> Result<(), CompositeKeyError> {
        if self.offset == self.bytes.len() {
            Ok(())
        } else {
            let message = "bytes left after the last field of a composite key";
            Err(io::Error::new(ErrorKind::InvalidData, message).into())
        }
    }

    fn slice(&self, range: Range<usize>) -> ByteSource<'key, '_> {
        match &self.bytes {
            ByteSource::Borrowed(bytes) => ByteSource::Borrowed(&bytes[range]),
            ByteSource::Ephemeral(bytes) => ByteSource::Ephemeral(&bytes[range]),
            ByteSource::Owned(bytes) => ByteSource::Ephemeral(&bytes[range]),
        }
    }
}
