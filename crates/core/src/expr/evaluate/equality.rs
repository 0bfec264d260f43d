//! The check that the [normal form](super::normal) of a serde value is canonical, so that it can stand for its Rust value.
//!
//! Where the description knows only the stored kind, text that spells a number or a time may be a decimal or an instant, which
//! have several spellings. A list below a type without `Fields` may be a `HashSet`, whose order is random. The query then fails.

use std::any::TypeId;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use super::Column;
use super::normal::{self, Meaning, has_part, walk};
use super::slot::Slot;
use crate::expr::reflect::{Levels, Role, Shape};
use crate::expr::syntax::{DisplayPath, Number};
use crate::value::key::decimal;
use crate::value::serialization::Value;
use crate::value::time_text::parse_instant;
use crate::value::types::{Kind, Known, Node, Primitive, Tagging, Type};
use crate::{Error, Result};

/// The way to compare the values of a column by their description.
#[derive(Debug)]
pub(super) struct Equality {
    /// The type, if the values differ from their normal forms.
    normal: Option<Type>,
    doubts: Vec<Doubt>,
}

/// A slot where equal values may have different keys.
#[derive(Debug)]
struct Doubt {
    slot: Slot,
    /// Whether none of its lists may be a set.
    has_true_lists: bool,
}

impl Equality {
    fn new(ty: Option<&Type>, slots: &[Slot]) -> Self {
        let normal = ty.filter(|ty| normal::is_needed(ty)).cloned();
        let is_doubtful = |ty: &Type| match ty {
            Type::Opaque | Type::List(_) | Type::Recursive(_) => true,
            Type::Custom(kind) => matches!(kind, Kind::Text | Kind::List),
            Type::Enum(one) => one.has_other || one.tagging == Tagging::Untagged,
            Type::Set(_) => normal.is_none(),
            ty => has_several_forms(ty, normal.is_some()),
        };
        let doubtful = slots.iter().filter(|one| has_part(one.ty(), &is_doubtful));
        let doubts = doubtful.map(|slot| Doubt {
            has_true_lists: has_true_lists(slot, slot.root, false, &mut Vec::new()),
            slot: slot.clone(),
        });
        let doubts = doubts.collect_vec();
        Self { normal, doubts }
    }
}

impl Column {
    /// Returns `None` for a key, which needs no description.
    #[inline]
    fn equality(&self) -> Option<&Equality> {
        if self.is_key() {
            return self.equality.get().map(|known| &**known);
        }
        Some(self.equality.get_or_init(|| {
            let slots = self.slots();
            Arc::new(Equality::new(slots.only_type(), slots.known()))
        }))
    }

    /// Makes two columns of different types comparable. Returns whether both are of one well-known type.
    pub(super) fn bind_equality_with(&mut self, other: &mut Self) -> bool {
        let [own, others] = [&*self, &*other].map(|column| column.slots().into_owned());
        let shared = own.only_type().filter(|ty| others.only_type() == Some(ty));
        for (column, slots) in [(self, &own), (other, &others)] {
            let slots = if column.is_key() { &[] } else { slots.known() };
            column.equality = Arc::new(Equality::new(shared, slots)).into();
        }
        shared.and_then(Meaning::of).is_some()
    }

    /// Returns the type, if the values differ from their normal forms.
    pub(super) fn normal(&self) -> Option<&Type> {
        self.equality()?.normal.as_ref()
    }

    #[inline]
    fn doubts(&self) -> &[Doubt] {
        self.equality().map_or(&[], |equality| &equality.doubts)
    }

    /// Returns whether some values of its type have no known equality.
    #[inline]
    pub(super) fn is_doubtful(&self) -> bool {
        !self.doubts().is_empty()
    }

    /// Returns the meaning of the text of its values, if their keys follow that.
    pub(super) fn meaning(&self) -> Option<Meaning> {
        Meaning::of(self.normal()?)
    }

    pub(super) fn normalized(&self, value: Value) -> Result<Value> {
        match self.normal() {
            Some(ty) => normal::normalize(value, ty),
            None => Ok(value),
        }
    }

    /// Like [`require_canonical`](Self::require_canonical), for a constant, which may give a decimal as a number.
    pub(super) fn require_canonical_constant(&self, constant: &Value) -> Result<()> {
        for doubt in self.doubts() {
            let slot = &doubt.slot;
            let is_decimal =
                || Number::of(constant).is_some() && slot.accepts(constant.to_string());
            let stored = match slot.round_trip(constant) {
                Some(stored) => stored,
                None if slot.refusal(constant).is_some() => continue,
                None if is_decimal() => constant.to_string().into(),
                None => constant.clone(),
            };
            self.check(doubt, stored)?;
        }
        Ok(())
    }

