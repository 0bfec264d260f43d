//! The JSON of values, keys and ids whose Rust type is unknown. Bytes, and keys of maps that are no text, get their [forms](super).

use serde::Serialize;
use serde_json::Value as Tree;

use super::invalid;
use super::write::{Style, Writer};
use crate::Result;
use crate::value::key::KeyLayout;
use crate::value::serialization::{Value, to_vec};
use crate::value::untyped_key::PortableId;

/// Returns the JSON of a value for our own reader, which keeps all digits of an integer.
///
/// # Errors
///
/// The errors of [`write()`](super::write()).
pub fn value_to_string(value: &Value) -> Result<String> {
    let mut json = Vec::new();
    write_in(Style::Exact, value, &mut json)?;
    String::from_utf8(json).map_err(invalid)
}

/// Appends the JSON of a value for any reader: integers beyond 64 bits, and maps that repeat a name, get their forms too.
///
/// # Errors
///
/// The errors of [`write()`](super::write()).
pub fn write_portable(value: &Value, json: &mut Vec<u8>) -> Result<()> {
    write_in(Style::Portable, value, json)
}

fn write_in(style: Style, value: &Value, json: &mut Vec<u8>) -> Result<()> {
    let mut writer = Writer::new(json).with_style(style);
    value.serialize(&mut writer).map_err(invalid)
}

/// Returns the output of [`write_portable`] as a tree. A value that is too deep for `serde_json` is given as the bytes of its Pot.
#[must_use]
pub fn to_tree(value: &Value) -> Tree {
    let parse = |value: &Value| {
        let mut json = Vec::new();
        write_portable(value, &mut json).ok()?;
        serde_json::from_slice(&json).ok()
    };
    // Most ids and keys are one number or text, and lists convert one for each row.
    let scalar = match value {
        Value::Unsigned(number) => u64::try_from(*number).ok().map(Tree::from),
        Value::Text(text) => Some(text.as_str().into()),
        _ => None,
    };
    let tree = scalar.or_else(|| parse(value));
    tree.or_else(|| parse(&Value::Bytes(to_vec(value).ok()?)))
        .unwrap_or_default()
}

/// Decodes Pot. Bytes of another format stay bytes.
#[must_use]
pub fn decode(stored: &[u8]) -> Value {
    Value::from_slice(stored).unwrap_or_else(|_| Value::Bytes(stored.to_vec()))
}

/// Returns the JSON of an encoded key. Without a matching layout, that is its bytes.
#[must_use]
pub fn key_json(layout: Option<&KeyLayout>, key: &[u8]) -> Tree {
    to_tree(&KeyLayout::decode_or_bytes(layout, key))
}

/// Returns the JSON of an encoded id. It is that of a key, but integers beyond 2^53 are strings.
#[must_use]
pub fn id_json(layout: Option<&KeyLayout>, id: &[u8]) -> Tree {
    serde_json::to_value(PortableId::decode(layout, id)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;

    fn from_pot(bytes: &[u8]) -> Option<Tree> {
        Value::from_slice(bytes).ok().as_ref().map(to_tree)
    }

    #[track_caller]
    fn reads(value: impl Serialize, expected: &Tree) {
        let bytes = to_vec(&value).unwrap();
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
        let bytes = Value::from(vec![0_u8, 255]);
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
    fn a_tree_loses_neither_repeated_names_nor_deep_values() {
        let twice = Value::Map(vec![("a".into(), Value::Unit); 2]);
        assert_eq!(to_tree(&twice), json!({"$map": [["a", null], ["a", null]]}));
        let deep = (0..200).fold(Value::Unit, |inner, _| Value::List(vec![inner]));
        assert_eq!(to_tree(&deep), to_tree(&to_vec(&deep).unwrap().into()));
    }

    #[test]
    fn keys_that_are_bytes_are_not_taken_for_text() {
        let key = Value::List(vec![Value::from(b"a".to_vec()), Value::None]);
        assert_eq!(to_tree(&key), json!([{"$bytes": "61"}, null]));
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
