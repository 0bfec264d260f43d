//! `LimitedResolutionDuration`: a compact key type for durations, as a number of whole units such as seconds or days.

use std::borrow::Cow;
use std::fmt::{Debug, Display, Formatter};
use std::iter::Sum;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::resolution::layout;
use super::{SignedDuration, TimeResolution};
use crate::value::key::time::TimeError;
use crate::value::key::{
    ByteSource, CompositeKind, Key, KeyEncoding, KeyLayout, KeyVisitor, varint,
};

/// A duration that counts whole units of time. It may be negative.
///
/// ```
/// use std::time::Duration;
///
/// use bonsaidb_core::key::time::Minutes;
///
/// let minutes = Minutes::try_from(Duration::from_secs(150)).unwrap();
/// assert_eq!(minutes, Minutes::new(2));
/// assert_eq!(minutes.to_string(), "2m");
/// ```
#[derive(Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub struct LimitedResolutionDuration<Resolution: TimeResolution>(Resolution::Representation);

impl<R: TimeResolution> LimitedResolutionDuration<R> {
    /// Returns a duration of this many units.
    pub const fn new(representation: R::Representation) -> Self {
        Self(representation)
    }

    /// Returns the number of units.
    pub const fn representation(&self) -> R::Representation {
        self.0
    }
}

// Derives would put the bounds on the resolution instead of its representation.

impl<R: TimeResolution> Clone for LimitedResolutionDuration<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R: TimeResolution> Copy for LimitedResolutionDuration<R> {}

impl<R: TimeResolution> Default for LimitedResolutionDuration<R> {
    fn default() -> Self {
        Self(R::Representation::default())
    }
}

crate::support::by_key::ord_by!([R: TimeResolution] LimitedResolutionDuration<R>, |this| this.0);

impl<R: TimeResolution> Debug for LimitedResolutionDuration<R> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        Display::fmt(self, f)
    }
}

impl<R: TimeResolution> Display for LimitedResolutionDuration<R> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}", self.0, R::FORMAT_SUFFIX)
    }
}

impl<R: TimeResolution> TryFrom<SignedDuration> for LimitedResolutionDuration<R> {
    type Error = TimeError;

    fn try_from(duration: SignedDuration) -> Result<Self, Self::Error> {
        R::duration_to_repr(duration).map(Self)
    }
}

impl<R: TimeResolution> TryFrom<Duration> for LimitedResolutionDuration<R> {
    type Error = TimeError;

    fn try_from(duration: Duration) -> Result<Self, Self::Error> {
        Self::try_from(SignedDuration::Positive(duration))
    }
}

impl<R: TimeResolution> TryFrom<LimitedResolutionDuration<R>> for SignedDuration {
    type Error = TimeError;

    fn try_from(duration: LimitedResolutionDuration<R>) -> Result<Self, Self::Error> {
        R::repr_to_duration(duration.0)
    }
}

impl<R: TimeResolution> TryFrom<LimitedResolutionDuration<R>> for Duration {
    type Error = TimeError;

    fn try_from(duration: LimitedResolutionDuration<R>) -> Result<Self, Self::Error> {
        match SignedDuration::try_from(duration)? {
            SignedDuration::Positive(duration) => Ok(duration),
            SignedDuration::Negative(_) => Err(TimeError::DeltaNotRepresentable),
        }
    }
}

/// The sum, or `None` if it does not fit or there is nothing to add.
impl<R: TimeResolution> Sum<LimitedResolutionDuration<R>> for Option<LimitedResolutionDuration<R>> {
    fn sum<I: Iterator<Item = LimitedResolutionDuration<R>>>(mut iter: I) -> Self {
        let first = SignedDuration::try_from(iter.next()?).ok()?;
        let sum = iter.try_fold(first, |sum, duration| {
            sum.checked_add(SignedDuration::try_from(duration).ok()?)
        })?;
        LimitedResolutionDuration::try_from(sum).ok()
    }
}

/// # Panics
///
/// Panics if the sum does not fit or there is nothing to add.
impl<R: TimeResolution> Sum<LimitedResolutionDuration<R>> for LimitedResolutionDuration<R> {
    fn sum<I: Iterator<Item = LimitedResolutionDuration<R>>>(iter: I) -> Self {
        iter.sum::<Option<Self>>()
            .expect("the sum of durations is empty or does not fit")
    }
}

impl<'k, R: TimeResolution> Key<'k> for LimitedResolutionDuration<R> {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        Ok(Self(varint::decode(&bytes)?))
    }
}

impl<R: TimeResolution> KeyEncoding for LimitedResolutionDuration<R> {
    type Error = TimeError;

    const LENGTH: Option<usize> = None;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        let name = "bonsaidb::core::key::time::LimitedResolutionDuration";
        visitor.visit_composite(CompositeKind::Struct(Cow::Borrowed(name)), 1);
        R::Representation::describe(visitor);
    }

    fn layout() -> KeyLayout {
        layout::<R>(None)
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        Ok(varint::encode(&self.0)?)
    }
}
