//! Dynamic values, whose Rust type is unknown or no key: paths into them, and an order-preserving encoding.
//!
//! A dynamic key begins with the class of its value. Numbers of all types are one class, and compare exactly. These keys are
//! never stored.

use std::cmp::Ordering;

use bonsaidb_collections::IteratorExt;

use crate::expr::syntax::{Comparison, Segment};
use crate::value::key::append_field;
use crate::value::serialization::Value;
use crate::value::time_text::NANOS_PER_SECOND;

pub(super) const NULL: u8 = 0;
pub(super) const SOME: u8 = 1;
const BOOL: u8 = 2;
const NUMBER: u8 = 3;
pub(super) const TIME: u8 = 4;
pub(super) const TEXT: u8 = 5;
const BYTES: u8 = 6;
const LIST: u8 = 7;
const MAP: u8 = 8;

/// The fields that `SystemTime` and `Timestamp` are serialized with.
pub(super) const TIME_FIELDS: [[&str; 2]; 2] = [
    ["secs_since_epoch", "nanos_since_epoch"],
    ["seconds", "nanos"],
];

/// Returns whether the values of a class have an order.
pub(super) const fn is_ordered(class: u8) -> bool {
    matches!(class, BOOL..=BYTES)
}

/// Returns whether a comparison holds between two keys. Those of different classes have no order.
pub(super) fn holds(left: &[u8], comparison: Comparison, right: &[u8]) -> bool {
    let order = (left[0] == right[0] && is_ordered(left[0])).then(|| left.cmp(right));
    is_satisfied(comparison, left == right, order)
}

/// Returns whether a comparison holds between two values, which may be equal without having an order.
pub(super) fn is_satisfied(
    comparison: Comparison,
    is_equal: bool,
    order: Option<Ordering>,
) -> bool {
    match comparison {
        Comparison::Equal => is_equal,
        Comparison::NotEqual => !is_equal,
        Comparison::Less => order.is_some_and(Ordering::is_lt),
        Comparison::LessOrEqual => order.is_some_and(Ordering::is_le),
        Comparison::Greater => order.is_some_and(Ordering::is_gt),
        Comparison::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
    }
}

/// Appends the key of a value. The order of a map's entries makes no difference.
pub(super) fn encode(value: &Value, key: &mut Vec<u8>) {
    match value {
        Value::None | Value::Unit => key.push(NULL),
        Value::Some(inner) => {
            key.push(SOME);
            encode(inner, key);
        }
        Value::Bool(value) => key.extend_from_slice(&[BOOL, u8::from(*value)]),
        Value::Unsigned(number) => integer(false, *number, key),
        Value::Negative(number) => integer(true, number.unsigned_abs(), key),
        Value::Float(float) => number(*float, 0, key),
        Value::Text(text) => bytes(TEXT, text.as_bytes(), key),
        Value::Bytes(content) => bytes(BYTES, content, key),
        Value::List(elements) => parts(
            LIST,
            elements.iter().map(|one| part(&[one])).collect_vec(),
            false,
            key,
        ),
        Value::Map(entries) => match time_of(entries) {
            Some(nanos) => time(nanos, key),
            None => parts(
                MAP,
                entries
                    .iter()
                    .map(|(name, value)| part(&[name, value]))
                    .collect_vec(),
                true,
                key,
            ),
        },
    }
}

fn bytes(class: u8, content: &[u8], key: &mut Vec<u8>) {
    key.push(class);
    append_field(key, content, None);
}

fn part(values: &[&Value]) -> Vec<u8> {
    let mut key = vec![SOME];
    for value in values {
        encode(value, &mut key);
    }
    key
}

fn parts(class: u8, mut parts: Vec<Vec<u8>>, is_unordered: bool, key: &mut Vec<u8>) {
    if is_unordered {
        parts.sort_unstable();
    }
    key.push(class);
    key.append(&mut parts.concat());
    key.push(NULL);
}

