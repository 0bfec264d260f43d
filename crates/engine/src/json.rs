//! The schema-less conversion of keys and stored values to JSON. Values are in Pot, a self-describing binary format.
//!
//! The module `inspect` of `bonsaidb-maintenance` documents the mapping.

use std::collections::HashSet;
use std::fmt::Display;

use bonsaidb_core as core;
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::serialization::Value as Stored;
use serde_json::{Number, Value, json};

/// The reserved field names, which encode values that JSON lacks.
const RESERVED_FIELDS: [&str; 4] = ["$bytes", "$map", "$number", "$some"];

/// Converts a Pot value. Returns `None` if `bytes` are not Pot.
pub fn from_pot(bytes: &[u8]) -> Option<Value> {
    Stored::from_slice(bytes).ok().map(from_value)
}

/// Converts a decoded Pot value.
pub fn from_value(value: Stored) -> Value {
    match value {
        Stored::None | Stored::Unit => Value::Null,
        Stored::Some(inner) => json!({ "$some": from_value(*inner) }),
        Stored::Bool(value) => value.into(),
        Stored::Unsigned(number) => {
            Number::from_u128(number).map_or_else(|| tagged_number(number), Value::Number)
        }
        Stored::Negative(number) => {
            Number::from_i128(number).map_or_else(|| tagged_number(number), Value::Number)
        }
        Stored::Float(number) => {
            Number::from_f64(number).map_or_else(|| tagged_number(number), Value::Number)
        }
        Stored::Text(text) => text.into(),
        Stored::Bytes(content) => bytes(&content),
        Stored::List(elements) => elements.into_iter().map(from_value).collect(),
        Stored::Map(entries) => {
            let entry = |(key, value)| (from_value(key), from_value(value));
            map(entries.into_iter().map(entry).collect())
        }
    }
}

/// Converts opaque bytes.
pub fn bytes(bytes: &[u8]) -> Value {
    json!({ "$bytes": core::internal::support::hex::encode(bytes) })
}

/// Converts the state of a reduction to its result. A state of another shape is returned unchanged.
pub fn result(shape: &Shape, state: Value) -> Value {
    let found = match (shape, state.as_array().map(Vec::as_slice)) {
        (Shape::FloatSum, Some([value, _])) | (Shape::Choice, Some([value])) => Some(value.clone()),
        (Shape::Average, Some([sum, count])) => match (sum[0].as_f64(), count.as_f64()) {
            (Some(sum), Some(count)) => Some(json!(sum / count)), // `null` without values
            _ => sum.get(0).cloned(),
        },
        (Shape::Tuple(shapes), Some(states)) if shapes.len() == states.len() => {
            let results = shapes.iter().zip(states);
            Some(
                results
                    .map(|(shape, state)| result(shape, state.clone()))
                    .collect(),
            )
        }
        _ => None,
    };
    found.unwrap_or(state)
}

/// Turns the integers of an id that JavaScript would round into strings.
pub fn quote_large_integers(id: &mut Value) {
    const EXACT_MAX: u128 = 1 << 53;
    match id {
        Value::Number(number)
            if number
                .as_i128()
                .is_some_and(|n| n.unsigned_abs() > EXACT_MAX) =>
        {
            *id = Value::String(number.to_string());
        }
        Value::Array(parts) => parts.iter_mut().for_each(quote_large_integers),
        Value::Object(fields) => match fields.remove("$number") {
            Some(digits) => *id = digits,
            None => fields.values_mut().for_each(quote_large_integers),
        },
        _ => {}
    }
}

/// Converts an encoded key. Without a matching layout, the result is its [`bytes`].
pub fn from_key(layout: Option<&core::key::KeyLayout>, key: &[u8]) -> Value {
    let value = layout.and_then(|layout| layout.decode(key).ok());
    value.map_or_else(|| bytes(key), from_value)
}

/// Converts an encoded id like a key, but with integers beyond 2^53 as strings.
pub fn from_id(layout: Option<&core::key::KeyLayout>, id: &[u8]) -> Value {
    let mut id = from_key(layout, id);
    quote_large_integers(&mut id);
    id
}

