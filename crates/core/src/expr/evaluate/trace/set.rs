//! `Traces`: all that is known of a dynamic value, which may have another type in each variant around it.

use super::{Fuel, Trace};
use crate::expr::reflect::Codec;
use crate::expr::syntax::Segment;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// The positions that a dynamic value can have. By default, it can be anything.
#[derive(Clone, Debug, Default)]
pub(in crate::expr::evaluate) struct Traces {
    all: Vec<Trace>,
    /// Whether there are no others. Otherwise the value may be free data, such as a part of a `serde_json::Value`.
    is_complete: bool,
}

impl Traces {
    pub fn of(codec: Option<&'static Codec>) -> Self {
        Self {
            all: codec.map(Trace::new).into_iter().collect(),
            is_complete: codec.is_some(),
        }
    }

    pub fn is_known(&self) -> bool {
        !self.all.is_empty()
    }

    pub fn known(&self) -> &[Trace] {
        &self.all
    }

    /// Adds the positions of another variant.
    #[cfg(feature = "json")]
    pub fn append(&mut self, mut other: Self) {
        self.all.append(&mut other.all);
        self.is_complete &= other.is_complete;
    }

    /// Returns the fuel that trying one constant takes.
    pub fn cost(&self) -> usize {
        self.all
            .iter()
            .map(|trace| 1 + trace.frames.len() / 4)
            .sum()
    }

    /// Returns whether a test can hold for the value.
    pub fn allow(&self, test: fn(&Trace) -> bool) -> bool {
        !self.is_complete || self.all.iter().any(test)
    }

    /// Returns whether the value can have an order, and is never text that stands for something with another.
    pub fn are_ordered(&self) -> bool {
        self.allow(Trace::is_ordered)
            && self
                .all
                .iter()
                .all(|trace| !trace.may_be_text() || trace.is_ordered())
    }

    /// Returns why the value cannot be `sample`.
    pub fn refusal(&self, sample: &Value) -> Option<String> {
        let reason = self
            .all
            .iter()
            .try_fold(None, |_, trace| trace.refusal(sample.clone()).map(Some))?;
        reason.filter(|_| self.is_complete)
    }

    /// Fails if a text constant stands for a value that is serialized as another text.
    #[cfg(feature = "json")]
    pub fn require_stored_texts(
        &self,
        path: &[Segment],
        literals: &[crate::expr::syntax::Literal],
        fuel: &Fuel,
    ) -> Result<()> {
        let texts = literals.iter().filter_map(|literal| match literal {
            crate::expr::syntax::Literal::Text(text) => Some(text.as_str()),
            _ => None,
        });
        let texts: Vec<_> = texts.collect();
        let mut traces = self.all.iter().filter(|_| !texts.is_empty());
        traces.try_for_each(|trace| trace.require_stored_texts(path, &texts, fuel))
    }

    /// Returns the positions of the elements, unless a type hides them.
    pub fn elements(&self, fuel: &Fuel) -> Option<Self> {
        let mut inner = self.clone();
        for trace in inner.take_typed() {
            if trace.may_have_elements() {
                inner.all.append(&mut trace.elements(fuel)?);
            }
        }
        Some(inner)
    }

    /// Moves one segment further. Fails if no position has it, or if one hides its fields.
    pub fn enter(&mut self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        let mut failure = Ok(());
        fuel.spend(self.all.iter().map(|trace| 1 + trace.frames.len()).sum())?;
        for trace in self.take_typed() {
            match trace.enter(segment, fuel) {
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

    /// Removes all positions, and returns those whose parts have types.
    fn take_typed(&mut self) -> Vec<Trace> {
        let count = self.all.len();
        self.all.retain(|trace| !trace.is_any());
        self.is_complete &= self.all.len() == count;
        std::mem::take(&mut self.all)
    }
}
