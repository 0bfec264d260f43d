//! The byte buffer for a value in a write set. Short values are copied; long ones are reference-counted, so that the
//! WAL and the memtable share them.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

const INLINE_BYTES: usize = 30;
/// The length from which copying costs more than reference counting.
const SHARED_BYTES_MIN: usize = 4_096;

/// A written value. The write set, the WAL record and the memtable share one buffer if it is long.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum WriteValue {
    /// Padded with zeros, and with the length.
    Inline([u8; INLINE_BYTES], u8),
    Owned(Vec<u8>),
    Shared(Arc<Vec<u8>>),
}

impl Default for WriteValue {
    fn default() -> Self {
        Self::Owned(Vec::new())
    }
}

impl From<&[u8]> for WriteValue {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        let mut inline = [0; INLINE_BYTES];
        let Some(start) = inline.get_mut(..bytes.len()) else {
            return bytes.to_vec().into();
        };
        start.copy_from_slice(bytes);
        Self::Inline(inline, bytes.len().to_le_bytes()[0])
    }
}

impl From<Vec<u8>> for WriteValue {
    fn from(bytes: Vec<u8>) -> Self {
        if bytes.len() <= INLINE_BYTES {
            bytes[..].into()
        } else if bytes.len() < SHARED_BYTES_MIN {
            Self::Owned(bytes)
        } else {
            Self::Shared(Arc::new(bytes))
        }
    }
}

impl Deref for WriteValue {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Inline(bytes, length) => &bytes[..usize::from(*length)],
            Self::Owned(bytes) => bytes,
            Self::Shared(bytes) => bytes,
        }
    }
}

impl fmt::Debug for WriteValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WriteValue({} bytes)", self.len())
    }
}