fn tagged_number(number: impl Display) -> Value {
    json!({ "$number": number.to_string() })
}

/// Returns an object if the keys are distinct strings and not a reserved form; otherwise a `$map`.
fn map(entries: Vec<(Value, Value)>) -> Value {
    let names = entries.iter().filter_map(|(key, _)| key.as_str());
    let names = names.collect::<HashSet<_>>();
    let is_reserved = names.len() == 1 && names.iter().all(|name| RESERVED_FIELDS.contains(name));
    if names.len() < entries.len() || is_reserved {
        return json!({ "$map": entries });
    }
    let fields = entries.into_iter().filter_map(|(key, value)| match key {
        Value::String(name) => Some((name, value)),
        _ => None,
    });
    Value::Object(fields.collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Serialize;

    use super::*;

    #[track_caller]
    fn reads(value: impl Serialize, expected: &Value) {
        let bytes = core::serialization::to_vec(&value).unwrap();
        assert_eq!(from_pot(&bytes).as_ref(), Some(expected));
    }

    #[derive(Serialize)]
    enum Shape {
        Point,
        Circle(u8),
        Line(u8, u8),
        Box { width: Option<u8> },
    }

    #[test]
    fn values_convert_to_the_documented_json() {
        reads("a", &json!("a"));
        reads((1, -1, true, ()), &json!([1, -1, true, null]));
        let numbers = (1_234_567.25, 0.1, u64::MAX);
        reads(numbers, &json!(numbers));
        let large = i128::MIN;
        reads(large, &json!({ "$number": large.to_string() }));
        reads(f64::NAN, &json!({ "$number": "NaN" }));
        reads(f32::NEG_INFINITY, &json!({ "$number": "-inf" }));
        let bytes = Stored::from(vec![0_u8, 255]);
        reads(bytes, &json!({ "$bytes": "00ff" }));
        reads(
            (Some(None::<u8>), 'x', std::net::Ipv4Addr::LOCALHOST),
            &json!([{"$some": null}, "x", "127.0.0.1"]),
        );
        let shapes = (
            Shape::Point,
            Shape::Circle(1),
            Shape::Line(1, 2),
            Shape::Box { width: None },
        );
        let expected = json!(["Point", {"Circle": 1}, {"Line": [1, 2]}, {"Box": {"width": null}}]);
        reads(shapes, &expected);
    }

    #[test]
    fn maps_are_objects_if_nothing_is_lost() {
        reads(
            BTreeMap::from([("a", 1), ("$b", 2)]),
            &json!({"a": 1, "$b": 2}),
        );
        reads(BTreeMap::from([(1, "a")]), &json!({"$map": [[1, "a"]]}));
        reads(json!({"$ref": "x"}), &json!({"$ref": "x"}));
        let taken_for_bytes = BTreeMap::from([("$bytes", "00")]);
        reads(taken_for_bytes, &json!({"$map": [["$bytes", "00"]]}));
    }

    #[test]
    fn keys_that_are_bytes_are_not_taken_for_text() {
        let key = Stored::List(vec![Stored::from(b"a".to_vec()), Stored::None]);
        assert_eq!(from_value(key), json!([{"$bytes": "61"}, null]));
    }

    #[test]
    fn invalid_or_too_deeply_nested_pot_has_no_json() {
        assert_eq!(from_pot(b""), None);
        assert_eq!(from_pot(b"Potatoes"), None);
        assert_eq!(from_pot(b"Pot\x01"), None);
        // A million sequences of one element each, and lengths of nearly 2^64.
        let deep = [b"Pot\x01", vec![0x81; 1_000_000].as_slice()].concat();
        assert_eq!(from_pot(&deep), None);
        for kind in 0..8 {
            let long = [&[kind << 5 | 0x1f], vec![0xff; 9].as_slice()].concat();
            assert_eq!(from_pot(&[b"Pot\x01", &long[..]].concat()), None, "{kind}");
        }
    }
}
