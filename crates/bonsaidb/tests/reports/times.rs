//! The periods of times, for each type and in time zones.

use std::time::SystemTime;

use bonsaidb::prelude::*;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};

use super::club::{Result, fails_with, in_memory, text};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "events")]
struct Event {
    instant: jiff::Timestamp,
    civil: jiff::civil::DateTime,
    date: Option<jiff::civil::Date>,
    system: SystemTime,
    chrono: chrono::DateTime<chrono::FixedOffset>,
    naive: chrono::NaiveDateTime,
    #[serde(with = "chrono::serde::ts_seconds")]
    seconds: chrono::DateTime<chrono::Utc>,
    time: time::OffsetDateTime,
}

fn open(times: &[&str]) -> Result<Database> {
    let db = Database::open::<Event>(in_memory())?;
    for text in times {
        let (instant, chrono): (jiff::Timestamp, chrono::DateTime<_>) =
            (text.parse()?, text.parse().unwrap());
        let civil = TimeZone::UTC.to_datetime(instant);
        Event {
            instant,
            civil,
            chrono,
            date: Some(civil.date()),
            system: SystemTime::UNIX_EPOCH + instant.as_duration().unsigned_abs(),
            naive: chrono.naive_utc(),
            seconds: chrono.to_utc(),
            time: time::OffsetDateTime::from_unix_timestamp(instant.as_second())?,
        }
        .push_into(&db)?;
    }
    Ok(db)
}

#[test]
fn all_types_have_the_same_periods() -> Result {
    let db = open(&["2024-12-31T00:30:00+01:00"])?;
    macro_rules! check {
    ($($field:ident),+) => {$(
            let (e, find) = (bonsaidb::core::field::root::<Event>().$field, Event::find(&db));
            let later = e.add_seconds(2 * 86_400);
            let row = (e.day(), e.week(), e.month(), later.year(), later.seconds_since(e));
            let found = text(find.select(|_| row).rows()?);
            assert_eq!(found, "[(2024-12-30, 2025-W01, 2024-12, 2025, 172800)]");
        )+};
}
    check!(instant, civil, system, chrono, naive, seconds, time);
    assert_eq!(
        text(Event::find(&db).select(|e| e.date.week()).rows()?),
        "[Some(2025-W01)]"
    );
    Event::find(&db).update(|e| e.date.set(None) & e.seconds.set(e.seconds.add_seconds(1_800)))?;
    assert_eq!(
        text(
            Event::find(&db)
                .select(|e| (e.date.week(), e.seconds.day()))
                .rows()?
        ),
        "[(None, 2024-12-31)]"
    );
    Ok(())
}

#[test]
fn a_zone_has_the_offset_of_each_instant() -> Result {
    let db = open(&[
        "2031-03-29T22:30:00Z",
        "2031-03-30T22:30:00Z",
        "1969-12-31T22:59:59.5Z",
    ])?;
    let days = Event::find(&db).select(|e| e.instant.in_zone("Europe/Zurich").day());
    assert_eq!(days.rows()?, ["2031-03-29", "2031-03-31", "1969-12-31"]);
    Ok(())
}

#[test]
fn mistakes_are_errors() -> Result {
    let db = open(&["2031-03-29T22:30:00Z"])?;
    let all = || Event::find(&db);
    fails_with(
        "`Europe/Zurch` is unknown",
        all().max(|e| e.instant.in_zone("Europe/Zurch").day()),
    );
    fails_with(
        "lose its offset",
        all().update(|e| e.chrono.set(e.chrono.add_seconds(1))),
    );
    fails_with(
        "takes no time zone",
        all().max(|e| e.civil.in_zone("UTC").day()),
    );
    fails_with(
        "such as \"2031-03\"",
        all().filter(|e| e.civil.month().eq("2031-3")).count(),
    );
    fails_with(
        "overflow",
        all().max(|e| e.instant.add_seconds(1_i64 << 40)),
    );
    Ok(())
}

#[test]
fn a_distance_from_the_current_time_can_be_paged() -> Result {
    let db = open(&["2031-03-29T22:30:00Z"; 2])?;
    let later =
        |now: jiff::Timestamp| Event::find(&db).filter(|e| e.instant.seconds_since(now).gt(60));
    let first = later("2030-01-01T00:00Z".parse()?).page(1, None)?;
    assert_eq!(
        later("2030-01-01T00:01Z".parse()?)
            .page(1, &first.next)?
            .items[0]
            .header
            .id,
        2
    );
    Ok(())
}

#[test]
fn the_expiry_index_orders_a_leap_second_as_a_scan_does() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "offers")]
    struct Offer {
        #[expires]
        until: chrono::DateTime<chrono::Utc>,
    }

    let times = [
        "2116-12-31T23:59:59.9Z",
        "2116-12-31T23:59:60.5Z",
        "2117-01-01T00:00:00.2Z",
        "2016-12-31T23:59:60.5Z",
    ];
    let times = times.map(|text| text.parse().unwrap());
    let db = Database::open::<Offer>(in_memory())?;
    Offer::push_all(times.map(|until| Offer { until }), &db)?;
    let all = || Offer::find(&db).order_by(|o| o.until).require_index();
    for (query, expected) in [
        (all().limit(9), &times[..3]),
        (all().filter(|o| o.until.eq(times[1])), &times[1..2]),
        (all().filter(|o| o.until.le(times[1])), &times[..2]),
        (all().filter(|o| o.until.gt(times[1])), &times[2..3]),
        (all().filter(|o| o.until.ge(times[2])), &times[2..3]),
    ] {
        assert_eq!(query.clone().count()?, expected.len() as u64);
        assert_eq!(query.select(|o| o.until).rows()?, expected);
    }
    assert!(Offer::get(&4, &db)?.is_none());
    assert!(db.verify()?.is_empty());
    Ok(())
}
