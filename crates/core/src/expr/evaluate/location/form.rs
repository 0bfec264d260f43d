//! The segment `::as_stored`, which leads from a field with serde's `with` to the dynamic value that its function writes.

use super::Location;
use crate::expr::evaluate::slot::Slots;
use crate::expr::evaluate::step::Step;
use crate::expr::reflect::{Attribute, Levels};
use crate::expr::syntax::Segment;

impl Location {
    /// The name of the [`Segment::Member`].
    pub const AS_STORED: &str = "as_stored";

    /// Moves to the form of the field, if the segment names it.
    pub(super) fn enter_form(&mut self, segment: &Segment) -> bool {
        if matches!(segment, Segment::Member(name) if name == Self::AS_STORED)
            && let Some(form) = self.steps.last().and_then(Step::form)
        {
            (self.ty, self.tail) = (form, Some(Vec::new()));
            self.slots = Slots::of(form, self.may_trace);
            self.path.push(segment.clone());
            return true;
        }
        false
    }
}

impl Step {
    /// Returns the form of the field that it leads to. A field of several variants needs the same function in all.
    pub fn form(&self) -> Option<Levels> {
        self.named_form().map(|(form, _)| form)
    }

    fn named_form(&self) -> Option<(Levels, Attribute)> {
        match self {
            Self::Field(structure, member) => {
                let form = structure.form_of(*member)?;
                let mut attributes = structure.attributes_of(Some(*member));
                Some((
                    form,
                    attributes.find(|one| matches!(one, Attribute::With(_)))?,
                ))
            }
            Self::Either(ways) => {
                let mut all = ways.iter().map(|way| way.last()?.named_form());
                let first = all.next()??;
                all.all(|other| other.is_some_and(|other| other.1 == first.1))
                    .then_some(first)
            }
            _ => None,
        }
    }
}
