//! The check that a serde value is canonical, so that it can stand for its Rust value in a test of equality.
//!
//! The decimals 10 and 10.0 are equal, as is one instant at two offsets, but their texts differ. A text is taken for such a value
//! if its type refuses other text in its place, and keeps two spellings of one value apart. The query then fails: only `Key` tells
//! whether the type is a decimal or, say, a version number. An untagged enum may take other text as another variant, so a text
//! also counts if the type changes its spelling.
//!
//! A `HashSet` has no canonical value either: it lists its elements in a random order.

use std::collections::BTreeSet;

use super::trace::Trace;
use super::{Column, dynamic};
use crate::expr::reflect::Shape;
use crate::expr::syntax::{DisplayPath, Number};
use crate::value::serialization::Value;
use crate::value::time_text::parse_instant;
use crate::{Error, Result};

/// The most suspects of one value that are tried one by one. Each takes several passes over the value.
const SUSPECTS_MAX: usize = 32;

/// The round trips of a value with a list. Each changes the order of a `HashSet` with a chance of more than a third.
const ROUND_TRIPS: usize = 48;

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

/// Returns the replacement of a suspect.
type Change = fn(&Value) -> Value;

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
        self.require_fixed_order(value)?;
        let (suspects, traces) = (suspects_of(value), self.traces());
        let is_canonical = |trace: &Trace| {
            let is_ambiguous = |(index, suspect)| self.is_ambiguous(trace, value, index, suspect);
            self.is_free(trace, &|change| {
                edit_suspects(value, &mut |suspect| *suspect = change(suspect))
            }) || (suspects.len() <= SUSPECTS_MAX && !suspects.iter().enumerate().any(is_ambiguous))
        };
        if suspects.is_empty() || traces.known().iter().all(is_canonical) {
            return Ok(());
        }
        Err(Error::unsupported(format!(
            "the field `{}` has no known equality, since equal decimals or times can have several \
             serialized forms: derive `Key` for its type, or `Fields` to reach the value inside, \
             and turn on the feature of that value's crate",
            DisplayPath(self.path())
        )))
    }

    /// Returns whether a suspect, which has this index among those of `value`, has several forms.
    fn is_ambiguous(&self, trace: &Trace, value: &Value, index: usize, suspect: &Value) -> bool {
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
            trace.accepts(one.clone())
                && trace.accepts(other.clone())
                && (self.is_dynamic() || self.encode_key(&one).ok() != self.encode_key(&other).ok())
        };
        if self.is_free(trace, &|change| with(change(suspect))) {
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

    /// Returns whether the type takes any text for some suspects, and keeps it. `with` returns the value after changing these.
    fn is_free(&self, trace: &Trace, with: &dyn Fn(Change) -> Value) -> bool {
        if !trace.accepts(with(spoil)) {
            return false;
        }
        if self.leaf.codec().is_none() {
            let refusal = trace.refusal(with(|_| Value::Bytes(vec![0xff])));
            return !refusal.is_some_and(|reason| reason.contains("untagged enum"));
        }
        let texts = |value: &Value| {
            suspects_of(value)
                .iter()
                .map(Value::to_string)
                .collect::<BTreeSet<_>>()
        };
        let respelt = with(respell);
        self.round_trip(&respelt)
            .is_none_or(|kept| texts(&kept) == texts(&respelt))
    }

    /// Fails if a list within the value may be a `HashSet`. The column's own type is known to be a list or a set.
    fn require_fixed_order(&self, value: &Value) -> Result<()> {
        let shape = self.leaf.shape();
        let may_vary = match (value, shape) {
            (Value::List(elements), Shape::List(_) | Shape::Set(_)) => {
                elements.iter().any(has_list)
            }
            _ => has_list(value),
        };
        let key = |value: &Value| {
            let mut key = Vec::new();
            dynamic::encode(value, matches!(shape, Shape::Set(_)), &mut key);
            key
        };
        if !may_vary || self.traces().known().iter().all(Trace::is_any) {
            return Ok(());
        }
        let next = || self.round_trip(value).as_ref().map(key);
        let first = next();
        if self.leaf.codec().is_some() && (0..ROUND_TRIPS).all(|_| next() == first) {
            return Ok(());
        }
        Err(Error::unsupported(format!(
            "the field `{}` has no known equality, since it may hold a `HashSet`, whose order is \
             random: derive `Fields` for the types around the list or set, and compare that",
            DisplayPath(self.path())
        )))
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

fn suspects_of(value: &Value) -> Vec<Value> {
    let mut suspects = Vec::new();
    edit_suspects(value, &mut |suspect| suspects.push(suspect.clone()));
    suspects
}

/// Returns whether a value is or holds a list of several elements.
fn has_list(value: &Value) -> bool {
    match value {
        Value::List(elements) => elements.len() > 1 || elements.iter().any(has_list),
        Value::Map(entries) => entries.iter().any(|(_, value)| has_list(value)),
        _ => false,
    }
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

/// Returns a spelling of a suspect that a decimal or a time reads, and never writes.
fn respell(suspect: &Value) -> Value {
    match suspect.as_str() {
        Some(time) if time.contains(':') => time.replacen('T', " ", 1).into(),
        Some(decimal) => format!("0{}", decimal.trim_start_matches('-')).into(),
        None => suspect.clone(),
    }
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
