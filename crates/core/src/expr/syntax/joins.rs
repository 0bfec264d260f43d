//! The joins of an expression. Each names its collection, so permissions, access rules, closures and live queries find them
//! without a schema.

use bonsaidb_collections::sort;
use serde::{Deserialize, Serialize};

use super::{
    Aggregate, Comparison, Expression, Filter, Literal, Number, Order, Referrers, Segment, Test,
    Update,
};
use crate::value::names::CollectionName;
use crate::value::serialization::Value;

/// The test of a count by which a filter asks whether there is a referrer.
pub(super) const IS_POSITIVE: Test =
    Test::Compare(Comparison::Greater, Literal::Number(Number::Unsigned(0)));

/// A use of related documents.
#[derive(Clone, Copy, Debug)]
pub enum Join<'a> {
    /// The value at a path of a reference's target, perhaps with its test.
    Target(&'a CollectionName, &'a [Segment], Option<&'a Test>),
    /// The targets of a reference, as they are stored.
    Documents(&'a CollectionName),
    /// The referrers of a document, or one of their aggregates.
    Referrers(&'a Referrers, Option<&'a Aggregate>),
}

impl<'a> Join<'a> {
    /// Returns the collection that it reads.
    pub const fn collection(self) -> &'a CollectionName {
        match self {
            Self::Target(collection, ..) | Self::Documents(collection) => collection,
            Self::Referrers(referrers, _) => &referrers.collection,
        }
    }
}

/// A collection that a query joins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Relation {
    /// Its name.
    pub collection: CollectionName,
    /// Whether the query lists its documents. Otherwise it gets them by id.
    pub is_listed: bool,
}

/// A callback for each join.
pub type JoinVisitor<'a, 'v> = &'v mut dyn FnMut(Join<'a>);

/// A part of a request that may have joins.
pub trait Joined {
    /// Visits its joins, also those within others.
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>);

    /// Whether it has any.
    fn has_joins(&self) -> bool {
        let mut has_any = false;
        self.visit_joins(&mut |_| has_any = true);
        has_any
    }

    /// Returns the distinct collections of its joins.
    fn relations(&self) -> Vec<Relation> {
        let mut all = Vec::new();
        self.visit_joins(&mut |join| {
            all.push(Relation {
                collection: join.collection().clone(),
                is_listed: matches!(join, Join::Referrers(..)),
            });
        });
        sort(&mut all);
        all.dedup();
        all
    }
}

fn visit_path<'a>(path: &'a [Segment], test: Option<&'a Test>, visit: JoinVisitor<'a, '_>) {
    for (position, segment) in path.iter().enumerate() {
        match segment {
            Segment::Target(name) => visit(Join::Target(name, &path[position + 1..], test)),
            Segment::Compute(expression) => expression.visit_joins(visit),
            _ => {}
        }
    }
}

impl Joined for Vec<Segment> {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        visit_path(self, None, visit);
    }
}

impl<T: Joined> Joined for [T] {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        for one in self {
            one.visit_joins(visit);
        }
    }
}

impl<A: Joined, B: Joined> Joined for (&A, &B) {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.0.visit_joins(visit);
        self.1.visit_joins(visit);
    }
}

impl Joined for Expression {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        let (operands, condition) = self.operands();
        operands.visit_joins(visit);
        if let Some(condition) = condition {
            condition.visit_joins(visit);
        }
        if let Self::Subquery(referrers, aggregate) = self {
            visit(Join::Referrers(referrers, Some(aggregate)));
            referrers.visit_joins(visit);
            aggregate.visit_joins(visit);
        }
    }
}

/// The joins within them.
impl Joined for Referrers {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.filter.visit_joins(visit);
        self.order.visit_joins(visit);
    }
}

impl Joined for Aggregate {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        if let Some(path) = self.path() {
            path.visit_joins(visit);
        }
    }
}

impl Joined for Order {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.path.visit_joins(visit);
    }
}

impl Joined for Update {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.inputs().for_each(|input| input.visit_joins(visit));
    }
}

impl Joined for Filter {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        visit_filter(self, super::DEPTH_MAX, visit);
    }
}

/// A program can build a filter of any depth. Binding refuses one that this does not visit whole.
fn visit_filter<'a>(filter: &'a Filter, depth: usize, visit: JoinVisitor<'a, '_>) {
    let Some(depth) = depth.checked_sub(1) else {
        return;
    };
    match filter {
        Filter::And(all) | Filter::Or(all) => {
            for one in all {
                visit_filter(one, depth, visit);
            }
        }
        Filter::Not(inner) => visit_filter(inner, depth, visit),
        Filter::Field(path, Test::CompareField(_, other)) => {
            path.visit_joins(visit);
            other.visit_joins(visit);
        }
        Filter::Field(path, test) => {
            visit_path(path, Some(test), visit);
            if let Test::Any(inner) = test {
                visit_filter(inner, depth, visit);
            }
        }
        Filter::Invalid(_) => {}
    }
}

#[doc(hidden)]
impl Filter {
    /// If it holds only where the target of one reference exists and matches a filter, returns the path of that target, and that filter.
    pub fn as_condition_on_target(&self) -> Option<(&[Segment], Self)> {
        let is_value = |literal: &Literal| {
            literal
                .value()
                .is_ok_and(|value| !matches!(value, Value::None | Value::Unit))
        };
        match self {
            Self::And(all) | Self::Or(all) => {
                let parts = all.iter().map(Self::as_condition_on_target);
                let (targets, parts): (Vec<_>, _) = parts.collect::<Option<_>>()?;
                let first = *targets.first()?;
                let join = if matches!(self, Self::And(_)) {
                    Self::And
                } else {
                    Self::Or
                };
                targets
                    .iter()
                    .all(|one| *one == first)
                    .then(|| (first, join(parts)))
            }
            Self::Field(path, test) => {
                let (target, rest) = path.split_at(path.iter().position(Segment::is_derived)? + 1);
                let rejects_none = match test {
                    Test::Compare(Comparison::NotEqual, literal) => *literal == Literal::Null,
                    Test::Compare(_, literal) => is_value(literal),
                    Test::In(literals) => literals.iter().all(is_value),
                    Test::CompareField(..) | Test::IsMissing => false,
                    Test::StartsWith(_) | Test::EndsWith(_) | Test::Contains(_) | Test::Any(_) => {
                        true
                    }
                };
                (rejects_none && matches!(target, [.., Segment::Target(_)]))
                    .then(|| (target, Self::Field(rest.to_vec(), test.clone())))
            }
            Self::Not(_) | Self::Invalid(_) => None,
        }
    }

    /// Returns the referrers of which it demands one.
    pub fn as_required_referrers(&self) -> Option<&Referrers> {
        match self {
            Self::Field(path, test) if *test == IS_POSITIVE => match Expression::of(path)? {
                Expression::Subquery(referrers, Aggregate::Count) => Some(referrers),
                _ => None,
            },
            _ => None,
        }
    }
}
