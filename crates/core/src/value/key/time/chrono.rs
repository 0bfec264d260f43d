//! Keys for the instants, dates, civil times and durations of the crate `chrono`.
//!
//! A leap second has 10^9 nanoseconds or more, and sorts before the following second.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, TimeZone, Timelike, Utc};

use crate::value::key::converted::converted_key;
use crate::value::time_text::NANOS_PER_SECOND;

fn split(time: NaiveDateTime) -> (i64, u32) {
    (time.and_utc().timestamp(), time.nanosecond())
}

fn join((seconds, nanos): (i64, u32)) -> Option<NaiveDateTime> {
    // Unlike the constructors, `with_nanosecond` accepts a leap second after any second.
    DateTime::from_timestamp(seconds, 0)?
        .naive_utc()
        .with_nanosecond(nanos)
}

converted_key!(
    DateTime<Zone> as (i64, u32),
    Instant,
    |this| split(this.naive_utc()),
    |key| Some(Self::from(join(key)?.and_utc())),
    where Zone: TimeZone, Self: From<DateTime<Utc>> + Send + Sync
);
converted_key!(
    NaiveDateTime as (i64, u32),
    DateTime,
    |this| split(*this),
    join
);
converted_key!(
    NaiveDate as i32,
    Date,
    Self::to_epoch_days,
    Self::from_epoch_days
);
converted_key!(
    NaiveTime as (i64, u32),
    TimeOfDay,
    |this| (this.num_seconds_from_midnight().into(), this.nanosecond()),
    |(seconds, nanos)| Self::from_num_seconds_from_midnight_opt(seconds.try_into().ok()?, 0)?
        .with_nanosecond(nanos)
);
converted_key!(
    TimeDelta as i128,
    SignedDuration,
    |this| i128::from(this.num_seconds()) * NANOS_PER_SECOND + i128::from(this.subsec_nanos()),
    |nanos| Self::new(
        nanos.div_euclid(NANOS_PER_SECOND).try_into().ok()?,
        nanos.rem_euclid(NANOS_PER_SECOND).try_into().ok()?
    )
);
