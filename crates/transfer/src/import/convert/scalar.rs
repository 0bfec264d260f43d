//! [`Scalar`]: the kinds of single values that a type can expect, and the conversion of an input to each.

use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::key::KeyLayout;

use super::input::{Input, push, push_integer, push_quoted};
use super::number::Exact;
use super::time::{DurationForm, Hints, TimeForm};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scalar {
    Bool,
    /// With its number of bits.
    Unsigned(u8),
    Signed(u8),
    Float,
    Decimal,
    Text,
    Uuid,
    Bytes,
    /// A `Vec<u8>` or an array, which serde treats as a list of numbers.
    ByteList,
    Time(TimeForm),
    Duration(DurationForm),
}

impl Scalar {
    /// Appends the JSON of a value, or returns the reason why it has none.
    pub fn write(
        self,
        input: &Input<'_>,
        hints: Hints<'_>,
        json: &mut String,
    ) -> Result<(), String> {
        let is_written = match self {
            Self::Time(form) => form.write(input, hints, json)?,
            Self::Duration(form) => form.write(input, hints, json)?,
            _ => self.write_plain(input, json).is_some(),
        };
        Err(match self {
            _ if is_written => return Ok(()),
            Self::Unsigned(bits) => return Err(format!("expected u{bits}")),
            Self::Signed(bits) => return Err(format!("expected i{bits}")),
            Self::Bool => "expected a boolean",
            Self::Float | Self::Decimal => "expected a number",
            Self::Text => "expected a string",
            Self::Uuid => "expected a UUID",
            Self::Bytes | Self::ByteList if matches!(input, Input::Untyped(_)) => {
                "expected hexadecimal digits"
            }
            Self::Bytes | Self::ByteList => r"expected bytes, or `\x` and hexadecimal digits",
            Self::Time(TimeForm::Time { .. }) => "expected a time of day, such as 04:31:47",
            Self::Time(TimeForm::Date { .. }) => "expected a date, such as 2031-03-20",
            Self::Time(_) => "expected a time, such as 2031-03-20 04:31:47",
            Self::Duration(_) => "expected a duration without months, such as 01:30:00",
        }
        .to_owned())
    }

    fn write_plain(self, input: &Input<'_>, json: &mut String) -> Option<()> {
        match (self, input) {
            (Self::Bool, Input::Bool(_)) | (Self::Float, Input::Real(_) | Input::Integer(_)) => {
                input.write(json);
            }
            (Self::Bool, _) => json.push_str(parse_bool(&input.digits()?)?),
            (Self::Unsigned(bits) | Self::Signed(bits), _) => {
                let (is_negative, magnitude) = integer(input)?;
                let is_signed = matches!(self, Self::Signed(_));
                let needed = 128 - (magnitude - u128::from(is_negative)).leading_zeros();
                (needed + u32::from(is_signed) <= bits.into() && (is_signed || !is_negative))
                    .then_some(())?;
                json.extend(is_negative.then_some('-'));
                match u64::try_from(magnitude) {
                    Ok(short) => push_integer(short, json),
                    Err(_) => push(magnitude, json),
                }
            }
            (Self::Float, _) => {
                let digits = input.digits()?;
                // `1e999` is out of range, and does not mean infinity.
                let is_word = !digits.contains(|letter: char| letter.is_ascii_digit());
                let number = digits
                    .parse::<f64>()
                    .ok()
                    .filter(|number| number.is_finite() || is_word)?;
                if digits.contains('.') && Json::parse(digits.as_bytes()).is_ok() {
                    json.push_str(&digits); // An `f32` is rounded only once.
                } else {
                    Input::Real(number).write(json);
                }
            }
            (Self::Decimal, _) => {
                let is_finite = |digits: &str| digits.parse().is_ok_and(f64::is_finite);
                let digits = input.digits().filter(|digits| is_finite(digits))?;
                let plain = digits
                    .contains(['e', 'E'])
                    .then(|| Exact::parse(&digits)?.without_exponent())
                    .flatten();
                push_quoted(plain.as_deref().unwrap_or(&digits), json);
            }
            (Self::Text, Input::Bytes(bytes)) => push_quoted(str::from_utf8(bytes).ok()?, json),
            (Self::Text, _) => push_quoted(
                &input.text().map(Into::into).or_else(|| input.digits())?,
                json,
            ),
            (Self::Uuid, _) => {
                let text = || {
                    hex::decode(
                        &input
                            .digits()?
                            .trim_start_matches("urn:uuid:")
                            .replace(['-', '{', '}'], ""),
                    )
                };
                let bytes = bytes(input)
                    .or_else(text)
                    .filter(|bytes| bytes.len() == 16)?;
                push_quoted(KeyLayout::Uuid.decode(&bytes).ok()?.as_str()?, json);
            }
            (Self::Bytes, Input::Text(text)) if !text.starts_with(r"\x") => input.write(json),
            (Self::Bytes, _) => Input::Bytes(bytes(input)?.into()).write(json),
            (_, _) => push(format_args!("{:?}", bytes(input)?), json),
        }
        Some(())
    }
}

/// Returns whether an integer is negative, and its absolute value.
fn integer(input: &Input<'_>) -> Option<(bool, u128)> {
    if let Input::Integer(number) = *input {
        return Some((number < 0, number.unsigned_abs().into()));
    }
    let digits = input.digits()?;
    let number = Exact::parse(&digits)?;
    if matches!(input, Input::Number(_))
        && digits.contains(['e', 'E'])
        && (1 << 53..1 << 64).contains(&number.magnitude()?)
    {
        return integer(&Input::Real(digits.parse().ok()?)); // It has the shortest digits of a double.
    }
    // A spreadsheet saves the digits that it shows: 123456789012 becomes `1.23457E+11`.
    let is_rounded =
        matches!(input, Input::Untyped(_)) && number.exponent > 0 && digits.contains("E+");
    Some((
        number.is_negative,
        number.magnitude().filter(|_| !is_rounded)?,
    ))
}

pub(super) fn bytes(input: &Input<'_>) -> Option<Vec<u8>> {
    match input {
        Input::Bytes(bytes) => Some(bytes.to_vec()),
        _ => match input.text()? {
            text if text.contains(r"\x") => text
                .strip_prefix(r"\x")
                .and_then(hex::decode)
                .or_else(|| escaped_bytes(text)),
            // Beside a blob, text such as `cafe` means its letters.
            text => {
                hex::decode(text).filter(|_| text.is_empty() || !matches!(input, Input::Text(_)))
            }
        },
    }
}

/// Reads the bytes of DuckDB, which escapes each one that is not printable: `\x01\xABc`.
fn escaped_bytes(text: &str) -> Option<Vec<u8>> {
    let mut parts = text.split(r"\x");
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, plain) = part.split_at_checked(2)?;
        bytes.extend(hex::decode(digits)?.into_iter().chain(plain.bytes()));
    }
    // With one escape at its start, it may be damaged text of PostgreSQL.
    (text.is_ascii() && text.rfind(r"\x") != Some(0)).then_some(bytes)
}

fn parse_bool(text: &str) -> Option<&'static str> {
    let spellings = [["false", "0", "f", "no"], ["true", "1", "t", "yes"]];
    let words = spellings
        .iter()
        .find(|words| words.iter().any(|word| word.eq_ignore_ascii_case(text)));
    words.map(|words| words[0])
}
