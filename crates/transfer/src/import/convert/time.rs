//! The conversion of text and numbers to the JSON of Rust's types for times and durations.

use std::str::FromStr;

use jiff::civil::{DateTime, Time};
use jiff::fmt::temporal::{DateTimeParser, DateTimePrinter, Pieces};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp};
use serde::{Deserialize, Serialize};

use super::input::{Input, push, push_integer};
use super::number::Exact;

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
const JULIAN_MILLIS_OF_EPOCH: i128 = 210_866_760_000_000;
const SECOND: i128 = 1_000_000_000;

const NEEDS_UNIT: &str = "the number needs a `unit`: s, ms, us, ns or julian";
const NEEDS_ZONE: &str = "the time has no offset, so it needs a `zone`, such as UTC or Europe/Oslo";
const TRUNCATED: &str = "the field cannot hold all parts of this time";
const OUT_OF_RANGE: &str = "it is out of the range of the field, or has another `unit`";

/// The unit of a number that is a duration, or a time since 1970. It parses from `s`, `ms`, `us`, `ns` and `julian`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Unit {
    /// Seconds, as of SQLite's `unixepoch`.
    Seconds,
    /// Milliseconds, as of JavaScript's `Date.now`.
    Milliseconds,
    /// Microseconds, as in Django's `DurationField`.
    Microseconds,
    /// Nanoseconds.
    Nanoseconds,
    /// The days of SQLite's `julianday`, which begin in 4714 BC. They are rounded to milliseconds.
    JulianDays,
}

impl FromStr for Unit {
    type Err = crate::Error;

    fn from_str(text: &str) -> crate::Result<Self> {
        Ok(match text {
            "s" | "seconds" => Self::Seconds,
            "ms" | "milliseconds" => Self::Milliseconds,
            "us" | "microseconds" => Self::Microseconds,
            "ns" | "nanoseconds" => Self::Nanoseconds,
            "julian" => Self::JulianDays,
            _ => {
                return Err(crate::Error::Input(format!(
                    "`{text}` is none of the units s, ms, us, ns and julian"
                )));
            }
        })
    }
}

impl Unit {
    const fn nanos(self) -> u64 {
        match self {
            Self::Seconds => 1_000_000_000,
            Self::Milliseconds => 1_000_000,
            Self::Microseconds => 1_000,
            Self::Nanoseconds => 1,
            Self::JulianDays => 86_400_000_000_000,
        }
    }

    fn duration(self, number: Exact, is_since_epoch: bool) -> Option<SignedDuration> {
        SignedDuration::try_from_nanos_i128(match self {
            Self::JulianDays => {
                let start = i128::from(is_since_epoch) * JULIAN_MILLIS_OF_EPOCH;
                number
                    .times(86_400_000)?
                    .checked_sub(start)?
                    .checked_mul(1_000_000)?
            }
            _ => number.times(self.nanos())?,
        })
    }
}

/// What the user has said about a value.
#[derive(Clone, Copy, Default)]
pub(super) struct Hints<'a> {
    pub unit: Option<Unit>,
    pub zone: Option<&'a TimeZone>,
}

pub(super) fn parse_zone(name: &str) -> Result<TimeZone, String> {
    DateTimeParser::new().parse_time_zone(name).map_err(|_| {
        format!("the `zone` {name:.100} is unknown: name one such as UTC, +01:00 or Europe/Oslo")
    })
}

/// The JSON of a family of time types. The crate `time` reads tuples with any of its features.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeForm {
    /// The names of the seconds since 1970, and of the nanoseconds.
    Struct(&'static [&'static str; 2]),
    Number(Unit),
    Rfc3339,
    /// RFC 9557, with the zone in brackets.
    Zoned,
    OffsetTuple,
    UtcTuple,
    Civil {
        is_tuple: bool,
    },
    Date {
        is_tuple: bool,
    },
    Time {
        is_tuple: bool,
    },
}

impl TimeForm {
    pub const SYSTEM_TIME: Self = Self::Struct(&["secs_since_epoch", "nanos_since_epoch"]);

