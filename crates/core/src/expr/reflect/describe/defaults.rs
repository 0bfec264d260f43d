//! `Defaults`: the values that a struct gives to the fields that a document lacks.

use bonsaidb_collections::IteratorExt;

use super::examples::{Examples, Required};
use super::position::{Entries, Position};
use crate::expr::reflect::Structure;
use crate::value::key::time::limited::{BonsaiEpoch, TimeEpoch};
use crate::value::key::timestamp::Timestamp;
use crate::value::serialization::Value;
use crate::value::time_text::parse_as_utc;
use crate::value::types::{Absent, Known, Type};
use crate::value::unordered_hash;

/// The distance from the clock within which a time counts as a reading of it. A date may be that of any time zone.
const TOLERANCE_SECONDS: u32 = 2 * 24 * 60 * 60;
/// The number of reads in which no `HashSet` keeps its order by chance.
const ORDER_SAMPLES: usize = 32;

/// The results of reading a struct twice, with only its required fields.
pub(super) struct Defaults {
    pub required: Required,
    samples: Option<[Entries; 2]>,
}

impl Defaults {
    /// `given` has examples of some of the required fields.
    pub fn of(at: &Position, given: Entries, examples: &mut Examples) -> Self {
        let required = examples.required(at, given);
        let sample = || sample(at, &required);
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
    pub fn absent(&self, at: &Position, [read, written]: [&str; 2], ty: &Type) -> Absent {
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
        match [one, other].map(|sample| field(sample, written).cloned()) {
            [Some(one), Some(other)] => classify([one, other], ty, &|| {
                field(&sample(at, required)?, written).cloned()
            }),
            [None, None] => Absent::Constant(None),
            _ => Absent::Computed,
        }
    }

    /// Like [`absent`](Self::absent), if the struct does not write the default of a member. Only its table shows that value.
    pub fn skipped(
        &self,
        at: &Position,
        (table, number): (&Structure, usize),
        ty: &Type,
    ) -> Option<Absent> {
        let name = table.members[number].name();
        let [written, _] = self.samples.as_ref()?;
        if field(written, name).is_some() {
            return None;
        }
        let read = || at.member(Value::Map(self.required.entries.clone()), table, number);
        Some(classify([read()?, read()?], ty, &read))
    }
}

fn sample(at: &Position, required: &Required) -> Option<Entries> {
    match at.round_trip(Value::Map(required.entries.clone()))? {
        Value::Map(written) => Some(written),
        _ => None,
    }
}

/// Tells from two values of a default whether it is constant. `read` returns another.
fn classify(values: [Value; 2], ty: &Type, read: &dyn Fn() -> Option<Value>) -> Absent {
    let hash = unordered_hash::of_value(&values[0]);
    let is_same = |value: &Value| unordered_hash::of_value(value) == hash;
    if !is_same(&values[1]) || is_now(&values[0]) || counts_to_now(&values[0], ty) {
        return Absent::Computed;
    }
    let mut values = Vec::from(values);
    if unordered_hash::of_order(&[&values[0]]) == 0 {
        return Absent::Constant(Some(hash));
    }
    values.extend((2..ORDER_SAMPLES).filter_map(|_| read()).filter(is_same));
    let order = unordered_hash::of_order(&values.iter().collect_vec());
    Absent::Constant(Some(hash.wrapping_add(order)))
}

fn field<'a>(entries: &'a Entries, name: &str) -> Option<&'a Value> {
    let found = entries.iter().find(|(key, _)| key.as_str() == Some(name));
    found.map(|(_, value)| value)
}

/// Returns whether a value holds the present time, in seconds, in milliseconds or as text. Two reads miss such a coarse clock.
fn is_now(value: &Value) -> bool {
    let is_near = |seconds: u128| {
        seconds.abs_diff(Timestamp::now().seconds.into()) < u128::from(TOLERANCE_SECONDS)
    };
    match value {
        Value::Unsigned(number) => is_near(*number) || is_near(number / 1000),
        Value::Text(text) => {
            parse_as_utc(text).is_some_and(|(seconds, _)| is_near(seconds.unsigned_abs()))
        }
        Value::List(all) => all.iter().any(is_now),
        Value::Map(all) => all.iter().any(|(_, value)| is_now(value)),
        _ => false,
    }
}

/// Like [`is_now`], for our own timestamps, which count any unit from one of two epochs.
fn counts_to_now(value: &Value, ty: &Type) -> bool {
    const SECOND: i128 = 1_000_000_000;
    let count = match (ty.required(), value) {
        (Type::Known(Known::Instant, _), Value::Unsigned(count)) => count.cast_signed(),
        (Type::Known(Known::Instant, _), Value::Negative(count)) => *count,
        _ => return false,
    };
    let now = i128::from(Timestamp::now().seconds);
    let epochs = [0, i128::from(BonsaiEpoch::epoch_offset().as_secs())];
    let seconds = [1, 60, 60 * 60, 24 * 60 * 60, 7 * 24 * 60 * 60];
    let units = seconds.map(|seconds| seconds * SECOND).into_iter();
    units.chain([1, 1_000, 1_000_000]).any(|unit| {
        let tolerance = i128::from(TOLERANCE_SECONDS) + unit / SECOND;
        let since_epoch = count.saturating_mul(unit) / SECOND;
        let is_near = |epoch: &i128| (epoch + since_epoch - now).abs() < tolerance;
        epochs.iter().any(is_near)
    })
}

/// Returns a constant default that has no list of several elements.
pub(super) fn constant(value: &Value) -> Absent {
    Absent::Constant(Some(unordered_hash::of_value(value)))
}

/// Returns the default of an option.
pub(crate) fn none() -> Absent {
    constant(&Value::None)
}
