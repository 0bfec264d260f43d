//! Prefix scans: the conversion of a string or byte prefix into the half-open range of all keys that start with it.

use std::borrow::{Borrow, Cow};
use std::sync::Arc;

use arc_bytes::ArcBytes;
use arc_bytes::serde::{Bytes, CowBytes};

use crate::value::key::range::{BoundRef, MaybeOwned, RangeRef};

/// A prefix that can be searched for.
pub trait IntoPrefixRange<'a, TOwned>: PartialEq
where
    TOwned: Borrow<Self> + PartialEq<Self>,
{
    /// Returns the range of all values that start with `self`.
    fn to_prefix_range(&'a self) -> RangeRef<'a, TOwned, Self>;
}

/// Returns the range between `prefix` and `end`.
pub(super) fn prefix_range<O, B: ?Sized>(prefix: &B, end: Option<O>) -> RangeRef<'_, O, B> {
    RangeRef {
        start: BoundRef::Included(MaybeOwned::Borrowed(prefix)),
        end: end.map_or(BoundRef::Unbounded, |end| {
            BoundRef::Excluded(MaybeOwned::Owned(end))
        }),
    }
}

/// Returns the first bytes after all that start with `prefix`, unless there are none.
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|&byte| byte < u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// Returns the first text after all that start with `prefix`, unless there are none.
pub(super) fn text_prefix_end(prefix: &str) -> Option<String> {
    let (start, next) = prefix.char_indices().rev().find_map(|(start, last)| {
        // A range of `char`s skips the surrogates.
        let next = (last..=char::MAX).nth(1)?;
        Some((start, next))
    })?;
    Some(format!("{}{next}", &prefix[..start]))
}

macro_rules! impl_bytes_prefix {
    ($($bytes:ty),+ $(,)?) => {$(
        impl<'a> IntoPrefixRange<'a, Self> for $bytes {
            fn to_prefix_range(&'a self) -> RangeRef<'a, Self> {
                prefix_range(self, prefix_end(self).map(Self::from))
            }
        }
    )+};
}

impl_bytes_prefix!(Cow<'_, [u8]>, Vec<u8>, ArcBytes<'_>, CowBytes<'_>, Bytes);

impl<'a> IntoPrefixRange<'a, Self> for String {
    fn to_prefix_range(&'a self) -> RangeRef<'a, Self> {
        prefix_range(self, text_prefix_end(self))
    }
}

impl<'a> IntoPrefixRange<'a, String> for str {
    fn to_prefix_range(&'a self) -> RangeRef<'a, String, Self> {
        prefix_range(self, text_prefix_end(self))
    }
}

impl<'a> IntoPrefixRange<'a, Self> for Box<str> {
    fn to_prefix_range(&'a self) -> RangeRef<'a, Self> {
        prefix_range(self, text_prefix_end(self).map(Self::from))
    }
}

impl<'a> IntoPrefixRange<'a, Self> for Arc<str> {
    fn to_prefix_range(&'a self) -> RangeRef<'a, Self> {
        prefix_range(self, text_prefix_end(self).map(Self::from))
    }
}
