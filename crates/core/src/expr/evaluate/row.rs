//! `Row`: the evaluation of predicates and columns on one document, which is decoded at most once.

use std::any::Any;

use std::mem::take;

use bonsaidb_pot::{Dictionary, FieldCursor, Scalar};

use super::column::{Computed, Lookup, null, serde_value, text};
use super::dynamic::{self, SOME};
use super::predicate::Residual;
use super::ranges::{self, KeyRange};
use super::stored::{Kind, OMITTED, StoredField, UNREADABLE, slot};
use super::{Column, Evaluator, Predicate, RangeTest, Related};
use crate::expr::reflect::{Boxed, Shape};
use crate::expr::syntax::Segment;
use crate::value::key::append_field;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// The contents of a document.
#[derive(Clone, Copy, Debug)]
pub enum Contents<'a> {
    /// The serialized contents.
    Plain(&'a [u8]),
    /// The form that the dictionary has stripped, and the length of the serialized contents.
    Stripped(&'a Dictionary, &'a [u8], usize),
    /// A value of the collection's type. Evaluation panics on any other type.
    Decoded(&'a dyn Any),
}

/// A document under evaluation. Predicates and columns must be bound to its collection.
///
/// Its methods fail if what they read does not decode, and with [`Error::LimitExceeded`] after about 64 passes over the document.
/// The errors do not name the document.
pub struct Row<'a> {
    pub(super) evaluator: &'a mut Evaluator,
    pub(super) id: &'a [u8],
    pub(super) contents: Contents<'a>,
    pub(super) related: Option<&'a dyn Related>,
    fields: Option<FieldCursor<'a>>,
    decoded: Option<Boxed>,
}

