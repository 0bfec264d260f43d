//! The *forms* of a cell: the JSON values that it can stand for, in the order in which they are offered to a type.

use std::fmt::{Display, Write};

use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;

use super::time::{AMBIGUOUS, TimeForm, is_ambiguous};
use crate::Cell;

/// A list that only a list of bytes refuses with [`EXPECTED_BYTE`].
pub(super) const NO_BYTES: Form = Form::Literal("[256]");
pub(super) const EXPECTED_BYTE: &str = "`256`, expected u8";

/// One way to write a cell as JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// The cell as it is.
    Plain,
    Number,
    Bool,
    /// The JSON that a text holds.
    Json,
    /// Like `Json`, but a number only if it prints as the same text.
    Inferred,
    /// A number as text, without the spaces around it.
    Text,
    Time(TimeForm),
    /// A blob, or hexadecimal text, as a list.
    Bytes,
    /// This JSON, whatever the cell holds.
    Literal(&'static str),
    /// No field, so that the type takes its default.
    Absent,
}

/// The kinds of fields that accept plain text, although the text stands for another value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Bytes,
    /// An enum, or a type that takes any value.
    Dynamic,
    /// The same, for a column of JSON.
    Json,
    /// A date, or a time without a zone, whose parser may drop the parts that this form lacks.
    Civil(TimeForm),
    Other,
}

impl Form {
    /// Returns the forms to try, in order.
    pub fn candidates(cell: Cell<'_>, kind: Kind) -> impl Iterator<Item = Self> {
        use Form::{Absent, Bool, Bytes, Inferred, Json, Literal, Number, Plain, Text};
        let forms: &[Self] = match (cell, kind) {
            (Cell::Missing, _) => &[Absent],
            (Cell::Json(_), _) => &[Json],
            (Cell::Null, _) => &[Plain, Absent],
            (Cell::Untyped(""), _) => &[Literal("null"), Plain, Bytes, Absent],
            (Cell::Text(""), _) => &[Plain, Bytes, Literal("null"), Absent],
            (Cell::Blob(_), _) => &[Plain, Bytes],
            (Cell::Integer(_) | Cell::Real(_), _) => &[Plain, Number, Bool, Text],
            (Cell::Untyped(_), Kind::Bytes) => &[Bytes, Json],
            (_, Kind::Json) => &[Json, Plain],
            (_, Kind::Dynamic) => &[Inferred, Plain, Number, Bool, Json],
            // A decimal would round a number, but not its text.
            _ => &[Plain, Text, Number, Bool, Json, Bytes],
        };
        let times = TimeForm::ALL.into_iter().map(Self::Time);
        forms
            .iter()
            .copied()
            .chain(times.filter(move |_| matches!(kind, Kind::Civil(_) | Kind::Other)))
    }

    /// Returns the first form for which `refusal` has no message, or else the most specific message.
    pub fn choose(
        cell: Cell<'_>,
        kind: Kind,
        refusal: &mut dyn FnMut(Self) -> Option<String>,
    ) -> Result<Self, String> {
        let (mut messages, mut expected) = (Vec::new(), None);
        for form in Self::candidates(cell, kind).filter(|form| form.applies_to(cell)) {
            // Many types accept a list or an object, so those forms are offered only to a type that asks for them.
            let is_wanted = match form {
                Self::Bytes => {
                    refusal(NO_BYTES).is_some_and(|message| message.contains(EXPECTED_BYTE))
                }
                Self::Time(time) => time.is_wanted(
                    expected
                        .get_or_insert_with(|| refusal(Self::Literal("true")).unwrap_or_default()),
                ),
                _ => true,
            };
            match is_wanted.then(|| refusal(form)) {
                Some(None) => return Ok(form),
                Some(Some(message)) if messages.is_empty() || !matches!(form, Self::Time(_)) => {
                    messages.push(message);
                }
                _ => {}
            }
        }
        if is_ambiguous(cell)
            && let Some(expected) = refusal(Self::Literal("true"))
            && TimeForm::ALL.iter().any(|time| time.is_wanted(&expected))
        {
            return Err(AMBIGUOUS.to_owned());
        }
        let best = messages
            .into_iter()
            .min_by_key(|message| message.starts_with("invalid type"));
        Err(best.unwrap_or_else(|| {
            if kind == Kind::Bytes {
                "expected hexadecimal digits"
            } else {
                "expected JSON"
            }
            .to_owned()
        }))
    }

    fn applies_to(self, cell: Cell<'_>) -> bool {
        self == Self::Absent || self.write(cell, &mut String::new()).is_some()
    }

