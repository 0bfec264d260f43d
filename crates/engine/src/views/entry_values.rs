//! The value part of one entry of a map/reduce index. It is usually one serialized value, and a list if the map
//! function emitted the same key several times for one document.

use std::borrow::Cow;

use crate::varint;

/// One serialized value, or a list of them.
#[derive(Clone, Debug)]
pub struct EntryValues<'a> {
    /// The value; for a list, each value after its length (varint).
    pub bytes: Cow<'a, [u8]>,
    pub is_list: bool,
}

impl<'a> From<&'a [u8]> for EntryValues<'a> {
    fn from(value: &'a [u8]) -> Self {
        Self {
            bytes: value.into(),
            is_list: false,
        }
    }
}

impl<'a> EntryValues<'a> {
    /// Returns the list in `bytes`, or `None` if it is damaged.
    pub fn list(bytes: &'a [u8]) -> Option<Self> {
        let mut rest = bytes;
        loop {
            varint::split_bytes(&mut rest)?;
            if rest.is_empty() {
                return Some(Self {
                    bytes: bytes.into(),
                    is_list: true,
                });
            }
        }
    }

    /// Returns the values, in the order of emission.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        split(&self.bytes, self.is_list)
    }
}

/// Returns the values in the bytes of an [`EntryValues`].
pub(super) fn split(mut bytes: &[u8], is_list: bool) -> impl Iterator<Item = &[u8]> {
    let mut single = (!is_list).then(|| std::mem::take(&mut bytes));
    std::iter::from_fn(move || single.take().or_else(|| varint::split_bytes(&mut bytes)))
}