crate::support::debug_fields!(self => Row<'_> { id: self.id, contents: self.contents });

#[allow(clippy::missing_errors_doc)] // They are those of the type.
impl<'a> Row<'a> {
    #[inline]
    pub(super) fn new(evaluator: &'a mut Evaluator, id: &'a [u8], contents: Contents<'a>) -> Self {
        let fields = match contents {
            Contents::Stripped(_, stripped, _) => FieldCursor::new(stripped),
            _ => None,
        };
        Self {
            evaluator,
            id,
            contents,
            related: None,
            fields,
            decoded: None,
        }
    }

    /// Gives it the documents that joins read. They must be the same for all rows of an evaluator.
    #[inline]
    #[must_use]
    pub const fn with_related(mut self, related: Option<&'a dyn Related>) -> Self {
        self.related = related;
        self
    }

    /// Returns whether the document matches.
    #[inline]
    pub fn matches(&mut self, predicate: &Predicate) -> Result<bool> {
        let (operands, is_and) = match predicate {
            Predicate::And(all) => (&**all, true),
            Predicate::Or(all) => (&**all, false),
            one => (std::slice::from_ref(one), true),
        };
        self.junction(operands, is_and)
    }

    /// Appends the [key](Column) of a column. Fails with [`Error::Unsupported`] if an equal value could have another key.
    #[inline]
    pub fn key(&mut self, column: &Column, key: &mut Vec<u8>) -> Result<()> {
        self.require_canonical(column)?;
        self.append_key(column, key)
    }

    /// Checks a value that is compared with other stored values. Against a constant, the check of the constant suffices.
    #[inline]
    fn require_canonical(&mut self, column: &Column) -> Result<()> {
        if column.is_doubtful() && !column.is_each() {
            column.require_canonical(&self.value(column)?)?;
        }
        Ok(())
    }

    #[inline]
    pub(super) fn append_key(&mut self, column: &Column, key: &mut Vec<u8>) -> Result<()> {
        match (self.word(column), &column.stored) {
            (
                Some(word),
                Some(StoredField {
                    word_bytes: length, ..
                }),
            ) => {
                // A copy of a constant length needs no call.
                let end = key.len() + length;
                key.extend_from_slice(&(word << (128 - 8 * length)).to_be_bytes());
                key.truncate(end);
                Ok(())
            }
            (_, None) if column.is_derived() && !column.is_untyped => {
                self.append_derived_key(column, key)
            }
            _ => self.long_key(column, key),
        }
    }

    /// Returns the [steps](Evaluator::steps) of this row and all earlier ones.
    pub const fn steps(&self) -> u64 {
        self.evaluator.steps()
    }

    /// Appends the key of a column as a field of a composite key: escaped and terminated, unless its length is fixed.
    #[inline]
    pub fn sort_key(&mut self, column: &Column, key: &mut Vec<u8>) -> Result<()> {
        if column.stored.as_ref().is_some_and(StoredField::is_word) || column.key_length().is_some()
        {
            return self.append_key(column, key);
        }
        self.buffered_key(column)
            .map(|field| append_field(key, field, None))
    }

    /// Returns the serde value of a column, which is [`Value::None`] if it is absent.
    pub fn value(&mut self, column: &Column) -> Result<Value> {
        if let Some(field) = &column.stored
            && let Some(scalar) = self.scalar(field)
        {
            match (scalar, field.word(scalar)) {
                (Scalar::Integer(number), Some(_)) => return Ok(number.into()),
                (Scalar::Float(number), Some(_)) => return Ok(Value::Float(number)),
                (Scalar::None, Some(_)) => return Ok(Value::None),
                _ => {}
            }
        }
        if let Some(text) = self.string(column) {
            return self
                .evaluator
                .budget
                .spend(text.len())
                .map(|()| text.into());
        }
        if column.is_derived() {
            return self.derived_value(column);
        }
        let mut value = Value::None;
        self.visit(column, &mut |evaluator, found| {
            value = match found {
                Lookup::Missing => Value::None,
                Lookup::Null(somes) => null(somes),
                Lookup::Some(found) => column.within_options(
                    serde_value(column.leaf, found, &mut evaluator.budget)?.into_owned(),
                ),
            };
            Ok(true)
        })?;
        Ok(value)
    }

    #[inline]
    fn junction(&mut self, operands: &[Predicate], is_and: bool) -> Result<bool> {
        for operand in operands {
            self.evaluator.budget.count();
            let holds = if let Predicate::Ranges(test) = operand
                && let Some(word) = self.word(&test.column)
            {
                match &*test.words {
                    [only] => only.contains(&word),
                    all => all
                        .get(all.partition_point(|range| range.end <= word))
                        .is_some_and(|range| range.start <= word),
                }
            } else {
                self.operand(operand)?
            };
            if holds != is_and {
                return Ok(holds);
            }
        }
        Ok(is_and)
    }

    #[inline(never)]
    fn operand(&mut self, predicate: &Predicate) -> Result<bool> {
        let residual = match predicate {
            Predicate::And(_) | Predicate::Or(_) => return self.matches(predicate),
            Predicate::Not(inner) => return Ok(!self.matches(inner)?),
            Predicate::Ranges(RangeTest {
                column,
                each: Some((element, _)),
                ranges,
                ..
            }) => return self.any(column, &mut |row| row.is_in(element, ranges)),
            Predicate::Ranges(test) => return self.is_in(&test.column, &test.ranges),
            Predicate::Other(other) => &*other.residual,
        };
        match residual {
            Residual::Ranges(test) => self.is_in(&test.column, &test.ranges),
            Residual::Text(column, holds, constant) => match self.string(column) {
                Some(text) => self
                    .evaluator
                    .budget
                    .spend(text.len())
                    .map(|()| holds(text, constant)),
                None => self.visit(column, &mut |evaluator, found| match found {
                    Lookup::Some(value) => Ok(text(column.leaf, value, &mut evaluator.budget)?
                        .is_some_and(|text| holds(&text, constant))),
                    _ => Ok(false),
                }),
            },
            Residual::Any(column, inner) => self.any(column, &mut |row| row.matches(inner)),
            Residual::Fields(left, comparison, right, is_same_type) => {
                let (left, right) = (
                    self.comparable(left, *is_same_type)?,
                    self.comparable(right, *is_same_type)?,
                );
                Ok(dynamic::holds(&left, *comparison, &right))
            }
            Residual::Untyped(column, comparison, constants) => {
                let value = self.value(column)?;
                column.compare_untyped(&value, *comparison, constants, self.evaluator)
            }
            Residual::Numbers(left, comparison, right) => {
                self.compare_numbers(left, *comparison, right)
            }
            Residual::Missing(column) => {
                self.visit(column, &mut |_, found| Ok(matches!(found, Lookup::Missing)))
            }
        }
    }

    /// Returns a dynamic key that can be compared with that of another column, whatever options are around the two.
    fn comparable(&mut self, column: &Column, is_same_type: bool) -> Result<Vec<u8>> {
        self.require_canonical(column)?;
        let value = if is_same_type {
            let key = self.buffered_key(column)?;
            if !column.is_key() {
                return Ok(key.to_vec());
            }
            let somes = key
                .iter()
                .take(column.options)
                .take_while(|tag| **tag == SOME)
                .count();
            if somes < column.options {
                null(somes)
            } else {
                Value::Bytes(key[somes..].to_vec())
            }
        } else {
            column.normalized(self.comparable_value(column)?)?
        };
        let key = column.affinity_key(&value);
        self.evaluator.budget.spend(key.len()).map(|()| key)
    }

    /// Returns the serde value of a column, unless it is bound for an order that this value lacks.
    fn comparable_value(&mut self, column: &Column) -> Result<Value> {
        let value = self.value(column)?;
        if column.is_untyped && column.is_ordered {
            column.require_stored_order(&value, &self.evaluator.variants)?;
        }
        Ok(value)
    }

    fn is_in(&mut self, column: &Column, ranges: &[KeyRange]) -> Result<bool> {
        Ok(ranges::contains(ranges, self.buffered_key(column)?))
    }

    pub(super) fn buffered_key(&mut self, column: &Column) -> Result<&[u8]> {
        let mut key = take(&mut self.evaluator.key);
        key.clear();
        self.append_key(column, &mut key)?;
        self.evaluator.key = key;
        Ok(&self.evaluator.key)
    }

    /// Returns whether an element of a column passes a test.
    pub(super) fn any(
        &mut self,
        column: &Column,
        test: &mut dyn FnMut(&mut Row<'_>) -> Result<bool>,
    ) -> Result<bool> {
        let related = self.related;
        self.visit(column, &mut |evaluator, found| {
            let Lookup::Some(value) = found else {
                return Ok(false);
            };
            let mut result = Ok(false);
            let mut decides = |element: &dyn Any| {
                result = evaluator.budget.spend(0).and_then(|()| {
                    test(
                        &mut Row::new(evaluator, &[], Contents::Decoded(element))
                            .with_related(related),
                    )
                });
                !matches!(result, Ok(false))
            };
            match (column.leaf.shape(), value.downcast_ref()) {
                (Shape::List(container) | Shape::Set(container) | Shape::Map(container, _), _) => {
                    _ = (container.visit)(value, &mut decides);
                }
                (_, Some(Value::List(elements))) => {
                    _ = elements.iter().any(|element| decides(element));
                }
                (_, Some(Value::Map(entries))) => {
                    _ = entries.iter().any(|(_, value)| decides(value));
                }
                (_, Some(Value::Bytes(bytes))) => {
                    _ = bytes.iter().any(|byte| decides(&Value::from(*byte)));
                }
                _ => {}
            }
            result
        })
    }

    fn long_key(&mut self, column: &Column, key: &mut Vec<u8>) -> Result<()> {
        if let (Contents::Stripped(dictionary, ..), Some(fields)) =
            (self.contents, &mut self.fields)
            && self
                .evaluator
                .stored
                .append_time(dictionary, fields, column, key)
                .is_some()
        {
            return Ok(());
        }
        let start = key.len();
        let field = column
            .stored
            .as_ref()
            .filter(|field| field.kind != Kind::Part);
        let decode = |row: &mut Self, key: &mut Vec<u8>| {
            row.visit(column, &mut |_, found| {
                column.append_key(found, key).map(|()| true)
            })
        };
        match field.and_then(|field| Some((field, self.scalar(field)?))) {
            _ if column.id.is_some() => key.extend_from_slice(self.id),
            Some((_, Scalar::None)) if column.options > 0 => column.append_null(0, key),
            Some((field, Scalar::Text(text)))
                if field.kind == Kind::String
                    && (text.is_ascii() || str::from_utf8(text).is_ok()) =>
            {
                key.resize(start + column.options, SOME);
                key.extend_from_slice(text);
            }
            Some((field, Scalar::Name(number))) => {
                if let Some(Some(known)) =
                    slot(&mut self.evaluator.stored.variants, field.member).get(number)
                {
                    key.extend_from_slice(known);
                } else {
                    decode(self, key)?;
                    *slot(&mut self.evaluator.stored.variants[field.member], number) =
                        Some(key[start..].to_vec());
                }
            }
            _ if column.is_untyped && column.is_ordered => {
                key.append(&mut column.affinity_key(&self.comparable_value(column)?));
            }
            _ if column.is_derived() => return self.append_derived_key(column, key),
            _ => _ = decode(self, key)?,
        }
        self.evaluator.budget.spend(key.len() - start)
    }

    /// Returns the stored form of a field, if the fast path applies.
    #[inline(always)]
    #[allow(clippy::inline_always)] // A scan spends most of its time here.
    pub(super) fn scalar(&mut self, field: &StoredField) -> Option<Scalar<'a>> {
        let fields = self.fields.as_mut()?;
        match self
            .evaluator
            .stored
            .position(fields.shape(), field.member)?
        {
            UNREADABLE => None,
            OMITTED => Some(Scalar::None),
            position => fields.read(position),
        }
    }

    #[inline(always)]
    #[allow(clippy::inline_always)] // likewise
    fn word(&mut self, column: &Column) -> Option<u128> {
        let field = column.stored.as_ref().filter(|field| field.is_word())?;
        field.word(self.scalar(field)?)
    }

    fn string(&mut self, column: &Column) -> Option<&'a str> {
        match self.scalar(
            column
                .stored
                .as_ref()
                .filter(|field| field.kind == Kind::String)?,
        )? {
            Scalar::Text(text) => str::from_utf8(text).ok(),
            _ => None,
        }
    }

    /// Calls `visitor` with the value of a column, and decodes as little as it can.
    pub(super) fn visit(
        &mut self,
        column: &Column,
        visitor: &mut dyn FnMut(&mut Evaluator, Lookup<'_>) -> Result<bool>,
    ) -> Result<bool> {
        if column.is_derived() {
            return self.visit_derived(column, visitor);
        }
        let mut visit = |evaluator: &mut Evaluator, start: &dyn Any, skipped| {
            let mut computed = Computed::default();
            let found = column.find(start, skipped, &mut computed, &mut evaluator.budget)?;
            visitor(evaluator, found)
        };
        if let [Segment::Id, ..] = column.path() {
            let id = self.evaluator.source.decode_id(self.id)?;
            return visit(self.evaluator, &*id, 0);
        }
        if let Some(field) = &column.stored
            && let Some(value) = self.decode_field(field)
        {
            let result = visit(self.evaluator, &*value, 1);
            self.evaluator.stored.values[field.member] = Some(value);
            return result;
        }
        let Evaluator {
            source,
            stored,
            budget,
            variants,
            ..
        } = &mut *self.evaluator;
        let document: &dyn Any = match (&mut self.decoded, self.contents) {
            (_, Contents::Decoded(value)) => value,
            (Some(decoded), _) => &**decoded,
            (decoded, Contents::Plain(bytes)) => {
                budget.spend(bytes.len())?;
                &**decoded.insert(source.decode(bytes, variants)?)
            }
            (decoded, Contents::Stripped(dictionary, stripped, length)) => {
                budget.spend(length)?;
                stored.restored.clear();
                let fields = self
                    .fields
                    .as_ref()
                    .filter(|_| dictionary.restore(stripped, length, &mut stored.restored));
                let shape = fields
                    .ok_or_else(|| {
                        Error::damaged("its contents do not fit the collection's dictionary")
                    })?
                    .shape();
                let decoded = decoded.insert(source.decode(&stored.restored, variants)?);
                stored.learn(source, dictionary, shape);
                // From here on, the decoded value is the shorter way.
                self.fields = None;
                &**decoded
            }
        };
        visit(self.evaluator, document, 0)
    }

    /// Decodes one field by itself, if the fast path applies.
    fn decode_field(&mut self, field: &StoredField) -> Option<Boxed> {
        let (Contents::Stripped(dictionary, ..), Some(fields)) = (self.contents, &mut self.fields)
        else {
            return None;
        };
        let stored = &mut self.evaluator.stored;
        let position = stored
            .position(fields.shape(), field.member)
            .filter(|position| *position < OMITTED)?;
        let bytes = stored.extractor.extract(dictionary, fields, position)?;
        self.evaluator.budget.spend(bytes.len()).ok()?;
        match slot(&mut stored.values, field.member).take() {
            Some(mut value) => field
                .codec
                .overwrite(bytes, &mut *value)
                .ok()
                .map(|()| value),
            None => field.codec.read(bytes).ok(),
        }
    }
}
