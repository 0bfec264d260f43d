//! `Column`: a bound path, which reads one value of each document as key bytes or as a serde value.

use std::any::Any;
use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use super::derived::Derived;
use super::dynamic::{self, NULL, SOME};
use super::equality::Equality;
use super::errors::refused;
use super::evaluator::Budget;
use super::location::Location;
use super::normal::Meaning;
use super::slot::{Slot, Slots};
use super::step::{Step, walk};
use super::stored::StoredField;
use crate::Result;
use crate::expr::reflect::{Levels, Shape};
use crate::expr::syntax::Segment;
use crate::value::key::{KeyLayout, lowercase};
use crate::value::serialization::Value;

/// A path that is bound to a collection.
///
/// If its type is a [`Key`](crate::key::Key), its keys are those of that type, inside of an `Option` if the value can be absent.
/// Other keys are equal where the normal forms of the serde values are, and are valid only within one version of this crate.
#[derive(Clone, Debug)]
pub struct Column {
    pub(super) location: Location,
    /// The number of steps up to the field. The others enter its options and pointers.
    pub(super) field_steps: usize,
    /// The type of the value, inside of options and after `lower` or `len`.
    pub(super) leaf: Levels,
    /// The number of `Option`s around the key.
    pub(super) options: usize,
    /// The layout of ids, if the column is the id.
    pub(super) id: Option<Arc<KeyLayout>>,
    pub(super) stored: Option<StoredField>,
    /// Whether the type of the documents is unknown, so that the value has [affinity](super::affinity).
    pub(super) is_untyped: bool,
    /// Whether the value is bound for its order, and not only for equality.
    pub(super) is_ordered: bool,
    /// It is found at the first comparison of a value that is no key.
    pub(super) equality: OnceLock<Arc<Equality>>,
    /// The way to a value that is no field of the document. The other members then only describe its type.
    pub(super) derived: Option<Arc<Derived>>,
}

/// The value of a column in one document.
#[derive(Clone, Copy)]
pub(super) enum Lookup<'a> {
    /// The path leads through a `None`, another variant, or an absent element.
    Missing,
    /// `None`, inside of this many `Some`s.
    Null(usize),
    /// A value of the leaf type, or a [`Value`].
    Some(&'a dyn Any),
}

impl Column {
    /// Returns the canonical path, which is the same for all spellings.
    pub fn path(&self) -> &[Segment] {
        &self.location.path
    }

    /// Returns whether the type is a [`Key`](crate::key::Key).
    pub fn is_key(&self) -> bool {
        self.id.is_some() || self.leaf.key().is_some()
    }

    /// Returns whether the value is found by its name alone, below types without reflection.
    pub fn is_dynamic(&self) -> bool {
        self.id.is_none() && self.location.tail.is_some()
    }

    /// Returns whether the value can be `None` or absent. Exactly then, its key begins with a zero.
    pub fn is_optional(&self) -> bool {
        self.options > 0 || !self.is_key()
    }

    /// Returns whether the values can be numbers or decimals.
    pub fn is_number(&self) -> bool {
        match self.layout() {
            Some(KeyLayout::Decimal | KeyLayout::F32 | KeyLayout::F64) => true,
            Some(KeyLayout::Units { .. } | KeyLayout::Enum { .. }) => false,
            _ => self.integer_range().is_some() || self.slots().allow(Slot::is_number),
        }
    }

    /// Returns the length of all keys, if it is fixed.
    #[inline]
    pub fn key_length(&self) -> Option<usize> {
        Some(self.leaf.key()?.length? + self.options)
    }

    /// Returns the layout of the keys inside of options, if the type is a key.
    pub fn layout(&self) -> Option<KeyLayout> {
        self.id
            .as_deref()
            .cloned()
            .or_else(|| Some((self.leaf.key()?.layout)()))
    }

