//! Complete example values of traced types. A round trip through one tells how the type serializes a part of it.

use super::children::named_field;
use super::{Entries, Frame, Fuel, NOISE, Trace};
use crate::value::serialization::Value;

/// The most fields of an example, at all depths.
const FIELDS_MAX: usize = 128;
/// The most levels of an example, which ends the search in a recursive type.
const DEPTH_MAX: usize = 16;

/// The work that one example may still take. It counts for the binding too.
pub(super) struct Budget<'a>(std::ops::Range<usize>, &'a Fuel);

impl<'a> Budget<'a> {
    pub const fn new(fuel: &'a Fuel) -> Self {
        Self(0..FIELDS_MAX, fuel)
    }

    fn spend(&mut self) -> Option<()> {
        self.1.spend(1 + self.0.next()? / 8).ok()
    }
}

impl Trace {
    /// Returns a value that the type takes, if it consists of common scalars.
    pub(super) fn nested_example(&self, budget: &mut Budget<'_>) -> Option<Value> {
        budget.spend()?;
        let empty = || Some(Value::List(Vec::new())).filter(|list| self.accepts(list.clone()));
        let simple = self.example().or_else(empty);
        if simple.is_some() || self.frames.len() >= DEPTH_MAX {
            return simple;
        }
        if self.length().is_some() && !self.may_be_map() {
            return self.complete_tuple(Vec::new(), budget);
        }
        let variants = self.variant_names().iter().map(|name| Value::from(*name));
        if let Some(unit) = variants.clone().find(|name| self.accepts(name.clone())) {
            return Some(unit);
        }
        for name in variants {
            let content = self.within(Frame::Map(Vec::new(), name.clone()));
            if let Some(content) = content.nested_example(budget) {
                return Some(Value::Map(vec![(name, content)]));
            }
        }
        self.complete_map(Vec::new(), budget).ok()
    }

    /// Returns the names and aliases of the variants, if the type is an enum or its tag.
    pub(super) fn variant_names(&self) -> &'static [&'static str] {
        let error = self.attempt(NOISE.into());
        let error = error.filter(|error| error.message().starts_with("unknown variant"));
        error.map_or(&[], |error| error.expected_names())
    }

    fn complete_tuple(&self, mut items: Vec<Value>, budget: &mut Budget<'_>) -> Option<Value> {
        let (length, is_array) = self.length()?;
        while items.len() < length {
            items.push(match items.first() {
                Some(first @ (Value::Unsigned(_) | Value::Bool(_))) if is_array => first.clone(),
                _ => self
                    .within(Frame::Tuple(items.clone()))
                    .nested_example(budget)?,
            });
        }
        Some(Value::List(items))
    }

    /// Adds the required fields. The error is the name of the first one without an example, if that is the reason.
    pub(super) fn complete_map(
        &self,
        mut entries: Entries,
        budget: &mut Budget<'_>,
    ) -> Result<Value, Option<Value>> {
        while let Some(reason) = self
            .refusal(Value::Map(entries.clone()))
            .or_else(|| self.buffered_refusal(&entries))
        {
            let name = Value::from(named_field(&reason, "missing").ok_or(None)?);
            let field = self.within(Frame::Map(entries.clone(), name.clone()));
            entries.push((name.clone(), field.nested_example(budget).ok_or(name)?));
        }
        Ok(Value::Map(entries))
    }

    /// Returns the message for a missing field in serde's buffer, where errors have no depth. The field is of this struct if adding it matters.
    fn buffered_refusal(&self, entries: &Entries) -> Option<String> {
        let reason = self.message(Value::Map(entries.clone()));
        let name = Value::from(named_field(&reason, "missing")?);
        if entries.iter().any(|(key, _)| *key == name)
            || self.is_map()
            || !self.variant_names().is_empty()
        {
            return None;
        }
        let mut twice = entries.clone();
        twice.resize(entries.len() + 2, (name, Value::Unit));
        let added = self.message(Value::Map(twice));
        (added != reason && !added.starts_with("unknown field")).then_some(reason)
    }

    /// Returns a value of the outermost type that has `sample` at this position.
    pub(super) fn embed(&self, mut sample: Value, budget: &mut Budget<'_>) -> Option<Value> {
        let mut outer = self.clone();
        while let Some(frame) = outer.frames.pop() {
            sample = match frame {
                Frame::List => Value::List(vec![sample]),
                Frame::Tuple(mut items) => {
                    items.push(sample);
                    outer.complete_tuple(items, budget)?
                }
                Frame::Map(mut entries, key) => {
                    entries.push((key, sample));
                    outer.complete_map(entries, budget).ok()?
                }
            };
        }
        Some(sample)
    }

    /// Returns `sample` as the type serializes it. `whole` is a result of [`embed`](Self::embed).
    pub(super) fn round_trip(&self, mut whole: Value, sample: Value) -> Option<Value> {
        *self.locate(&mut whole)? = sample;
        let typed = self.codec.convert(&whole).ok()?;
        let mut stored = Value::from_slice(&self.codec.write(&*typed).ok()?).ok()?;
        self.locate(&mut stored).cloned()
    }

    fn locate<'v>(&self, whole: &'v mut Value) -> Option<&'v mut Value> {
        self.frames
            .iter()
            .try_fold(whole, |outer, frame| match (outer, frame) {
                (Value::List(items), Frame::List) => items.first_mut(),
                (Value::List(items), Frame::Tuple(before)) => items.get_mut(before.len()),
                (Value::Map(entries), Frame::Map(_, key)) => {
                    let entry = entries
                        .iter_mut()
                        .find(|(name, _)| name == key || is_same_number(name, key));
                    entry.map(|(_, value)| value)
                }
                _ => None,
            })
    }
}

/// A map takes its numeric keys as text too.
fn is_same_number(stored: &Value, given: &Value) -> bool {
    matches!(stored, Value::Unsigned(number) if given.as_str() == Some(&number.to_string()))
}
