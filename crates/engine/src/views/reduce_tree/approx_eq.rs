//! Approximate equality of serialized aggregates, which ignores float rounding and the order of sets. The checks of
//! reduce functions use it to compare results that were computed in different groupings.
//!
//! Different bytes may mean the same value: float sums round differently, and sets and maps serialize in any order.
//! Unknown formats are compared by heuristics that err toward equality.

use std::collections::{BTreeMap, VecDeque};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::serialization::Value;

/// The tolerance for floats, relative to the greatest input: a few roundings of an `f32`.
const RELATIVE_TOLERANCE: f64 = 1e-5;

/// The tolerance as a multiple of the spread between results of reordered inputs.
const SPREAD_FACTOR: f64 = 32.0;

/// Whether two serialized values are approximately equal. `parts` are their inputs. `orders` are results of reordered
/// inputs, whose spread estimates the rounding error even under cancellation.
pub(in crate::views) fn approx_eq(
    one: &[u8],
    other: &[u8],
    parts: &[&[u8]],
    orders: &[&[u8]],
) -> bool {
    if one == other {
        return true;
    }
    match (read(one), read(other)) {
        (Some(one), Some(other)) => {
            let [parts, orders] = [parts, orders].map(|values| {
                let values = values.iter().filter_map(|value| read(value));
                values.collect_vec()
            });
            let [parts, orders] = [&parts, &orders].map(|values| values.iter().collect_vec());
            values_eq(&one, &other, &parts, &orders)
        }
        _ => is_permutation(one, other) || is_rounded(one, other),
    }
}

/// Decodes a value, if it is Pot or JSON.
pub(super) fn read(bytes: &[u8]) -> Option<Value> {
    let json =
        || Value::from_serialize(&serde_json::from_slice::<serde_json::Value>(bytes).ok()?).ok();
    Value::from_slice(bytes).ok().or_else(json)
}

/// Compares two values. `parts` and `orders` hold the values at the same path.
fn values_eq(one: &Value, other: &Value, parts: &[&Value], orders: &[&Value]) -> bool {
    match (one, other) {
        (Value::Float(one), Value::Float(other))
            if one.to_bits() == other.to_bits() || (one.is_nan() && other.is_nan()) =>
        {
            true
        }
        (Value::Float(_), _) | (_, Value::Float(_)) => {
            let numbers = parts.iter().filter_map(|part| finite(part));
            let greatest = numbers.map(f64::abs).fold(0.0, f64::max);
            finite(one).zip(finite(other)).is_some_and(|(one, other)| {
                let orders = orders.iter().filter_map(|order| finite(order));
                let spread = orders.map(|order| (order - one).abs()).fold(0.0, f64::max);
                is_close(one, other, greatest) || (one - other).abs() <= spread * SPREAD_FACTOR
            })
        }
        (Value::List(one), Value::List(other)) => elements_eq(one, other, parts, orders),
        (Value::Map(_), Value::Map(_)) => {
            let [one, other] = [one, other].map(entries);
            let [parts, orders] =
                [parts, orders].map(|values| values.iter().copied().map(entries).collect_vec());
            one.len() == other.len()
                && one.iter().all(|(key, value)| {
                    let [parts, orders] = [&parts, &orders].map(|maps| {
                        let values = maps.iter().filter_map(|map| map.get(key).copied());
                        values.collect_vec()
                    });
                    let other = other.get(key);
                    other.is_some_and(|other| values_eq(value, other, &parts, &orders))
                })
        }
        _ => one == other,
    }
}

#[allow(clippy::cast_precision_loss)] // The comparison is approximate.
fn finite(value: &Value) -> Option<f64> {
    match *value {
        Value::Unsigned(number) => Some(number as f64),
        Value::Negative(number) => Some(number as f64),
        Value::Float(number) if number.is_finite() => Some(number),
        _ => None,
    }
}

fn elements(value: &Value) -> &[Value] {
    match value {
        Value::List(elements) => elements,
        _ => &[],
    }
}

