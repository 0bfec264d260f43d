//! The conversion of a range of one field into the range of the composite keys that contain it.

use std::ops;

use super::append_escaped;
use crate::value::key::range::{Bound, Range};
use crate::value::prefix_end;

/// A half-open range of byte strings. Its bounds need not be valid keys, and `None` lies above all strings.
pub struct ByteRange {
    pub start: Option<Vec<u8>>,
    pub end: Option<Vec<u8>>,
}

impl ByteRange {
    pub fn new((start, end): (ops::Bound<&[u8]>, ops::Bound<&[u8]>)) -> Self {
        let after = |key: &[u8]| [key, &[0]].concat();
        Self {
            start: Some(match start {
                ops::Bound::Included(key) => key.to_vec(),
                ops::Bound::Excluded(key) => after(key),
                ops::Bound::Unbounded => Vec::new(),
            }),
            end: match end {
                ops::Bound::Included(key) => Some(after(key)),
                ops::Bound::Excluded(key) => Some(key.to_vec()),
                ops::Bound::Unbounded => None,
            },
        }
    }

    /// Returns the range of the composite keys that begin with `prefix`, and whose next field lies in this range.
    /// `length` is the fixed length of that field, if any.
    pub fn after_prefix(self, prefix: &[u8], length: Option<usize>) -> Self {
        let convert = |bound: Option<Vec<u8>>| match (bound, length) {
            (None, _) => prefix_end(prefix),
            // The excess bytes must not be compared with the following field.
            (Some(bound), Some(length)) if bound.len() > length => {
                prefix_end(&[prefix, &bound[..length]].concat())
            }
            (Some(bound), _) => {
                let mut key = prefix.to_vec();
                append_field(&mut key, &bound, length);
                Some(key)
            }
        };
        Self {
            start: convert(self.start),
            end: convert(self.end),
        }
    }

    /// Returns the range, or `None` if it is empty.
    pub fn finish(self) -> Option<Range<Vec<u8>>> {
        let start = self.start?;
        let end = match self.end {
            Some(end) if end <= start => return None,
            Some(end) => Bound::Excluded(end),
            None => Bound::Unbounded,
        };
        let start = Bound::Included(start);
        Some(Range { start, end })
    }
}

/// Appends a field to a composite key, without checking its length.
pub fn append_field(key: &mut Vec<u8>, field: &[u8], length: Option<usize>) {
    if length.is_some() {
        key.extend_from_slice(field);
    } else {
        append_escaped(field, key);
        key.push(0);
    }
}
