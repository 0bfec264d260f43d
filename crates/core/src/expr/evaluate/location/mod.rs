//! Name resolution: from the segments of a path to the steps that reach its value.
//!
//! A path is typed as far as its types are reflected. The rest, its *tail*, is looked up in the serde value of the last type.

#[cfg(feature = "json")]
mod form;
#[cfg(feature = "json")]
mod search;

use super::dynamic::{key_of, unquoted};
use super::errors::{refused, unknown_field};
use super::fuel::Fuel;
use super::slot::Slots;
use super::step::Step;
use crate::Result;
use crate::expr::reflect::{Levels, Member, Role, Shape, Structure};
use crate::expr::syntax::{Path, Segment};
use crate::value::serialization::Value;

/// A resolved path.
#[derive(Clone, Debug)]
pub(super) struct Location {
    /// The canonical path, which names every inline member.
    pub path: Path,
    /// The type before the steps.
    pub root: Levels,
    pub steps: Vec<Step>,
    /// The type after the steps.
    pub ty: Levels,
    /// The keys of the tail, if the value is dynamic.
    pub tail: Option<Vec<Value>>,
    /// The knowledge of a dynamic value.
    pub slots: Slots,
    /// Whether the types on the way may be [traced](Levels::describe).
    pub may_trace: bool,
    /// The last type on the way that has a serde value, with the numbers of steps and segments up to it.
    serializable: Option<(Levels, usize, usize)>,
}

impl Location {
    /// Returns the location of a whole value, which is dynamic if it has no type.
    pub fn new(ty: Option<Levels>, may_trace: bool) -> Self {
        Self {
            path: Vec::new(),
            root: ty.unwrap_or(Levels::UNKNOWN),
            steps: Vec::new(),
            ty: ty.unwrap_or(Levels::UNKNOWN),
            tail: ty.is_none().then(Vec::new),
            slots: Slots::default(),
            may_trace,
            serializable: None,
        }
    }

    /// Moves one segment further.
    pub fn enter(&mut self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        self.enter_at(segment, fuel, 0)
    }

    fn enter_at(&mut self, segment: &Segment, fuel: &Fuel, depth: usize) -> Result<()> {
        let unknown = || unknown_field(segment, &[]);
        if let Some(tail) = &mut self.tail {
            tail.push(key_of(segment).ok_or_else(unknown)?);
            self.path.push(segment.clone());
            return self.slots.enter(segment, fuel);
        }
        #[cfg(feature = "json")]
        if self.enter_form(segment) {
            return Ok(());
        }
        self.unwrap();
        if let Some(&Step::Variant(structure, variant)) = self.steps.last() {
            return self.enter_structure(structure, Some(variant), segment, fuel, depth);
        }
        let step = match (self.ty.shape(), segment) {
            (Shape::Structure(structure), _) => {
                return self.enter_structure(structure(), None, segment, fuel, depth);
            }
            (Shape::List(list), Segment::Index(index)) => Step::Element(list, *index),
            (Shape::List(_) | Shape::Set(_), _) => {
                return Err(refused(
                    &self.path,
                    &"has elements: test them with `any` or `contains`",
                ));
            }
            (Shape::Map(map, keys), _) => {
                let key = key_of(segment).ok_or_else(unknown)?;
                let key = keys
                    .convert(&key)
                    .or_else(|error| keys.convert(&unquoted(&key).ok_or(error)?));
                let key = key.map_err(|error| {
                    refused(&self.path, &format_args!("cannot have this key: {error}"))
                })?;
                Step::Entry(map, key.into())
            }
            _ => return self.enter_dynamic(segment, fuel),
        };
        self.push(step, self.ty.element());
        self.path.push(segment.clone());
        Ok(())
    }

    fn enter_dynamic(&mut self, segment: &Segment, fuel: &Fuel) -> Result<()> {
        self.make_dynamic(fuel)?;
        self.enter(segment, fuel)
    }

    fn push(&mut self, step: Step, ty: Levels) {
        self.note_serializable();
        self.steps.push(step);
        self.ty = ty;
    }

