//! Keys for the instants, dates, civil times and durations of the crate `jiff`.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};

use crate::value::key::converted::converted_key;
use crate::value::time_text::NANOS_PER_SECOND;

const EPOCH: Date = Date::constant(1970, 1, 1);
const EPOCH_MIDNIGHT: DateTime = EPOCH.at(0, 0, 0, 0);
const SECOND: i32 = 1_000_000_000;

/// Rounds the seconds down. jiff rounds them towards zero, and has negative nanoseconds before 1970.
fn split(duration: SignedDuration) -> (i64, u32) {
    let nanos = duration.subsec_nanos();
    let seconds = duration.as_secs() - i64::from(nanos < 0);
    (seconds, nanos.rem_euclid(SECOND).unsigned_abs())
}

fn join((seconds, nanos): (i64, u32)) -> Option<SignedDuration> {
    let nanos = i32::try_from(nanos).ok().filter(|nanos| *nanos < SECOND)?;
    Some(SignedDuration::new(seconds, nanos))
}

fn timestamp(key: (i64, u32)) -> Option<Timestamp> {
    Timestamp::from_nanosecond(join(key)?.as_nanos()).ok()
}

converted_key!(
    Timestamp as (i64, u32),
    Instant,
    |this| split(this.as_duration()),
    timestamp
);
converted_key!(
    ZonedDateTime as (i64, u32),
    Instant,
    |this| split(this.timestamp().as_duration()),
    |key| Some(timestamp(key)?.to_zoned_datetime(TimeZone::UTC))
);
converted_key!(
    DateTime as (i64, u32),
    DateTime,
    |this| split(this.duration_since(EPOCH_MIDNIGHT)),
    |key| EPOCH_MIDNIGHT.checked_add(join(key)?).ok()
);
converted_key!(
    Date as i32,
    Date,
    |this| (*this - EPOCH).get_days(),
    |days| EPOCH
        .checked_add(SignedDuration::from_hours(i64::from(days) * 24))
        .ok()
);
converted_key!(
    Time as (i64, u32),
    TimeOfDay,
    |this| split(this.duration_since(Self::midnight())),
    |key| Self::midnight().checked_add(join(key)?).ok()
);
converted_key!(
    SignedDuration as i128,
    SignedDuration,
    Self::as_nanos,
    |nanos| Some(Self::new(
        (nanos / NANOS_PER_SECOND).try_into().ok()?,
        (nanos % NANOS_PER_SECOND).try_into().ok()?
    ))
);