    /// Appends the JSON of a time. Returns false if the value is none.
    pub fn write(
        self,
        input: &Input<'_>,
        hints: Hints<'_>,
        json: &mut String,
    ) -> Result<bool, &'static str> {
        let Some(text) = input.digits() else {
            return Ok(false);
        };
        // ISO 8601 also has `20310320`.
        let is_basic_date = matches!(self, Self::Date { .. })
            && hints.unit.is_none()
            && input
                .text()
                .is_some_and(|text| text.len() == 8 && parse(text).is_some());
        let (local, offset) = match (self, Exact::parse(&text).filter(|_| !is_basic_date)) {
            (Self::Time { .. }, Some(_)) => return Ok(false),
            (_, Some(number)) => {
                let own = if let Self::Number(unit) = self {
                    Some(unit)
                } else {
                    None
                };
                let since = hints.unit.or(own).ok_or(NEEDS_UNIT)?.duration(number, true);
                let time = since.and_then(|since| EPOCH.checked_add(since).ok());
                (time.ok_or(OUT_OF_RANGE)?, Some(Offset::UTC))
            }
            (Self::Time { is_tuple }, None) => return write_time(&text, is_tuple, json),
            (_, None) => match parse(&text) {
                Some(time) if !(self == Self::Zoned && text.ends_with(']')) => time,
                // The parser of the type may know it, such as a leap second or a year after 9999.
                _ if (self == Self::Rfc3339 || self == Self::Zoned || !text.ends_with(']'))
                    && self.may_read(&text) =>
                {
                    input.write(json);
                    return Ok(true);
                }
                _ => return Ok(false),
            },
        };
        match (self, offset) {
            (Self::Civil { .. } | Self::Date { .. }, _) => {
                self.write_civil(local, offset, hints, json)
            }
            (_, Some(offset)) => self.write_instant(local, offset, None, json),
            (_, None) => match hints
                .zone
                .ok_or(NEEDS_ZONE)?
                .to_ambiguous_timestamp(local)
                .offset()
            {
                AmbiguousOffset::Unambiguous { offset } => {
                    self.write_instant(local, offset, hints.zone, json)
                }
                _ => Err("the clocks of this `zone` skip or repeat that time: add its offset"),
            },
        }
        .map(|()| true)
    }

    fn may_read(self, text: &str) -> bool {
        let has_year = text
            .trim_start_matches(['+', '-'])
            .split_once('-')
            .is_some_and(|(year, _)| year.len() >= 4 && year.parse::<u32>().is_ok());
        match self {
            Self::Struct(_) | Self::Number(_) => false,
            Self::Date { .. } => has_year && !text.contains(':'),
            _ => has_year,
        }
    }

    fn write_instant(
        self,
        local: DateTime,
        offset: Offset,
        zone: Option<&TimeZone>,
        json: &mut String,
    ) -> Result<(), &'static str> {
        let since =
            || local.duration_since(EPOCH) - SignedDuration::from_secs(offset.seconds().into());
        let utc = || EPOCH.checked_add(since()).or(Err(OUT_OF_RANGE));
        let (hours, minutes, seconds) = (
            offset.seconds() / 3600,
            offset.seconds() / 60 % 60,
            offset.seconds() % 60,
        );
        let suffix = || {
            format!(
                "{}{:02}:{:02}",
                if offset.is_negative() { '-' } else { '+' },
                hours.abs(),
                minutes.abs()
            )
        };
        match self {
            Self::Struct(names) => write_struct(names, since(), json)
                .ok_or("the field cannot hold a time before 1970")?,
            Self::Number(unit) => match (since().as_nanos(), i128::from(unit.nanos())) {
                (nanos, unit) if nanos % unit == 0 => push(nanos / unit, json),
                _ => return Err(TRUNCATED),
            },
            Self::OffsetTuple => push(
                format_args!("[{},{hours},{minutes},{seconds}]", tuple(local)),
                json,
            ),
            Self::UtcTuple => push(format_args!("[{}]", tuple(utc()?)), json),
            Self::Zoned => {
                let name = zone
                    .and_then(TimeZone::iana_name)
                    .or((offset.is_zero() || seconds != 0).then_some("UTC"));
                push(
                    format_args!(
                        "\"{}Z[{}]\"",
                        utc()?,
                        name.map_or_else(suffix, str::to_owned)
                    ),
                    json,
                );
            }
            _ if offset.is_zero() => push_civil(local, "Z\"", json),
            // RFC 3339 has no offsets with seconds, which are those of old local times.
            _ if seconds != 0 => push(format_args!("\"{}Z\"", utc()?), json),
            _ => push(format_args!("\"{local}{}\"", suffix()), json),
        }
        Ok(())
    }

    fn write_civil(
        self,
        local: DateTime,
        offset: Option<Offset>,
        hints: Hints<'_>,
        json: &mut String,
    ) -> Result<(), &'static str> {
        let is_date = matches!(self, Self::Date { .. }) && local.time() == Time::MIN;
        let local = match (offset, hints.zone) {
            (Some(offset), zone)
                if offset.is_zero()
                    && (is_date || zone.is_none_or(|zone| *zone == TimeZone::UTC)) =>
            {
                local
            }
            (Some(offset), zone) => {
                let instant: Timestamp = offset.to_timestamp(local).or(Err(OUT_OF_RANGE))?;
                zone.ok_or("the field has no offset, so it needs the `zone` of its times")?
                    .to_datetime(instant)
            }
            (None, _) => local,
        };
        match self {
            Self::Date { .. } if local.time() != Time::MIN => return Err(TRUNCATED),
            Self::Date { is_tuple: true } => push(
                format_args!("[{},{}]", local.year(), local.day_of_year()),
                json,
            ),
            Self::Date { .. } => push(format_args!("\"{}\"", local.date()), json),
            Self::Civil { is_tuple: true } => push(format_args!("[{}]", tuple(local)), json),
            _ => push_civil(local, "\"", json),
        }
        Ok(())
    }
}

