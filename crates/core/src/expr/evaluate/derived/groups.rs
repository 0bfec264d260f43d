//! The binding of what concerns groups: their keys, their aggregates, and the expressions on these two.

use std::cell::RefCell;
use std::sync::Arc;

use super::{Class, Derived};
use crate::expr::evaluate::bind::Binder;
use crate::expr::evaluate::errors::refused;
use crate::expr::evaluate::{Column, Evaluator, Predicate, Source};
use crate::expr::reflect::Levels;
use crate::expr::syntax::{Aggregate, DisplayPath, Expression, Filter, Segment};
use crate::{Error, Result};

/// Binds expressions to groups. A group is evaluated as the [decoded](crate::expr::evaluate::Contents::Decoded) `Vec` of the serde
/// values of its keys and then of its aggregates.
#[derive(Debug)]
pub struct GroupBinder {
    source: Arc<Source>,
    keys: Vec<Column>,
    aggregates: RefCell<Vec<Aggregate>>,
}

#[allow(clippy::missing_errors_doc)] // They are those of `Evaluator`.
impl GroupBinder {
    /// Returns the binder for groups with these keys, and at least these aggregates.
    pub fn new(evaluator: &Evaluator, keys: Vec<Column>, aggregates: Vec<Aggregate>) -> Self {
        Self {
            source: Arc::clone(&evaluator.source),
            keys,
            aggregates: aggregates.into(),
        }
    }

    /// Binds a value.
    pub fn column(&self, path: &[Segment]) -> Result<Column> {
        let binder = self.binder();
        binder.column(&binder.root(), path)
    }

    /// Binds a sort key.
    pub fn ordered_column(&self, path: &[Segment]) -> Result<Column> {
        self.column(path)?.ordered()
    }

    /// Binds a condition.
    pub fn predicate(&self, filter: &Filter) -> Result<Predicate> {
        filter.check()?;
        let binder = self.binder();
        binder.predicate(&binder.root(), filter)
    }

    /// Returns the given aggregates, and then those that the expressions have added.
    pub fn into_aggregates(self) -> Vec<Aggregate> {
        self.aggregates.into_inner()
    }

    fn binder(&self) -> Binder<'_> {
        let mut binder = Binder::new(&self.source);
        binder.groups = Some(self);
        binder
    }

    /// Returns the key or the aggregate that a path names.
    pub(super) fn input(&self, binder: &Binder<'_>, path: &[Segment]) -> Result<Option<Column>> {
        let canonical = match path {
            [Segment::Compute(_), ..] => Ok(path.to_vec()),
            _ => binder.within(&self.source, |binder| {
                Ok(binder.group_key(path)?.location.path)
            }),
        };
        let is_named = |key: &Column| canonical.as_deref().is_ok_and(|path| path == key.path());
        if let Some(position) = self.keys.iter().position(is_named) {
            let key = &self.keys[position];
            return Ok(Some(
                Derived::Input(position, key.derived.clone()).like(key.clone()),
            ));
        }
        let aggregate = match Expression::of(path) {
            Some(Expression::Aggregate(aggregate)) => aggregate,
            // Text may omit the parentheses, unless the type has such a field.
            _ if path == ["count".into()]
                && (canonical.is_err() || self.source.contents().is_none()) =>
            {
                &Aggregate::Count
            }
            _ => return canonical.map(|_| None),
        };
        let mut all = self.aggregates.borrow_mut();
        let position = all
            .iter()
            .position(|one| one == aggregate)
            .unwrap_or(all.len());
        if position == all.len() {
            all.push(aggregate.clone());
        }
        let input = Derived::Input(self.keys.len() + position, None);
        let mut column =
            binder.within(&self.source, |binder| binder.result_of(aggregate, input))?;
        column.location.path = path.to_vec();
        Ok(Some(column))
    }
}

pub(super) fn no_input(path: &[Segment]) -> Error {
    if path == ["count".into()] {
        return refused(
            path,
            &"has no single value in a group, whose size is `count()`",
        );
    }
    refused(
        path,
        &"has no single value in a group: group by it too, or take its `min` or `max`",
    )
}

impl Binder<'_> {
    fn group_key(&self, path: &[Segment]) -> Result<Column> {
        let Some(at) = path.iter().position(|segment| *segment == Segment::Each) else {
            return self.column(&self.root(), path);
        };
        let mut list = self.column(&self.root(), &path[..at])?;
        let element = self.column(&self.elements(&mut list)?, &path[at + 1..])?;
        let mut column = Derived::Each(list, element.clone()).like(element);
        column.location.path = path.to_vec();
        Ok(column)
    }

    fn argument(&self, aggregate: &Aggregate) -> Result<Option<Column>> {
        let Some(path) = aggregate.path() else {
            return Ok(None);
        };
        let column = self.column(&self.root(), path)?;
        match aggregate {
            Aggregate::Min(_) | Aggregate::Max(_) => column.ordered().map(Some),
            Aggregate::Sum(_) | Aggregate::Average(_) if !column.is_number() => {
                let (path, name) = (DisplayPath(path), aggregate.name());
                Err(Error::invalid_request(format!(
                    "`{path}` is not a number, and has no {name}"
                )))
            }
            Aggregate::Computed(_) => Err(refused(path, &"is no aggregate function")),
            _ => Ok(Some(column)),
        }
    }

    /// Gives `origin`, which yields the result of an aggregate, the type of that result.
    pub(super) fn result_of(&self, aggregate: &Aggregate, origin: Derived) -> Result<Column> {
        let class = match (aggregate, self.argument(aggregate)?) {
            (Aggregate::Min(_) | Aggregate::Max(_), Some(column)) => return Ok(origin.like(column)),
            (Aggregate::Sum(_), Some(column)) => match Class::of(&column)? {
                Class::F32 => Class::F64,
                class => class,
            },
            (Aggregate::Average(_), _) => Class::F64,
            _ => Class::Integer,
        };
        origin.of_type(Levels::UNKNOWN).converted(class)
    }
}

impl Evaluator {
    /// Binds a key of groups, which may be [each element](Column::is_each) of a list.
    ///
    /// # Errors
    ///
    /// Those of [`column`](Self::column).
    pub fn group_key(&self, path: &[Segment]) -> Result<Column> {
        Binder::new(&self.source).group_key(path)
    }

    /// Binds the value that an aggregate function takes from each document. A count takes none.
    ///
    /// # Errors
    ///
    /// Those of [`ordered_column`](Self::ordered_column), also for the sum or mean of what is no number.
    pub fn argument(&self, aggregate: &Aggregate) -> Result<Option<Column>> {
        Binder::new(&self.source).argument(aggregate)
    }
}
