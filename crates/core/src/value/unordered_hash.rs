//! Hashes of values in which the order of entries and elements does not count, since that of a `HashMap` or `HashSet` is random.
//!
//! Descriptions of types store them, so they are the same in each run and each release.

use super::serialization::Value;

/// Returns a hash of a whole value.
pub(crate) fn of_value(value: &Value) -> u64 {
    hash(value, true)
}

/// Returns a hash of the keys and the lengths in a value.
pub(crate) fn of_shape(value: &Value) -> u64 {
    hash(value, false)
}

fn hash(value: &Value, has_scalars: bool) -> u64 {
    let joined = |kind: u8, parts: [u64; 2]| {
        fnv([kind]
            .into_iter()
            .chain(parts.into_iter().flat_map(u64::to_le_bytes)))
    };
    match value {
        Value::List(all) => {
            let elements = all.iter().map(|element| hash(element, has_scalars));
            joined(0, [elements.fold(0, u64::wrapping_add), 0])
        }
        Value::Map(all) => {
            let entry =
                |(key, value): &(_, _)| joined(1, [hash(key, true), hash(value, has_scalars)]);
            joined(2, [all.iter().map(entry).fold(0, u64::wrapping_add), 0])
        }
        Value::None | Value::Unit => joined(3, [0, 0]),
        _ if !has_scalars => joined(4, [0, 0]),
        Value::Text(text) => joined(5, [fnv(text.bytes()), 0]),
        Value::Float(number) => joined(6, [number.to_bits(), 0]),
        scalar => fnv(scalar.to_string().bytes()),
    }
}

/// The 64 bits of FNV-1a.
fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
