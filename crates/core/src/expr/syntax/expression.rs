//! `Expression`: a computed value. It is a step of a path, so it can stand wherever a field can.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Aggregate, Filter, Literal, Order, Path, Segment, limits};
use crate::value::names::CollectionName;
use crate::value::serialization::to_vec;

/// A value that is computed from others. Their paths begin where its own does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Expression {
    /// A constant.
    Constant(Literal),
    /// A function with its operands.
    Call(
        Function,
        #[serde(deserialize_with = "limits::paths")] Vec<Path>,
    ),
    /// The first of two values if a condition holds, and otherwise the second. The other one is not evaluated.
    Choice(
        Filter,
        #[serde(deserialize_with = "limits::paths")] Vec<Path>,
    ),
    /// An aggregate of the current group.
    Aggregate(Aggregate),
    /// An aggregate of the documents that refer to this one: a correlated subquery.
    Subquery(Box<Referrers>, Aggregate),
}

/// A scalar function. Except for `Coalesce`, the result is `None` if an operand is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Function {
    /// `a + b`.
    Add,
    /// `a - b`.
    Subtract,
    /// `a * b`.
    Multiply,
    /// `a / b`. That of two integers is rounded towards zero.
    Divide,
    /// `a % b`, with the sign of `a`.
    Remainder,
    /// `round(number, places)`. Halves are rounded away from zero.
    Round,
    /// `coalesce(a, b)`: `b` if `a` is `None`.
    Coalesce,
    /// `left(text, count)`: the first characters.
    Left,
    /// `day(time)` or `day(time, zone)`, such as `2031-03-20`.
    Day,
    /// The week of ISO 8601, such as `2031-W12`.
    Week,
    /// The month, such as `2031-03`.
    Month,
    /// The year, such as `2031`.
    Year,
    /// `add_seconds(time, seconds)`.
    AddSeconds,
    /// `seconds_since(later, earlier)`, rounded towards zero.
    SecondsSince,
}

/// The documents of a collection that refer to one document.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Referrers {
    /// Their collection.
    pub collection: CollectionName,
    /// Their reference, or list of references.
    #[serde(deserialize_with = "limits::list")]
    pub field: Path,
    /// The condition on them.
    pub filter: Filter,
    /// Their sort keys.
    #[serde(deserialize_with = "limits::list")]
    pub order: Vec<Order>,
    /// Their greatest number.
    pub limit: Option<u64>,
}

impl Function {
    /// Returns its name or its operator in text.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Remainder => "%",
            Self::Round => "round",
            Self::Coalesce => "coalesce",
            Self::Left => "left",
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
            Self::Year => "year",
            Self::AddSeconds => "add_seconds",
            Self::SecondsSince => "seconds_since",
        }
    }

    pub(crate) const fn is_operator(self) -> bool {
        self.name().len() == 1
    }

    /// Returns the result for two operands.
    pub(crate) fn of(self, first: Path, second: Path) -> Path {
        Expression::Call(self, vec![first, second]).into_path()
    }
}

impl Expression {
    /// Returns the expression that a path consists of.
    pub fn of(path: &[Segment]) -> Option<&Self> {
        match path {
            [Segment::Compute(expression)] => Some(expression),
            _ => None,
        }
    }

    /// Returns the path of its value. Beyond the limits on depth and size, that is a constant which binding refuses.
    pub fn into_path(self) -> Path {
        vec![Segment::Compute(Arc::new(self.nestable()))]
    }

    /// Returns the values and the condition that it reads from its own document.
    pub fn operands(&self) -> (&[Path], Option<&Filter>) {
        match self {
            Self::Call(_, operands) => (operands, None),
            Self::Choice(condition, branches) => (branches, Some(condition)),
            Self::Aggregate(one) => (one.path().map_or(&[], std::slice::from_ref), None),
            Self::Constant(_) | Self::Subquery(..) => (&[], None),
        }
    }
}

/// Constants must be of one type too: `a / 2` is not `a / 2.0`.
impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
            || matches!((to_vec(self), to_vec(other)), (Ok(one), Ok(other)) if one == other)
    }
}

impl Eq for Expression {}

impl Hash for Expression {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::mem::discriminant(self).hash(state);
    }
}

impl Referrers {
    /// Returns all that refer by this field.
    pub const fn new(collection: CollectionName, field: Path) -> Self {
        Self {
            collection,
            field,
            filter: Filter::TRUE,
            order: Vec::new(),
            limit: None,
        }
    }

    /// Returns the path of one of their aggregates. `parent` leads to the document that they refer to.
    pub(crate) fn aggregate(self, mut parent: Path, aggregate: Aggregate) -> Path {
        parent.extend(Expression::Subquery(Box::new(self), aggregate).into_path());
        parent
    }

    /// Returns the condition that there is one.
    pub(crate) fn exists(mut self, parent: Path) -> Filter {
        self.limit = Some(self.limit.unwrap_or(1).min(1));
        Filter::Field(
            self.aggregate(parent, Aggregate::Count),
            super::joins::IS_POSITIVE,
        )
    }
}
