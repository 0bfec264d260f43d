//! `Updater`: a bound update, which edits fields of the decoded document.
//!
//! An edit changes the serde value of its field, and the field's type reads the result back. So the type checks every range and
//! invariant that it checks when it is loaded.

use std::any::Any;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use super::bind::Binder;
use super::edited::{Before, Edited};
use super::errors::refused;
use super::evaluator::Budget;
use super::slot::Slot;
use super::step::{Step, walk_mut};
use super::{Column, Contents, Evaluator, Source, dynamic};
use crate::error::display;
use crate::expr::reflect::{Codec, Format, Levels, Shape};
use crate::expr::syntax::{CHANGES_MAX, Edit, Literal, Number, Path, Segment, Update, UpdateStep};
use crate::value::document::OwnedDocument;
use crate::value::key::KeyLayout;
use crate::value::names::CollectionName;
use crate::value::serialization::{Value, to_vec};
use crate::{Error, Result};

/// An update that is bound to a collection.
#[derive(Clone, Debug)]
pub struct Updater {
    source: Arc<Source>,
    changes: Vec<BoundChange>,
}

#[derive(Clone, Debug)]
enum BoundChange {
    Field(Box<FieldEdit>),
    /// A field, and the value that it gets.
    Assign(Path, Box<Column>),
    MergePatch(String),
}

#[derive(Clone, Debug)]
struct FieldEdit {
    path: Path,
    /// The steps to the value that is serialized and read back, and its codec.
    steps: Vec<Step>,
    codec: &'static Codec,
    /// The keys from there to the edited value.
    tail: Vec<Value>,
    operation: Operation,
}

#[derive(Clone, Debug)]
enum Operation {
    Set(Value),
    /// With whether it is subtracted.
    Add(Arithmetic, Value, bool),
    Push(Value),
    /// The column of the elements, and the key of those to remove.
    Remove(Box<Column>, Vec<u8>),
    RemoveEntry,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Arithmetic {
    /// Exact for two integers, and otherwise that of `f64`.
    Plain,
    F32,
    Decimal,
}

impl Updater {
    pub(super) fn bind(source: &Arc<Source>, update: &Update) -> Result<Self> {
        if update.changes.len() > CHANGES_MAX {
            return Err(Error::limit_exceeded(format_args!(
                "an update has more than {CHANGES_MAX} changes"
            )));
        }
        if !matches!(&*update.changes, [UpdateStep::MergePatch(_)]) {
            format(source)?;
        }
        let binder = Binder::new(source);
        let changes = update.changes.iter().map(|change| match change {
            UpdateStep::Field(path, Edit::Assign(input)) => {
                require_field(path)?;
                Ok(BoundChange::Assign(
                    path.clone(),
                    Box::new(binder.assigned(path, input)?),
                ))
            }
            UpdateStep::Field(path, edit) => Ok(BoundChange::Field(Box::new(FieldEdit::bind(
                &binder, path, edit,
            )?))),
            UpdateStep::MergePatch(patch) if source.patch.is_some() => {
                Ok(BoundChange::MergePatch(patch.clone()))
            }
            UpdateStep::MergePatch(_) => Err(Error::unsupported(
                "a merge patch requires the feature `json`, and documents with serde's traits",
            )),
        });
        Ok(Self {
            changes: changes.try_collect_vec()?,
            source: source.clone(),
        })
    }

