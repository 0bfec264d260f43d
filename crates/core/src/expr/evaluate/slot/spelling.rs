//! The detection of names and constants that a type reads but never writes, such as serde's aliases.
//!
//! No serialized value has them, so a negated condition would hold for every document. A name that cannot be checked is refused too.

use bonsaidb_pot::Fault;

use super::Slot;
use crate::expr::evaluate::errors::refused;
use crate::expr::evaluate::fuel::Fuel;
use crate::expr::reflect::Shape;
use crate::expr::syntax::{DisplayPath, Segment};
use crate::value::serialization::Value;
use crate::value::types::{Absent, Enum, Step, Struct, Tagging, Type};
use crate::{Error, Result};

impl Slot {
    /// Fails unless `name`, which the field at `index` reads, is the name that it writes.
    pub(super) fn require_stored_field(
        &self,
        of: &Struct,
        index: usize,
        name: &str,
        fuel: &Fuel,
    ) -> Result<()> {
        let field = &of.fields[index];
        if field.name != name {
            return Err(alias(name, &field.name));
        }
        // A trace lists the aliases of a field without an example as its neighbours.
        let neighbours = [index.wrapping_sub(1), index + 1].map(|other| of.fields.get(other));
        if matches!(field.absent, Absent::Unknown | Absent::Constant(None))
            && neighbours.iter().flatten().any(|one| one.ty == field.ty)
            && !matches!(field.ty, Type::Primitive(_))
            && !self.has_table()
        {
            fuel.spend(self.question_cost())?;
            self.require_written_field(name)?;
        }
        Ok(())
    }

    /// Like [`require_stored_field`](Self::require_stored_field), by asking the type.
    pub(super) fn require_written_field(&self, name: &str) -> Result<()> {
        match self.position().written_field(name) {
            Some(written) if written == name => Ok(()),
            Some(written) => Err(alias(name, written)),
            None => Err(unknown(&[name.into()], &name)),
        }
    }

    /// Fails unless the map has such a key, and writes it as it is spelt.
    pub(super) fn require_stored_key(
        &self,
        key: &str,
        segment: &Segment,
        fuel: &Fuel,
    ) -> Result<()> {
        let (keys, path) = (
            self.child(0, Some(Step::Key)),
            std::slice::from_ref(segment),
        );
        if matches!(keys.ty(), Type::Primitive(_)) {
            return Ok(());
        }
        fuel.spend(self.question_cost())?;
        if let Some(reason) = keys.refusal(&key.into()) {
            return Err(refused(path, &format_args!("is no valid key: {reason}")));
        }
        let is_variant = matches!(keys.ty(), Type::Enum(_));
        compare(path, key, self.position().written_key(key), is_variant)
    }

    /// Fails unless a variant that the enum reads is written under this name.
    pub(super) fn require_stored_variant(
        &self,
        of: &Enum,
        name: &str,
        path: &[Segment],
        fuel: &Fuel,
    ) -> Result<()> {
        let written = match of.variant(name) {
            None if !of.has_other => return Ok(()),
            Some(one) if one.name != name || of.variants.len() == 1 || self.has_table() => {
                Some((*one.name).into())
            }
            // A trace lists the aliases of a variant without an example as variants.
            _ => {
                fuel.spend(self.question_cost())?;
                let tag = match &of.tagging {
                    Tagging::Internal(tag) | Tagging::Adjacent(tag, _) => Some(&**tag),
                    Tagging::External | Tagging::Untagged => None,
                };
                self.position().written_variant(tag, name)
            }
        };
        compare(path, name, written, true)
    }

    /// Fails unless a constant, if the type takes it, is written as it is spelt.
    pub(super) fn require_stored_text(
        &self,
        path: &[Segment],
        text: &str,
        fuel: &Fuel,
    ) -> Result<()> {
        match self.ty() {
            Type::Any | Type::Primitive(_) => Ok(()),
            Type::Enum(of) if self.is_tag || of.tagging == Tagging::External => {
                self.require_stored_variant(of, text, path, fuel)
            }
            _ if !self.accepts(text) => Ok(()),
            _ => {
                let written = self.round_trip(&text.into());
                let lists_variants = || {
                    let refusal = self.position().refusal("".into());
                    matches!(
                        refusal.map(|one| one.fault()),
                        Some(Fault::UnknownVariant([_, _, ..]))
                    )
                };
                let may_be_alias = written.is_none() && lists_variants();
                compare(path, text, written, may_be_alias)
            }
        }
    }

    /// Fails if it is unknown whether the type would round a constant.
    #[allow(clippy::cast_possible_truncation, clippy::float_cmp)] // as the type would round it
    pub(super) fn require_known_rounding(&self, path: &[Segment], float: f64) -> Result<()> {
        if f64::from(float as f32) != float && self.rounds().is_none() {
            return Err(unknown(path, &float));
        }
        Ok(())
    }

    /// Whether the derive has listed its names.
    fn has_table(&self) -> bool {
        self.steps.is_empty() && matches!(self.root.shape(), Shape::Structure(_))
    }
}

/// Fails if a text is written as another, or if that is unknown and it `may_be_alias`.
fn compare(path: &[Segment], text: &str, written: Option<Value>, may_be_alias: bool) -> Result<()> {
    match written {
        Some(Value::Text(written)) if written != text => Err(refused(
            path,
            &format_args!("never has `{text:.100}`, which is stored as `{written}`"),
        )),
        None if may_be_alias => Err(unknown(path, &text)),
        _ => Ok(()),
    }
}

fn alias(name: &str, written: &str) -> Error {
    let problem = format!("is only an alias of `{written}`");
    refused(&[name.into()], &problem)
}

fn unknown(path: &[Segment], spelling: &dyn ToString) -> Error {
    Error::unsupported(format!(
        "serde does not tell whether `{:.100}` is stored as it is spelt, since it may be an alias, \
         a skipped default or rounded: derive `Fields` for the types on the path to `{:.200}`",
        spelling.to_string(),
        DisplayPath(path).to_string()
    ))
}