    fn note_serializable(&mut self) {
        if self.ty.codec().is_some() {
            self.serializable = Some((self.ty, self.steps.len(), self.path.len()));
        }
    }

    /// Moves into options and pointers.
    pub fn unwrap(&mut self) {
        while self.tail.is_none() {
            match self.ty.shape() {
                Shape::Option(option) => self.push(Step::Some(option), self.ty.element()),
                Shape::Pointer(pointer) => self.push(Step::Pointer(pointer), self.ty.element()),
                _ => break,
            }
        }
    }

    /// Reaches the same value through the serde value of the nearest type that has one.
    pub fn make_dynamic(&mut self, fuel: &Fuel) -> Result<()> {
        if self.tail.is_some() {
            return Ok(());
        }
        self.note_serializable();
        let (ty, steps, segments) = self.serializable.ok_or_else(|| {
            let problem = match self.steps.last() {
                Some(Step::Variant(..)) => {
                    "is a variant without a value of its own: name one of its fields, or test \
                     whether it `is_missing()`"
                }
                _ => "has no type with `Serialize` and `Deserialize`",
            };
            refused(&self.path, &problem)
        })?;
        self.steps.truncate(steps);
        (self.ty, self.tail) = (ty, Some(Vec::new()));
        self.slots = Slots::of(ty, self.may_trace);
        let tail = self.path.split_off(segments);
        tail.iter()
            .filter(|segment| !matches!(segment, Segment::Member(_)))
            .try_for_each(|segment| self.enter(segment, fuel))
    }

    fn enter_member(&mut self, structure: &'static Structure, number: usize) {
        let member = &structure.members[number];
        if member.is_variant() {
            self.push(Step::Variant(structure, number), Levels::UNKNOWN);
            // The serde value does not tell inline variants apart.
            self.serializable = self.serializable.filter(|_| !member.is_inline());
            if let Some((content, Member(.., Role::Content))) =
                structure.children(Some(number)).next()
            {
                self.push(Step::Field(structure, content), structure.type_of(content));
            }
        } else {
            self.push(Step::Field(structure, number), structure.type_of(number));
        }
        self.path.push(member.segment());
    }

    fn enter_structure(
        &mut self,
        structure: &'static Structure,
        variant: Option<usize>,
        segment: &Segment,
        fuel: &Fuel,
        depth: usize,
    ) -> Result<()> {
        let mut named = structure
            .children(variant)
            .filter(|(_, member)| match segment {
                Segment::Name(name) => member.name() == name && !member.is_inline(),
                Segment::Member(name) => {
                    member.name() == name && (member.is_inline() || member.is_variant())
                }
                _ => member.segment() == *segment,
            });
        if let Some((number, _)) = named
            .clone()
            .find(|(_, member)| member.role() != Role::Skipped)
        {
            self.enter_member(structure, number);
            return Ok(());
        }
        if named.next().is_some() {
            self.path.push(segment.clone());
            return Err(refused(&self.path, &"is not stored: serde skips it"));
        }
        self.search(structure, variant, segment, fuel, depth)
    }

    /// Typed paths name every member, so only text needs the search.
    #[cfg(not(feature = "json"))]
    fn search(
        &mut self,
        _: &Structure,
        _: Option<usize>,
        segment: &Segment,
        _: &Fuel,
        _: usize,
    ) -> Result<()> {
        self.path.push(segment.clone());
        Err(refused(
            &self.path,
            &"is unknown. Finding a tag or a flattened field by its name takes the feature `json`",
        ))
    }
}

/// Returns the canonical path of a nested field, given by its Rust names.
pub(crate) fn path_of(root: Levels, rust_names: &[&str]) -> Option<Path> {
    let mut location = Location::new(Some(root), true);
    for name in rust_names {
        location.unwrap();
        let Shape::Structure(structure) = location.ty.shape() else {
            return None;
        };
        let (structure, name) = (structure(), name.trim_start_matches("r#"));
        let (number, _) = structure
            .children(None)
            .find(|(_, member)| member.rust_name() == name && member.role() != Role::Skipped)?;
        location.enter_member(structure, number);
    }
    Some(location.path)
}