    /// Appends valid JSON. Returns `None` if the cell does not have this form.
    pub fn write(self, cell: Cell<'_>, json: &mut String) -> Option<()> {
        use Cell::{Blob, Integer, Real, Text, Untyped};
        match (self, cell) {
            (Self::Literal(text), _) => json.push_str(text),
            (Self::Plain, Text(text) | Untyped(text)) => push_quoted(text, json),
            (Self::Plain, Cell::Null) => json.push_str("null"),
            (Self::Plain, Integer(number)) => push(number, json),
            (Self::Plain, Real(number)) => push_float(number, json),
            (Self::Plain, Blob(bytes)) => push(
                format_args!(r#"{{"$bytes":"{}"}}"#, hex::encode(bytes)),
                json,
            ),
            (Self::Number, Text(text) | Untyped(text)) => push_number(text.trim_ascii(), json)?,
            (Self::Number, Real(number)) if number.fract() == 0. => {
                push(format_args!("{number:.0}"), json);
            }
            (Self::Bool, Integer(number @ (0 | 1))) => push(number == 1, json),
            (Self::Bool, Text(text) | Untyped(text)) => {
                json.push_str(parse_bool(text.trim_ascii())?);
            }
            (Self::Json, Text(text) | Untyped(text) | Cell::Json(text)) => {
                json.push_str(Json::parse(text.as_bytes()).ok()?.as_str());
            }
            (Self::Inferred, Text(text) | Untyped(text)) => {
                let is_json = text.starts_with(['[', '{'])
                    || (matches!(cell, Untyped(_)) && is_canonical_scalar(text));
                if !is_json || Self::Json.write(cell, json).is_none() {
                    push_quoted(text, json);
                }
            }
            (Self::Text, Integer(number)) => push(format_args!("\"{number}\""), json),
            (Self::Text, Real(number)) => push(format_args!("\"{number}\""), json),
            (Self::Text, Text(text) | Untyped(text)) => {
                let digits = text.trim_ascii();
                (digits != text && digits.parse::<f64>().is_ok())
                    .then(|| push_quoted(digits, json))?;
            }
            (Self::Time(time), _) => json.push_str(&time.json(cell)?),
            (Self::Bytes, Blob(bytes)) => push(format_args!("{bytes:?}"), json),
            (Self::Bytes, Untyped(text) | Text(text @ "")) => {
                push(format_args!("{:?}", hex::decode(text)?), json);
            }
            _ => return None,
        }
        Some(())
    }
}

fn push(value: impl Display, json: &mut String) {
    let _ = write!(json, "{value}"); // Writing to a string cannot fail.
}

/// Appends a JSON string.
#[allow(clippy::needless_bitwise_bool)] // Without branches, the loop is vectorized.
pub(super) fn push_quoted(text: &str, json: &mut String) {
    if text.bytes().fold(false, |found, byte| {
        found | (byte < b' ') | (byte == b'"') | (byte == b'\\')
    }) {
        return push(serde_json::Value::from(text), json);
    }
    json.push('"');
    json.push_str(text);
    json.push('"');
}

fn push_float(number: f64, json: &mut String) {
    if number.is_finite() {
        push(format_args!("{number:?}"), json);
    } else {
        push(format_args!(r#"{{"$number":"{number}"}}"#), json);
    }
}

/// Appends a number without the sign, zeros and point that JSON or an integer would refuse. Decimal digits are not rounded.
fn push_number(text: &str, json: &mut String) -> Option<()> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, rest) = unsigned.split_at(unsigned.bytes().take_while(u8::is_ascii_digit).count());
    let fraction = rest.strip_prefix('.').unwrap_or(rest);
    if whole.len() + fraction.len() == 0 || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        // `1e999` is out of range, and does not mean infinity.
        let number = text
            .parse::<f64>()
            .ok()
            .filter(|number| number.is_finite() || !text.contains(['e', 'E']))?;
        push_float(number, json);
        return Some(());
    }
    if text.starts_with('-') {
        json.push('-');
    }
    match &whole[whole.bytes().take_while(|digit| *digit == b'0').count()..] {
        "" => json.push('0'),
        digits => json.push_str(digits),
    }
    if fraction.bytes().any(|digit| digit != b'0') {
        json.push_str(rest);
    }
    Some(())
}

fn parse_bool(text: &str) -> Option<&'static str> {
    let spellings = [["false", "0", "f", "no"], ["true", "1", "t", "yes"]];
    spellings
        .iter()
        .find(|words| words.iter().any(|word| word.eq_ignore_ascii_case(text)))
        .map(|words| words[0])
}

/// Returns whether text is a JSON scalar that prints as the same text. `007`, `1.10` and `1e5` are none.
fn is_canonical_scalar(text: &str) -> bool {
    text != "null"
        && serde_json::from_str::<serde_json::Value>(text)
            .and_then(|value| serde_json::to_string(&value))
            .is_ok_and(|printed| printed == text)
}
