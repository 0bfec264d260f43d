//! The slots below a [`Slot`]: its fields, variants, entries and elements.

use std::borrow::Cow;
use std::sync::OnceLock;

use bonsaidb_collections::IteratorExt;

use super::Slot;
use crate::expr::evaluate::dynamic::position;
use crate::expr::evaluate::errors::{uncheckable, unknown_field};
use crate::expr::evaluate::fuel::Fuel;
use crate::expr::syntax::Segment;
use crate::value::serialization::Value;
use crate::value::types::{Enum, Kind, Primitive, Step, Struct, Tagging, Type};
use crate::{Error, Result};

/// The most options around a type. A newtype may be an option of itself.
const OPTIONS_MAX: usize = 8;
/// The most enums without a level of their own around a field. An untagged enum can contain itself.
const INLINE_DEPTH_MAX: usize = 4;

impl Slot {
    /// Returns the slots one segment further, one for each variant that has it.
    pub(super) fn enter(&self, segment: &Segment, fuel: &Fuel) -> Result<Vec<Self>> {
        self.enter_at(segment, fuel, 0)
    }

    fn enter_at(&self, segment: &Segment, fuel: &Fuel, depth: usize) -> Result<Vec<Self>> {
        fuel.spend(1 + self.steps.len())?;
        let unknown = || unknown_field(segment, &[]);
        let found = match (self.ty(), segment) {
            _ if self.is_tag => return Err(unknown()),
            _ if depth > INLINE_DEPTH_MAX => return Err(hides(segment)),
            (Type::Known(..), _) => return self.child(0, None).enter_at(segment, fuel, depth),
            (Type::Enum(one), _) => return self.enter_enum(one, segment, fuel, depth),
            (Type::Struct(one), Segment::Name(name)) => self.field(one, name, segment, fuel)?,
            (Type::Map(_), Segment::Name(name)) => self.entry(name, segment, fuel)?,
            (Type::Map(_), _) => self.child(1, Some(Step::Element)),
            (Type::List(_) | Type::Set(_), Segment::Index(_)) => self.child(0, Some(Step::Element)),
            (Type::Tuple(all), Segment::Index(index)) => {
                let index = position(*index, all.len()).ok_or_else(unknown)?;
                self.child(index, Some(Step::Position(index)))
            }
            (Type::Any | Type::Opaque | Type::Recursive(_), Segment::Name(name)) => {
                match (self.unlisted_field(name, segment, fuel)?, self.steps.last()) {
                    (Some(field), _) => field,
                    // Another variant may have it.
                    (None, Some(Step::Variant(_))) => return Err(unknown()),
                    (None, _) => return Err(hides(segment)),
                }
            }
            (Type::Any | Type::Opaque | Type::Recursive(_) | Type::Custom(Kind::List), _) => {
                fuel.spend(self.question_cost())?;
                if !self.accepts(Value::List(Vec::new())) {
                    return Err(hides(segment));
                }
                self.with_type(Cow::Owned(Type::Opaque), Some(Step::Element))
            }
            _ => return Err(unknown()),
        };
        Ok(vec![found])
    }

    /// Returns the slots of the elements, or of a map's values.
    pub(super) fn elements(&self) -> Vec<Self> {
        let of_type = |ty| vec![self.with_type(Cow::Owned(ty), Some(Step::Element))];
        match self.ty() {
            Type::List(_) | Type::Set(_) => vec![self.child(0, Some(Step::Element))],
            Type::Map(_) => vec![self.child(1, Some(Step::Element))],
            Type::Tuple(all) => (0..all.len())
                .filter(|index| *index == 0 || all[*index] != all[index - 1])
                .map(|index| self.child(index, Some(Step::Position(index))))
                .collect_vec(),
            Type::Custom(Kind::Bytes) => of_type(Type::Primitive(Primitive::Unsigned(8))),
            _ => of_type(Type::Opaque),
        }
    }

    fn field(&self, of: &Struct, name: &str, segment: &Segment, fuel: &Fuel) -> Result<Self> {
        let reads = of.field(name).map(|field| &field.name);
        match of.fields.iter().position(|one| Some(&one.name) == reads) {
            Some(index) => {
                self.require_stored_field(of, index, name, fuel)?;
                Ok(self.child(index, Some(field_step(name))))
            }
            None if of.hides_names() => {
                let found = self.unlisted_field(name, segment, fuel)?;
                found.ok_or_else(|| hides(segment))
            }
            None => {
                let names = of.fields.iter().map(|field| &*field.name).collect_vec();
                Err(unknown_field(segment, &names))
            }
        }
    }

    /// Returns a field that the description does not list, or `None` if the type ignores that name.
    fn unlisted_field(&self, name: &str, segment: &Segment, fuel: &Fuel) -> Result<Option<Self>> {
        fuel.spend(self.question_cost())?;
        let has_field = self.position().has_field(name);
        if !has_field.ok_or_else(|| hides(segment))? {
            return Ok(None);
        }
        self.require_written_field(name)?;
        let mut field = self.traced_field(name);
        field.is_unlisted = true;
        Ok(Some(field))
    }

