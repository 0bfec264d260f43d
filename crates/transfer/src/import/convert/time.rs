//! The conversion of SQLite's three representations of time (<https://sqlite.org/lang_datefunc.html>) to those of Rust's time types.

use std::ops::Range;

use bonsaidb_core::internal::value::time_text::{
    NANOS_PER_SECOND, date_time_text, parse_date_time, parse_instant, parse_time,
};

use crate::Cell;

const SECONDS_PER_DAY: i128 = 86_400;
/// The years 0 to 9999 in Unix seconds, and in Julian days. Recent times in milliseconds lie outside of both.
const SECONDS: Range<i128> = -62_167_219_200..253_402_300_800;
const JULIAN_DAYS: Range<f64> = 1_721_059.5..5_373_484.5;
const JULIAN_DAY_OF_1970: f64 = 2_440_587.5;

/// The Unix seconds that more often are another kind of time.
const AMBIGUOUS_SECONDS: [Range<i128>; 5] = [
    1_000..100_000,         // A year, or a spreadsheet's count of days.
    2_378_497..2_524_594,   // A whole Julian day of the years 1800 to 2199.
    18_000_101..22_000_101, // YYYYMMDD.
    // Milliseconds and the like, or else times before 1653 and after 2286. The last day of 9999 is a usual sentinel.
    i128::MIN..-10_000_000_000,
    10_000_000_000..SECONDS.end - SECONDS_PER_DAY,
];
pub(super) const AMBIGUOUS: &str =
    "the number may not be Unix seconds: write the time as text, such as `2031-03-20 04:31:47`";

/// Returns whether the cell is a number that is not taken for a time.
pub(super) fn is_ambiguous(cell: Cell<'_>) -> bool {
    number(cell).is_some() && TimeForm::Rfc3339.json(cell).is_none()
}

