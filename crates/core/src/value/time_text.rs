//! Formatting and parsing of time keys: timestamps in RFC 3339, durations in seconds.

use std::time::Duration;

/// The nanoseconds in a second.
pub const NANOS_PER_SECOND: i128 = 1_000_000_000;
const SECONDS_PER_DAY: i128 = 24 * 60 * 60;
const DAYS_IN_400_YEARS: i128 = 146_097;
const FROM_MARCH_OF_YEAR_0_TO_1970: i128 = 719_468;

pub(crate) fn nanos(duration: Duration) -> i128 {
    i128::from(duration.as_secs()) * NANOS_PER_SECOND + i128::from(duration.subsec_nanos())
}

/// A duration in seconds, such as `1.5s`.
pub(crate) fn duration(nanos: i128) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let nanos = nanos.unsigned_abs();
    let second = NANOS_PER_SECOND.unsigned_abs();
    format!("{sign}{}{}s", nanos / second, fraction(nanos % second))
}

/// Formats nanoseconds since 1970 as a UTC timestamp, such as `2031-03-20T04:31:47Z`.
pub(crate) fn rfc3339(nanos: i128) -> String {
    date_time_text(
        nanos.div_euclid(NANOS_PER_SECOND),
        nanos.rem_euclid(NANOS_PER_SECOND),
    ) + "Z"
}

/// Formats seconds since 1970 and nanoseconds without a zone, such as `2031-03-20T04:31:47`.
pub fn date_time_text(seconds: i128, nanos: i128) -> String {
    let date = date_text(seconds.div_euclid(SECONDS_PER_DAY));
    format!(
        "{date}T{}",
        time_text(seconds.rem_euclid(SECONDS_PER_DAY), nanos)
    )
}

/// Formats days since 1970, such as `2031-03-20`.
pub(crate) fn date_text(days: i128) -> String {
    let (year, month, day) = date(days);
    let sign = if year < 0 { "-" } else { "" };
    format!("{sign}{:04}-{month:02}-{day:02}", year.abs())
}

/// Formats seconds since midnight and nanoseconds, such as `04:31:47`. A leap second has 10^9 nanoseconds or more.
pub(crate) fn time_text(seconds: i128, nanos: i128) -> String {
    let (hour, minute) = (seconds / 3600, seconds / 60 % 60);
    let second = seconds % 60 + nanos / NANOS_PER_SECOND;
    let fraction = fraction((nanos % NANOS_PER_SECOND).unsigned_abs());
    format!("{hour:02}:{minute:02}:{second:02}{fraction}")
}

/// The point and the digits after it; nothing if they are zeros.
fn fraction(nanos: u128) -> String {
    let digits = format!(".{nanos:09}");
    digits.trim_end_matches(['0', '.']).to_owned()
}

/// Converts days since 1970 to a Gregorian year, month and day, as Howard Hinnant's `civil_from_days` does. Years begin
/// in March, so the leap day comes last.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // a day within 400 years
#[inline]
pub(crate) fn date(days: i128) -> (i128, i128, i128) {
    let days = days + FROM_MARCH_OF_YEAR_0_TO_1970;
    // A division of 128 bits is slow.
    let era = match u32::try_from(days) {
        Ok(days) => (days / DAYS_IN_400_YEARS as u32).into(),
        Err(_) => days.div_euclid(DAYS_IN_400_YEARS),
    };
    let day = (days - era * DAYS_IN_400_YEARS) as u32;
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let (month, next_year) = if month < 10 {
        (month + 3, 0)
    } else {
        (month - 9, 1)
    };
    (
        era * 400 + i128::from(year + next_year),
        month.into(),
        day.into(),
    )
}

/// Parses the output of [`duration`].
pub(crate) fn parse_duration(text: &str) -> Option<i128> {
    let seconds = text.strip_suffix('s')?;
    match seconds.strip_prefix('-') {
        Some(seconds) => parse_seconds(seconds).map(|nanos| -nanos),
        None => parse_seconds(seconds),
    }
}

/// Like [`parse_instant`], as nanoseconds since 1970, and without leap seconds.
pub(crate) fn parse_timestamp(text: &str) -> Option<i128> {
    let (seconds, nanos) = parse_instant(text)?;
    (nanos < NANOS_PER_SECOND).then_some(seconds * NANOS_PER_SECOND + nanos)
}

/// Parses a time of RFC 3339, or a date in UTC, into seconds since 1970 and nanoseconds. The name of a zone may follow
/// the offset, in brackets (RFC 9557).
pub fn parse_instant(text: &str) -> Option<(i128, i128)> {
    if !text.contains(':') {
        return parse_date_time(text);
    }
    let named = text.split_once('[').filter(|_| text.ends_with(']'));
    let text = named.map_or(text, |(time, _)| time);
    if let Some(utc) = text.strip_suffix('Z') {
        return parse_date_time(utc);
    }
    let (local, offset) = text.split_at(text.rfind(['+', '-'])?);
    let sign = if offset.starts_with('-') { -1 } else { 1 };
    let offset = &offset[1..];
    let (offset, _) = parse_time(offset).or_else(|| parse_time(&format!("{offset}:00")))?;
    let (seconds, nanos) = parse_date_time(local.trim_end())?;
    Some((seconds - sign * offset, nanos))
}

