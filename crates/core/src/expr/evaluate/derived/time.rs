//! Computed values of times: their day, week, month or year, and their distance in seconds.
//!
//! A period is text of ISO 8601. That is one type for the times of all crates, and it sorts as they do.

use std::time::Duration;

use super::numeric::{Fault, OVERFLOW};
use super::{Class, Datum, Derived};
use crate::expr::evaluate::dynamic::{SOME, time_of};
use crate::expr::evaluate::errors::refused;
use crate::expr::evaluate::{Column, Row};
use crate::expr::reflect::Levels;
use crate::expr::syntax::{Function, Literal};
use crate::value::key::{ByteSource, Key, KeyLayout};
use crate::value::serialization::Value;
use crate::value::time_text::{self, NANOS_PER_SECOND};
use crate::{Error, Result};

const DAY_SECONDS: i64 = 86_400;
const NO_TIME: Fault = Fault("is not a time");

/// Seconds since 1970, and nanoseconds. A time without a zone counts as one in UTC.
pub(super) type Instant = (i64, u32);

/// A column of times.
#[derive(Debug)]
pub(in crate::expr::evaluate) struct Time {
    pub column: Column,
    /// `None` if its type is no key.
    layout: Option<KeyLayout>,
}

/// A unit of the calendar, in a time zone.
#[derive(Debug)]
pub(in crate::expr::evaluate) struct Period {
    unit: Function,
    #[cfg(feature = "time-zones")]
    zone: Option<jiff::tz::TimeZone>,
}

impl Time {
    pub fn new(column: Column) -> Result<Self> {
        use KeyLayout::{Date, DateTime, Instant, SystemTime, Timestamp, Units};
        match column.layout() {
            layout @ (None
            | Some(
                Date | DateTime | Instant | SystemTime | Timestamp | Units { epoch: Some(_), .. },
            )) => Ok(Self { column, layout }),
            _ => Err(refused(column.path(), &"is no date or time")),
        }
    }

    /// Returns the column of the time that is so many seconds later.
    pub fn add_seconds(self, seconds: Column) -> Result<Column> {
        if Class::of(&seconds)? > Class::Dynamic {
            return Err(refused(seconds.path(), &"is no whole number of seconds"));
        }
        if self.layout.is_none() {
            return Err(refused(
                self.column.path(),
                &"is not of a known type of times",
            ));
        }
        let like = self.column.clone();
        Ok(Derived::AddSeconds(self, seconds).like(like))
    }

    #[inline]
    pub(super) fn read(&self, row: &mut Row<'_>) -> Result<Option<Instant>> {
        let instant = match &self.layout {
            Some(layout) => match self.column.bare_key(row.buffered_key(&self.column)?) {
                Some(key) => of_key(layout, key),
                None => return Ok(None),
            },
            None => match row.value(&self.column)? {
                Value::None => return Ok(None),
                value => of_value(&value),
            },
        };
        instant.map(Some).ok_or_else(|| NO_TIME.of(&self.column))
    }

    /// Returns a later time of the same type. A date drops the part of a day.
    pub(super) fn after(&self, (start, nanos): Instant, seconds: i128) -> Result<Datum, Fault> {
        let seconds = i64::try_from(seconds)
            .ok()
            .and_then(|more| start.checked_add(more))
            .ok_or(OVERFLOW)?;
        let mut key = vec![SOME; self.column.options.max(1)];
        let tags = key.len();
        match self.layout.as_ref().ok_or(NO_TIME)? {
            KeyLayout::Instant | KeyLayout::DateTime => {
                key.extend(
                    (seconds ^ i64::MIN)
                        .to_be_bytes()
                        .into_iter()
                        .chain(nanos.to_be_bytes()),
                );
            }
            KeyLayout::Date => {
                let days = i32::try_from(seconds.div_euclid(DAY_SECONDS)).or(Err(OVERFLOW))?;
                key.extend((days ^ i32::MIN).to_be_bytes());
            }
            layout => {
                let text = time_text::date_time_text(seconds.into(), nanos.into()) + "Z";
                key.extend(layout.encode(&text.into()).or(Err(OVERFLOW))?);
            }
        }
        // The type may have a smaller range than its keys.
        if let Some(codec) = self.column.leaf.key() {
            (codec.decode)(&key[tags..]).or(Err(OVERFLOW))?;
        }
        Ok(Datum::Key(key))
    }
}

fn of_key(layout: &KeyLayout, key: &[u8]) -> Option<Instant> {
    match layout {
        KeyLayout::Instant | KeyLayout::DateTime => Some((
            i64::from_be_bytes(*key.first_chunk()?) ^ i64::MIN,
            u32::from_be_bytes(*key.last_chunk()?),
        )),
        KeyLayout::Date => Some((
            i64::from(i32::from_be_bytes(*key.first_chunk()?) ^ i32::MIN) * DAY_SECONDS,
            0,
        )),
        KeyLayout::SystemTime => {
            let time = Duration::from_ord_bytes(ByteSource::Borrowed(key)).ok()?;
            Some((time.as_secs().try_into().ok()?, time.subsec_nanos()))
        }
        _ => of_value(&layout.decode(key).ok()?),
    }
}

