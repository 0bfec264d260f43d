//! The check of paths, filters and field updates against a [`Mismatch`].
//!
//! A path that leaves the described part of a type passes: the binder decides about it.

use std::sync::Arc;

use bonsaidb_core::internal::expr::syntax::{
    Aggregate, Comparison, Edit, Expression, Filter, Function, Literal, Segment, Test, Update,
    UpdateStep,
};
use bonsaidb_core::internal::value::types::Tagging;
use bonsaidb_core::serialization::Value;

use super::locations::{Form, Location};
use super::{Cause, Mismatch, Verdict, refuse};

/// The meaning that the values at a path must have in common for both programs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// They are returned, added or compared for equality.
    Value,
    /// They are ordered.
    Order,
}

impl Use {
    const fn of(comparison: Comparison) -> Self {
        match comparison {
            Comparison::Equal | Comparison::NotEqual => Self::Value,
            _ => Self::Order,
        }
    }
}

impl Mismatch {
    pub fn check_path(&self, path: &[Segment], used: Use) -> Verdict {
        self.check_value(0, path, used)
    }

    fn check_value(&self, from: usize, path: &[Segment], used: Use) -> Verdict {
        let Some(Segment::Compute(expression)) = path.first() else {
            return self.check_use(self.follow(from, path)?, used);
        };
        let used = match &**expression {
            Expression::Aggregate(Aggregate::Min(_) | Aggregate::Max(_)) => Use::Order,
            Expression::Call(Function::Coalesce, _) | Expression::Choice(..) => used,
            _ => Use::Value,
        };
        let (operands, condition) = expression.operands();
        operands
            .iter()
            .try_for_each(|operand| self.check_value(from, operand, used))?;
        condition.map_or(Ok(()), |condition| self.check_filter_at(from, condition))
    }

    /// The filter must be within the limit on its depth.
    pub fn check_filter(&self, filter: &Filter) -> Verdict {
        self.check_filter_at(0, filter)
    }

