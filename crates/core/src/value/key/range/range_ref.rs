//! `RangeRef`: a key range with owned or borrowed bounds, and its conversions from Rust's ranges.
//!
//! The set of conversions determines which calls the compiler can infer; see `tests/key_ranges.rs`.

use std::borrow::Borrow;
use std::ops;

use arc_bytes::serde::Bytes;

use super::{Bound, MaybeOwned, Range};
use crate::value::key::{Key, KeyEncoding};

/// A range of values that are owned or borrowed.
#[derive(Debug)]
#[must_use]
pub struct RangeRef<'a, TOwned, TBorrowed: ?Sized = TOwned> {
    /// The lower bound.
    pub start: BoundRef<'a, TOwned, TBorrowed>,
    /// The upper bound.
    pub end: BoundRef<'a, TOwned, TBorrowed>,
}

/// One end of a range of values that are owned or borrowed.
#[derive(Debug)]
#[must_use]
pub enum BoundRef<'a, TOwned, TBorrowed: ?Sized = TOwned> {
    /// The range has no end on this side.
    Unbounded,
    /// An inclusive bound.
    Included(MaybeOwned<'a, TOwned, TBorrowed>),
    /// An exclusive bound.
    Excluded(MaybeOwned<'a, TOwned, TBorrowed>),
}

impl<'a, TOwned, TBorrowed> RangeRef<'a, TOwned, TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    /// Returns a range with borrowed bounds.
    pub const fn borrowed(range: Range<&'a TBorrowed>) -> Self {
        Self {
            start: BoundRef::borrowed(range.start),
            end: BoundRef::borrowed(range.end),
        }
    }

    /// Returns a range with owned bounds.
    pub fn owned(range: Range<TOwned>) -> Self {
        Self {
            start: BoundRef::owned(range.start),
            end: BoundRef::owned(range.end),
        }
    }

    /// Applies a fallible `map` to both bounds.
    ///
    /// # Errors
    ///
    /// Returns the first error that `map` returns.
    pub fn map_result<U, E, F: Fn(&TBorrowed) -> Result<U, E>>(
        self,
        map: F,
    ) -> Result<Range<U>, E> {
        Ok(Range {
            start: self.start.map_result(&map)?,
            end: self.end.map_result(&map)?,
        })
    }

    /// Returns the range of the encoded keys.
    ///
    /// # Errors
    ///
    /// Returns an error if one of the bounds cannot be encoded.
    pub fn as_ord_bytes(&'a self) -> Result<Range<Bytes>, TBorrowed::Error>
    where
        TBorrowed: KeyEncoding<TOwned>,
        TOwned: for<'k> Key<'k>,
    {
        Ok(Range {
            start: self.start.as_ord_bytes()?,
            end: self.end.as_ord_bytes()?,
        })
    }
}

impl<'a, TOwned, TBorrowed> BoundRef<'a, TOwned, TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    /// Returns a borrowed bound.
    pub const fn borrowed(bound: Bound<&'a TBorrowed>) -> Self {
        match bound {
            Bound::Unbounded => Self::Unbounded,
            Bound::Included(value) => Self::Included(MaybeOwned::Borrowed(value)),
            Bound::Excluded(value) => Self::Excluded(MaybeOwned::Borrowed(value)),
        }
    }

    /// Returns an owned bound.
    pub fn owned(bound: Bound<TOwned>) -> Self {
        match bound {
            Bound::Unbounded => Self::Unbounded,
            Bound::Included(value) => Self::Included(MaybeOwned::Owned(value)),
            Bound::Excluded(value) => Self::Excluded(MaybeOwned::Owned(value)),
        }
    }

    /// Applies a fallible `map` to the value.
    ///
    /// # Errors
    ///
    /// Returns the error that `map` returns.
    pub fn map_result<U, E, F: Fn(&TBorrowed) -> Result<U, E>>(
        self,
        map: F,
    ) -> Result<Bound<U>, E> {
        self.as_bound().map_result(map)
    }

    /// Returns the bound as an encoded key.
    ///
    /// # Errors
    ///
    /// Returns an error if the bound cannot be encoded.
    pub fn as_ord_bytes(&'a self) -> Result<Bound<Bytes>, TBorrowed::Error>
    where
        TBorrowed: KeyEncoding<TOwned>,
        TOwned: for<'k> Key<'k>,
    {
        self.as_bound()
            .map_result(|value| Ok(Bytes(value.as_ord_bytes()?.into_owned())))
    }

    fn as_bound(&self) -> Bound<&TBorrowed> {
        match self {
            Self::Unbounded => Bound::Unbounded,
            Self::Included(value) => Bound::Included(value),
            Self::Excluded(value) => Bound::Excluded(value),
        }
    }
}

impl<TOwned: Clone, TBorrowed: ?Sized> Clone for RangeRef<'_, TOwned, TBorrowed> {
    fn clone(&self) -> Self {
        Self {
            start: self.start.clone(),
            end: self.end.clone(),
        }
    }
}