fn number(cell: Cell<'_>) -> Option<Cell<'_>> {
    match cell {
        Cell::Integer(_) | Cell::Real(_) => Some(cell),
        Cell::Text(text) | Cell::Untyped(text) => text
            .parse()
            .map(Cell::Integer)
            .or_else(|_| text.parse().map(Cell::Real))
            .ok(),
        _ => None,
    }
}

/// The JSON of a family of time types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeForm {
    SystemTime,
    /// The key-value store's `Timestamp`.
    Timestamp,
    /// A type of the crate `time`, by its name, as a tuple. It reads these with any features.
    Tuple(TupleOf),
    Rfc3339,
    /// A date and time without a zone.
    Civil,
    /// RFC 9557, with the zone in brackets.
    Zoned,
    Date,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TupleOf {
    OffsetDateTime,
    DateTime,
    Date,
    Time,
}

impl TimeForm {
    pub const ALL: [Self; 10] = [
        Self::SystemTime,
        Self::Timestamp,
        Self::Tuple(TupleOf::OffsetDateTime),
        Self::Tuple(TupleOf::DateTime),
        Self::Tuple(TupleOf::Date),
        Self::Tuple(TupleOf::Time),
        Self::Rfc3339,
        Self::Civil,
        Self::Zoned,
        Self::Date,
    ];

    /// Returns whether to offer this form to a type that refuses `true` with this message.
    pub fn is_wanted(self, message: &str) -> bool {
        let names: &[&str] = match self {
            Self::SystemTime => &["struct SystemTime"],
            Self::Timestamp => &["struct Timestamp"],
            Self::Tuple(TupleOf::OffsetDateTime) => &["`OffsetDateTime`"],
            Self::Tuple(TupleOf::DateTime) => &["DateTime`"],
            Self::Tuple(TupleOf::Date) => &["`Date`"],
            Self::Tuple(TupleOf::Time) => &["`Time`"],
            // The parser of a date or of a time of day may accept these, and drop the other half.
            Self::Rfc3339 | Self::Civil | Self::Zoned => {
                &["timestamp", "datetime", "date and time", "DateTime`"]
            }
            Self::Date => &["date"],
        };
        names.iter().any(|name| message.contains(name))
    }

    /// Returns whether the cell is the text of a time, of which this form would lose a part.
    pub fn truncates(self, cell: Cell<'_>) -> bool {
        let (Cell::Text(text) | Cell::Untyped(text)) = cell else {
            return false;
        };
        // The name of a zone follows its offset (RFC 9557).
        let cell = Cell::Text(text.split('[').next().unwrap_or(text));
        text.contains(':') && self.json(cell).is_none() && Self::Rfc3339.json(cell).is_some()
    }

    /// Returns the JSON, unless the cell is no time, or the form would lose a part of it.
    pub fn json(self, cell: Cell<'_>) -> Option<String> {
        if let (Self::Tuple(TupleOf::Time), Cell::Text(text) | Cell::Untyped(text)) = (self, cell) {
            let (seconds, nanos) =
                parse_time(text).or_else(|| parse_time(&format!("{text}:00")))?;
            return Some(format!("[{},{nanos}]", clock(seconds)));
        }
        let Time {
            seconds,
            nanos,
            offset,
        } = Time::of(cell)?;
        let local = seconds + offset;
        let text = SECONDS
            .contains(&local)
            .then(|| date_time_text(local, nanos))?;
        let of_day = local.rem_euclid(SECONDS_PER_DAY);
        let is_date = (of_day, nanos, offset) == (0, 0, 0);
        let ordinal_date = || {
            let (new_year, _) = parse_date_time(&format!("{}-01-01", &text[..4]))?;
            Some(format!(
                "{},{}",
                text[..4].parse::<u16>().ok()?,
                1 + (local - new_year) / SECONDS_PER_DAY
            ))
        };
        let zone = || {
            format!(
                "{}{:02}:{:02}",
                if offset < 0 { '-' } else { '+' },
                offset.abs() / 3600,
                offset.abs() / 60 % 60
            )
        };
        Some(match self {
            Self::SystemTime => {
                format!(r#"{{"secs_since_epoch":{seconds},"nanos_since_epoch":{nanos}}}"#)
            }
            Self::Timestamp => format!(r#"{{"seconds":{seconds},"nanos":{nanos}}}"#),
            Self::Tuple(TupleOf::OffsetDateTime) => format!(
                "[{},{},{nanos},{}]",
                ordinal_date()?,
                clock(of_day),
                clock(offset)
            ),
            Self::Tuple(TupleOf::DateTime) if offset == 0 => {
                format!("[{},{},{nanos}]", ordinal_date()?, clock(of_day))
            }
            Self::Tuple(TupleOf::Date) if is_date => format!("[{}]", ordinal_date()?),
            Self::Rfc3339 if offset == 0 => format!("\"{text}Z\""),
            Self::Rfc3339 => format!("\"{text}{}\"", zone()),
            Self::Civil if offset == 0 => format!("\"{text}\""),
            Self::Zoned if offset == 0 => format!("\"{text}+00:00[UTC]\""),
            Self::Zoned => format!("\"{text}{0}[{0}]\"", zone()),
            Self::Date if is_date => format!("\"{}\"", &text[..10]),
            _ => return None,
        })
    }
}

/// Formats seconds as hours, minutes and seconds, with commas.
fn clock(seconds: i128) -> String {
    format!("{},{},{}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

/// An instant since 1970, and its offset from UTC in seconds.
struct Time {
    seconds: i128,
    nanos: i128,
    offset: i128,
}

impl Time {
    #[allow(clippy::cast_possible_truncation)] // Rounded, and the caller checks the range.
    fn of(cell: Cell<'_>) -> Option<Self> {
        let unambiguous = |micros: i128| {
            AMBIGUOUS_SECONDS
                .iter()
                .all(|range| !range.contains(&(micros / 1_000_000)))
                .then_some(micros)
        };
        let micros = match number(cell).unwrap_or(cell) {
            Cell::Integer(seconds) => unambiguous(i128::from(seconds) * 1_000_000)?,
            // SQLite keeps milliseconds.
            Cell::Real(day) if JULIAN_DAYS.contains(&day) => {
                ((day - JULIAN_DAY_OF_1970) * 86_400e3).round() as i128 * 1_000
            }
            Cell::Real(seconds) if seconds.is_finite() => {
                unambiguous((seconds * 1e6).round() as i128)?
            }
            Cell::Text(text) | Cell::Untyped(text) => return Self::parse(text),
            _ => return None,
        };
        Some(Self {
            seconds: micros.div_euclid(1_000_000),
            nanos: micros.rem_euclid(1_000_000) * 1_000,
            offset: 0,
        })
    }

    /// Parses ISO 8601. Seconds, the time of day and the offset are optional.
    fn parse(text: &str) -> Option<Self> {
        const DATE: usize = "2031-03-20".len();
        let end = text
            .get(DATE..)?
            .find(['Z', '+', '-'])
            .map_or(text.len(), |at| DATE + at);
        let (local, zone) = (text[..end].trim_end(), &text[end..]);
        let (local, nanos) =
            parse_date_time(local).or_else(|| parse_date_time(&format!("{local}:00")))?;
        let zone = match zone.len() {
            0 => "Z".to_owned(),
            3 => format!("{zone}:00"),
            5 => format!("{}:{}", zone.get(..3)?, zone.get(3..)?),
            1 | 6 => zone.to_owned(),
            _ => return None,
        };
        let offset = -parse_instant(&format!("1970-01-01T00:00:00{zone}"))?.0;
        (nanos < NANOS_PER_SECOND).then_some(Self {
            seconds: local - offset,
            nanos,
            offset,
        })
    }
}