/// Like [`parse_instant`], but a time without an offset counts as UTC.
pub(crate) fn parse_as_utc(text: &str) -> Option<(i128, i128)> {
    parse_instant(text).or_else(|| parse_date_time(text))
}

/// Parses the output of [`date_time_text`], or a date.
pub fn parse_date_time(text: &str) -> Option<(i128, i128)> {
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00:00"));
    let (seconds, nanos) = parse_time(time)?;
    Some((parse_date(date)? * SECONDS_PER_DAY + seconds, nanos))
}

/// Parses the output of [`date_text`].
pub(crate) fn parse_date(text: &str) -> Option<i128> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let [year, month, day] = numbers(text.strip_prefix(['+', '-']).unwrap_or(text), '-')?;
    days_since_1970(sign * year, month, day)
}

/// Parses a time of day, such as `04:31:47.5`, into seconds since midnight and nanoseconds.
pub fn parse_time(text: &str) -> Option<(i128, i128)> {
    let (hour_and_minute, second) = text.rsplit_once(':')?;
    let [hour, minute] = numbers(hour_and_minute, ':')?;
    let nanos = parse_seconds(second)?;
    let second = (nanos / NANOS_PER_SECOND).min(59);
    let is_valid = hour < 24 && minute < 60 && nanos < 61 * NANOS_PER_SECOND;
    is_valid.then_some((
        hour * 3600 + minute * 60 + second,
        nanos - second * NANOS_PER_SECOND,
    ))
}

/// Parses `N` unsigned numbers separated by `separator`.
fn numbers<const N: usize>(text: &str, separator: char) -> Option<[i128; N]> {
    let numbers = text.split(separator).map(|number| {
        let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
        let number = number.parse::<u32>().ok().filter(|_| is_number);
        number.map(i128::from)
    });
    numbers.collect::<Option<Vec<_>>>()?.try_into().ok()
}

/// Parses seconds with up to nine decimal places into nanoseconds.
pub(crate) fn parse_seconds(text: &str) -> Option<i128> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(seconds) || !is_number(fraction) || fraction.len() > 9 {
        return None;
    }
    let fraction = format!("{fraction:0<9}").parse::<i128>().ok()?;
    let seconds = i128::from(seconds.parse::<u64>().ok()?);
    Some(seconds * NANOS_PER_SECOND + fraction)
}

/// Converts a date to days since 1970, if it is valid.
#[inline]
pub(crate) fn days_since_1970(year: i128, month: i128, day: i128) -> Option<i128> {
    let (month @ 1..=12, day @ 1..) = (u8::try_from(month).ok()?, u8::try_from(day).ok()?) else {
        return None;
    };
    // From March on, as above.
    let years = i64::try_from(year - i128::from(month <= 2)).ok()?;
    let (era, of_era) = (years.div_euclid(400), years.rem_euclid(400));
    let of_year = (153 * i64::from((month + 9) % 12) + 2) / 5 + i64::from(day) - 1;
    let of_era = of_era * 365 + of_era / 4 - of_era / 100 + of_year;
    let days =
        i128::from(era) * DAYS_IN_400_YEARS + i128::from(of_era) - FROM_MARCH_OF_YEAR_0_TO_1970;
    (day <= 28 || date(days) == (year, month.into(), day.into())).then_some(days)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_formatted_as_date_and_time() {
        let at = |seconds: i128| rfc3339(seconds * NANOS_PER_SECOND);
        assert_eq!(at(0), "1970-01-01T00:00:00Z");
        assert_eq!(at(951_782_400), "2000-02-29T00:00:00Z");
        assert_eq!(at(1_931_747_507), "2031-03-20T04:31:47Z");
        assert_eq!(at(4_107_542_399), "2100-02-28T23:59:59Z");
        assert_eq!(at(4_107_542_400), "2100-03-01T00:00:00Z");
        assert_eq!(rfc3339(-1), "1969-12-31T23:59:59.999999999Z");
        assert_eq!(rfc3339(1_500_000_000), "1970-01-01T00:00:01.5Z");
    }

    #[test]
    fn durations_are_seconds() {
        assert_eq!(duration(0), "0s");
        assert_eq!(duration(10 * NANOS_PER_SECOND), "10s");
        assert_eq!(duration(-1_000_000), "-0.001s");
    }

    #[test]
    fn values_round_trip() {
        for seconds in [
            0,
            951_782_400,
            1_931_747_507,
            4_107_542_399,
            4_107_542_400,
            -1,
            -62_135_596_800,
        ] {
            for nanos in [0, 1, 500_000_000] {
                let nanos = seconds * NANOS_PER_SECOND + nanos;
                assert_eq!(parse_timestamp(&rfc3339(nanos)), Some(nanos));
                assert_eq!(parse_duration(&duration(nanos)), Some(nanos));
            }
        }
        assert_eq!(
            parse_timestamp("2000-02-29"),
            Some(951_782_400 * NANOS_PER_SECOND)
        );
        for text in [
            "",
            "2001-02-29",
            "2001-13-01",
            "2001-1-+1",
            "2001-01-01T24:00:00Z",
            "2001-01-01T00:00Z",
            "2001-01-01T00:00:60Z",
        ] {
            assert_eq!(parse_timestamp(text), None, "{text}");
        }
        for text in ["", "s", "1", "--1s", "1.s", "1.0000000001s", "1e3s"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