impl<TOwned: Clone, TBorrowed: ?Sized> Clone for BoundRef<'_, TOwned, TBorrowed> {
    fn clone(&self) -> Self {
        match self {
            Self::Unbounded => Self::Unbounded,
            Self::Included(value) => Self::Included(value.clone()),
            Self::Excluded(value) => Self::Excluded(value.clone()),
        }
    }
}

impl<TOwned, TBorrowed> PartialEq for RangeRef<'_, TOwned, TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    fn eq(&self, other: &Self) -> bool {
        self.start == other.start && self.end == other.end
    }
}

impl<TOwned, TBorrowed> PartialEq for BoundRef<'_, TOwned, TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    fn eq(&self, other: &Self) -> bool {
        self.as_bound() == other.as_bound()
    }
}

impl<TOwned, TBorrowed> ops::RangeBounds<TBorrowed> for RangeRef<'_, TOwned, TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    fn start_bound(&self) -> ops::Bound<&TBorrowed> {
        ops::Bound::from(&self.start)
    }

    fn end_bound(&self) -> ops::Bound<&TBorrowed> {
        ops::Bound::from(&self.end)
    }
}

impl<'a, TOwned, TBorrowed> From<&'a BoundRef<'_, TOwned, TBorrowed>> for ops::Bound<&'a TBorrowed>
where
    TBorrowed: PartialEq + ?Sized,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    fn from(bound: &'a BoundRef<'_, TOwned, TBorrowed>) -> Self {
        bound.as_bound().into()
    }
}

/// Owned bounds are compared as their own type. A free choice needs an annotation: a `String` borrows as two types.
macro_rules! impl_from_owned_range {
    ($($range:ty $(where $bound:path)?),+ $(,)?) => {$(
        impl<TOwned: PartialEq $(+ $bound)?> From<$range> for RangeRef<'_, TOwned> {
            fn from(range: $range) -> Self {
                Self::owned(Range::from(range))
            }
        }
    )+};
}

impl_from_owned_range! {
    Range<TOwned>,
    ops::Range<TOwned>,
    ops::RangeFrom<TOwned>,
    ops::RangeTo<TOwned>,
    ops::RangeInclusive<TOwned> where Clone,
    ops::RangeFull,
}

macro_rules! impl_from_borrowed_range {
    ($($range:ty),+ $(,)?) => {$(
        impl<'a, TOwned, TBorrowed> From<&$range> for RangeRef<'a, TOwned, TBorrowed>
        where
            TBorrowed: PartialEq,
            TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
        {
            fn from(range: &$range) -> Self {
                Self::borrowed(Range::from(range.clone()))
            }
        }
    )+};
}

impl_from_borrowed_range! {
    ops::Range<&'a TBorrowed>,
    ops::RangeFrom<&'a TBorrowed>,
    ops::RangeTo<&'a TBorrowed>,
    ops::RangeInclusive<&'a TBorrowed>,
}

// Only the borrowed form converts by value. With both, inference would fail, since a `&T` may also be an owned value.
impl<'a, TOwned, TBorrowed> From<ops::RangeToInclusive<&'a TBorrowed>>
    for RangeRef<'a, TOwned, TBorrowed>
where
    TBorrowed: PartialEq,
    TOwned: Borrow<TBorrowed> + PartialEq<TBorrowed>,
{
    fn from(range: ops::RangeToInclusive<&'a TBorrowed>) -> Self {
        Self::borrowed(Range::from(range))
    }
}

/// Implements ranges of `&str`, which cannot be confused with ranges of owned keys.
macro_rules! impl_from_text_range {
    ($($range:ty),+ $(,)?) => {$(
        impl<'a> From<$range> for RangeRef<'a, String, str> {
            fn from(range: $range) -> Self {
                Self::borrowed(Range::from(range))
            }
        }
    )+};
}

impl_from_text_range! {
    ops::Range<&'a str>,
    ops::RangeFrom<&'a str>,
    ops::RangeTo<&'a str>,
    ops::RangeInclusive<&'a str>,
    ops::RangeToInclusive<&'a str>,
}
