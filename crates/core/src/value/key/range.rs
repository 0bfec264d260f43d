//! Key ranges. [`Range`] owns its bounds and is serializable; [`RangeRef`], which query builders accept, has owned or
//! borrowed bounds. Both convert from Rust's ranges, such as `1..=5`.

mod maybe_owned;
mod range_ref;

use std::ops;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

pub use self::maybe_owned::MaybeOwned;
pub use self::range_ref::{BoundRef, RangeRef};
use crate::value::key::{ByteSource, Key, KeyEncoding};

/// A range of values.
///
/// ```
/// use bonsaidb_core::connection::{Bound, Range};
///
/// let range = Range::from(1..5);
/// assert_eq!(range, Range::default().start_at(1).before(5));
/// assert_eq!(range.after(2).start, Bound::Excluded(2));
/// ```
#[derive(Debug, Copy, Clone, Eq, PartialEq, Serialize, Deserialize)]
#[must_use]
pub struct Range<T> {
    /// The lower bound.
    pub start: Bound<T>,
    /// The upper bound.
    pub end: Bound<T>,
}

/// One end of a range.
#[derive(Debug, Copy, Clone, Eq, PartialEq, Default, Serialize, Deserialize)]
#[must_use]
pub enum Bound<T> {
    /// The range has no end on this side.
    #[default]
    Unbounded,
    /// An inclusive bound.
    Included(T),
    /// An exclusive bound.
    Excluded(T),
}

/// The range of all values.
impl<T> Default for Range<T> {
    fn default() -> Self {
        Self {
            start: Bound::Unbounded,
            end: Bound::Unbounded,
        }
    }
}

impl<T> Range<T> {
    crate::support::setters! {
        /// Makes the range start after `excluded_start`.
        pub fn after(excluded_start: T) { start = Bound::Excluded(excluded_start) }
        /// Makes the range start with `included_start`.
        pub fn start_at(included_start: T) { start = Bound::Included(included_start) }
        /// Makes the range end before `excluded_end`.
        pub fn before(excluded_end: T) { end = Bound::Excluded(excluded_end) }
        /// Makes the range end with `included_end`.
        pub fn end_at(included_end: T) { end = Bound::Included(included_end) }
    }

    /// Applies `map` to both bounds.
    pub fn map<U, F: Fn(T) -> U>(self, map: F) -> Range<U> {
        Range {
            start: self.start.map(&map),
            end: self.end.map(&map),
        }
    }

    /// Applies a fallible `map` to both bounds.
    ///
    /// # Errors
    ///
    /// Returns the first error that `map` returns.
    pub fn map_result<U, E, F: Fn(T) -> Result<U, E>>(self, map: F) -> Result<Range<U>, E> {
        Ok(Range {
            start: self.start.map_result(&map)?,
            end: self.end.map_result(&map)?,
        })
    }

    /// Applies `map` to both bounds, by reference.
    pub fn map_ref<U: ?Sized, F: Fn(&T) -> &U>(&self, map: F) -> Range<&U> {
        Range {
            start: self.start.map_ref(&map),
            end: self.end.map_ref(&map),
        }
    }
}

impl<T> Bound<T> {
    /// Applies `map` to the value.
    pub fn map<U, F: Fn(T) -> U>(self, map: F) -> Bound<U> {
        match self {
            Self::Unbounded => Bound::Unbounded,
            Self::Included(value) => Bound::Included(map(value)),
            Self::Excluded(value) => Bound::Excluded(map(value)),
        }
    }

    /// Applies a fallible `map` to the value.
    ///
    /// # Errors
    ///
    /// Returns the error that `map` returns.
    pub fn map_result<U, E, F: Fn(T) -> Result<U, E>>(self, map: F) -> Result<Bound<U>, E> {
        Ok(match self {
            Self::Unbounded => Bound::Unbounded,
            Self::Included(value) => Bound::Included(map(value)?),
            Self::Excluded(value) => Bound::Excluded(map(value)?),
        })
    }

    /// Applies `map` to the value, by reference.
    pub fn map_ref<U: ?Sized, F: Fn(&T) -> &U>(&self, map: F) -> Bound<&U> {
        match self {
            Self::Unbounded => Bound::Unbounded,
            Self::Included(value) => Bound::Included(map(value)),
            Self::Excluded(value) => Bound::Excluded(map(value)),
        }
    }
}

impl Range<Bytes> {
    /// Decodes both bounds.
    ///
    /// # Errors
    ///
    /// Returns the error of `T` if one of the bounds is not a `T`.
    pub fn deserialize<T: for<'k> Key<'k>>(
        &self,
    ) -> Result<Range<T>, <T as KeyEncoding<T>>::Error> {
        Ok(Range {
            start: self.start.deserialize()?,
            end: self.end.deserialize()?,
        })
    }
}

impl Bound<Bytes> {
    /// Decodes the bound.
    ///
    /// # Errors
    ///
    /// Returns the error of `T` if the bound is not a `T`.
    pub fn deserialize<T: for<'k> Key<'k>>(
        &self,
    ) -> Result<Bound<T>, <T as KeyEncoding<T>>::Error> {
        self.map_ref(|bytes| bytes.as_slice())
            .map_result(|bytes| T::from_ord_bytes(ByteSource::Ephemeral(bytes)))
    }
}

impl<T> ops::RangeBounds<T> for Range<T> {
    fn start_bound(&self) -> ops::Bound<&T> {
        ops::Bound::from(&self.start)
    }

    fn end_bound(&self) -> ops::Bound<&T> {
        ops::Bound::from(&self.end)
    }
}

impl<'a, T> From<&'a Bound<T>> for ops::Bound<&'a T> {
    fn from(bound: &'a Bound<T>) -> Self {
        Self::from(bound.map_ref(|value| value))
    }
}

impl<'a, T: ?Sized> From<Bound<&'a T>> for ops::Bound<&'a T> {
    fn from(bound: Bound<&'a T>) -> Self {
        match bound {
            Bound::Unbounded => Self::Unbounded,
            Bound::Included(value) => Self::Included(value),
            Bound::Excluded(value) => Self::Excluded(value),
        }
    }
}

crate::support::impl_from! { for Range<T>:
    [T] |range: ops::Range<T>| Self::default().start_at(range.start).before(range.end);
    [T] |range: ops::RangeFrom<T>| Self::default().start_at(range.start);
    [T] |range: ops::RangeTo<T>| Self::default().before(range.end);
    [T] |range: ops::RangeToInclusive<T>| Self::default().end_at(range.end);
    [T] |_: ops::RangeFull| Self::default();
}

impl<T: Clone> From<ops::RangeInclusive<T>> for Range<T> {
    fn from(range: ops::RangeInclusive<T>) -> Self {
        let (start, end) = range.into_inner();
        Self::default().start_at(start).end_at(end)
    }
}