/// Parses ISO 8601. A space may precede the offset, as in Ruby and in the crates `chrono` and `time`.
fn parse(text: &str) -> Option<(DateTime, Option<Offset>)> {
    let strict = |text: &str| {
        let pieces = Pieces::parse(text).ok()?;
        let (time, offset) = (
            pieces.time().unwrap_or(Time::MIN),
            pieces.to_numeric_offset(),
        );
        let is_leap_second = time.second() == 59 && text.contains(":60");
        let has_only_zone = offset.is_none() && pieces.time_zone_annotation().is_some();
        (!is_leap_second && !has_only_zone).then(|| (pieces.date().to_datetime(time), offset))
    };
    strict(text).or_else(|| {
        let (local, offset) = text
            .rsplit_once(' ')
            .filter(|(local, _)| local.contains(':'))?;
        let offset = if offset == "UTC" { "+00" } else { offset };
        strict(&[local, offset].concat()).filter(|_| offset.starts_with(['+', '-']))
    })
}

fn write_time(text: &str, is_tuple: bool, json: &mut String) -> Result<bool, &'static str> {
    let Ok(time) = text.parse::<Time>().or_else(|_| format!("0{text}").parse()) else {
        return Ok(false);
    };
    match is_tuple {
        _ if text.contains(['+', '-', '[', 'T', 't', ' ']) => return Err(TRUNCATED),
        _ if text.contains(":60") => push(format_args!("\"{text}\""), json),
        true => push(format_args!("[{}]", clock(time)), json),
        false => push(format_args!("\"{time}\""), json),
    }
    Ok(true)
}

fn push_civil(time: DateTime, end: &str, json: &mut String) {
    json.push('"');
    let _ = DateTimePrinter::new().print_datetime(&time, &mut *json); // Writing to a string cannot fail.
    json.push_str(end);
}

fn clock(time: Time) -> String {
    format!(
        "{},{},{},{}",
        time.hour(),
        time.minute(),
        time.second(),
        time.subsec_nanosecond()
    )
}

