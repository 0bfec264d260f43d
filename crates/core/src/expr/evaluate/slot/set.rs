//! `Slots`: all that is known of a value, which may have another type in each variant around it.

use std::collections::HashSet;

use bonsaidb_collections::IteratorExt;

use super::Slot;
use crate::expr::evaluate::fuel::Fuel;
use crate::expr::reflect::Levels;
use crate::expr::syntax::{Literal, Number, Segment};
use crate::value::serialization::Value;
use crate::value::types::{Kind, Type};
use crate::{Error, Result};

/// The slots that a value can have. By default, it can be anything.
#[derive(Clone, Debug, Default)]
pub(in crate::expr::evaluate) struct Slots {
    all: Vec<Slot>,
    /// Whether there are no others. Otherwise the value may be free data, such as a part of a `serde_json::Value`.
    is_complete: bool,
}

impl Slots {
    /// Returns the slot of a whole type, if it has serde's traits.
    pub fn of(ty: Levels, may_trace: bool) -> Self {
        let slot = ty.codec().map(|_| Slot::new(ty, may_trace));
        Self {
            is_complete: slot.is_some(),
            all: slot.into_iter().collect_vec(),
        }
    }

    pub const fn is_known(&self) -> bool {
        !self.all.is_empty()
    }

    pub fn known(&self) -> &[Slot] {
        &self.all
    }

    /// Returns the type, if the value has the same in all slots.
    pub fn only_type(&self) -> Option<&Type> {
        let ty = self.all.first().filter(|_| self.is_complete)?.ty();
        let is_alike = |slot: &Slot| !slot.is_tag && slot.ty() == ty;
        let is_only = !self.all[0].is_tag && self.all[1..].iter().all(is_alike);
        is_only.then_some(ty)
    }

    /// Adds the slots of another variant.
    #[cfg(feature = "json")]
    pub fn append(&mut self, mut other: Self) {
        self.all.append(&mut other.all);
        self.is_complete &= other.is_complete;
    }

    /// Returns the fuel that trying so many constants takes.
    pub fn cost(&self, constants: usize) -> usize {
        let cost = |slot: &Slot| {
            let is_asked = !matches!(slot.ty(), Type::Any | Type::Primitive(_));
            let once = usize::from(is_asked) * slot.question_cost();
            constants
                .saturating_mul(1 + slot.steps.len() / 4)
                .saturating_add(once)
        };
        self.all.iter().map(cost).fold(0, usize::saturating_add)
    }

    /// Returns whether a test can hold for the value.
    pub fn allow(&self, test: fn(&Slot) -> bool) -> bool {
        !self.is_complete || self.all.iter().any(test)
    }

    /// Returns whether the value can have an order, and is never a scalar that stands for something with another.
    pub fn are_ordered(&self, is_ordered: &dyn Fn(&Slot) -> bool) -> bool {
        let is_no_scalar =
            |slot: &Slot| matches!(slot.kind(), Some(Kind::Unit | Kind::List | Kind::Map));
        (!self.is_complete || self.all.iter().any(is_ordered))
            && self
                .all
                .iter()
                .all(|one| is_no_scalar(one) || is_ordered(one))
    }

    /// Returns why the value cannot be `sample`.
    pub fn refusal(&self, sample: &Value) -> Option<String> {
        let mut all = self.all.iter();
        let reason = all.try_fold(None, |_, slot| slot.refusal(sample).map(Some))?;
        reason.filter(|_| self.is_complete)
    }

    /// Fails if a constant stands for a value that is stored in another spelling.
    pub fn require_stored(
        &self,
        path: &[Segment],
        literals: &[Literal],
        fuel: &Fuel,
    ) -> Result<()> {
        for slot in &self.all {
            let mut texts = HashSet::new();
            for literal in literals {
                match literal {
                    Literal::Text(text) if texts.insert(text.as_str()) => {
                        slot.require_stored_text(path, text, fuel)?;
                    }
                    Literal::Number(Number::Float(float)) => {
                        slot.require_known_rounding(path, *float)?;
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Returns the slots of the elements.
    pub fn elements(&self) -> Self {
        let mut inner = self.clone();
        let containers = inner.take_typed().into_iter();
        let containers = containers.filter(Slot::may_have_elements);
        inner.all = containers.flat_map(|slot| slot.elements()).collect_vec();
        inner
    }

    /// Moves one segment further. Fails if no slot has it, or if one hides its fields.
    pub fn enter(&mut self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        let mut failure = Ok(());
        for slot in self.take_typed() {
            match slot.enter(segment, fuel) {
                Err(error @ Error::UnknownField(_)) => failure = failure.and(Err(error)),
                found => self.all.append(&mut found?),
            }
        }
        if self.is_known() || !self.is_complete {
            Ok(())
        } else {
            failure
        }
    }

    /// Removes all slots, and returns those whose parts have types.
    fn take_typed(&mut self) -> Vec<Slot> {
        let count = self.all.len();
        self.all.retain(|slot| !slot.is_any());
        self.is_complete &= self.all.len() == count;
        std::mem::take(&mut self.all)
    }
}
