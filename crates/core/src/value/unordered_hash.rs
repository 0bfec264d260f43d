//! Hashes of values in which the order of entries and elements does not count, since that of a `HashMap` or `HashSet` is random.
//!
//! Descriptions of types store them, so they are the same in each run and each release.

use bonsaidb_collections::{IteratorExt, sort_by_key};

use super::serialization::Value;

/// Returns a hash of a whole value.
pub(crate) fn of_value(value: &Value) -> u64 {
    hash(value, true)
}

/// Returns a hash of the keys and the lengths in a value.
pub(crate) fn of_shape(value: &Value) -> u64 {
    hash(value, false)
}

/// Returns a hash of the order of each list that has the same order in all samples, or 0 if there is none.
///
/// The samples must be equal apart from their order.
pub(crate) fn of_order(samples: &[&Value]) -> u64 {
    let mut rows = samples.iter().map(|sample| children(sample)).collect_vec();
    let hashes = |row: &[(u64, &Value)]| row.iter().map(|child| child.0).collect_vec();
    let first = rows.first().map(|row| hashes(row)).unwrap_or_default();
    let is_ordered = matches!(samples.first(), Some(Value::List(all)) if all.len() > 1)
        && rows.iter().all(|row| hashes(row) == first);
    let mut order = 0;
    if is_ordered {
        order = fnv(first.iter().flat_map(|hash| hash.to_le_bytes()));
    } else {
        for row in &mut rows {
            sort_by_key(row, |child| child.0);
        }
    }
    for index in 0..first.len() {
        let column = rows.iter().filter_map(|row| Some(row.get(index)?.1));
        let below = of_order(&column.collect_vec());
        if below != 0 {
            let parts = [order, index as u64, below];
            order = fnv(parts.into_iter().flat_map(u64::to_le_bytes));
        }
    }
    order
}

/// Returns the elements, or the keys and the values. Each has a hash, by which it is found in another sample.
fn children(value: &Value) -> Vec<(u64, &Value)> {
    match value {
        Value::List(all) => all.iter().map(|one| (of_value(one), one)).collect_vec(),
        Value::Map(all) => all
            .iter()
            .flat_map(|(key, value)| [key, value].map(|part| (of_value(key), part)))
            .collect_vec(),
        _ => Vec::new(),
    }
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

/// The 64 bits of FNV-1a. File formats and the shard of an id depend on them.
pub(crate) fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
