//! The check that a serde value is canonical, so that it can stand for its Rust value in a test of equality.
//!
//! The decimals 10 and 10.0 are equal, as is one instant at two offsets, but their texts differ. A text is taken for such a value
//! if its type refuses other text in its place, and keeps two spellings of one value apart. The query then fails: only `Key` tells
//! whether the type is a decimal or, say, a version number.

use super::Column;
use crate::filter::{DisplayPath, Number};
use crate::key::time::text::parse_instant;
use crate::serialization::Value;
use crate::{Error, Result};

/// The most suspects of one value that are tried one by one. Each takes several passes over the value.
const SUSPECTS_MAX: usize = 32;

/// One instant at two offsets: in RFC 3339, in RFC 9557, and as the crate `time` writes it.
const INSTANTS: [[&str; 2]; 3] = [
    ["2030-01-01T13:00:00+01:00", "2030-01-01T14:00:00+02:00"],
    [
        "2030-01-01T13:00:00+01:00[+01:00]",
        "2030-01-01T14:00:00+02:00[+02:00]",
    ],
    [
        "2030-01-01 13:00:00.0 +01:00:00",
        "2030-01-01 14:00:00.0 +02:00:00",
    ],
];

/// The same in the compact form of `time`: the year, its day, four parts of the time, and three of the offset.
const COMPACT_INSTANTS: [[i64; 9]; 2] = [
    [2030, 1, 13, 0, 0, 0, 1, 0, 0],
    [2030, 1, 14, 0, 0, 0, 2, 0, 0],
];

impl Column {
    /// Returns whether the values are compared by their serde values, although they have a Rust type.
    #[inline]
    pub(super) fn is_opaque(&self) -> bool {
        !self.is_key() && (self.leaf.codec().is_some() || self.location.traces.is_known())
    }

    /// Like [`require_canonical`](Self::require_canonical), for a constant, which may give a decimal as a number.
    pub(super) fn require_canonical_constant(&self, constant: &Value) -> Result<()> {
        if !self.is_opaque() {
            return Ok(());
        }
        self.require_canonical(&match self.round_trip(constant) {
            Some(value) => value,
            None if Number::of(constant).is_some() => constant.to_string().into(),
            None => constant.clone(),
        })
    }

    /// Fails if a value that equals this one can have another serde value.
    pub(super) fn require_canonical(&self, value: &Value) -> Result<()> {
        let mut suspects = Vec::new();
        let spoiled = edit_suspects(value, &mut |suspect| {
            suspects.push(suspect.clone());
            *suspect = spoil(suspect);
        });
        let is_ambiguous = |(index, suspect)| self.is_ambiguous(value, index, suspect);
        if suspects.is_empty()
            || self.accepts(&spoiled)
            || (suspects.len() <= SUSPECTS_MAX && !suspects.iter().enumerate().any(is_ambiguous))
        {
            return Ok(());
        }
        Err(Error::unsupported(format!(
            "the field `{}` has no known equality, since equal decimals or times can have several serialized forms: \
             derive `Key` for its type, or `Fields` to reach the value inside, and turn on the feature of that value's crate",
            DisplayPath(self.path())
        )))
    }

    /// Returns whether a suspect, which has this index among those of `value`, has several forms.
    fn is_ambiguous(&self, value: &Value, index: usize, suspect: &Value) -> bool {
        let with = |replacement: Value| {
            let mut indexes = 0..;
            edit_suspects(value, &mut |suspect| {
                if indexes.next() == Some(index) {
                    suspect.clone_from(&replacement);
                }
            })
        };
        let stay_apart = |spellings: [Value; 2]| {
            let [one, other] = spellings.map(with);
            self.accepts(&one)
                && self.accepts(&other)
                && (self.is_dynamic() || self.encode_key(&one).ok() != self.encode_key(&other).ok())
        };
        if self.accepts(&with(spoil(suspect))) {
            return false;
        }
        let Some(text) = suspect.as_str() else {
            return stay_apart(COMPACT_INSTANTS.map(compact));
        };
        let Some((whole, fraction)) = split_decimal(text) else {
            return INSTANTS
                .iter()
                .any(|pair| stay_apart(pair.map(Value::from)));
        };
        let short = format!("{whole}.{}", fraction.trim_end_matches('0'));
        stay_apart([
            short.trim_end_matches('.').into(),
            format!("{short}0").into(),
        ])
    }

    fn accepts(&self, value: &Value) -> bool {
        self.traces().refusal(value).is_none()
    }

    fn round_trip(&self, value: &Value) -> Option<Value> {
        let typed = self.leaf.codec()?.convert(value).ok()?;
        Some(self.leaf.value(&*typed).ok()?.0)
    }
}

/// Returns a copy of a value, after editing its *suspects*: the parts that read as a decimal, or as a time with an offset.
fn edit_suspects(value: &Value, edit: &mut dyn FnMut(&mut Value)) -> Value {
    let mut copy = value.clone();
    let mut pending = vec![&mut copy];
    while let Some(value) = pending.pop() {
        match value {
            _ if is_suspect(value) => edit(value),
            Value::Some(inner) => pending.push(inner),
            Value::List(elements) => pending.extend(elements),
            Value::Map(entries) => {
                pending.extend(entries.iter_mut().flat_map(|(key, value)| [key, value]));
            }
            _ => {}
        }
    }
    copy
}

fn is_suspect(value: &Value) -> bool {
    match value {
        Value::Text(text) => {
            split_decimal(text).is_some() || (text.contains(':') && parse_instant(text).is_some())
        }
        Value::List(parts) => {
            parts.len() == COMPACT_INSTANTS[0].len()
                && parts.iter().all(|part| Number::of(part).is_some())
        }
        _ => false,
    }
}

/// Returns a value of a suspect's shape that is no decimal and no time.
fn spoil(suspect: &Value) -> Value {
    suspect
        .as_str()
        .map_or_else(|| compact([99; 9]), |text| format!("{text}x").into())
}

fn compact(parts: [i64; 9]) -> Value {
    Value::List(parts.map(Value::from).into())
}

/// Returns the parts before and after the point.
fn split_decimal(text: &str) -> Option<(&str, &str)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = whole.strip_prefix('-').unwrap_or(whole);
    let mut all = digits.bytes().chain(fraction.bytes());
    (!digits.is_empty() && all.all(|byte| byte.is_ascii_digit())).then_some((whole, fraction))
}