fn of_value(value: &Value) -> Option<Instant> {
    let (seconds, nanos) = match value {
        Value::Text(text) => time_text::parse_as_utc(text)?,
        Value::Map(entries) => {
            time_of(entries).map(|all| (all / NANOS_PER_SECOND, all % NANOS_PER_SECOND))?
        }
        _ => return None,
    };
    seconds.try_into().ok().zip(nanos.try_into().ok())
}

/// Returns the whole seconds from `earlier` to `later`.
pub(super) fn seconds_since(later: Instant, earlier: Instant) -> i128 {
    let nanos = |time: Instant| i128::from(time.0) * NANOS_PER_SECOND + i128::from(time.1);
    (nanos(later) - nanos(earlier)) / NANOS_PER_SECOND
}

impl Period {
    /// Returns the column of the periods that have the times of a column.
    pub fn bind(unit: Function, column: Column, zone: Option<&str>) -> Result<Column> {
        let time = Time::new(column)?;
        if zone.is_some()
            && matches!(
                time.layout,
                None | Some(KeyLayout::Date | KeyLayout::DateTime)
            )
        {
            return Err(refused(
                time.column.path(),
                &"is not known to be an instant, so it takes no time zone",
            ));
        }
        #[cfg(not(feature = "time-zones"))]
        if zone.is_some() {
            return Err(Error::unsupported(
                "a time zone requires the feature `time-zones` in the program with the database",
            ));
        }
        let period = Self {
            unit,
            #[cfg(feature = "time-zones")]
            zone: zone.map(find_zone).transpose()?,
        };
        Ok(Derived::Period(time, period).of_type(Levels::STRING))
    }

    /// Appends the key of a time's period.
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // at most four digits
    pub(super) fn append(&self, (seconds, _): Instant, out: &mut Vec<u8>) -> Result<(), Fault> {
        const YEARS: Fault = Fault("lies outside of the years 0 to 9999");
        #[cfg(feature = "time-zones")]
        let seconds = match &self.zone {
            Some(zone) => {
                let time = jiff::Timestamp::from_second(seconds).or(Err(YEARS))?;
                seconds + i64::from(zone.to_offset(time).seconds())
            }
            None => seconds,
        };
        let mut days = seconds.div_euclid(DAY_SECONDS);
        if self.unit == Function::Week {
            // A week belongs to the year of its Thursday, and 1970 began with one.
            days += 3 - (days + 3).rem_euclid(7);
        }
        let (year @ 0..=9_999, month, day) = time_text::date(days.into()) else {
            return Err(YEARS);
        };
        let pair = |number: u16| [b'0' + (number / 10 % 10) as u8, b'0' + (number % 10) as u8];
        let mut key = *b"\x010000-00-00";
        for (at, number) in [
            (1, year as u16 / 100),
            (3, year as u16),
            (6, month as u16),
            (9, day as u16),
        ] {
            key[at..at + 2].copy_from_slice(&pair(number));
        }
        if self.unit == Function::Week {
            let first = time_text::days_since_1970(year, 1, 1).ok_or(YEARS)?;
            key[6] = b'W';
            key[7..9].copy_from_slice(&pair((i128::from(days) - first) as u16 / 7 + 1));
        }
        out.extend_from_slice(&key[..=self.example().len()]);
        Ok(())
    }

    const fn example(&self) -> &'static str {
        match self.unit {
            Function::Day => "2031-03-09",
            Function::Week => "2031-W09",
            Function::Month => "2031-03",
            _ => "2031",
        }
    }
}

#[cfg(feature = "time-zones")]
fn find_zone(name: &str) -> Result<jiff::tz::TimeZone> {
    jiff::tz::TimeZone::get(name).map_err(|_| {
        Error::invalid_request(format!(
            "the time zone `{name:.100}` is unknown: name one such as `Europe/Zurich`, and check \
             that the system with the database has the package `tzdata`"
        ))
    })
}

impl Column {
    /// Whether it computes a time in UTC, although its type has an offset or a zone.
    pub(super) fn drops_offset(&self) -> bool {
        let zoned: &[std::any::TypeId] = &[
            #[cfg(feature = "chrono")]
            std::any::TypeId::of::<chrono::DateTime<chrono::FixedOffset>>(),
            #[cfg(feature = "jiff")]
            std::any::TypeId::of::<jiff::ZonedDateTime>(),
            #[cfg(feature = "time")]
            std::any::TypeId::of::<time::OffsetDateTime>(),
        ];
        match self.derived.as_deref() {
            Some(Derived::AddSeconds(..)) => self.leaf.id().is_some_and(|id| zoned.contains(&id)),
            Some(Derived::Choice(_, both)) => both.iter().any(Self::drops_offset),
            _ => false,
        }
    }

    /// Refuses a constant such as `2031-3`, which would equal no month, and sort after the twelfth.
    pub(in crate::expr::evaluate) fn check_period(&self, literal: &Literal) -> Result<()> {
        let Some(Derived::Period(_, period)) = self.definition() else {
            return Ok(());
        };
        let (example, shape) = (period.example(), |text: &str| {
            text.replace(|one: char| one.is_ascii_digit(), "0")
        });
        match literal {
            Literal::Text(text) if shape(text) == shape(example) => Ok(()),
            Literal::Null => Ok(()),
            _ => Err(refused(
                self.path(),
                &format_args!("is text such as \"{example}\", and never {literal}"),
            )),
        }
    }
}
