//! Tracing of types that have serde's traits and no reflection: their `Deserialize` gets sample values, and its errors tell
//! which fields and values it takes.
//!
//! A trace only refuses mistakes. Where it learns nothing, as in an untagged enum, every path and constant passes.

use std::cell::Cell;

use super::dynamic::{TIME_FIELDS, key_of};
use super::errors::unknown_field;
use crate::filter::Segment;
use crate::reflect::Codec;
use crate::serialization::{self, Value};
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
        let is_outer = error.depth() < self.frames.len()
            && (error.message().starts_with("missing field")
                || error.message().contains("untagged"));
        (!is_outer).then(|| error.message().to_owned())
    }

    fn accepts(&self, sample: Value) -> bool {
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
        [true.into(), Value::List(Vec::new())]
            .into_iter()
            .filter_map(|sample| self.refusal(sample))
            .any(|reason| {
                reason.starts_with("expected the enum") || reason.contains("untagged enum")
            })
    }

    pub fn may_be_text(&self) -> bool {
        !self.message(NOISE.into()).ends_with("found text")
    }

    pub fn may_have_elements(&self) -> bool {
        self.names(true.into()).is_empty()
            && (!self
                .message(Value::List(Vec::new()))
                .ends_with("found a list")
                || self.accepts(Value::Map(Vec::new())))
    }

    fn within(&self, frame: Frame) -> Self {
        let mut inner = self.clone();
        inner.frames.push(frame);
        inner
    }

    /// Returns the positions one segment further, one for each variant that has it. `None` if nothing is known there.
    fn enter(&self, segment: &Segment, fuel: &Fuel) -> Result<Option<Vec<Self>>> {
        fuel.spend(1 + self.frames.len())?;
        let key = key_of(segment).ok_or_else(|| unknown_field(segment, &[]))?;
        let field = |tags| self.within(Frame::Map(tags, key.clone()));
        let expected = self.message(true.into());
        let is_enum = expected.starts_with("expected the enum");
        let names = self.names(if is_enum { NOISE.into() } else { true.into() });
        Ok(Some(match (names, key.as_str()) {
            // The content of an adjacently tagged enum has a type only after its tag.
            ([tag, content], Some(name)) if name == *content && !is_enum => {
                self.variants(tag).into_iter().map(field).collect()
            }
            (_, Some(name)) if names.contains(&name) => vec![field(Vec::new())],
            ([_, ..], _) => return Err(unknown_field(segment, names)),
            _ if expected.contains("expected a map") => vec![field(Vec::new())],
            _ if expected.contains("expected internally tagged") => {
                let missing = self.message(Value::Map(Vec::new()));
                match missing_field(&missing) {
                    Some(tag) if key.as_str() == Some(tag) => vec![field(Vec::new())],
                    Some(tag) => self.search(self.variants(tag), segment, &key, fuel)?,
                    None => return Ok(None),
                }
            }
            _ if expected.contains("expected struct ") => {
                self.search(vec![Vec::new()], segment, &key, fuel)?
            }
            (_, None)
                if expected.starts_with("expected a list")
                    || expected.ends_with("expected a sequence") =>
            {
                return Ok(self.element().map(|element| vec![element]));
            }
            _ if expected.ends_with("found `true`") || expected.contains("expected unit") => {
                return Err(unknown_field(segment, &[]));
            }
            _ => return Ok(None),
        }))
    }

    /// Returns the position of the elements, if this is a list and no tuple.
    fn element(&self) -> Option<Self> {
        self.accepts(Value::List(Vec::new()))
            .then(|| self.within(Frame::List))
    }

    /// Returns the entry that selects each variant, or no entry if `tag` is no tag.
    fn variants(&self, tag: &str) -> Vec<Entries> {
        let entry = |name: &str| vec![(tag.into(), name.into())];
        match self.names(Value::Map(entry(NOISE))) {
            [] => vec![Vec::new()],
            names => names.iter().map(|name| entry(name)).collect(),
        }
    }

    /// Finds the variants that have a field. Serde buffers them and hides their names, but it ignores an unknown field, and
    /// refuses a known one that is given twice.
    fn search(
        &self,
        variants: Vec<Entries>,
        segment: &Segment,
        key: &Value,
        fuel: &Fuel,
    ) -> Result<Vec<Self>> {
        let mut found = Vec::new();
        for tags in variants {
            fuel.spend(1 + self.frames.len())?;
            let mut twice = tags.clone();
            twice.resize(tags.len() + 2, (key.clone(), Value::Unit));
            let (with, without) = (
                self.message(Value::Map(twice)),
                self.message(Value::Map(tags.clone())),
            );
            if with != without && !with.starts_with("unknown field") {
                found.push(self.within(Frame::Map(tags, key.clone())));
            }
        }
        if found.is_empty() {
            let unknown = unknown_field(segment, &[]);
            return Err(Error::invalid_request(format_args!(
                "{unknown} in any variant of the enum, as far as serde tells: derive `Fields` for it to list them"
            )));
        }
        Ok(found)
    }
}

fn missing_field(message: &str) -> Option<&str> {
    message.strip_prefix("missing field `")?.strip_suffix('`')
}

/// The positions that a dynamic value can have. Without any, nothing is known of it.
#[derive(Clone, Debug, Default)]
pub(super) struct Traces(Vec<Trace>);

impl Traces {
    pub fn of(codec: Option<&'static Codec>) -> Self {
        Self(codec.map(Trace::new).into_iter().collect())
    }

    pub fn is_known(&self) -> bool {
        !self.0.is_empty()
    }

    /// Returns the fuel that trying one constant takes.
    pub fn cost(&self) -> usize {
        self.0.iter().map(|trace| 1 + trace.frames.len() / 4).sum()
    }

    /// Returns whether a test can hold for the value.
    pub fn allow(&self, test: fn(&Trace) -> bool) -> bool {
        !self.is_known() || self.0.iter().any(test)
    }

    /// Returns why the value cannot be `sample`.
    pub fn refusal(&self, sample: &Value) -> Option<String> {
        self.0
            .iter()
            .try_fold(None, |_, trace| trace.refusal(sample.clone()).map(Some))?
    }

    pub fn elements(&self) -> Self {
        Self(
            self.0
                .iter()
                .map(Trace::element)
                .collect::<Option<_>>()
                .unwrap_or_default(),
        )
    }

    /// Moves one segment further, and fails if no position has it.
    pub fn enter(&mut self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        let (mut found, mut failure) = (Vec::new(), Ok(()));
        for trace in std::mem::take(&mut self.0) {
            match trace.enter(segment, fuel) {
                Ok(Some(mut inner)) => found.append(&mut inner),
                Ok(None) => return Ok(()),
                Err(error) => failure = failure.and(Err(error)),
            }
        }
        self.0 = found;
        if self.is_known() {
            fuel.spend(0)
        } else {
            failure
        }
    }
}