    /// Returns the key type of the value inside of options, or that of the elements of a list or set.
    pub(crate) fn element_key(&self) -> Option<&'static crate::expr::reflect::KeyCodec> {
        match self.leaf.shape() {
            Shape::List(_) | Shape::Set(_) if self.leaf.key().is_none() => {
                self.leaf.element().key()
            }
            _ => self.leaf.key(),
        }
    }

    /// Returns the Rust names of the path, without a final `lower`, if it consists of fields of structs, which may be optional.
    pub fn rust_names(&self) -> Option<Vec<&'static str>> {
        if self.location.tail.is_some()
            || self.is_derived()
            || matches!(self.path(), [] | [Segment::Id, ..] | [.., Segment::Length])
        {
            return None;
        }
        let names = self.location.steps[..self.field_steps]
            .iter()
            .filter(|step| !matches!(step, Step::Some(_)))
            .map(|step| match step {
                Step::Field(structure, member) => Some(structure.members[*member].rust_name()),
                _ => None,
            });
        names.collect()
    }

    /// Returns the serde value of a key.
    ///
    /// # Errors
    ///
    /// Fails unless the type [is a key](Self::is_key), and these are the bytes of one.
    pub fn decode_key(&self, key: &[u8]) -> Result<Value> {
        let somes = key
            .iter()
            .take(self.options)
            .take_while(|tag| **tag != NULL)
            .count();
        match (self.leaf.key(), &self.id) {
            (Some(_), _) if somes < self.options => Ok(null(somes)),
            (Some(codec), _) => {
                Ok(self.within_options(self.leaf.value(&*(codec.decode)(&key[somes..])?)?.0))
            }
            (None, Some(layout)) => layout.decode(key),
            (None, None) => Err(refused(self.path(), &"is no key")),
        }
    }

    /// Returns the number of `Option`s around the key.
    pub(crate) const fn options(&self) -> usize {
        self.options
    }

    /// Converts a serde value of the leaf type to one of the field's type. `Some(())` must not become `None`.
    pub(super) fn within_options(&self, leaf: Value) -> Value {
        if !matches!(leaf, Value::None | Value::Unit | Value::Some(_)) || self.is_dynamic() {
            return leaf;
        }
        let unwrapping = &self.location.steps[self.field_steps..];
        let options = unwrapping.iter().filter(|step| step.is_partial());
        options.fold(leaf, |inner, _| Value::Some(Box::new(inner)))
    }

    pub(super) fn slots(&self) -> Cow<'_, Slots> {
        match self.leaf.codec() {
            None => Cow::Borrowed(&self.location.slots),
            Some(_) => Cow::Owned(Slots::of(self.leaf, self.location.may_trace)),
        }
    }

    /// Binds it for its order.
    pub(super) fn ordered(mut self) -> Result<Self> {
        self.is_ordered = true;
        self.require_order().map(|()| self)
    }

    pub(super) fn require_order(&self) -> Result<()> {
        self.require_order_unless(|_| false)
    }

    /// Fails unless its keys have the order of its type, in each slot that is not exempt.
    pub(super) fn require_order_unless(&self, is_exempt: fn(&Slot) -> bool) -> Result<()> {
        if self.is_choice_of_unknown_type() {
            return Err(refused(
                self.path(),
                &"has no known order: choose among numbers or texts",
            ));
        }
        if self.is_key()
            || self.meaning().is_some_and(Meaning::is_ordered)
            || (self.slots()).are_ordered(&|slot| slot.has_stored_order() || is_exempt(slot))
        {
            return Ok(());
        }
        let remedy = if self.is_dynamic() {
            "derive `Fields` for the types around it and `Key` for its own, and name its variant \
             if several have it"
        } else {
            "derive `Key` for its type. For a type of another crate, turn on the feature of that \
             name if there is one, or wrap it in `TextKey`"
        };
        Err(refused(
            self.path(),
            &format_args!("has no known order: {remedy}"),
        ))
    }

    /// Finds the value, from the one after the first `skipped` steps. A computed value is kept in `computed`.
    pub(super) fn find<'a>(
        &self,
        start: &'a dyn Any,
        skipped: usize,
        computed: &'a mut Computed,
        budget: &mut Budget,
    ) -> Result<Lookup<'a>> {
        let (to_field, unwrapping) = self.location.steps.split_at(self.field_steps);
        budget.spend(self.path().iter().map(Segment::size).sum())?;
        let Some(mut value) = walk(&to_field[skipped..], start) else {
            return Ok(Lookup::Missing);
        };
        let mut somes = 0;
        for step in unwrapping {
            let Some(inner) = step.get(value) else {
                return Ok(Lookup::Null(somes));
            };
            (value, somes) = (inner, somes + usize::from(step.is_partial()));
        }
        if let Some(tail) = &self.location.tail {
            let mut inner = match serde_value(self.location.ty, value, budget)? {
                Cow::Borrowed(whole) => whole,
                Cow::Owned(whole) => computed.value.insert(whole),
            };
            for key in tail {
                budget.spend(if let Value::Map(entries) = inner {
                    entries.len() * 4
                } else {
                    0
                })?;
                let Some(child) = dynamic::child(inner, key) else {
                    return Ok(Lookup::Missing);
                };
                inner = child;
            }
            if matches!(inner, Value::None | Value::Unit) {
                return Ok(Lookup::Null(0));
            }
            value = inner;
        }
        let result: Option<&dyn Any> = match self.path().last() {
            Some(Segment::Lower) => text(self.location.ty, value, budget)?
                .map(|text| computed.text.insert(lowercase(&text)) as _),
            Some(Segment::Length) => self
                .length(value, budget)?
                .map(|length| computed.length.insert(length as u64) as _),
            _ => Some(value),
        };
        Ok(result.map_or(Lookup::Missing, Lookup::Some))
    }

    fn length(&self, value: &dyn Any, budget: &mut Budget) -> Result<Option<usize>> {
        if let (Shape::List(container) | Shape::Set(container) | Shape::Map(container, _), None) =
            (self.location.ty.shape(), &self.location.tail)
        {
            return Ok(Some(container.len(value)));
        }
        Ok(match &*serde_value(self.location.ty, value, budget)? {
            Value::Text(text) => Some(text.len()),
            Value::Bytes(bytes) => Some(bytes.len()),
            Value::List(elements) => Some(elements.len()),
            Value::Map(entries) => Some(entries.len()),
            _ => None,
        })
    }

    pub(super) fn append_key(&self, found: Lookup<'_>, key: &mut Vec<u8>) -> Result<()> {
        match (found, self.leaf.key()) {
            (Lookup::Missing, _) => self.append_null(0, key),
            (Lookup::Null(somes), _) => self.append_null(somes, key),
            (Lookup::Some(value), Some(codec)) => {
                key.resize(key.len() + self.options, SOME);
                key.extend_from_slice(&(codec.encode)(value)?);
            }
            (Lookup::Some(value), None) => match value.downcast_ref() {
                Some(value) if self.normal().is_none() => dynamic::encode(value, key),
                Some(value) => dynamic::encode(&self.normalized(Value::clone(value))?, key),
                None => {
                    let value = self.normalized(self.leaf.value(value)?.0)?;
                    dynamic::encode(&self.within_options(value), key);
                }
            },
        }
        Ok(())
    }

    /// Returns the key in one decoded value of about `bytes`, which is `skipped` steps below its document.
    pub(super) fn key_in(&self, value: &dyn Any, skipped: usize, bytes: usize) -> Result<Vec<u8>> {
        let (mut budget, mut computed) = (Budget::default(), Computed::default());
        budget.begin_row(bytes);
        match (
            self.find(value, skipped, &mut computed, &mut budget)?,
            self.leaf.key(),
        ) {
            (Lookup::Some(value), Some(codec)) if self.options == 0 => {
                (codec.encode)(value).map(Into::into)
            }
            (found, _) => self.key_of(found),
        }
    }

    pub(super) fn append_null(&self, somes: usize, key: &mut Vec<u8>) {
        let start = key.len();
        key.resize(start + somes, SOME);
        key.resize(start + self.key_length().unwrap_or(somes + 1), NULL);
    }
}