    pub fn check_update(&self, update: &Update) -> Verdict {
        for step in &update.changes {
            let UpdateStep::Field(path, edit) = step else {
                continue;
            };
            let location = self.follow(0, path)?;
            match edit {
                Edit::Assign(input) => self.check_value(0, input, Use::Value)?,
                Edit::Set(literal) => self.check_literal(location, literal, true)?,
                Edit::Push(literal) => {
                    self.check_literal(self.element(location), literal, false)?;
                }
                Edit::Remove(literal) => {
                    self.check_literal(self.element(location), literal, true)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn check_filter_at(&self, from: usize, filter: &Filter) -> Verdict {
        match filter {
            Filter::And(all) | Filter::Or(all) => {
                (all.iter()).try_for_each(|one| self.check_filter_at(from, one))
            }
            Filter::Not(inner) => self.check_filter_at(from, inner),
            Filter::Field(path, test) => self.check_test(from, self.follow(from, path)?, test),
            _ => Ok(()),
        }
    }

    fn check_test(&self, from: usize, location: Option<usize>, test: &Test) -> Verdict {
        match test {
            Test::Compare(comparison, literal) if Use::of(*comparison) == Use::Value => {
                self.check_literal(location, literal, true)
            }
            Test::Compare(..) => self.check_use(location, Use::Order),
            Test::CompareField(comparison, other) => {
                self.check_use(location, Use::of(*comparison))?;
                self.check_use(self.follow(from, other)?, Use::of(*comparison))
            }
            Test::In(literals) => (literals.iter())
                .try_for_each(|literal| self.check_literal(location, literal, true)),
            Test::Contains(literal) => self.check_literal(self.element(location), literal, true),
            Test::Any(inner) => {
                let element = self.element(location);
                element.map_or(Ok(()), |element| self.check_filter_at(element, inner))
            }
            Test::IsMissing => Ok(()),
            _ => self.check_use(location, Use::Value),
        }
    }

    fn check_use(&self, location: Option<usize>, used: Use) -> Verdict {
        let Some(location) = location.map(|index| &self.locations.0[index]) else {
            return Ok(());
        };
        refuse(location.changed_below.as_ref())?;
        refuse(location.unordered.as_ref().filter(|_| used == Use::Order))
    }

    /// Checks the names in a constant. One that `is_whole` replaces a stored value, or is compared with it.
    fn check_literal(&self, location: Option<usize>, literal: &Literal, is_whole: bool) -> Verdict {
        let (value, bytes) = match literal {
            Literal::Text(text) => (Value::Text(text.clone()), text.len()),
            // The binder refuses a constant that is malformed.
            Literal::Value(bytes) => (Value::from_slice(bytes).unwrap_or(Value::None), bytes.len()),
            // Key bytes have the numbers of variants.
            Literal::Key(_) => return self.check_use(location, Use::Order),
            _ => return Ok(()),
        };
        let check = |index, value: &Value| {
            let is_struct = is_whole && matches!(value, Value::Map(_));
            let (at, location) = (&self.locations.0[index], self.locations.resolve(index));
            check_name(at)?;
            refuse((at.partial.as_ref().or(location.partial.as_ref())).filter(|_| is_struct))
        };
        location.map_or(Ok(()), |location| {
            self.visit(location, &value, bytes, &check)
        })
    }

    fn element(&self, location: Option<usize>) -> Option<usize> {
        let location = self.locations.resolve(location?);
        let has_elements = matches!(location.form, Form::List | Form::Map | Form::Tuple);
        location.parts.last().copied().filter(|_| has_elements)
    }

    /// Returns the type that a struct flattens, if a segment names its field, its variant or its tag.
    fn flattened_with(&self, index: usize, segment: &Segment) -> Option<usize> {
        let location = self.locations.resolve(index);
        let name = match segment {
            Segment::Name(name) if !location.names.contains_key(&**name) => name,
            Segment::Member(name) => name,
            _ => return None,
        };
        location.flattened.iter().copied().find(|part| {
            let Location { form, names, .. } = &self.locations.0[*part];
            match form {
                Form::Enum(Tagging::Internal(tag) | Tagging::Adjacent(tag, _), _)
                    if tag == name =>
                {
                    true
                }
                _ => names.contains_key(&**name),
            }
        })
    }

    /// Returns the location at the end of a path, if it is described. Fails if a name on the way has changed.
    fn follow(&self, mut index: usize, path: &[Segment]) -> Result<Option<usize>, Arc<Cause>> {
        if let Some(Segment::Compute(_)) = path.first() {
            return self.check_value(index, path, Use::Order).map(|()| None);
        }
        for segment in path {
            index = self.flattened_with(index, segment).unwrap_or(index);
            let location = self.locations.resolve(index);
            let next = match (&location.form, segment) {
                // The rest is checked against the types of the target.
                (_, Segment::Target(_)) => {
                    self.check_use(Some(index), Use::Value).map(|()| None)?
                }
                (_, Segment::Id | Segment::Length) => None,
                (Form::Enum(tagging, _), Segment::Name(name) | Segment::Member(name)) => {
                    match (location.names.get(&**name), tagging) {
                        (Some(variant), _) => Some(*variant),
                        (_, Tagging::Internal(tag) | Tagging::Adjacent(tag, _)) if tag == name => {
                            Some(index)
                        }
                        // It may be a field of any variant.
                        _ => refuse(location.changed_below.as_ref()).map(|()| None)?,
                    }
                }
                // A flattened struct and a newtype have no location of their own.
                (_, Segment::Member(_) | Segment::Lower) => Some(index),
                (Form::Struct(_), Segment::Name(name)) => {
                    let field = location.names.get(&**name).copied();
                    // Otherwise it may be a field of any flattened variant.
                    let mut flattened = location.flattened.iter().filter(|_| field.is_none());
                    flattened.try_for_each(|part| self.check_use(Some(*part), Use::Value))?;
                    field
                }
                (Form::Tuple, Segment::Index(position)) => {
                    let position = usize::try_from(*position).ok();
                    let part = position.and_then(|position| location.parts.get(position));
                    part.or(location.parts.last()).copied()
                }
                (Form::Map, _) => {
                    let key = match segment {
                        Segment::Name(name) => Literal::Text(name.clone()),
                        Segment::Key(key) => Literal::Value(key.clone()),
                        _ => Literal::Null,
                    };
                    self.check_literal(location.parts.first().copied(), &key, true)?;
                    location.parts.last().copied()
                }
                _ => self.element(Some(index)),
            };
            let Some(next) = next else {
                return Ok(None);
            };
            check_name(&self.locations.0[next])?;
            index = next;
        }
        check_name(&self.locations.0[index]).map(|()| Some(index))
    }
}

fn check_name(location: &Location) -> Verdict {
    refuse(location.changed.as_ref().or(location.unknown.as_ref()))
}
