//! `LimitedResolutionTimestamp`: a compact key type for timestamps, as the number of whole units, such as seconds,
//! since an epoch.

use std::borrow::Cow;
use std::fmt::{Debug, Display, Formatter};
use std::marker::PhantomData;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use super::epoch::signed_duration_since_unix_epoch;
use super::resolution::layout;
use super::{AnyTimestamp, LimitedResolutionDuration, SignedDuration, TimeEpoch, TimeResolution};
use crate::support::clock;
use crate::value::key::time::TimeError;
use crate::value::key::{
    ByteSource, CompositeKind, Key, KeyEncoding, KeyLayout, KeyVisitor, varint,
};
use crate::value::time_text::parse_seconds;

/// A timestamp that counts whole units of time since `Epoch`.
///
/// ```
/// use std::time::{Duration, UNIX_EPOCH};
///
/// use bonsaidb_core::key::time::TimestampAsMilliseconds;
///
/// let moment = UNIX_EPOCH + Duration::from_millis(1_500);
/// let timestamp = TimestampAsMilliseconds::try_from(moment).unwrap();
/// assert_eq!(timestamp.to_string(), "1.500");
/// assert_eq!("1.5".parse::<TimestampAsMilliseconds>().unwrap(), timestamp);
/// ```
#[derive(Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub struct LimitedResolutionTimestamp<Resolution: TimeResolution, Epoch: TimeEpoch>(
    LimitedResolutionDuration<Resolution>,
    PhantomData<Epoch>,
);

impl<R: TimeResolution, E: TimeEpoch> LimitedResolutionTimestamp<R, E> {
    /// Returns the current time.
    ///
    /// # Panics
    ///
    /// Panics if the clock shows a time that this type cannot represent.
    pub fn now() -> Self {
        Self::try_from(clock::now()).expect("the current time should be representable")
    }

    /// Returns the time that passed from `other` to `self`, or `None` if `other` is later.
    ///
    /// # Errors
    ///
    /// Returns [`TimeError::DeltaNotRepresentable`] if one of the two is before the Unix epoch.
    pub fn duration_since(&self, other: &impl AnyTimestamp) -> Result<Option<Duration>, TimeError> {
        let own = self.duration_since_unix_epoch()?;
        let other = other.duration_since_unix_epoch()?;
        Ok(own.checked_sub(other))
    }

    /// Returns the time between `other` and `self`, whichever is earlier.
    ///
    /// # Errors
    ///
    /// Returns [`TimeError::DeltaNotRepresentable`] if one of the two is before the Unix epoch.
    pub fn duration_between(&self, other: &impl AnyTimestamp) -> Result<Duration, TimeError> {
        let own = self.duration_since_unix_epoch()?;
        let other = other.duration_since_unix_epoch()?;
        Ok(own.abs_diff(other))
    }

    /// Returns the number of units since the epoch.
    pub const fn representation(&self) -> R::Representation {
        self.0.representation()
    }

    /// Returns the timestamp this many units after the epoch.
    pub const fn from_representation(representation: R::Representation) -> Self {
        Self(LimitedResolutionDuration::new(representation), PhantomData)
    }

    /// Returns the seconds since the Unix epoch as a decimal number, with a fraction of three, six
    /// or nine digits if there is one.
    ///
    /// # Errors
    ///
    /// Returns [`TimeError::DeltaNotRepresentable`] if this timestamp is before the Unix epoch.
    pub fn to_timestamp_string(&self) -> Result<String, TimeError> {
        let since_epoch = self.duration_since_unix_epoch()?;
        let seconds = since_epoch.as_secs();
        let nanos = since_epoch.subsec_nanos();
        Ok(if nanos == 0 {
            seconds.to_string()
        } else if nanos % 1_000_000 == 0 {
            format!("{seconds}.{:03}", nanos / 1_000_000)
        } else if nanos % 1_000 == 0 {
            format!("{seconds}.{:06}", nanos / 1_000)
        } else {
            format!("{seconds}.{nanos:09}")
        })
    }

    fn from_signed_duration_since_unix_epoch(duration: SignedDuration) -> Result<Self, TimeError> {
        duration
            .checked_add(SignedDuration::Negative(E::epoch_offset()))
            .ok_or(TimeError::DeltaNotRepresentable)?
            .try_into()
            .map(|since_epoch| Self(since_epoch, PhantomData))
    }

    pub(crate) fn signed_duration_since_unix_epoch(self) -> Result<SignedDuration, TimeError> {
        SignedDuration::try_from(self.0)?
            .checked_add(SignedDuration::Positive(E::epoch_offset()))
            .ok_or(TimeError::DeltaNotRepresentable)
    }
}