/// The storage of values that a document does not hold as such.
#[derive(Default)]
pub(super) struct Computed {
    value: Option<Value>,
    text: Option<String>,
    length: Option<u64>,
}

/// Returns `None` inside of `somes` `Some`s.
pub(super) fn null(somes: usize) -> Value {
    (0..somes).fold(Value::None, |inner, _| Value::Some(Box::new(inner)))
}

/// Returns the serde value of a [`Value`], or of a value of the type `ty`.
pub(super) fn serde_value<'a>(
    ty: Levels,
    value: &'a dyn Any,
    budget: &mut Budget,
) -> Result<Cow<'a, Value>> {
    if let Some(value) = value.downcast_ref() {
        return Ok(Cow::Borrowed(value));
    }
    let (value, bytes) = ty.value(value)?;
    budget.spend(bytes).map(|()| Cow::Owned(value))
}

/// Returns the text that a value is serialized as, and charges one pass over it.
pub(super) fn text<'a>(
    ty: Levels,
    value: &'a dyn Any,
    budget: &mut Budget,
) -> Result<Option<Cow<'a, str>>> {
    let text: Cow<'a, str> = match value.downcast_ref::<String>() {
        Some(text) => text.into(),
        None => match serde_value(ty, value, budget)? {
            Cow::Borrowed(Value::Text(text)) => text.into(),
            Cow::Owned(Value::Text(text)) => text.into(),
            _ => return Ok(None),
        },
    };
    budget.spend(text.len()).map(|()| Some(text))
}