    /// Like [`apply`](Self::apply), with errors that name the document. Also returns its [steps](super::Evaluator::steps).
    ///
    /// If the type `is_only_writer` of the collection, a changed number needs no serialization before the edit. The values of its
    /// [inputs](Update::inputs) must be given if they have joins.
    ///
    /// # Errors
    ///
    /// Those of [`apply`](Self::apply).
    pub fn apply_to(
        &self,
        collection: &CollectionName,
        document: &OwnedDocument,
        inputs: Option<&[Value]>,
        is_only_writer: bool,
    ) -> Result<(Edited, u64)> {
        let name = display::Document(collection, &document.header.id);
        let mut budget = Budget::default();
        let applied = self.apply_within(
            (&document.header.id, &document.contents),
            inputs,
            is_only_writer,
            &mut budget,
        );
        applied
            .map(|edited| (edited, budget.steps))
            .map_err(|error| match error {
                Error::InvalidRequest(text) => Error::InvalidRequest(format!("{name}: {text}")),
                Error::UnknownField(text) => Error::UnknownField(format!("{name}: {text}")),
                Error::LimitExceeded(text) => Error::LimitExceeded(format!("{name}: {text}")),
                error => error.context(|| name.to_string()),
            })
    }

    /// Returns the serialized contents after the update, in the current version of the type, without what the type does not know.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if a number overflows, or the parent of a field is absent. [`Error::InvalidJson`] for a patch,
    /// [`Error::LimitExceeded`], and the errors of decoding the contents. They do not name the document.
    pub fn apply(&self, contents: &[u8]) -> Result<Vec<u8>> {
        Ok(self
            .apply_within((&[], contents), None, false, &mut Budget::default())?
            .after)
    }

    /// Returns the edits that the assignments are for one document.
    fn assignments(
        &self,
        (id, contents): (&[u8], &[u8]),
        given: Option<&[Value]>,
        budget: &mut Budget,
    ) -> Result<Vec<FieldEdit>> {
        let (mut evaluator, mut edits) = (Evaluator::new(self.source.clone()), Vec::new());
        let (mut row, binder) = (
            evaluator.row(id, Contents::Plain(contents)),
            Binder::new(&self.source),
        );
        for change in &self.changes {
            if let BoundChange::Assign(path, input) = change {
                let value = given.and_then(|all| all.get(edits.len()).cloned());
                let value = value.map_or_else(|| row.value(input), Ok)?;
                edits.push(FieldEdit::bind(
                    &binder,
                    path,
                    &Edit::Set(Literal::of(&value)),
                )?);
            }
        }
        budget.steps += row.steps();
        Ok(edits)
    }

    fn apply_within(
        &self,
        (id, contents): (&[u8], &[u8]),
        inputs: Option<&[Value]>,
        is_only_writer: bool,
        budget: &mut Budget,
    ) -> Result<Edited> {
        for change in &self.changes {
            if let BoundChange::MergePatch(json) = change {
                budget.steps += json.len() as u64;
            }
        }

        // A patch alone needs no reflection, which a generic collection lacks.
        if let ([BoundChange::MergePatch(json)], Some(patch)) = (&*self.changes, &self.source.patch)
        {
            let Some(format) = self.source.format() else {
                return patch(contents, json.as_bytes()).map(Edited::to);
            };
            let before = (format.serialize)(&*(format.deserialize)(contents)?)?;
            let edited = Edited::to(patch(&before, json.as_bytes())?);
            let before = Before::Written(before);
            return Ok(Edited { before, ..edited });
        }
        let Format {
            serialize,
            deserialize,
        } = format(&self.source)?;
        budget.begin_row(contents.len());
        if is_only_writer
            && let [BoundChange::Field(edit)] = &*self.changes
            && edit.operation.is_of_number()
        {
            let mut document = deserialize(contents)?;
            let effect = edit.apply(&mut *document, budget)?;
            let after = serialize(&*document)?;
            // Raw bytes may still have other fields than the type, and then have another length.
            if effect == Effect::ChangedNumber && after.len() == contents.len() {
                return Ok(Edited {
                    before: Before::Stored,
                    after,
                    may_reorder: false,
                });
            }
        }
        let mut document = deserialize(contents)?;
        let (before, mut may_reorder) = (serialize(&*document)?, false);
        let mut assignments = Vec::new().into_iter();
        if self
            .changes
            .iter()
            .any(|one| matches!(one, BoundChange::Assign(..)))
        {
            assignments = self
                .assignments((id, contents), inputs, budget)?
                .into_iter();
        }
        for change in &self.changes {
            may_reorder |= match change {
                BoundChange::Assign(..) => {
                    let edit = assignments.next().expect("each assignment has an edit");
                    edit.apply(&mut *document, budget)? == Effect::Rebuilt
                }
                BoundChange::Field(edit) => edit.apply(&mut *document, budget)? == Effect::Rebuilt,
                BoundChange::MergePatch(json) => {
                    let patch = self.source.patch.as_ref().expect("binding has checked it");
                    let before = serialize(&*document)?;
                    budget.spend(before.len())?;
                    document = deserialize(&patch(&before, json.as_bytes())?)?;
                    true
                }
            };
        }
        Ok(Edited {
            before: Before::Written(before),
            after: serialize(&*document)?,
            may_reorder,
        })
    }
}

/// What an edit has done to its field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// It has changed a number or a `bool`.
    ChangedNumber,
    /// It has rebuilt a container.
    Rebuilt,
    Other,
}

