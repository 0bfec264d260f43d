//! The value buffers of reads and writes.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// The bytes stored under one key, checked against their checksum.
///
/// Taking the bytes out with [`into_vec`](Self::into_vec) copies nothing.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value(Vec<u8>);

impl Value {
    pub(crate) fn copied(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    /// Takes the bytes out.
    pub fn into_vec(self) -> Vec<u8> {
        self.0
    }
}

impl Deref for Value {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl AsRef<[u8]> for Value {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl From<Value> for Vec<u8> {
    fn from(value: Value) -> Self {
        value.into_vec()
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Value({} bytes)", self.0.len())
    }
}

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
