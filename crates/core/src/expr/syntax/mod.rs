//! Filters, sort keys and updates as serializable expression trees.
//!
//! [Typed paths](crate::field) build them, and an [evaluator](crate::expr::evaluate) binds them to a collection. With the feature `json`,
//! they are also parsed from text, such as `status == "Open" && labels.contains("ui")`. The guide `docs/guide/filters.md` in the
//! repository has the syntax and the meaning.

mod aggregate;
mod display;
mod expression;
mod joins;
#[cfg(feature = "json")]
mod lexer;
pub(crate) mod limits;
mod literal;
mod number;
#[cfg(feature = "json")]
mod parse;
pub(crate) mod path;
mod update;

use std::ops::{BitAnd, BitOr, Not};

use serde::{Deserialize, Serialize};

pub use self::aggregate::Aggregate;
pub use self::expression::{Expression, Function, Referrers};
pub use self::joins::{Join, JoinVisitor, Joined, Relation};
pub use self::limits::{CHANGES_MAX, DEPTH_MAX, PARTS_MAX, SEGMENTS_MAX};
pub use self::literal::Literal;
pub use self::number::Number;
#[cfg(feature = "json")]
pub use self::parse::{ParseError, parse_includes, parse_paths};
pub use self::path::{DisplayPath, Path, Segment};
pub use self::update::{Edit, Update, UpdateStep};

/// A condition on a document that the compiler has not checked. `&`, `|` and `!` combine filters.
///
/// It is made from a typed [`Condition`](crate::field::Condition), or with the feature `json` parsed from text.
/// [`Find::matching`](crate::find::Find::matching) takes it, and the database checks it when the query runs.
///
/// ```
/// use bonsaidb_core::find::{Filter, Order};
///
/// let urgent: Filter = "priority < 3".parse()?;
/// let unlabeled = !r#"labels.contains("ui")"#.parse::<Filter>()?;
/// assert_eq!((urgent & unlabeled).to_string(), r#"priority < 3 && !(labels.contains("ui"))"#);
/// assert!(Order::parse_list("-votes")?[0].descending);
/// # Ok::<_, bonsaidb_core::find::ParseError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Filter {
    /// A conjunction. True if empty.
    And(#[serde(deserialize_with = "limits::list")] Vec<Self>),
    /// A disjunction. False if empty.
    Or(#[serde(deserialize_with = "limits::list")] Vec<Self>),
    /// A negation.
    Not(#[serde(deserialize_with = "limits::nested")] Box<Self>),
    /// The value at a path passes a test. The empty path is the document itself.
    #[doc(hidden)]
    Field(#[serde(deserialize_with = "limits::list")] Path, Test),
    /// The remains of a filter that exceeded a limit while it was built, with the reason. Binding refuses it.
    #[doc(hidden)]
    Invalid(String),
}

/// A condition on one value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Test {
    /// A comparison with a constant.
    Compare(Comparison, Literal),
    /// A comparison with the value at another path.
    CompareField(Comparison, #[serde(deserialize_with = "limits::list")] Path),
    /// It equals one of these.
    In(#[serde(deserialize_with = "limits::list")] Vec<Literal>),
    /// It is text that begins with this.
    StartsWith(String),
    /// It is text that ends with this.
    EndsWith(String),
    /// It is text with this part, or a list with this element.
    Contains(Literal),
    /// It is a list with an element that matches. Paths in the filter begin at the element.
    Any(#[serde(deserialize_with = "limits::nested")] Box<Filter>),
    /// The value is missing.
    IsMissing,
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // the variants are named after their operators
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl Comparison {
    /// Returns whether it tests the order of its operands, and not their equality.
    pub const fn is_order(self) -> bool {
        !matches!(self, Self::Equal | Self::NotEqual)
    }
}

/// A sort key that the compiler has not checked, for [`Find::ordered`](crate::find::Find::ordered).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The value to sort by.
    #[serde(deserialize_with = "limits::list")]
    pub path: Path,
    /// Whether the greatest value comes first.
    pub descending: bool,
}

impl Order {
    /// Returns the sort key that goes before this one to put `None` last or first, unless it is there already.
    pub(crate) fn of_none(&self, is_last: bool) -> Option<Self> {
        // A derived value can be compared with `None` even if its field cannot.
        let value = Function::Coalesce.of(self.path.clone(), Literal::Null.into_path());
        let is_none = Filter::Field(value, Test::Compare(Comparison::Equal, Literal::Null));
        (is_last != self.descending).then(|| Self {
            path: is_none.into_path(),
            descending: self.descending,
        })
    }
}

impl Filter {
    /// The filter that matches every document.
    pub const TRUE: Self = Self::And(Vec::new());
    /// The filter that matches no document.
    pub const FALSE: Self = Self::Or(Vec::new());

    /// Returns whether it holds, as a value.
    pub(crate) fn into_path(self) -> Path {
        let branches = [true, false].map(|value| Literal::Bool(value).into_path());
        Expression::Choice(self, branches.into()).into_path()
    }

    /// Returns the conditions that must all hold.
    #[doc(hidden)]
    pub fn conjuncts(&self) -> &[Self] {
        match self {
            Self::And(all) => all,
            one => std::slice::from_ref(one),
        }
    }
}

impl Default for Filter {
    fn default() -> Self {
        Self::TRUE
    }
}

macro_rules! junction {
    ($trait:ident, $method:ident, $variant:ident) => {
        impl $trait for Filter {
            type Output = Self;

            fn $method(self, other: Self) -> Self {
                let mut all = match self {
                    Self::$variant(all) if all.is_empty() => return other,
                    Self::$variant(all) => all,
                    one => vec![one.nestable()],
                };
                match other {
                    Self::$variant(mut more) => all.append(&mut more),
                    one => all.push(one.nestable()),
                }
                Self::$variant(all)
            }
        }
    };
}

junction!(BitAnd, bitand, And);
junction!(BitOr, bitor, Or);

impl Not for Filter {
    type Output = Self;

    fn not(self) -> Self {
        match self {
            Self::Not(inner) => *inner,
            other => Self::Not(Box::new(other.nestable())),
        }
    }
}