fn format(source: &Source) -> Result<Format> {
    source.format().ok_or_else(|| {
        Error::unsupported(
            "updating fields requires the application's types, with `#[derive(Collection)]`",
        )
    })
}

fn require_field(path: &[Segment]) -> Result<()> {
    let problem = match path {
        _ if path.iter().any(Segment::is_derived) => {
            "cannot be changed: an update changes only the fields of its own documents"
        }
        [Segment::Id, ..] | [.., Segment::Lower | Segment::Length] => "cannot be changed",
        _ => return Ok(()),
    };
    Err(refused(path, &problem))
}

impl FieldEdit {
    fn bind(binder: &Binder<'_>, path: &[Segment], edit: &Edit) -> Result<Self> {
        require_field(path)?;
        if let Edit::Set(literal)
        | Edit::Increment(literal)
        | Edit::Decrement(literal)
        | Edit::Push(literal)
        | Edit::Remove(literal) = edit
            && let Literal::Value(bytes) = literal
        {
            binder.allocate(bytes.len().saturating_mul(size_of::<Value>()))?;
        }
        let root = binder.root();
        let mut location = binder.location(&root, path)?;
        location.make_dynamic(&binder.fuel)?;
        let mut column = if location.tail.as_ref().is_some_and(Vec::is_empty) {
            binder.column(&root, path)?
        } else {
            Column::at(location.clone(), usize::MAX)
        };
        let (mut ty, mut tail) = (location.ty, location.tail.take().unwrap_or_default());
        if let (Some(Step::Entry(_, key)), []) = (location.steps.last(), &*tail) {
            // An entry may not exist yet, so its map is edited.
            let mut map = binder.location(&root, &location.path[..location.path.len() - 1])?;
            map.unwrap();
            if let Shape::Map(_, keys) = map.ty.shape() {
                tail.push(Value::from_slice(&keys.write(&**key)?)?);
                (ty, location.steps) = (map.ty, map.steps);
            }
        }
        let operation = match edit {
            Edit::Set(literal) => Operation::Set(column.coerce(literal)?),
            Edit::Unset if tail.is_empty() => Operation::Set(Value::None),
            Edit::Unset => Operation::RemoveEntry,
            Edit::Assign(_) => return Err(Error::internal("an assignment has no value yet")),
            Edit::Increment(amount) => Operation::add(&column, amount, false)?,
            Edit::Decrement(amount) => Operation::add(&column, amount, true)?,
            Edit::Push(literal) | Edit::Remove(literal) => {
                let element = binder.column(&binder.elements(&mut column)?, &[])?;
                let value = element.coerce(literal)?;
                if matches!(edit, Edit::Push(_)) {
                    Operation::Push(value)
                } else {
                    element.require_canonical_constant(&value)?;
                    let key = element.encode_key(&value)?;
                    Operation::Remove(Box::new(element), key)
                }
            }
        };
        if let Operation::Set(null @ Value::None) = &operation
            && let Some(reason) = location.slots.refusal(null)
        {
            return Err(refused(path, &format_args!("is no option: {reason}")));
        }
        let codec = Levels::codec(ty)
            .ok_or_else(|| refused(path, &"has no type with `Serialize` and `Deserialize`"))?;
        Ok(Self {
            path: path.to_vec(),
            steps: location.steps,
            codec,
            tail,
            operation,
        })
    }

