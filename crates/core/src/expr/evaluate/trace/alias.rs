//! The detection of names and constants that a type reads but never writes, such as serde's aliases.
//!
//! No serialized value has them, so a negated condition would hold for every document. A name that cannot be checked is refused too.

use super::children::named_field;
use super::example::Budget;
use super::{Entries, Frame, Fuel, Trace};
use crate::expr::evaluate::errors::refused;
use crate::expr::syntax::Segment;
use crate::value::serialization::Value;
use crate::{Error, Result};

impl Trace {
    /// Fails unless the last key of this position is serialized as it is spelt.
    pub(super) fn require_stored_key(&self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        let (path, mut outer) = (std::slice::from_ref(segment), self.clone());
        let Some(Frame::Map(mut before, key @ Value::Text(_))) = outer.frames.pop() else {
            return Ok(());
        };
        let example = self.nested_example(&mut Budget::new(fuel));
        let is_variant = !outer.variant_names().is_empty();
        if is_variant || outer.is_map() {
            let stored = example.and_then(|example| outer.stored_key(&key, example, fuel));
            return compare(
                path,
                &key,
                stored,
                is_variant || !outer.key_names().is_empty(),
                fuel,
            );
        }
        let Some(example) = example else {
            let is_name = outer.has_no_aliases()
                || outer
                    .message(Value::List(Vec::new()))
                    .contains("adjacently tagged")
                || outer.first_missing(before, fuel).as_ref() == Some(&key);
            return compare(path, &key, None, !is_name, fuel);
        };
        // Serde tells the name of a field that is given twice.
        before.resize(before.len() + 2, (key.clone(), example));
        match named_field(&outer.message(Value::Map(before)), "duplicate") {
            Some(name) if Some(name) != key.as_str() => {
                Err(refused(path, &format_args!("is only an alias of `{name}`")))
            }
            _ => Ok(()),
        }
    }

    /// Fails unless each of these constants that the type takes is serialized as it is spelt.
    pub(super) fn require_stored_texts(
        &self,
        path: &[Segment],
        texts: &[&str],
        fuel: &Fuel,
    ) -> Result<()> {
        if self.is_any() || self.is_time() {
            return Ok(());
        }
        let (is_variant, mut whole) = (self.variant_names().len() > 1, None);
        for text in texts.iter().map(|text| Value::from(*text)) {
            if !self.accepts(text.clone()) {
                continue;
            }
            let stored_in = |whole: &Option<Value>| self.round_trip(whole.clone()?, text.clone());
            // Another tag needs other fields.
            if whole
                .as_ref()
                .is_none_or(|whole: &Option<_>| whole.is_some() && stored_in(whole).is_none())
            {
                whole = Some(self.embed(text.clone(), &mut Budget::new(fuel)));
            }
            compare(
                path,
                &text,
                whole.as_ref().and_then(stored_in),
                is_variant,
                fuel,
            )?;
        }
        Ok(())
    }

    fn stored_key(&self, key: &Value, example: Value, fuel: &Fuel) -> Option<Value> {
        let sample = Value::Map(vec![(key.clone(), example)]);
        let whole = self.embed(sample.clone(), &mut Budget::new(fuel))?;
        match self.round_trip(whole, sample)? {
            Value::Map(mut entries) => entries.pop().map(|(key, _)| key),
            unit_variant => Some(unit_variant),
        }
    }

    /// Returns the name of the first required field that has no example.
    fn first_missing(&self, tags: Entries, fuel: &Fuel) -> Option<Value> {
        self.complete_map(tags, &mut Budget::new(fuel)).err()?
    }

    /// Returns whether a struct has as many fields as names. Serde counts the fields when it gets too short a list.
    fn has_no_aliases(&self) -> bool {
        let count = format!(" with {} element", self.names(true.into()).len());
        self.message(Value::List(Vec::new())).contains(&count)
    }
}

/// Fails if a text is stored as another, or if that is unknown and it `may_be_alias`.
fn compare(
    path: &[Segment],
    text: &Value,
    stored: Option<Value>,
    may_be_alias: bool,
    fuel: &Fuel,
) -> Result<()> {
    fuel.spend(0)?; // That may be why it is unknown.
    let text = text.as_str().unwrap_or_default();
    match stored {
        Some(Value::Text(stored)) if stored != text => Err(refused(
            path,
            &format_args!("never has `{text:.100}`, which is stored as `{stored}`"),
        )),
        None if may_be_alias => Err(Error::unsupported(format!(
            "serde does not tell whether `{text:.100}` is stored, or is an alias or a skipped \
             default: derive `Fields` for the types on the path to `{:.200}`",
            crate::expr::syntax::DisplayPath(path).to_string()
        ))),
        _ => Ok(()),
    }
}
