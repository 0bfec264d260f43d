//! Keys for the instants, dates, civil times and durations of the crate `time`.

use time::{Date, Duration, OffsetDateTime, PrimitiveDateTime, Time, UtcDateTime, UtcOffset};

use crate::value::key::converted::converted_key;
use crate::value::time_text::NANOS_PER_SECOND;

const EPOCH: Date = UtcDateTime::UNIX_EPOCH.date();

const fn split(time: OffsetDateTime) -> (i64, u32) {
    (time.unix_timestamp(), time.nanosecond())
}

fn join((seconds, nanos): (i64, u32)) -> Option<PrimitiveDateTime> {
    let time = UtcDateTime::from_unix_timestamp(seconds).ok()?;
    time.date()
        .with_time(time.time())
        .replace_nanosecond(nanos)
        .ok()
}

/// Decodes an instant at UTC, or at the least offset that keeps its date within the range of [`Date`].
fn with_offset((seconds, nanos): (i64, u32)) -> Option<OffsetDateTime> {
    let local = seconds.clamp(
        UtcDateTime::MIN.unix_timestamp(),
        UtcDateTime::MAX.unix_timestamp(),
    );
    let offset = UtcOffset::from_whole_seconds((local - seconds).try_into().ok()?).ok()?;
    Some(join((local, nanos))?.assume_offset(offset))
}

converted_key!(
    OffsetDateTime as (i64, u32),
    Instant,
    |this| split(*this),
    with_offset
);
converted_key!(
    UtcDateTime as (i64, u32),
    Instant,
    |this| split((*this).into()),
    |key| Some(join(key)?.as_utc())
);
converted_key!(
    PrimitiveDateTime as (i64, u32),
    DateTime,
    |this| split(this.assume_utc()),
    join
);
converted_key!(
    Date as i32,
    Date,
    |this| this.to_julian_day() - EPOCH.to_julian_day(),
    |days| Self::from_julian_day(days.checked_add(EPOCH.to_julian_day())?).ok()
);
converted_key!(
    Time as (i64, u32),
    TimeOfDay,
    |this| split(EPOCH.with_time(*this).assume_utc()),
    |key| Some(join(key).filter(|time| time.date() == EPOCH)?.time())
);
converted_key!(
    Duration as i128,
    SignedDuration,
    |this| this.whole_nanoseconds(),
    |nanos| Some(Self::new(
        (nanos / NANOS_PER_SECOND).try_into().ok()?,
        (nanos % NANOS_PER_SECOND).try_into().ok()?
    ))
);
