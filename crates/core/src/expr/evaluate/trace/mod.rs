//! Tracing of types that have serde's traits and no reflection: their `Deserialize` gets sample values, and its errors tell
//! which fields and values it takes.
//!
//! Where a trace learns nothing, as in an untagged enum, it refuses the path: a misspelt field would be absent everywhere.

#[cfg(feature = "json")]
mod alias;
mod children;
#[cfg(feature = "json")]
mod example;
mod set;

use std::cell::Cell;

pub(super) use self::set::Traces;
use super::dynamic::TIME_FIELDS;
use crate::expr::reflect::Codec;
use crate::value::serialization;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// Text that is no name, time, number or address.
const NOISE: &str = "\u{1}";

type Entries = Vec<(Value, Value)>;

/// The remaining work of one binding, which bounds its searches.
pub(super) struct Fuel(Cell<usize>);

impl Fuel {
    pub const fn new() -> Self {
        Self(Cell::new(50_000))
    }

    pub fn spend(&self, amount: usize) -> Result<()> {
        self.0.set(self.0.get().saturating_sub(amount));
        if self.0.get() == 0 {
            return Err(Error::limit_exceeded(
                "the query has too many conditions and constants for nested fields",
            ));
        }
        Ok(())
    }
}

/// A level around a traced value.
#[derive(Clone, Debug)]
enum Frame {
    List,
    /// The elements before the value, in a tuple or array.
    Tuple(Vec<Value>),
    /// The entries that select a variant, and the value's key.
    Map(Entries, Value),
}

/// A position inside of a type.
#[derive(Clone, Debug)]
pub(super) struct Trace {
    codec: &'static Codec,
    frames: Vec<Frame>,
}

impl Trace {
    pub const fn new(codec: &'static Codec) -> Self {
        Self {
            codec,
            frames: Vec::new(),
        }
    }

    /// Returns the error of deserializing a value that has only `sample`, at this position.
    fn attempt(&self, sample: Value) -> Option<serialization::Error> {
        let whole = self
            .frames
            .iter()
            .rev()
            .fold(sample, |inner, frame| match frame {
                Frame::List => Value::List(vec![inner]),
                Frame::Tuple(before) => Value::List([&before[..], &[inner]].concat()),
                Frame::Map(tags, key) => {
                    let mut entries = tags.clone();
                    entries.push((key.clone(), inner));
                    Value::Map(entries)
                }
            });
        self.codec.convert(&whole).err()
    }

    fn message(&self, sample: Value) -> String {
        self.attempt(sample)
            .map(|error| error.message().to_owned())
            .unwrap_or_default()
    }

    fn names(&self, sample: Value) -> &'static [&'static str] {
        self.attempt(sample)
            .map_or(&[], |error| error.expected_names())
    }

    /// Returns why the type at this position refuses a value. The levels around it lack their other fields, which does not count.
    pub fn refusal(&self, sample: Value) -> Option<String> {
        let error = self.attempt(sample)?;
        let is_in_tuple = self
            .frames
            .iter()
            .any(|frame| matches!(frame, Frame::Tuple(_)));
        let is_outer = error.depth() < self.frames.len()
            && (error.message().starts_with("missing field")
                || (is_in_tuple && error.message().starts_with("invalid length")));
        (!is_outer).then(|| error.message().to_owned())
    }

    pub fn accepts(&self, sample: Value) -> bool {
        self.refusal(sample).is_none()
    }

    pub fn is_free_text(&self) -> bool {
        self.accepts(NOISE.into())
    }

    /// A decimal takes numbers too, but is serialized as text.
    pub fn is_number(&self) -> bool {
        self.accepts(1_u8.into()) && (!self.accepts("1".into()) || self.is_free_text())
    }

    pub fn is_f32(&self) -> bool {
        self.message(true.into()).contains("expected f32")
    }

    pub fn is_time(&self) -> bool {
        let sample =
            |names: [&str; 2]| Value::Map(names.map(|name| (name.into(), 1_u8.into())).into());
        TIME_FIELDS
            .into_iter()
            .any(|names| self.accepts(sample(names)))
            && (self.is_free_text() || !self.accepts(sample([NOISE, ""])))
    }

    /// Returns whether the order of dynamic keys is the type's own.
    pub fn is_ordered(&self) -> bool {
        let has_order =
            self.is_free_text() || self.is_number() || self.accepts(true.into()) || self.is_time();
        has_order && !self.is_enum()
    }

    /// An enum with an `other` or `untagged` variant takes any text, but has the order of its variants.
    fn is_enum(&self) -> bool {
        self.message(true.into()).starts_with("expected the enum") || self.is_untagged()
    }

    /// An untagged enum has one message for all values, which its attribute `expecting` can replace.
    fn is_untagged(&self) -> bool {
        let mut reasons = kinds()
            .into_iter()
            .filter_map(|sample| self.refusal(sample));
        reasons.next().is_some_and(|first| {
            first.contains("untagged enum") || reasons.next_back() == Some(first)
        })
    }

    pub fn may_be_text(&self) -> bool {
        !self.refuses_kind(NOISE.into(), "text", "string")
    }

    fn may_be_list(&self) -> bool {
        !self.refuses_kind(Value::List(Vec::new()), "a list", "sequence")
    }

    fn may_be_map(&self) -> bool {
        !self.refuses_kind(Value::Map(Vec::new()), "a struct or map", "map")
    }

    /// Returns whether the type takes no value of a sample's kind, which has one name in Pot's messages and one in serde's.
    fn refuses_kind(&self, sample: Value, in_pot: &str, in_serde: &str) -> bool {
        let message = self.message(sample);
        message.ends_with(&format!("found {in_pot}"))
            || message.starts_with(&format!("invalid type: {in_serde}"))
    }

    pub fn may_have_elements(&self) -> bool {
        self.names(true.into()).is_empty()
            && (self.may_be_list() || self.accepts(Value::Map(Vec::new())))
    }

    /// Returns whether the type takes values of every kind, as `serde_json::Value` does.
    pub fn is_any(&self) -> bool {
        kinds().into_iter().all(|sample| self.accepts(sample))
    }
}

/// Returns one sample of each kind of value.
fn kinds() -> [Value; 5] {
    let list = Value::List(vec![NOISE.into(), true.into()]);
    let map = Value::Map(vec![(NOISE.into(), list.clone())]);
    [true.into(), 1_u8.into(), NOISE.into(), list, map]
}