    fn apply(&self, document: &mut dyn Any, budget: &mut Budget) -> Result<Effect> {
        let failed = |reason: &dyn std::fmt::Display| {
            refused(&self.path, &format_args!("cannot be updated: {reason}"))
        };
        let location = walk_mut(&self.steps, document).ok_or_else(|| failed(&ABSENT))?;
        let before = self.codec.write(location)?;
        budget.spend(before.len())?;
        let mut value = Value::from_slice(&before)?;
        let number = is_number(&value).then(|| value.clone());
        self.operation
            .apply_at(&mut value, &self.tail)
            .map_err(|reason| failed(&reason))?;
        let effect = match (number, &value) {
            (_, Value::Map(_) | Value::List(_)) => Effect::Rebuilt,
            (Some(old), new) if old != *new => Effect::ChangedNumber,
            _ => Effect::Other,
        };
        match self.codec.overwrite(&to_vec(&value)?, location) {
            // Only a constant from JSON can have other fields than its type.
            #[cfg(feature = "json")]
            Ok(())
                if matches!(
                    &self.operation,
                    Operation::Set(new) | Operation::Push(new)
                        if matches!(new, Value::Map(_) | Value::List(_))
                ) =>
            {
                let unknown =
                    super::dropped::unknown_name(self.codec, &value, &self.codec.write(location)?)?;
                unknown.map_or(Ok(effect), |name| {
                    let problem = format!("cannot be updated: there is no field `{name}`");
                    Err(Error::UnknownField(super::errors::of_field(
                        &self.path, &problem,
                    )))
                })
            }
            Ok(()) => Ok(effect),
            Err(error) if matches!(self.operation, Operation::Add(..)) => {
                Err(failed(&format_args!("{OVERFLOW} ({error})")))
            }
            Err(error) => Err(failed(&error)),
        }
    }
}

const fn is_number(value: &Value) -> bool {
    matches!(
        value,
        Value::Bool(_) | Value::Unsigned(_) | Value::Negative(_) | Value::Float(_)
    )
}

const ABSENT: &str = "its path leads through a `None`, another variant or a missing element";
const OVERFLOW: &str = "the result overflows its type";
const NO_NUMBER: &str = "it is no number";

impl Operation {
    fn add(column: &Column, amount: &Literal, subtracts: bool) -> Result<Self> {
        if !column.is_number() {
            return Err(refused(column.path(), &"is no number"));
        }
        if column.layout() == Some(KeyLayout::Decimal) {
            return Ok(Self::Add(
                Arithmetic::Decimal,
                column.coerce(amount)?,
                subtracts,
            ));
        }
        let amount = match amount {
            // Floating-point arithmetic would round a large integer.
            Literal::Number(Number::Float(_))
                if column.slots().refusal(&Value::Float(0.5)).is_some() =>
            {
                amount
                    .value()?
                    .deserialize_as::<i128>()
                    .ok()
                    .map(Value::from)
            }
            Literal::Number(number) => Some((*number).into()),
            _ => None,
        }
        .ok_or_else(|| {
            refused(
                column.path(),
                &format_args!("cannot be changed by {amount}"),
            )
        })?;
        let is_f32 = column.integer_range().is_none()
            && column.layout() != Some(KeyLayout::F64)
            && column.slots().is_known()
            && column.slots().allow(Slot::is_f32);
        Ok(Self::Add(
            if is_f32 {
                Arithmetic::F32
            } else {
                Arithmetic::Plain
            },
            amount,
            subtracts,
        ))
    }

    const fn is_of_number(&self) -> bool {
        matches!(self, Self::Add(_, value, _) | Self::Set(value) if is_number(value))
    }

