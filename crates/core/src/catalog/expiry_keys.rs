//! The conversion between the keys of the expiry index and those of its field, with which queries use that index.
//!
//! The index has the time of the field plus a delay, *clamped* to the years 1970 to 2554. The entries at these two limits do not tell
//! their field's key. So ranges include them wherever they may match, and queries evaluate their documents directly. A leap second, which sorts
//! before the time at which it expires, has a second entry at the upper limit.

use std::time::Duration;

use crate::value::key::timestamp::Timestamp;
use crate::value::key::{ByteRange, ByteSource, Key, KeyEncoding};

/// Returns the key of the last value of a type that is not after some nanoseconds since 1970. It never decreases, also beyond the type's range.
pub type KeyAt = fn(i128) -> Vec<u8>;

/// The conversion for one field.
#[derive(Clone, Copy, Debug)]
pub struct ExpiryKeys {
    pub(super) key_at: KeyAt,
    pub(super) after: Duration,
}

impl PartialEq for ExpiryKeys {
    fn eq(&self, other: &Self) -> bool {
        self.after == other.after && std::ptr::fn_addr_eq(self.key_at, other.key_at)
    }
}

impl ExpiryKeys {
    /// Returns the two index keys to which times are clamped.
    #[must_use]
    pub fn limits() -> [Vec<u8>; 2] {
        [0, u64::MAX].map(index_key)
    }

    /// Returns the index key of a field key, unless no entry can have it.
    pub(super) fn stored(&self, field: &[u8]) -> Option<Vec<u8>> {
        let time = self.first_time(field).unwrap_or(u64::MAX);
        (matches!(time, 0 | u64::MAX) || self.field_key_at(time) == field).then(|| index_key(time))
    }

    /// The inverse of [`stored`](Self::stored).
    pub(super) fn field_key(&self, stored: &[u8]) -> Option<Vec<u8>> {
        let time = Timestamp::from_ord_bytes(ByteSource::Borrowed(stored)).ok()?;
        Some(self.field_key_at(Duration::from(time).as_nanos().try_into().ok()?))
    }

    /// Converts a range of field keys to that of their index keys.
    pub(super) fn stored_range(&self, ByteRange { start, end }: ByteRange) -> ByteRange {
        ByteRange {
            start: start.map(|start| index_key(self.first_time(&start).unwrap_or(u64::MAX))),
            end: end.and_then(|end| Some(index_key(self.first_time(&end)?.max(1)))),
        }
    }

    fn field_key_at(&self, time: u64) -> Vec<u8> {
        (self.key_at)(i128::from(time) - self.after.as_nanos().cast_signed())
    }

    /// Returns the first time whose field key is at least `bound`. It takes a binary search, since a bound need not be a valid key.
    fn first_time(&self, bound: &[u8]) -> Option<u64> {
        let is_reached = |time| *self.field_key_at(time) >= *bound;
        let (mut low, mut high) = (0, if is_reached(0) { 0 } else { u64::MAX });
        while low < high {
            let middle = u64::midpoint(low, high);
            if is_reached(middle) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        is_reached(low).then_some(low)
    }
}

/// Returns the index key of nanoseconds since 1970.
pub(super) fn index_key(time: u64) -> Vec<u8> {
    key_of(&(Timestamp::MIN + Duration::from_nanos(time)))
}

pub(super) fn key_of<K: KeyEncoding>(time: &K) -> Vec<u8> {
    time.as_ord_bytes().unwrap_or_default().into_owned()
}
