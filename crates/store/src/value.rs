//! The byte buffer for a value in a write set. Short values are copied; long ones are reference-counted, so that the
//! WAL and the memtable share them.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// The length from which copying costs more than reference counting.
const SHARED_BYTES_MIN: usize = 4_096;

/// A written value. The write set, the WAL record and the memtable share one buffer if it is long.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum WriteValue {
    Owned(Vec<u8>),
    Shared(Arc<Vec<u8>>),
}

impl Default for WriteValue {
    fn default() -> Self {
        Self::Owned(Vec::new())
    }
}

impl From<Vec<u8>> for WriteValue {
    fn from(bytes: Vec<u8>) -> Self {
        if bytes.len() < SHARED_BYTES_MIN {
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
            Self::Owned(bytes) => bytes,
            Self::Shared(bytes) => bytes,
        }
    }
}

impl fmt::Debug for WriteValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Written({} bytes)", self.len())
    }
}