/// Returns the values of a map by the text of their keys.
fn entries(value: &Value) -> BTreeMap<String, &Value> {
    let mut by_key = BTreeMap::new();
    if let Value::Map(entries) = value {
        by_key.extend(
            entries
                .iter()
                .map(|(key, value)| (format!("{key:#}"), value)),
        );
    }
    by_key
}

/// Compares elements in order, then as multisets, because a set serializes like a list.
fn elements_eq(one: &[Value], other: &[Value], parts: &[&Value], orders: &[&Value]) -> bool {
    let parts = parts.iter().flat_map(|part| elements(part));
    let parts = parts.collect_vec();
    let mut pairs = one.iter().zip(other).enumerate();
    if one.len() == other.len()
        && pairs.all(|(index, (one, other))| {
            let orders = orders.iter().filter_map(|order| elements(order).get(index));
            values_eq(one, other, &parts, &orders.collect_vec())
        })
    {
        return true;
    }
    let sorted = |elements: &[Value]| {
        // After sorting, most matches are at the front.
        let mut elements = elements.iter().cloned().collect::<VecDeque<_>>();
        elements
            .make_contiguous()
            .sort_by_cached_key(|value| value.to_string().into_bytes());
        elements
    };
    let mut left = sorted(other);
    one.len() == other.len()
        && sorted(one).iter().all(|element| {
            let found = left
                .iter()
                .position(|one| values_eq(element, one, &parts, &[]));
            found.and_then(|at| left.remove(at)).is_some()
        })
}

fn is_close(one: f64, other: f64, greatest: f64) -> bool {
    let greatest = greatest.max(one.abs()).max(other.abs());
    (one - other).abs() <= greatest * RELATIVE_TOLERANCE
}

fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let [one, other] = [one, other].map(|bytes| {
        let mut bytes = bytes.to_vec();
        bytes.sort_unstable();
        bytes
    });
    one == other
}

/// Whether all differing bytes belong to floats that may have been rounded.
fn is_rounded(one: &[u8], other: &[u8]) -> bool {
    let mut from = 0;
    while let Some(at) = (from..one.len()).find(|at| one.get(*at) != other.get(*at)) {
        let starts = at.saturating_sub(7)..=at;
        let ends =
            starts.filter_map(|start| rounded_end(one.get(start..)?, other.get(start..)?, start));
        match ends.filter(|end| *end > at).max() {
            Some(end) => from = end,
            None => return false,
        }
    }
    one.len() == other.len()
}

/// Returns the end of the float at `start`, if both values have nearly equal floats there.
fn rounded_end(one: &[u8], other: &[u8], start: usize) -> Option<usize> {
    let is_close =
        |one: f64, other: f64| one.is_normal() && other.is_normal() && is_close(one, other, 0.0);
    if let (Some(one), Some(other)) = (one.first_chunk(), other.first_chunk())
        && (is_close(f64::from_le_bytes(*one), f64::from_le_bytes(*other))
            || is_close(f64::from_be_bytes(*one), f64::from_be_bytes(*other)))
    {
        return Some(start + 8);
    }
    let [one, other] = [one.first_chunk()?, other.first_chunk()?];
    let is_close = |one: f32, other: f32| {
        one.is_normal() && other.is_normal() && is_close(one.into(), other.into())
    };
    (is_close(f32::from_le_bytes(*one), f32::from_le_bytes(*other))
        || is_close(f32::from_be_bytes(*one), f32::from_be_bytes(*other)))
    .then_some(start + 4)
}

#[cfg(test)]
mod tests {
    use std::collections::{HashMap, HashSet};

    use serde::Serialize;

    use super::*;

    fn pot(value: &impl Serialize) -> Vec<u8> {
        bonsaidb_core::serialization::to_vec(value).unwrap()
    }

    /// Compares in Pot, in JSON, and in the bytes of another format.
    fn compare<T: Serialize>(one: &T, other: &T, parts: &[T]) -> [bool; 2] {
        [pot, |value: &T| serde_json::to_vec(value).unwrap()].map(|write| {
            let parts = parts.iter().map(write).collect::<Vec<_>>();
            let parts = parts.iter().map(Vec::as_slice).collect::<Vec<_>>();
            approx_eq(&write(one), &write(other), &parts, &[])
        })
    }

