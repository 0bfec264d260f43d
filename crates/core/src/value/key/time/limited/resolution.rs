//! The units in which compact duration and timestamp keys count, from nanoseconds to weeks.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::time::Duration;

use ordered_varint::Variable;
use serde::{Deserialize, Serialize};

use super::SignedDuration;
use crate::value::key::time::TimeError;
use crate::value::key::{Key, KeyLayout};

/// A unit of time.
pub trait TimeResolution: Debug + Send + Sync {
    /// The integer that counts the units.
    type Representation: Variable
        + Serialize
        + for<'de> Deserialize<'de>
        + for<'k> Key<'k>
        + Display
        + Hash
        + Ord
        + Copy
        + Debug
        + Default;

    /// The unit's suffix in text, such as `ms`.
    const FORMAT_SUFFIX: &'static str;

    /// Returns the duration of `value` units.
    ///
    /// # Errors
    ///
    /// Returns [`TimeError::DeltaNotRepresentable`] if it is too long.
    fn repr_to_duration(value: Self::Representation) -> Result<SignedDuration, TimeError>;

    /// Returns the number of whole units in `duration`, rounded toward the past.
    ///
    /// # Errors
    ///
    /// Returns [`TimeError::DeltaNotRepresentable`] if there are too many.
    fn duration_to_repr(duration: SignedDuration) -> Result<Self::Representation, TimeError>;
}

const SECOND: i128 = 1_000_000_000;

macro_rules! impl_resolutions {
    (
        $($resolution:ident($representation:ty), $suffix:literal, $unit:literal = $nanos:expr;)+
    ) => {$(
        #[doc = concat!("Counts ", $unit, ".")]
        #[derive(Debug)]
        pub enum $resolution {}

        impl TimeResolution for $resolution {
            type Representation = $representation;

            const FORMAT_SUFFIX: &'static str = $suffix;

            fn repr_to_duration(value: Self::Representation) -> Result<SignedDuration, TimeError> {
                SignedDuration::from_nanos(i128::from(value) * $nanos)
                    .ok_or(TimeError::DeltaNotRepresentable)
            }

            fn duration_to_repr(
                duration: SignedDuration,
            ) -> Result<Self::Representation, TimeError> {
                let units = duration.as_nanos().div_euclid($nanos);
                units
                    .try_into()
                    .map_err(|_| TimeError::DeltaNotRepresentable)
            }
        }
    )+};
}

impl_resolutions! {
    Weeks(i32), "w", "weeks" = 7 * 24 * 60 * 60 * SECOND;
    Days(i32), "d", "days" = 24 * 60 * 60 * SECOND;
    Hours(i32), "h", "hours" = 60 * 60 * SECOND;
    Minutes(i32), "m", "minutes" = 60 * SECOND;
    Seconds(i64), "s", "seconds" = SECOND;
    Milliseconds(i64), "ms", "milliseconds" = 1_000_000;
    Microseconds(i64), "us", "microseconds" = 1_000;
    Nanoseconds(i64), "ns", "nanoseconds" = 1;
}

/// Returns the key layout for this resolution. Timestamps have an `epoch`.
pub(super) fn layout<Resolution: TimeResolution>(epoch: Option<Duration>) -> KeyLayout {
    let unit = || {
        let one = Resolution::Representation::first_value()
            .ok()?
            .next_value()
            .ok()?;
        let unit = Resolution::repr_to_duration(one).ok()?;
        u64::try_from(unit.as_nanos()).ok()
    };
    let epoch = epoch.map(|epoch| u64::try_from(epoch.as_nanos()));
    match (unit(), epoch.transpose()) {
        (Some(nanos), Ok(epoch)) => KeyLayout::Units { nanos, epoch },
        _ => KeyLayout::Other(format!("times in `{}`", Resolution::FORMAT_SUFFIX)),
    }
}
