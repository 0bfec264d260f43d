//! The search for misspelt fields in the constant of an update, which serde drops silently.
//!
//! A field that is missing after a round trip may also be an alias, or skipped when empty. It is unknown if garbage in its place
//! makes no difference.

use std::collections::BTreeMap;

use super::dynamic::child_mut;
use crate::expr::reflect::Codec;
use crate::value::serialization::Value;

/// The most fields that are tried. Each takes a round trip.
const PROBES_MAX: usize = 16;

/// Returns a field of `input` that the type has ignored. `output` is the serialized form of what it has read.
pub(super) fn unknown_name(codec: &Codec, input: &Value, output: &[u8]) -> Option<Value> {
    let mut paths = missing(input, &Value::from_slice(output).ok()?).into_iter();
    paths.find_map(|path| {
        let mut probe = input.clone();
        *path.iter().rev().try_fold(&mut probe, child_mut)? =
            Value::List(vec![Value::List(Vec::new()), true.into(), "".into()]);
        // Lengths are compared, since sets and maps are written in any order.
        let again = codec.write(&*codec.convert(&probe).ok()?).ok()?;
        (again.len() == output.len()).then(|| path[0].clone())
    })
}

/// Returns the reversed paths of the fields that `input` has and `output` lacks.
fn missing(input: &Value, output: &Value) -> Vec<Vec<Value>> {
    let mut found = Vec::new();
    let mut compare = |key: &Value, input, output: Option<&Value>| {
        for mut path in output.map_or_else(|| vec![Vec::new()], |output| missing(input, output)) {
            path.push(key.clone());
            found.push(path);
        }
        found.truncate(PROBES_MAX);
    };
    match (input, output) {
        (Value::Map(input), Value::Map(output)) => {
            let output: BTreeMap<_, _> = output
                .iter()
                .map(|(key, value)| (key.to_string(), value))
                .collect();
            for (key, value) in input {
                compare(key, value, output.get(&key.to_string()).copied());
            }
        }
        (Value::List(input), Value::List(output)) => {
            for ((input, output), index) in input.iter().zip(output).zip(0_u64..) {
                compare(&index.into(), input, Some(output));
            }
        }
        _ => {}
    }
    found
}
