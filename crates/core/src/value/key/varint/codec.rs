//! Encoding and strict decoding of order-preserving varints. The decoder of `ordered_varint` accepts overflow, trailing bytes and
//! overlong forms, so two different keys could decode as one. This one re-encodes the result, and requires the same
//! bytes.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Write};

use ordered_varint::Variable;

/// Encodes `value`.
pub(in crate::value::key) fn encode<T: Variable>(value: &T) -> io::Result<Cow<'static, [u8]>> {
    value.to_variable_vec().map(Cow::Owned)
}

/// Decodes all of `bytes`. Fails with `InvalidData` if they are not the canonical encoding, and with `UnexpectedEof` if
/// they are truncated.
pub(in crate::value::key) fn decode<T: Variable>(bytes: &[u8]) -> io::Result<T> {
    let value = T::decode_variable(bytes)?;
    let mut expected = Expected(bytes);
    value.encode_variable(&mut expected)?;
    if expected.0.is_empty() {
        Ok(value)
    } else {
        Err(io::Error::from(ErrorKind::InvalidData))
    }
}

/// A writer that accepts only the bytes it holds.
struct Expected<'a>(&'a [u8]);

impl Write for Expected<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 = self
            .0
            .strip_prefix(bytes)
            .ok_or_else(|| io::Error::from(ErrorKind::InvalidData))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