    fn entry(&self, key: &str, segment: &Segment, fuel: &Fuel) -> Result<Self> {
        self.require_stored_key(key, segment, fuel)?;
        let entry = self.child(1, Some(field_step(key)));
        if !entry.is_opaque() {
            return Ok(entry);
        }
        // The description ends at a key without an example. This key is one.
        fuel.spend(self.question_cost())?;
        Ok(self.traced_field(key))
    }

    fn traced_field(&self, name: &str) -> Self {
        let step = field_step(name);
        let at = self.position().enter(&step);
        let mut field = self.with_type(Cow::Owned(at.describe()), Some(step));
        field.position = at.into();
        field
    }

    fn enter_enum(
        &self,
        of: &Enum,
        segment: &Segment,
        fuel: &Fuel,
        depth: usize,
    ) -> Result<Vec<Self>> {
        let name = match segment {
            Segment::Name(name) => Some(name.as_str()),
            _ => None,
        };
        let variants = of.variants.iter().enumerate();
        let content = |index: usize| {
            let step = Step::Variant(of.variants[index].name.clone());
            self.child(index, (of.tagging != Tagging::Untagged).then_some(step))
        };
        match &of.tagging {
            Tagging::Internal(tag) | Tagging::Adjacent(tag, _) if name == Some(tag) => {
                let mut tag = self.with_types();
                tag.is_tag = true;
                Ok(vec![tag])
            }
            Tagging::Adjacent(_, field) if name == Some(field) => {
                Ok(variants.map(|(index, _)| content(index)).collect_vec())
            }
            Tagging::Adjacent(tag, field) => Err(unknown_field(segment, &[tag, field])),
            Tagging::External => {
                let reads = name.and_then(|name| of.variant(name)).map(|one| &one.name);
                let found = variants.clone().find(|(_, one)| Some(&one.name) == reads);
                let Some(((index, _), name)) = found.zip(name) else {
                    let names = of.variants.iter().map(|one| &*one.name).collect_vec();
                    return Err(unknown_field(segment, &names));
                };
                self.require_stored_variant(of, name, std::slice::from_ref(segment), fuel)?;
                Ok(vec![content(index)])
            }
            Tagging::Internal(_) | Tagging::Untagged => {
                let mut found = Vec::new();
                for variant in variants.map(|(index, _)| content(index)) {
                    match name.filter(|_| variant.is_opaque() && of.tagging != Tagging::Untagged) {
                        Some(name) => found.extend(variant.unlisted_field(name, segment, fuel)?),
                        None => match variant.enter_at(segment, fuel, depth + 1) {
                            Err(Error::UnknownField(_)) => {}
                            inner => found.append(&mut inner?),
                        },
                    }
                }
                if found.is_empty() {
                    return Err(Error::UnknownField(format!(
                        "{} in any variant of the enum, as far as serde tells: derive `Fields` \
                         for it to list them",
                        unknown_field(segment, &[])
                    )));
                }
                Ok(found)
            }
        }
    }

    /// Returns the slot of one of the type's [children](Type::children).
    pub(super) fn child(&self, index: usize, step: Option<Step>) -> Self {
        let mut child = self.with_types();
        let ty = child.types.last().map(|ty| child_of(ty, index));
        child.descend(ty.unwrap_or_default(), step);
        child
    }

    fn with_type(&self, ty: Cow<'static, Type>, step: Option<Step>) -> Self {
        let mut child = self.with_types();
        child.descend(ty, step);
        child
    }

    /// Returns a copy that lists its types even if it is the root.
    fn with_types(&self) -> Self {
        let mut copy = Self {
            steps: self.steps.clone(),
            types: self.types.clone(),
            position: OnceLock::new(),
            ..*self
        };
        if copy.types.is_empty() {
            copy.descend(Cow::Borrowed(self.root.describe(self.may_trace)), None);
        }
        copy
    }

    /// Moves to a type one level below, and into its options.
    fn descend(&mut self, mut ty: Cow<'static, Type>, step: Option<Step>) {
        self.steps.extend(step);
        for _ in 0..OPTIONS_MAX {
            if let Type::Recursive(levels) = *ty {
                let target = self.types.len().checked_sub(levels.into());
                let target = target.and_then(|target| self.types.drain(target..).next());
                ty = target.unwrap_or_default();
            }
            let inner = matches!(*ty, Type::Option(_)).then(|| child_of(&ty, 0));
            self.types.push(ty);
            match inner {
                Some(inner) => ty = inner,
                None => return,
            }
        }
        self.types.push(Cow::default());
    }
}

#[allow(clippy::ptr_arg)] // A child of a borrowed type is borrowed.
fn child_of(ty: &Cow<'static, Type>, index: usize) -> Cow<'static, Type> {
    let child = match ty {
        Cow::Borrowed(ty) => ty.children().nth(index).map(Cow::Borrowed),
        Cow::Owned(ty) => ty.children().nth(index).cloned().map(Cow::Owned),
    };
    child.unwrap_or_default()
}

fn field_step(name: &str) -> Step {
    Step::Field(name.to_owned().into())
}

fn hides(segment: &Segment) -> Error {
    uncheckable(std::slice::from_ref(segment))
}
