//! The sort keys of a page of query results, in one buffer.

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

/// A list of sort keys. A key includes its document's id, and the keys of a result ascend as bytes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SortKeys(Option<Box<Buffer>>);

/// Boxed, because every response has the size of a page.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Buffer {
    bytes: Bytes,
    ends: Vec<usize>,
}

impl SortKeys {
    /// Returns an empty list with room for `count` short keys.
    pub fn with_capacity(count: usize) -> Self {
        Self(Some(Box::new(Buffer {
            bytes: Bytes(Vec::with_capacity(32 * count)),
            ends: Vec::with_capacity(count),
        })))
    }

    /// Appends a key.
    #[inline]
    pub fn push(&mut self, key: &[u8]) {
        let buffer = self.0.get_or_insert_default();
        buffer.bytes.0.extend_from_slice(key);
        buffer.ends.push(buffer.bytes.len());
    }

    /// Returns the key of the document at `index` of its page.
    pub fn get(&self, index: usize) -> Option<&[u8]> {
        let buffer = self.0.as_ref()?;
        let end = *buffer.ends.get(index)?;
        let start = index.checked_sub(1).map_or(0, |before| buffer.ends[before]);
        buffer.bytes.get(start..end)
    }

    /// Iterates over the keys.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        (0..).map_while(|index| self.get(index))
    }
}
