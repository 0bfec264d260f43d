//! Values as JSON, without their types.
//!
#![doc = include_str!("json.md")]

use std::cell::Cell;
use std::collections::HashSet;
use std::fmt::{self, Display};

use bonsaidb_core as core;
use bonsaidb_core::schema::reductions::Shape;
use pot::de::SymbolMap;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value, json};

use crate::user_code;

/// How deep values may be nested: deeper ones could take more stack than a thread has.
const DEPTH_MAX: usize = 100;

/// The names of the fields that stand for other values.
const FORMS: [&str; 4] = ["$bytes", "$map", "$number", "$some"];

/// What Pot begins with: `Pot`, and the version of its format.
const POT: [&[u8]; 2] = [b"Pot\0", b"Pot\x01"];

/// The JSON of what was serialized as Pot, or `None` if `bytes` are something else.
pub(super) fn from_pot(bytes: &[u8]) -> Option<Value> {
    if !POT.iter().any(|header| bytes.starts_with(header)) {
        return None;
    }
    let read = || {
        let mut symbols = SymbolMap::new();
        let mut deserializer = symbols.deserializer_for_slice(bytes)?;
        // Each value takes a byte or more. Pot reads values also behind the end, as many as it is told.
        let left = Cell::new(bytes.len() - POT[0].len());
        let value = AnyValue::new(&left).deserialize(&mut deserializer)?;
        let is_whole = deserializer.end_of_input();
        Ok::<_, core::Error>(is_whole.then_some(value))
    };
    // Pot panics at some lengths that no writer writes.
    user_code::call("the reader of Pot", read).ok().flatten()
}

/// The JSON of a decoded key.
pub(super) fn from_key(key: &pot::Value<'_>) -> Option<Value> {
    struct Key(Value);

    impl<'de> Deserialize<'de> for Key {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            let left = Cell::new(usize::MAX);
            AnyValue::new(&left).deserialize(deserializer).map(Self)
        }
    }

    let read = key.deserialize_as::<Key>();
    read.ok().map(|Key(value)| value)
}

/// The JSON of bytes that nothing is known of.
pub(super) fn bytes(bytes: &[u8]) -> Value {
    json!({ "$bytes": core::hex::encode(bytes) })
}

/// The JSON of the result of a reduction, from that of its state. A state of another shape stays as it is.
pub(super) fn result(shape: &Shape, state: Value) -> Value {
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
pub(super) fn quote_large_integers(id: &mut Value) {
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

fn long_number(number: impl Display) -> Value {
    json!({ "$number": number.to_string() })
}

/// An object, if all keys are text, no two are the same, and it is not taken for another form.
fn map(entries: Vec<(Value, Value)>) -> Value {
    let names = entries.iter().filter_map(|(key, _)| key.as_str());
    let names = names.collect::<HashSet<_>>();
    let is_form = names.len() == 1 && names.iter().all(|name| FORMS.contains(name));
    if names.len() < entries.len() || is_form {
        return json!({ "$map": entries });
    }
    let fields = entries.into_iter().filter_map(|(key, value)| match key {
        Value::String(name) => Some((name, value)),
        _ => None,
    });
    Value::Object(fields.collect())
}

/// Reads any value.
#[derive(Clone, Copy)]
struct AnyValue<'a> {
    /// How deep it may be nested.
    depth: usize,
    /// How many values there may be still.
    left: &'a Cell<usize>,
}

impl<'a> AnyValue<'a> {
    const fn new(left: &'a Cell<usize>) -> Self {
        let depth = DEPTH_MAX;
        Self { depth, left }
    }

    /// Reads what is inside of the value.
    fn inside<E: Error>(self) -> Result<Self, E> {
        let depth = self.depth.checked_sub(1);
        let depth = depth.ok_or_else(|| E::custom("the value is nested too deep"))?;
        Ok(Self { depth, ..self })
    }
}

impl<'de> DeserializeSeed<'de> for AnyValue<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        let left = self.left.get().checked_sub(1);
        self.left
            .set(left.ok_or_else(|| D::Error::custom("the value is cut off"))?);
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for AnyValue<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        self.inside()?.deserialize(deserializer)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(
        self,
        deserializer: D,
    ) -> Result<Value, D::Error> {
        self.inside()?.deserialize(deserializer)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_i128<E: Error>(self, value: i128) -> Result<Value, E> {
        Ok(Number::from_i128(value).map_or_else(|| long_number(value), Value::Number))
    }

    fn visit_u128<E: Error>(self, value: u128) -> Result<Value, E> {
        Ok(Number::from_u128(value).map_or_else(|| long_number(value), Value::Number))
    }

    fn visit_f32<E: Error>(self, value: f32) -> Result<Value, E> {
        // Pot stores an `f64` as an `f32` where that is exact, and the shortest text of the `f32` is another `f64`.
        self.visit_f64(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        Ok(Number::from_f64(value).map_or_else(|| long_number(value), Value::Number))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_bytes<E: Error>(self, value: &[u8]) -> Result<Value, E> {
        Ok(bytes(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut values: A) -> Result<Value, A::Error> {
        let inside = self.inside()?;
        // Room is not made by the length that is given: it may be a lie.
        let mut read = Vec::new();
        while let Some(value) = values.next_element_seed(inside)? {
            read.push(value);
        }
        Ok(Value::Array(read))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let inside = self.inside()?;
        let mut read = Vec::new();
        while let Some(key) = entries.next_key_seed(inside)? {
            read.push((key, entries.next_value_seed(inside)?));
        }
        Ok(map(read))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Serialize;

    use super::*;

    #[track_caller]
    fn reads(value: impl Serialize, expected: &Value) {
        let config = pot::Config::new().compatibility(pot::Compatibility::V4);
        let bytes = config.serialize(&value).unwrap();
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
    fn values_have_the_json_of_the_table() {
        reads("a", &json!("a"));
        reads((1, -1, true, ()), &json!([1, -1, true, null]));
        let numbers = (1_234_567.25, 0.1, u64::MAX);
        reads(numbers, &json!(numbers));
        let large = i128::MIN;
        reads(large, &json!({ "$number": large.to_string() }));
        reads(f64::NAN, &json!({ "$number": "NaN" }));
        reads(f32::NEG_INFINITY, &json!({ "$number": "-inf" }));
        let bytes = pot::Value::from(vec![0_u8, 255]);
        reads(bytes, &json!({ "$bytes": "00ff" }));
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
        let key = pot::Value::Sequence(vec![pot::Value::from(b"a".to_vec()), pot::Value::None]);
        assert_eq!(from_key(&key), Some(json!([{"$bytes": "61"}, null])));
    }

    #[test]
    fn what_is_not_pot_or_nested_too_deep_has_no_json() {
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