    #[test]
    fn floats_may_be_rounded_differently() {
        let (one, other) = ((0.1_f64 + 0.2) + 0.3, 0.1_f64 + (0.2 + 0.3));
        assert_ne!(one.to_bits(), other.to_bits());
        assert_eq!(compare(&one, &other, &[]), [true; 2]);
        assert_eq!(compare(&15.56_f32, &29.7, &[20.0]), [false; 2]);
        // The terms may cancel, leaving only the rounding error.
        let rest = 0.1 + 0.2 - 0.3;
        assert_eq!(compare(&rest, &0.0, &[0.1, 0.2, -0.3]), [true; 2]);
        assert_eq!(compare(&rest, &0.0, &[]), [false; 2]);
        assert_eq!(compare(&f64::NAN, &f64::NAN, &[]), [true; 2]);
    }

    #[test]
    fn cancellation_error_is_tolerated_up_to_that_of_other_orders() {
        let [one, other] = [0.25, 0.5].map(|variance| pot(&(1e9_f64, variance)));
        let orders = [0.25, 0.26].map(|variance| pot(&(1e9_f64, variance)));
        let orders = orders.each_ref().map(Vec::as_slice);
        assert!(approx_eq(&one, &other, &[], &orders));
        assert!(!approx_eq(&one, &other, &[], &orders[..1]));
        assert!(!approx_eq(&one, &other, &[], &[]));
    }

    #[test]
    fn a_large_number_beside_a_float_does_not_hide_that_it_differs() {
        let part = (1_700_000_000_u64, 15.0);
        let named = |(time, mean)| BTreeMap::from([("mean", mean), ("time", time)]);
        let [one, other] = [named((1.7e9, 15.0)), named((1.7e9, 16.0))];
        assert_eq!(compare(&one, &other, &[named((1.7e9, 14.0))]), [false; 2]);
        assert_eq!(compare(&(part.0, 1), &(part.0 + 1, 1), &[]), [false; 2]);
    }

    #[test]
    fn sets_and_maps_are_equal_in_any_order() {
        let numbers = 0..1_000_u32;
        for _ in 0..4 {
            let [one, other] = [(); 2].map(|()| numbers.clone().collect::<HashSet<_>>());
            assert_eq!(compare(&one, &other, &[]), [true; 2]);
            let [one, other] = [(); 2].map(|()| {
                let sums = numbers.clone().map(|number| (number, 0.1));
                sums.collect::<HashMap<_, _>>()
            });
            assert_eq!(compare(&one, &other, &[]), [true; 2]);
        }
        assert_eq!(compare(&[1, 1, 2], &[1, 2, 2], &[]), [false; 2]);
        assert_eq!(compare(&vec![1, 1], &vec![1], &[]), [false; 2]);
        let [one, other] = [1, 2].map(|count| HashMap::from([("a", count)]));
        assert_eq!(compare(&one, &other, &[]), [false; 2]);
    }

    #[test]
    fn unknown_formats_are_compared_by_heuristics() {
        let row = |count: u64, sum: f64| [count.to_le_bytes(), sum.to_le_bytes()].concat();
        let is_equal = |one: &[u8], other: &[u8]| approx_eq(one, other, &[], &[]);
        assert!(is_equal(
            &row(3, (0.1 + 0.2) + 0.3),
            &row(3, 0.1 + (0.2 + 0.3))
        ));
        assert!(!is_equal(&row(3, 15.56), &row(3, 29.7)));
        assert!(!is_equal(&row(3, 0.6), &row(2, 0.6)));
        assert!(!is_equal(&row(3, 0.6), &row(3, 0.6)[..15]));
        let [one, other] = [0.1_f32 + 0.2 + 0.3, 0.1 + (0.2_f32 + 0.3)];
        assert!(is_equal(&one.to_be_bytes(), &other.to_be_bytes()));
        assert!(is_equal(&[255, 1, 2], &[255, 2, 1]));
        assert!(!is_equal(&[255, 1, 2], &[255, 2, 2]));
    }
}
