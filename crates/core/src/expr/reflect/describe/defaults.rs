//! `Defaults`: the values that a struct gives to the fields that a document lacks.

use super::examples::{Examples, Required};
use super::position::{Entries, Position};
use crate::value::key::timestamp::Timestamp;
use crate::value::serialization::Value;
use crate::value::time_text::{parse_date_time, parse_instant};
use crate::value::types::Absent;
use crate::value::unordered_hash;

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

    /// Returns whether the struct reads a name that it does not list, as a `Deserialize` by hand may.
    pub fn reads_others(&self, at: &Position, listed: &[&str]) -> bool {
        // Serde's derive takes an empty list for a struct without fields.
        if listed.is_empty() && !at.accepts(Value::List(Vec::new())) {
            return true;
        }
        let written = self.samples.iter().flat_map(|[one, _]| one);
        let entries = self.required.entries.iter().chain(written);
        let mut names = entries.filter_map(|(key, _)| key.as_str());
        let is_read = |name: &str| !listed.contains(&name) && at.has_field(name) == Some(true);
        self.required.lacking.is_some_and(is_read) || names.any(is_read)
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
        match [one, other].map(|sample| field(sample, written).map(unordered_hash::of_value)) {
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
    Absent::Constant(Some(unordered_hash::of_value(&Value::None)))
}
