//! The evaluation of derived columns on a row.

use std::any::Any;
use std::cmp::Ordering;

use bonsaidb_pot::Scalar;

use super::numeric::Fault;
use super::time::seconds_since;
use super::{Datum, Derived, Form, Numeric};
use crate::expr::evaluate::column::Lookup;
use crate::expr::evaluate::dynamic::{SOME, is_satisfied};
use crate::expr::evaluate::stored::Kind;
use crate::expr::evaluate::{Column, Contents, Evaluator, Row};
use crate::expr::syntax::Comparison;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// Splits the key of a column that stands for [each element](Column::is_each) into the keys of the elements.
pub fn element_keys(mut all: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = all.split_first_chunk()?;
        all = rest;
        all.split_off(..usize::from_le_bytes(*length))
    })
}

impl Row<'_> {
    /// Returns the value of a column of numbers, unless it is `None`.
    ///
    /// # Errors
    ///
    /// Those of the type, and [`Error::InvalidRequest`] for another value.
    pub fn number(&mut self, column: &Column) -> Result<Option<Numeric>> {
        if let Some(field) = &column.stored
            && let Some(scalar) = self.scalar(field)
        {
            match (scalar, field.word(scalar)) {
                (Scalar::Integer(number), Some(_)) => return Ok(Some(Numeric::Integer(number))),
                (Scalar::Float(number), Some(_)) => return Ok(Some(Numeric::Float(number))),
                // The type rounds a longer one.
                (Scalar::Text(text), _) if field.kind == Kind::Decimal && text.len() <= 28 => {
                    if let Some(number) = Numeric::parse(text) {
                        return Ok(Some(number));
                    }
                }
                _ => {}
            }
        }
        let value = match column.derived {
            None => self.value(column)?,
            Some(_) => match self.datum(column, Form::Number)? {
                Datum::Number(number) => return Ok(Some(number)),
                other => column.value_of(other)?,
            },
        };
        Numeric::of_truncated(&value).map_err(|fault| fault.of(column))
    }

    pub(in crate::expr::evaluate) fn compare_numbers(
        &mut self,
        left: &Column,
        comparison: Comparison,
        right: &Column,
    ) -> Result<bool> {
        let (left, right) = (self.number(left)?, self.number(right)?);
        let order = left
            .zip(right)
            .and_then(|(left, right)| left.compare(right));
        Ok(is_satisfied(
            comparison,
            order.map_or(left == right, Ordering::is_eq),
            order,
        ))
    }

    #[inline(never)]
    pub(in crate::expr::evaluate) fn derived_value(&mut self, column: &Column) -> Result<Value> {
        column.value_of(self.datum(column, Form::Value)?)
    }

    #[inline(never)]
    pub(in crate::expr::evaluate) fn append_derived_key(
        &mut self,
        column: &Column,
        key: &mut Vec<u8>,
    ) -> Result<()> {
        let start = key.len();
        // The usual keys of groups take no allocation.
        match column.derived.as_ref().map(|derived| (derived, &**derived)) {
            Some((_, Derived::Period(time, period))) => match time.read(self)? {
                Some(time) => period.append(time, key).map_err(|fault| fault.of(column))?,
                None => column.append_null(0, key),
            },
            Some((derived, Derived::Target(target))) => {
                self.target(derived, target, Form::Key, |datum| match datum {
                    Datum::Key(own) => {
                        key.extend_from_slice(own);
                        Ok(())
                    }
                    other => column.append_datum(other.clone(), key),
                })?;
            }
            _ => column.append_datum(self.datum(column, Form::Key)?, key)?,
        }
        self.evaluator.budget.spend(key.len() - start)
    }

    #[inline(never)]
    pub(in crate::expr::evaluate) fn visit_derived(
        &mut self,
        column: &Column,
        visitor: &mut dyn FnMut(&mut Evaluator, Lookup<'_>) -> Result<bool>,
    ) -> Result<bool> {
        match (self.derived_value(column)?, column.leaf.codec()) {
            (Value::None | Value::Some(_), _) => visitor(self.evaluator, Lookup::Missing),
            (Value::Text(text), _) if column.leaf.is::<String>() => {
                visitor(self.evaluator, Lookup::Some(&text))
            }
            (value, Some(codec)) => visitor(self.evaluator, Lookup::Some(&*codec.convert(&value)?)),
            (value, None) => visitor(self.evaluator, Lookup::Some(&value)),
        }
    }

    /// Evaluates any column, preferably to the given form.
    pub(super) fn datum(&mut self, column: &Column, form: Form) -> Result<Datum> {
        let Some(derived) = &column.derived else {
            return self.field(column, form);
        };
        self.evaluator.budget.spend(0)?;
        let number = |result: Option<Result<Numeric, Fault>>| {
            result
                .map_or(Ok(Datum::Null), |result| result.map(Datum::Number))
                .map_err(|fault| fault.of(column))
        };
        match &**derived {
            Derived::Constant(datum) => Ok(datum.clone()),
            Derived::Arithmetic(function, class, [left, right]) => {
                let both = self.number(left)?.zip(self.number(right)?);
                number(both.map(|(left, right)| left.apply(*function, right, *class)))
            }
            Derived::Convert(class, inner) => number(self.number(inner)?.map(|one| one.to(*class))),
            Derived::Cast(inner) => self.value(inner).map(Datum::Value),
            Derived::Choice(condition, [first, second]) => {
                let chosen = if self.matches(condition)? {
                    first
                } else {
                    second
                };
                self.datum(chosen, form)
            }
            Derived::Left(text, count) => Ok(match self.value(text)? {
                Value::Text(text) => {
                    let end = text
                        .char_indices()
                        .nth(*count)
                        .map_or(text.len(), |(end, _)| end);
                    Datum::Key([&[SOME], &text.as_bytes()[..end]].concat())
                }
                _ => Datum::Null,
            }),
            Derived::Period(time, period) => {
                let (Some(time), mut key) = (time.read(self)?, Vec::new()) else {
                    return Ok(Datum::Null);
                };
                period
                    .append(time, &mut key)
                    .map_err(|fault| fault.of(column))?;
                Ok(Datum::Key(key))
            }
            Derived::AddSeconds(time, seconds) => match time.read(self)?.zip(self.number(seconds)?)
            {
                Some((start, Numeric::Integer(seconds))) => time.after(start, seconds),
                Some(_) => Err(Fault("takes a whole number of seconds")),
                None => Ok(Datum::Null),
            }
            .map_err(|fault| fault.of(column)),
            Derived::SecondsSince(later, earlier) => {
                let both = later.read(self)?.zip(earlier.read(self)?);
                number(
                    both.map(|(later, earlier)| {
                        Ok(Numeric::Integer(seconds_since(later, earlier)))
                    }),
                )
            }
            Derived::Part(whole, part) => self.part(whole, part, form),
            Derived::Each(list, element) => self.each(list, element, form),
            Derived::Target(target) => {
                self.target(derived, target, form, |datum| Ok(datum.clone()))
            }
            Derived::Subquery(referrers, aggregate) => self
                .related()?
                .aggregate(referrers, aggregate, self.id)
                .map(Datum::Value),
            Derived::Input(position, _) => self
                .input(*position)
                .map(Datum::Value)
                .ok_or_else(|| Error::internal("the row is no group")),
        }
    }

    fn field(&mut self, column: &Column, form: Form) -> Result<Datum> {
        match form {
            Form::Number => Ok(self.number(column)?.map_or(Datum::Null, Datum::Number)),
            Form::Key if column.leaf.key().is_some() => {
                let mut key = Vec::with_capacity(32);
                key.extend((column.options == 0).then_some(SOME));
                self.append_key(column, &mut key).map(|()| Datum::Key(key))
            }
            Form::Key | Form::Value => self.value(column).map(Datum::Value),
        }
    }

    fn input(&self, position: usize) -> Option<Value> {
        let Contents::Decoded(group) = self.contents else {
            return None;
        };
        group.downcast_ref::<Vec<Value>>()?.get(position).cloned()
    }

    #[inline(never)]
    fn part(&mut self, whole: &Column, part: &Column, form: Form) -> Result<Datum> {
        let mut datum = Datum::Null;
        self.visit(whole, &mut |evaluator, found| {
            if let Lookup::Some(value) = found {
                datum = Row::new(evaluator, &[], Contents::Decoded(value)).datum(part, form)?;
            }
            Ok(true)
        })?;
        Ok(datum)
    }

    #[inline(never)]
    fn each(&mut self, list: &Column, element: &Column, form: Form) -> Result<Datum> {
        let (mut keys, mut values, mut key) = (Vec::new(), Vec::new(), Vec::new());
        self.any(list, &mut |row| {
            if form == Form::Key {
                key.clear();
                key.extend((!element.is_optional()).then_some(SOME));
                row.key(element, &mut key)?;
                keys.extend(key.len().to_le_bytes().iter().chain(&key));
            } else {
                values.push(row.value(element)?);
            }
            Ok(false)
        })?;
        Ok(if form == Form::Key {
            Datum::Key(keys)
        } else {
            Datum::Value(Value::List(values))
        })
    }
}