    /// Fails if a value that equals this one can have another key.
    pub(super) fn require_canonical(&self, value: &Value) -> Result<()> {
        let mut doubts = self.doubts().iter();
        doubts.try_for_each(|doubt| self.check(doubt, value.clone()))
    }

    fn check(&self, doubt: &Doubt, mut value: Value) -> Result<()> {
        let (slot, is_normal) = (&doubt.slot, self.normal().is_some());
        let is_text = value.as_str().is_some();
        walk(&mut value, &Node::root(slot.ty()), &|part, ty| {
            let may_be_set = match ty {
                Type::List(_) => !doubt.has_true_lists,
                Type::Set(_) => !is_normal,
                ty => matches!(ty, Type::Opaque | Type::Custom(Kind::List)),
            };
            match (&*part, ty) {
                (Value::List(elements), _) if may_be_set && elements.len() > 1 => Err(self
                    .lacks_equality(
                        "it may hold a `HashSet`, whose order is random: derive `Fields` for the \
                         types around the list or set",
                    )),
                (Value::Text(text), Type::Opaque | Type::Custom(Kind::Text))
                    if may_be_respelt(text, is_text.then_some(slot)) =>
                {
                    Err(self.lacks_equality(SEVERAL_FORMS))
                }
                _ if has_several_forms(ty, is_normal) => Err(self.lacks_equality(SEVERAL_FORMS)),
                _ => Ok(()),
            }
        })
    }

    #[cold]
    fn lacks_equality(&self, reason: &str) -> Error {
        let path = DisplayPath(self.path());
        Error::unsupported(format!(
            "the field `{path}` has no known equality, since {reason}"
        ))
    }
}

const SEVERAL_FORMS: &str = "equal decimals or times can have several serialized forms: derive \
                             `Key` for its type, or `Fields` to reach the value inside, and turn \
                             on the feature of that value's crate";

/// Returns whether equal values of a type have different keys.
fn has_several_forms(ty: &Type, is_normal: bool) -> bool {
    match ty {
        Type::Known(Known::Decimal | Known::OffsetInstant, _) => {
            !is_normal || Meaning::of(ty).is_none()
        }
        // The compact form of the crate `time` ends with three parts of an offset.
        Type::Tuple(parts) if parts.len() == 9 => {
            let offset = Type::Primitive(Primitive::Signed(8));
            parts[0] != offset && parts[6..].iter().all(|part| *part == offset)
        }
        _ => false,
    }
}

/// Returns whether a text may be one of several spellings of a decimal or a time. `slot` is its own, if that is known.
///
/// Neither is ever empty. An untagged enum may take the empty text as another variant.
fn may_be_respelt(text: &str, slot: Option<&Slot>) -> bool {
    let free = || slot.filter(|slot| slot.accepts(""));
    if decimal::split(text).is_some() {
        return free().is_none_or(|slot| slot.accepts(1_u8));
    }
    let has_variants = |slot: &Slot| !matches!(slot.ty(), Type::Custom(_));
    text.contains(':') && parse_instant(text).is_some() && free().is_none_or(has_variants)
}

/// Returns whether the derive has seen each list in a type below `slot`. It `is_custom` if other code serializes it.
fn has_true_lists(slot: &Slot, ty: Levels, is_custom: bool, seen: &mut Vec<TypeId>) -> bool {
    match ty.shape() {
        Shape::Leaf | Shape::Reference(_) => {
            let is_list = |one: &Type| matches!(one, Type::List(_));
            ty.codec().is_some() && !has_part(ty.describe(slot.may_trace), &is_list)
        }
        Shape::Set(_) if is_custom => false,
        Shape::Structure(structure) => {
            let (structure, id) = (structure(), (structure().id)());
            if seen.contains(&id) {
                return true;
            }
            seen.push(id);
            structure
                .members
                .iter()
                .enumerate()
                .all(|(number, member)| {
                    member.is_variant()
                        || member.role() == Role::Skipped
                        || has_true_lists(
                            slot,
                            structure.type_of(number),
                            member.role() == Role::Custom,
                            seen,
                        )
                })
        }
        _ => has_true_lists(slot, ty.element(), is_custom, seen),
    }
}
