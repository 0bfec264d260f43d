//! The times of `jiff`, `time` and `chrono` as keys. Each crate is an oracle for the others.

use bonsaidb_core::key::KeyLayout;
use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Utc};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, civil};
use proptest::prelude::*;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};

use super::{assert_keys, assert_strict, bytes, decode, text};

/// Checks one instant in all types, at an offset with seconds, which their text would round.
fn assert_agreement(seconds: i64, nanos: u32, offset: i32) {
    let total = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
    let zone = TimeZone::fixed(Offset::from_seconds(offset).unwrap());
    let jiff = Timestamp::from_nanosecond(total)
        .unwrap()
        .to_zoned_datetime(zone);
    let time = OffsetDateTime::from_unix_timestamp_nanos(total)
        .unwrap()
        .to_offset(UtcOffset::from_whole_seconds(offset).unwrap());
    let chrono = DateTime::from_timestamp(seconds, nanos)
        .unwrap()
        .with_timezone(&FixedOffset::east_opt(offset).unwrap());
    macro_rules! assert_all {
        ($expected:expr; $($value:expr),+) => {$(
            assert_eq!(bytes(&$value), bytes(&$expected), stringify!($value));
            assert_keys(&[$value]);
        )+};
    }
    let local = seconds + i64::from(offset);
    let days = i32::try_from(local.div_euclid(86_400)).unwrap();
    assert_all!((seconds, nanos); jiff.timestamp(), time, time.to_utc(), chrono, chrono.to_utc());
    assert_all!(
        (local, nanos);
        jiff.datetime(), time.date().with_time(time.time()), chrono.naive_local()
    );
    assert_all!(days; jiff.date(), time.date(), chrono.date_naive());
    assert_all!((local.rem_euclid(86_400), nanos); jiff.time(), time.time(), chrono.time());
    assert_eq!(
        KeyLayout::Instant
            .parse(&jiff.timestamp().to_string())
            .unwrap(),
        bytes(&jiff)
    );
    assert_all!((seconds, nanos); jiff);
}

proptest! {
    #[test]
    fn the_three_crates_have_the_same_keys(
        seconds in -370_000_000_000..250_000_000_000_i64,
        nanos in 0..1_000_000_000_u32,
        offset in -80_000..80_000,
    ) {
        assert_agreement(seconds, nanos, offset);
    }

    #[test]
    fn other_bytes_are_no_times(
        seconds in prop_oneof![any::<i64>(), Just(i64::MIN), Just(i64::MAX)],
        nanos: u32,
        days: i32,
        shift in prop_oneof![Just(0), 0..64],
    ) {
        let (time, date) = (bytes(&(seconds >> shift, nanos)), bytes(&(days >> (shift / 2))));
        assert_strict::<Timestamp>(&time);
        assert_strict::<civil::DateTime>(&time);
        assert_strict::<civil::Time>(&time);
        assert_strict::<OffsetDateTime>(&time);
        assert_strict::<time::Time>(&time);
        assert_strict::<NaiveDateTime>(&time);
        assert_strict::<NaiveTime>(&time);
        assert_strict::<civil::Date>(&date);
        assert_strict::<time::Date>(&date);
        assert_strict::<NaiveDate>(&date);
    }
}

#[test]
fn half_a_second_before_1970_is_one_key() {
    assert_agreement(-1, 500_000_000, 0);
    assert_keys(&[-1_500, -1_000, -500, 0, 500].map(|ms| Timestamp::from_millisecond(ms).unwrap()));
}

#[test]
fn a_leap_second_sorts_before_the_next_second() {
    let texts = [
        "2016-12-31T23:59:59.9Z",
        "2016-12-31T23:59:60.5Z",
        "2017-01-01T00:00:00.2Z",
        "2017-01-01T10:15:60Z",
    ];
    let times = texts.map(|text| text.parse::<DateTime<Utc>>().unwrap());
    assert_keys(&times);
    assert_keys(&times.map(|time| time.time()));
    assert_eq!(times.map(|time| text(&time)), texts);
    assert_eq!(decode::<Timestamp>(&bytes(&times[1])), None);
}

#[test]
fn the_limits_of_each_type_are_keys() {
    let far = ["9999-12-31T23:59:59Z", "+10000-01-01T00:00:00Z"];
    let [end, beyond] = far.map(|text| text.parse::<DateTime<Utc>>().unwrap());
    assert_keys(&[
        DateTime::<Utc>::MIN_UTC,
        end,
        beyond,
        DateTime::<Utc>::MAX_UTC,
    ]);
    assert_eq!(KeyLayout::Instant.parse(far[1]).unwrap(), bytes(&beyond));
    // The usual end of time is no `Timestamp`, but bounds a range of them.
    assert_eq!(decode::<Timestamp>(&bytes(&end)), None);
    assert!(bytes(&Timestamp::MAX) < bytes(&end));
    assert_keys(&[Timestamp::MIN, Timestamp::MAX]);
    assert_keys(&[civil::DateTime::MIN, civil::DateTime::MAX]);
    assert_keys(&[civil::Date::MIN, civil::Date::MAX]);
    assert_keys(&[NaiveDate::MIN, NaiveDate::MAX]);
    assert_keys(&[time::Date::MIN, time::Date::MAX]);
    // These have no date in UTC.
    let east = UtcOffset::from_hms(5, 0, 0).unwrap();
    assert_keys(&[
        PrimitiveDateTime::MIN.assume_offset(east),
        PrimitiveDateTime::MAX.assume_offset(-east),
    ]);
}

#[test]
fn tools_read_and_write_times_as_text() {
    let noon = OffsetDateTime::from_unix_timestamp(951_825_600).unwrap();
    assert_eq!(text(&noon), "2000-02-29T12:00:00Z");
    assert_eq!(text(&(noon.date(), noon.time())), "[2000-02-29, 12:00:00]");
    for text in [
        "2000-02-29T06:30:00-05:30",
        "2000-02-29T13:00:00+01:00[Europe/Zurich]",
        "2000-02-29 12:00:30.0 +00:00:30",
    ] {
        assert_eq!(
            KeyLayout::Instant.parse(text).unwrap(),
            bytes(&noon),
            "{text}"
        );
    }
    for text in [
        "2000-02-29T12:00:00",
        "2001-02-29",
        "2000-02-29T12:00:61Z",
        "12:00:00Z",
        ":-",
    ] {
        assert!(KeyLayout::Instant.parse(text).is_err(), "{text}");
    }
    assert!(KeyLayout::DateTime.parse("2000-02-29T12:00:00Z").is_err());
}
