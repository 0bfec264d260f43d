//! The search for a name among tags and inline members: flattened fields, and the variants of untagged or internally tagged enums.

use super::Location;
use crate::expr::evaluate::errors::{uncheckable, unknown_field};
use crate::expr::evaluate::fuel::Fuel;
use crate::expr::evaluate::slot::Slots;
use crate::expr::evaluate::step::Step;
use crate::expr::reflect::{Role, Shape, Structure};
use crate::expr::syntax::Segment;
use crate::{Error, Result};

/// The deepest nesting of inline members that is searched for a name. An untagged enum can contain itself.
const INLINE_DEPTH_MAX: usize = 4;

impl Location {
    /// Moves to a field that is no direct member of a struct or variant.
    pub(super) fn search(
        &mut self,
        structure: &'static Structure,
        variant: Option<usize>,
        segment: &Segment,
        fuel: &Fuel,
        depth: usize,
    ) -> Result<()> {
        let tags = if variant.is_none() {
            structure.tags
        } else {
            &[]
        };
        if matches!(segment, Segment::Name(name) if tags.contains(&&**name))
            || depth == INLINE_DEPTH_MAX
        {
            return self.enter_dynamic(segment, fuel);
        }
        let (mut found, mut hidden) = (Vec::new(), None);
        for (number, _) in structure
            .children(variant)
            .filter(|(_, member)| member.is_inline())
        {
            let mut inner = self.clone();
            inner.enter_member(structure, number);
            match inner.enter_at(segment, fuel, depth + 1) {
                Ok(()) => found.push(inner),
                Err(error @ Error::Unsupported(_)) => hidden = Some(error),
                Err(_) => {}
            }
            fuel.spend(1 + self.steps.len())?;
        }
        // A member that hides its fields may have this one, unless every document has it elsewhere.
        if let Some(error) = hidden
            && !found
                .iter()
                .any(|inner| inner.is_total_from(self.steps.len()))
        {
            return Err(error);
        }
        if found.is_empty() {
            let mut known = Vec::new();
            list_names(structure, variant, segment, 0, &mut known);
            return Err(unknown_field(segment, &known));
        }
        self.choose(found, segment, fuel)
    }

    /// Returns whether the steps after the first `shared` always lead to a value.
    fn is_total_from(&self, shared: usize) -> bool {
        !self.steps.iter().skip(shared).any(Step::is_partial)
    }

    fn own_slots(&self) -> Result<Slots> {
        match (&self.tail, self.ty.codec()) {
            (Some(_), _) => Ok(self.slots.clone()),
            (None, None) => Err(uncheckable(&self.path)),
            (None, Some(_)) => Ok(Slots::of(self.ty, self.may_trace)),
        }
    }

    /// Moves to a field that was found in inline members.
    fn choose(&mut self, mut found: Vec<Self>, segment: &Segment, fuel: &Fuel) -> Result<()> {
        let shared = self.steps.len();
        // A field of a flattened struct takes its name before a flattened map does.
        let is_certain =
            |location: &Self| location.tail.is_none() && location.is_total_from(shared);
        if let Some(only) = found
            .iter()
            .position(is_certain)
            .or((found.len() == 1).then_some(0))
        {
            *self = found.swap_remove(only);
            return Ok(());
        }
        let ty = found[0].ty;
        if ty.id().is_none()
            || found
                .iter()
                .any(|location| location.tail.is_some() || location.ty.id() != ty.id())
        {
            self.make_dynamic(fuel)?;
            // The members know the field better than their parent's description does.
            self.slots = Slots::default();
            self.enter(segment, fuel)?;
            self.slots = found[0].own_slots()?;
            for other in &found[1..] {
                self.slots.append(other.own_slots()?);
            }
            return Ok(());
        }
        self.push(
            Step::Either(
                found
                    .iter_mut()
                    .map(|location| location.steps.split_off(shared))
                    .collect(),
            ),
            ty,
        );
        self.path.push(segment.clone());
        Ok(())
    }
}

/// Collects the names that a segment of this kind can have in a struct, enum or variant: serialized ones, or those of members.
fn list_names(
    structure: &Structure,
    variant: Option<usize>,
    segment: &Segment,
    depth: usize,
    names: &mut Vec<&'static str>,
) {
    let is_member = matches!(segment, Segment::Member(_));
    if variant.is_none() && !is_member {
        names.extend(structure.tags);
    }
    for (number, member) in structure.children(variant) {
        let is_named = if is_member {
            member.is_inline() || member.is_variant()
        } else {
            !member.is_inline() && member.role() != Role::Skipped
        };
        if is_named && !names.contains(&member.name()) {
            names.push(member.name());
        }
        match (member.role(), structure.type_of(number).shape()) {
            (Role::InlineVariant, _) => list_names(structure, Some(number), segment, depth, names),
            (_, Shape::Structure(inner)) if member.is_inline() && depth < 2 => {
                list_names(inner(), None, segment, depth + 1, names);
            }
            _ => {}
        }
    }
}