impl Column {
    fn value_of(&self, datum: Datum) -> Result<Value> {
        match datum {
            Datum::Null => Ok(Value::None),
            Datum::Number(number) => Ok(number.value()),
            Datum::Key(key) => self.decode_key(&key),
            Datum::Value(value) => Ok(value),
        }
    }

    pub(super) fn append_datum(&self, datum: Datum, key: &mut Vec<u8>) -> Result<()> {
        let mut append = |value: &dyn Any| self.append_key(Lookup::Some(value), key);
        match datum {
            Datum::Null | Datum::Value(Value::None) => self.append_null(0, key),
            Datum::Key(own) => key.extend_from_slice(&own),
            Datum::Number(Numeric::Integer(number)) if self.leaf.is::<i128>() => append(&number)?,
            Datum::Number(Numeric::Float(number)) if self.leaf.is::<f64>() => append(&number)?,
            #[cfg(feature = "rust_decimal")]
            Datum::Number(number) if self.leaf.is::<rust_decimal::Decimal>() => {
                append(&number.decimal().map_err(|fault| fault.of(self))?)?;
            }
            Datum::Number(Numeric::Decimal(..)) if !self.is_key() => {
                return Err(Fault(
                    "is a decimal, which only the program with its types can compare",
                )
                .of(self));
            }
            Datum::Value(Value::Text(text)) if self.leaf.is::<String>() => append(&text)?,
            other if self.is_key() => key.extend(self.encode_key(&self.value_of(other)?)?),
            other => append(&self.value_of(other)?)?,
        }
        Ok(())
    }
}
