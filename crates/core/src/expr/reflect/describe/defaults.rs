//! `Defaults`: the values that a struct gives to the fields that a document lacks.

use super::examples::{Examples, Required};
use super::position::{Entries, Position};
use crate::value::key::timestamp::Timestamp;
use crate::value::serialization::Value;
use crate::value::time_text::{parse_date_time, parse_instant};
use crate::value::types::Absent;

/// The results of reading a struct twice, with only its required fields.
pub(super) struct Defaults {
    pub required: Required,
    samples: Option<[Entries; 2]>,
}

impl Defaults {
    /// `given` has examples of some of the required fields.
    pub fn of(at: &Position, given: Entries, examples: &mut Examples) -> Self {
        let required = examples.required(at, given);
        let sample = || match at.round_trip(Value::Map(required.entries.clone())) {
            Some(Value::Map(written)) => Some(written),
            _ => None,
        };
        let samples = required.is_complete.then(|| Some([sample()?, sample()?]));
        Self {
            required,
            samples: samples.flatten(),
        }
    }

    /// Returns what the struct does without the field that it reads under one name, and writes under another.
    pub fn absent(&self, read: &str, written: &str) -> Absent {
        let required = &self.required;
        if required.lacking == Some(read) || field(&required.entries, read).is_some() {
            return Absent::Error;
        }
        let Some([one, other]) = &self.samples else {
            return if required.is_complete {
                Absent::Constant(None)
            } else {
                Absent::Unknown
            };
        };
        if field(one, written).is_some_and(is_now) {
            return Absent::Computed;
        }
        match [one, other].map(|sample| field(sample, written).map(hash)) {
            [one, other] if one == other => Absent::Constant(one),
            _ => Absent::Computed,
        }
    }
}

fn field<'a>(entries: &'a Entries, name: &str) -> Option<&'a Value> {
    let found = entries.iter().find(|(key, _)| key.as_str() == Some(name));
    found.map(|(_, value)| value)
}

/// Returns whether a value holds the present time, in seconds, in milliseconds or as text. Two reads miss such a coarse clock.
fn is_now(value: &Value) -> bool {
    // A date may be that of any time zone.
    const TOLERANCE_SECONDS: u128 = 2 * 24 * 60 * 60;
    let is_near =
        |seconds: u128| seconds.abs_diff(Timestamp::now().seconds.into()) < TOLERANCE_SECONDS;
    match value {
        Value::Unsigned(number) => is_near(*number) || is_near(number / 1000),
        Value::Text(text) => parse_instant(text)
            .or_else(|| parse_date_time(text))
            .is_some_and(|(seconds, _)| is_near(seconds.unsigned_abs())),
        Value::List(all) => all.iter().any(is_now),
        Value::Map(all) => all.iter().any(|(_, value)| is_now(value)),
        _ => false,
    }
}

/// Returns the default of an option.
pub(crate) fn none() -> Absent {
    Absent::Constant(Some(hash(&Value::None)))
}

/// Returns a hash that is the same in each run and each release. The order of entries and elements does not count, since that
/// of a `HashMap` or a `HashSet` is random.
fn hash(value: &Value) -> u64 {
    let joined = |kind: u8, parts: [u64; 2]| {
        fnv([kind]
            .into_iter()
            .chain(parts.into_iter().flat_map(u64::to_le_bytes)))
    };
    match value {
        Value::List(all) => joined(0, [all.iter().map(hash).fold(0, u64::wrapping_add), 0]),
        Value::Map(all) => {
            let entries = all
                .iter()
                .map(|(key, value)| joined(1, [hash(key), hash(value)]));
            joined(2, [entries.fold(0, u64::wrapping_add), 0])
        }
        Value::Text(text) => joined(3, [fnv(text.bytes()), 0]),
        Value::Float(number) => joined(4, [number.to_bits(), 0]),
        scalar => fnv(scalar.to_string().bytes()),
    }
}

/// The 64 bits of FNV-1a.
fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
