//! Name resolution for parsed expressions. Text such as `member.surname` does not say that it leaves its collection, and this
//! adds the steps that do. It leaves what it cannot resolve to the errors of binding.

use std::sync::Arc;

use crate::Result;
use crate::expr::evaluate::bind::Binder;
use crate::expr::evaluate::location::Location;
use crate::expr::evaluate::{Evaluator, Source};
use crate::expr::syntax::{Expression, Filter, Path, Referrers, Segment, Test};
use crate::value::names::CollectionName;

impl Evaluator {
    /// Makes the joins of a parsed filter explicit.
    pub fn resolve_filter(&self, filter: &mut Filter) {
        let binder = Binder::new(&self.source);
        if filter.check().is_ok() {
            binder.resolve_filter(&binder.root(), filter);
        }
    }

    /// Makes the joins of a parsed value explicit.
    pub fn resolve_path(&self, path: &mut Path) {
        let binder = Binder::new(&self.source);
        let _ = binder.resolve_path(&binder.root(), path);
    }

    /// Makes the joins of parsed referrers explicit, and completes the name of their collection.
    pub(crate) fn resolve_referrers(&self, referrers: &mut Referrers) {
        let _ = Binder::new(&self.source).resolve_referrers(referrers, None);
    }
}

impl Binder<'_> {
    fn resolve_filter(&self, scope: &Location, filter: &mut Filter) {
        match filter {
            Filter::And(all) | Filter::Or(all) => {
                for one in all {
                    self.resolve_filter(scope, one);
                }
            }
            Filter::Not(inner) => self.resolve_filter(scope, inner),
            Filter::Field(path, test) => _ = self.resolve_test(scope, path, test),
            Filter::Invalid(_) => {}
        }
    }

    fn resolve_test(&self, scope: &Location, path: &mut Path, test: &mut Test) -> Result<()> {
        self.resolve_path(scope, path)?;
        match test {
            Test::CompareField(_, other) => self.resolve_path(scope, other)?,
            Test::Any(inner) => {
                self.resolve_filter(&self.elements(&mut self.column(scope, path)?)?, inner);
            }
            _ => {}
        }
        Ok(())
    }

    fn resolve_path(&self, scope: &Location, path: &mut Path) -> Result<()> {
        if let Some(Segment::Compute(expression)) = path.first_mut() {
            return self.resolve_expression(scope, Arc::make_mut(expression));
        }
        // An element may itself be a reference.
        for at in usize::from(scope.path.is_empty())..path.len() {
            let (before, mut rest) = (&path[..at], path[at..].to_vec());
            let Ok(mut column) = self.column(scope, before) else {
                continue;
            };
            let resolved = match (&rest[0], self.source.target_of(&column)) {
                (Segment::Each, _) => {
                    rest.remove(0);
                    self.resolve_path(&self.elements(&mut column)?, &mut rest)
                        .map(|()| Segment::Each)?
                }
                (
                    Segment::Name(_) | Segment::Member(_) | Segment::Id | Segment::Compute(_),
                    Some(name),
                ) => {
                    let source = self.source.other(&name)?;
                    let is_of_target = self.within(&source, |inner| {
                        inner.resolve_path(&inner.root(), &mut rest)?;
                        Ok(inner.column(&inner.root(), &rest[..1]).is_ok())
                    })?;
                    // An id that is a struct has fields too.
                    if !is_of_target && self.column(scope, &path[..=at]).is_ok() {
                        return Ok(());
                    }
                    Segment::Target(Arc::new(name))
                }
                _ => continue,
            };
            path.splice(at.., std::iter::once(resolved).chain(rest));
            break;
        }
        Ok(())
    }

    fn resolve_expression(&self, scope: &Location, expression: &mut Expression) -> Result<()> {
        let resolve = |path| self.resolve_path(scope, path);
        match expression {
            Expression::Constant(_) => Ok(()),
            Expression::Call(_, operands) => operands.iter_mut().try_for_each(resolve),
            Expression::Choice(condition, branches) => {
                self.resolve_filter(scope, condition);
                branches.iter_mut().try_for_each(resolve)
            }
            Expression::Aggregate(aggregate) => aggregate.path_mut().map_or(Ok(()), resolve),
            Expression::Subquery(referrers, aggregate) => {
                self.resolve_referrers(referrers, aggregate.path_mut())
            }
        }
    }

    fn resolve_referrers(&self, referrers: &mut Referrers, value: Option<&mut Path>) -> Result<()> {
        if let Some(name) = full_name(self.source, &referrers.collection) {
            referrers.collection = name;
        }
        self.within(&*self.source.other(&referrers.collection)?, |inner| {
            inner.resolve_filter(&inner.root(), &mut referrers.filter);
            let mut paths = referrers
                .order
                .iter_mut()
                .map(|key| &mut key.path)
                .chain(value);
            paths.try_for_each(|path| inner.resolve_path(&inner.root(), path))
        })
    }
}

/// Returns the only collection that a parsed name stands for, with or without its authority.
fn full_name(source: &Source, parsed: &CollectionName) -> Option<CollectionName> {
    let ((_, links), text) = (source.linked().ok()?, parsed.name.as_ref());
    let all = links.sources.iter().map(|(name, _)| name);
    let mut named = all.filter(|name| name.name.as_ref() == text || name.to_string() == text);
    named
        .next()
        .filter(|name| *name != parsed && named.next().is_none())
        .cloned()
}