impl<R: TimeResolution, E: TimeEpoch> AnyTimestamp for LimitedResolutionTimestamp<R, E> {
    fn duration_since_unix_epoch(&self) -> Result<Duration, TimeError> {
        match self.signed_duration_since_unix_epoch()? {
            SignedDuration::Positive(duration) => Ok(duration),
            SignedDuration::Negative(_) => Err(TimeError::DeltaNotRepresentable),
        }
    }
}

impl<R: TimeResolution, E: TimeEpoch> Display for LimitedResolutionTimestamp<R, E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        match self.to_timestamp_string() {
            Ok(text) => f.write_str(&text),
            Err(_) => Display::fmt(&self.0, f),
        }
    }
}

impl<R: TimeResolution, E: TimeEpoch> Debug for LimitedResolutionTimestamp<R, E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "LimitedResolutionTimestamp({self})")
    }
}

/// Parses seconds since the Unix epoch, with an optional fraction of up to nine digits, and truncates to the
/// resolution.
impl<R: TimeResolution, E: TimeEpoch> FromStr for LimitedResolutionTimestamp<R, E> {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let since_epoch = parse_seconds(text).and_then(SignedDuration::from_nanos);
        Self::from_signed_duration_since_unix_epoch(since_epoch.ok_or(TimeError::InvalidValue)?)
    }
}

impl<R: TimeResolution, E: TimeEpoch> From<LimitedResolutionDuration<R>>
    for LimitedResolutionTimestamp<R, E>
{
    fn from(since_epoch: LimitedResolutionDuration<R>) -> Self {
        Self(since_epoch, PhantomData)
    }
}

impl<R: TimeResolution, E: TimeEpoch> From<LimitedResolutionTimestamp<R, E>>
    for LimitedResolutionDuration<R>
{
    fn from(timestamp: LimitedResolutionTimestamp<R, E>) -> Self {
        timestamp.0
    }
}

impl<R: TimeResolution, E: TimeEpoch> TryFrom<SystemTime> for LimitedResolutionTimestamp<R, E> {
    type Error = TimeError;

    fn try_from(time: SystemTime) -> Result<Self, Self::Error> {
        Self::from_signed_duration_since_unix_epoch(signed_duration_since_unix_epoch(time))
    }
}

impl<R: TimeResolution, E: TimeEpoch> TryFrom<LimitedResolutionTimestamp<R, E>> for SystemTime {
    type Error = TimeError;

    fn try_from(timestamp: LimitedResolutionTimestamp<R, E>) -> Result<Self, Self::Error> {
        match timestamp.signed_duration_since_unix_epoch()? {
            SignedDuration::Positive(after) => UNIX_EPOCH.checked_add(after),
            SignedDuration::Negative(before) => UNIX_EPOCH.checked_sub(before),
        }
        .ok_or(TimeError::DeltaNotRepresentable)
    }
}

impl<'k, R: TimeResolution, E: TimeEpoch> Key<'k> for LimitedResolutionTimestamp<R, E> {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        LimitedResolutionDuration::from_ord_bytes(bytes).map(Self::from)
    }
}

impl<R: TimeResolution, E: TimeEpoch> KeyEncoding for LimitedResolutionTimestamp<R, E> {
    type Error = TimeError;

    const LENGTH: Option<usize> = None;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        let name = "bonsaidb::core::key::time::LimitedResolutionTimestamp";
        visitor.visit_composite(CompositeKind::Struct(Cow::Borrowed(name)), 1);
        visitor.visit_composite_attribute("epoch", E::epoch_offset().as_nanos());
        R::Representation::describe(visitor);
    }

    fn layout() -> KeyLayout {
        layout::<R>(Some(E::epoch_offset()))
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        Ok(varint::encode(&self.representation())?)
    }
}

// Derives would put the bounds on the resolution and the epoch.

impl<R: TimeResolution, E: TimeEpoch> Clone for LimitedResolutionTimestamp<R, E> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R: TimeResolution, E: TimeEpoch> Copy for LimitedResolutionTimestamp<R, E> {}

impl<R: TimeResolution, E: TimeEpoch> Default for LimitedResolutionTimestamp<R, E> {
    fn default() -> Self {
        Self(LimitedResolutionDuration::default(), PhantomData)
    }
}

crate::support::by_key::ord_by!(
    [R: TimeResolution, E: TimeEpoch] LimitedResolutionTimestamp<R, E>,
    |this| this.0
);