fn tuple(time: DateTime) -> String {
    format!(
        "{},{},{}",
        time.year(),
        time.day_of_year(),
        clock(time.time())
    )
}

/// Returns `None` for a negative duration.
fn write_struct(
    [seconds, nanos]: &[&str; 2],
    duration: SignedDuration,
    json: &mut String,
) -> Option<()> {
    (!duration.is_negative()).then(|| {
        json.extend(["{\"", seconds, "\":"]);
        push_integer(duration.as_secs(), json);
        json.extend([",\"", nanos, "\":"]);
        push_integer(duration.subsec_nanos(), json);
        json.push('}');
    })
}

/// The JSON of a family of duration types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DurationForm {
    Struct,
    Tuple,
    Iso8601,
    /// The text of a key, such as `1.5s`.
    Seconds,
}

impl DurationForm {
    /// Appends the JSON of a duration. Returns false if the value is none.
    pub fn write(
        self,
        input: &Input<'_>,
        hints: Hints<'_>,
        json: &mut String,
    ) -> Result<bool, &'static str> {
        let Some(text) = input.digits() else {
            return Ok(false);
        };
        let duration = if let Some(number) = Exact::parse(&text) {
            // This is how the crate `time` writes its own, with the feature `serde-human-readable`.
            let is_own = self == Self::Tuple
                && text
                    .split_once('.')
                    .is_some_and(|(_, nanos)| nanos.len() == 9);
            let unit = hints.unit.or(is_own.then_some(Unit::Seconds));
            unit.ok_or(NEEDS_UNIT)?
                .duration(number, false)
                .ok_or(OUT_OF_RANGE)?
        } else if let Some(duration) = parse_duration(&text) {
            duration
        } else {
            return Ok(false);
        };
        let nanos = duration.as_nanos();
        match self {
            Self::Struct => write_struct(&["secs", "nanos"], duration, json)
                .ok_or("the field cannot hold a negative duration")?,
            Self::Tuple => push(
                format_args!(
                    "[{},{}]",
                    nanos.div_euclid(SECOND),
                    nanos.rem_euclid(SECOND)
                ),
                json,
            ),
            Self::Iso8601 => push(format_args!("\"{duration}\""), json),
            Self::Seconds => {
                let (sign, nanos) = (if nanos < 0 { "-" } else { "" }, nanos.abs());
                push(
                    format_args!("\"{sign}{}.{:09}s\"", nanos / SECOND, nanos % SECOND),
                    json,
                );
            }
        }
        Ok(true)
    }
}

/// Parses `PT1H30M`, `1h 30m` and `2 days 01:30:00`. In PostgreSQL, DuckDB and Python, the days have their own sign.
fn parse_duration(text: &str) -> Option<SignedDuration> {
    let part = |text: &str| {
        let with_days = || {
            text.parse::<Span>()
                .ok()?
                .to_duration(SpanRelativeTo::days_are_24_hours())
                .ok()
        };
        text.parse().ok().or_else(with_days)
    };
    match text
        .rsplit_once(' ')
        .filter(|(_, clock)| clock.contains(':'))
    {
        Some((days, clock)) => {
            // Django and the SQL standard disagree about `-1 2:00:00`.
            let days = part(days.trim_end_matches(','))
                .or_else(|| part(&format!("{}d", days.parse::<u32>().ok()?)));
            days?.checked_add(part(clock)?)
        }
        // In the ISO 8601 of PostgreSQL and Java, each number has its own sign.
        None if text.starts_with('P') && text.contains('-') => {
            let (days, clock) = text[1..].split_once('T').unwrap_or((&text[1..], ""));
            let mut sum = SignedDuration::ZERO;
            for (prefix, units) in [("P", days), ("PT", clock)] {
                for unit in units.split_inclusive(char::is_alphabetic) {
                    let (sign, unit) = unit
                        .strip_prefix('-')
                        .map_or(("", unit), |unit| ("-", unit));
                    sum = sum.checked_add(part(&format!("{sign}{prefix}{unit}"))?)?;
                }
            }
            Some(sum)
        }
        None => part(text),
    }
}