#[allow(clippy::cast_precision_loss)] // The lost bits are the remainder.
pub(super) fn integer(is_negative: bool, magnitude: u128, key: &mut Vec<u8>) {
    let lost = (u128::BITS - magnitude.leading_zeros()).saturating_sub(f64::MANTISSA_DIGITS);
    let truncated = magnitude >> lost << lost;
    let (float, remainder) = (truncated as f64, (magnitude - truncated).cast_signed());
    if is_negative {
        number(-float, -remainder, key);
    } else {
        number(float, remainder, key);
    }
}

/// Encodes a number as the next float towards zero, and the difference to it.
pub(super) fn number(float: f64, remainder: i128, key: &mut Vec<u8>) {
    key.push(NUMBER);
    key.extend_from_slice(&float_key(float).to_be_bytes());
    key.extend_from_slice(&(remainder ^ i128::MIN).to_be_bytes());
}

/// Returns the key of an `f64` as an integer.
#[inline]
pub(super) fn float_key(float: f64) -> u64 {
    match float {
        ..0.0 => !float.to_bits(),
        0.0.. => float.to_bits() | 1 << 63,
        _ => u64::MAX,
    }
}

/// Encodes nanoseconds since 1970.
pub(super) fn time(nanos: i128, key: &mut Vec<u8>) {
    key.push(TIME);
    key.extend_from_slice(&(nanos ^ i128::MIN).to_be_bytes());
}

pub(super) fn time_of(entries: &[(Value, Value)]) -> Option<i128> {
    let [
        (first, Value::Unsigned(seconds)),
        (second, Value::Unsigned(nanos @ ..1_000_000_000)),
    ] = entries
    else {
        return None;
    };
    let nanos = i128::from(u64::try_from(*seconds).ok()?) * NANOS_PER_SECOND + nanos.cast_signed();
    TIME_FIELDS
        .contains(&[first.as_str()?, second.as_str()?])
        .then_some(nanos)
}

/// Returns the position of an element in a list. A negative index counts from the end.
pub(super) fn position(index: i64, length: usize) -> Option<usize> {
    let from_end = || length.checked_add_signed(index.try_into().ok()?);
    usize::try_from(index)
        .ok()
        .or_else(from_end)
        .filter(|position| *position < length)
}

/// Returns the map key or list index that a segment names.
pub(super) fn key_of(segment: &Segment) -> Option<Value> {
    match segment {
        Segment::Name(name) => Some(name.as_str().into()),
        Segment::Index(index) => Some((*index).into()),
        Segment::Key(key) => Value::from_slice(key).ok(),
        _ => None,
    }
}

/// Returns the position of a key among the elements or entries of a value.
pub(super) fn find(value: &Value, key: &Value) -> Option<usize> {
    match (value, key) {
        (Value::List(list), Value::Unsigned(index)) => {
            position((*index).try_into().ok()?, list.len())
        }
        (Value::List(list), Value::Negative(index)) => {
            position((*index).try_into().ok()?, list.len())
        }
        (Value::Map(entries), _) => {
            let parsed = unquoted(key);
            entries
                .iter()
                .position(|(other, _)| other == key || Some(other) == parsed.as_ref())
        }
        _ => None,
    }
}

/// Returns the integer or `bool` in a text. JSON has them as text where they are the keys of a map.
pub(super) fn unquoted(key: &Value) -> Option<Value> {
    let text = key.as_str()?;
    text.parse::<i128>()
        .map(Value::from)
        .ok()
        .or_else(|| text.parse().ok().map(Value::Bool))
}

pub(super) fn child<'a>(value: &'a Value, key: &Value) -> Option<&'a Value> {
    match (value, find(value, key)?) {
        (Value::List(list), position) => list.get(position),
        (Value::Map(entries), position) => Some(&entries.get(position)?.1),
        _ => None,
    }
}

pub(super) fn child_mut<'a>(value: &'a mut Value, key: &Value) -> Option<&'a mut Value> {
    match (find(value, key)?, value) {
        (position, Value::List(list)) => list.get_mut(position),
        (position, Value::Map(entries)) => Some(&mut entries.get_mut(position)?.1),
        _ => None,
    }
}
