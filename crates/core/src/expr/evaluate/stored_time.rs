//! The [fast path](super::stored) for the times of `jiff` and `chrono`: from the text that they write, straight to the key.
//!
//! It takes only their usual form, in years that both have. Any other text goes through the type.

use std::any::TypeId;

/// The text that a type writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(any(feature = "chrono", feature = "jiff")), allow(dead_code))]
pub(super) enum TimeText {
    /// `2031-03-20`
    Date,
    /// `2031-03-20T04:31:47`, with up to nine decimal places.
    Civil,
    /// The same with a `Z`.
    Utc,
}

impl TimeText {
    pub fn of(id: TypeId) -> Option<Self> {
        let all: &[(TypeId, Self)] = &[
            #[cfg(feature = "chrono")]
            (TypeId::of::<chrono::NaiveDate>(), Self::Date),
            #[cfg(feature = "chrono")]
            (TypeId::of::<chrono::NaiveDateTime>(), Self::Civil),
            #[cfg(feature = "chrono")]
            (TypeId::of::<chrono::DateTime<chrono::Utc>>(), Self::Utc),
            #[cfg(feature = "jiff")]
            (TypeId::of::<jiff::civil::Date>(), Self::Date),
            #[cfg(feature = "jiff")]
            (TypeId::of::<jiff::civil::DateTime>(), Self::Civil),
            #[cfg(feature = "jiff")]
            (TypeId::of::<jiff::Timestamp>(), Self::Utc),
        ];
        all.iter().find(|one| one.0 == id).map(|one| one.1)
    }

    /// Returns the key as a big-endian integer.
    #[inline(never)]
    pub fn word(self, text: &[u8]) -> Option<u128> {
        let (date, rest) = text.split_first_chunk()?;
        let days = days_since_1970(date)?;
        let rest = match self {
            Self::Date => {
                return rest
                    .is_empty()
                    .then_some((days ^ i32::MIN).cast_unsigned().into());
            }
            Self::Civil => rest,
            Self::Utc => rest.strip_suffix(b"Z")?,
        };
        let [b'T', _, _, b':', _, _, b':', _, _, fraction @ ..] = rest else {
            return None;
        };
        let (hour @ ..24, minute @ ..60, second @ ..60) = (
            number(&rest[1..3])?,
            number(&rest[4..6])?,
            number(&rest[7..9])?,
        ) else {
            return None;
        };
        let nanos = match (fraction, u32::try_from(fraction.len())) {
            ([], _) => 0,
            ([b'.', digits @ ..], Ok(length @ 2..=10)) => number(digits)? * 10_u32.pow(10 - length),
            _ => return None,
        };
        let seconds = i64::from(days) * 86_400 + i64::from(hour * 3_600 + minute * 60 + second);
        Some(u128::from((seconds ^ i64::MIN).cast_unsigned()) << 32 | u128::from(nanos))
    }
}

fn days_since_1970(date: &[u8; 10]) -> Option<i32> {
    let (year @ 1..9_999, b'-', month, b'-', day) = (
        number(&date[..4])?,
        date[4],
        number(&date[5..7])?,
        date[7],
        number(&date[8..])?,
    ) else {
        return None;
    };
    crate::value::time_text::days_since_1970(year.into(), month.into(), day.into())?
        .try_into()
        .ok()
}

/// Parses up to nine digits.
#[inline]
fn number(digits: &[u8]) -> Option<u32> {
    digits.iter().try_fold(0, |sum, digit| {
        digit
            .is_ascii_digit()
            .then(|| sum * 10 + u32::from(digit - b'0'))
    })
}

#[cfg(all(test, feature = "chrono", feature = "jiff"))]
mod tests {
    use std::str::FromStr;

    use super::*;
    use crate::value::key::KeyEncoding;

    /// Tries each text that is a prefix of `valid` or differs from it in one byte.
    fn check<T: FromStr + for<'k> crate::value::key::Key<'k> + 'static>(valid: &str) {
        let form = TimeText::of(TypeId::of::<T>()).unwrap();
        assert!(form.word(valid.as_bytes()).is_some());
        for at in 0..valid.len() {
            let changed = "0123456789:-.TZ"
                .chars()
                .map(|new| format!("{}{new}{}", &valid[..at], &valid[at + 1..]));
            for text in changed.chain([valid[..at].to_owned()]) {
                let Some(word) = form.word(text.as_bytes()) else {
                    continue;
                };
                let value: T = text.parse().ok().expect(&text);
                let key = KeyEncoding::as_ord_bytes(&value).ok().unwrap();
                assert_eq!(word.to_be_bytes()[16 - key.len()..], *key, "{text}");
            }
        }
    }

    #[test]
    fn a_word_is_the_key_of_the_type() {
        for date in ["2000-02-29", "1969-12-31", "9998-12-31", "0001-01-01"] {
            check::<jiff::civil::Date>(date);
            check::<chrono::NaiveDate>(date);
            for time in ["23:59:50", "00:00:00.012345678"] {
                check::<jiff::civil::DateTime>(&format!("{date}T{time}"));
                check::<chrono::NaiveDateTime>(&format!("{date}T{time}"));
                check::<jiff::Timestamp>(&format!("{date}T{time}Z"));
                check::<chrono::DateTime<chrono::Utc>>(&format!("{date}T{time}Z"));
            }
        }
    }
}