    fn apply_at(&self, value: &mut Value, tail: &[Value]) -> Result<(), &'static str> {
        let [key, rest @ ..] = tail else {
            return self.apply(value);
        };
        if let (position, Value::Map(entries), []) = (dynamic::find(value, key), &mut *value, rest)
        {
            match (position, self) {
                (Some(position), Self::RemoveEntry) => {
                    entries.remove(position);
                    return Ok(());
                }
                (None, Self::RemoveEntry | Self::Remove(..)) => return Ok(()),
                (None, _) => entries.push((key.clone(), Value::None)),
                _ => {}
            }
        }
        self.apply_at(dynamic::child_mut(value, key).ok_or(ABSENT)?, rest)
    }

    fn apply(&self, value: &mut Value) -> Result<(), &'static str> {
        match (self, &mut *value) {
            (Self::Set(new), _) => *value = new.clone(),
            (Self::RemoveEntry, _) => *value = Value::None,
            (Self::Add(arithmetic, amount, subtracts), Value::None | Value::Unit) => {
                *value = arithmetic.add(&Value::Unsigned(0), amount, *subtracts)?;
            }
            (Self::Add(arithmetic, amount, subtracts), _) => {
                *value = arithmetic.add(value, amount, *subtracts)?;
            }
            (Self::Push(new), Value::None | Value::Unit) => *value = Value::List(vec![new.clone()]),
            (Self::Push(new), Value::List(elements)) => elements.push(new.clone()),
            (Self::Remove(..), Value::None | Value::Unit) => {}
            (Self::Remove(column, key), Value::List(elements)) => elements
                .retain(|element| !column.encode_key(element).is_ok_and(|other| other == *key)),
            _ => return Err("it is no list or set"),
        }
        Ok(())
    }
}

impl Arithmetic {
    #[allow(clippy::cast_precision_loss, clippy::cast_possible_truncation)] // floating-point arithmetic
    fn add(self, value: &Value, amount: &Value, subtracts: bool) -> Result<Value, &'static str> {
        #[cfg(feature = "rust_decimal")]
        if self == Self::Decimal {
            let decimal = |value: &Value| {
                rust_decimal::Decimal::from_str_exact(&value.to_string()).map_err(|_| NO_NUMBER)
            };
            let (value, amount) = (decimal(value)?, decimal(amount)?);
            let sum = value.checked_add(if subtracts { -amount } else { amount });
            return Ok(sum.ok_or(OVERFLOW)?.to_string().into());
        }
        let float = |value: &Value| match *value {
            Value::Unsigned(number) => Ok(number as f64),
            Value::Negative(number) => Ok(number as f64),
            Value::Float(number) => Ok(number),
            _ => Err(NO_NUMBER),
        };
        let (is_negative, magnitude) = match *amount {
            Value::Unsigned(number) => (subtracts, Some(number)),
            Value::Negative(number) => (!subtracts, Some(number.unsigned_abs())),
            _ => (subtracts, None),
        };
        let difference = |from: u128, less: u128| match from.checked_sub(less) {
            Some(difference) => Some(difference.into()),
            None => 0_i128.checked_sub_unsigned(less - from).map(Value::from),
        };
        let sum = match (value, magnitude, is_negative) {
            (Value::Unsigned(number), Some(by), false) => number.checked_add(by).map(Value::from),
            (Value::Unsigned(number), Some(by), true) => difference(*number, by),
            (Value::Negative(number), Some(by), false) => difference(by, number.unsigned_abs()),
            (Value::Negative(number), Some(by), true) => {
                number.checked_sub_unsigned(by).map(Value::from)
            }
            _ => {
                let sum = float(value)?
                    + if subtracts {
                        -float(amount)?
                    } else {
                        float(amount)?
                    };
                let sum = if self == Self::F32 {
                    (sum as f32).into()
                } else {
                    sum
                };
                sum.is_finite().then_some(Value::Float(sum))
            }
        };
        sum.ok_or(OVERFLOW)
    }
}
