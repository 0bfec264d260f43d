//! Filters: conditions on documents, as a serializable expression tree and as text.
//!
//! ```
//! use bonsaidb_core::filter::{Budget, Filter};
//! use bonsaidb_core::json::Json;
//!
//! let filter = r#"status == "Open" && priority <= 2 && labels.contains("ui")"#.parse::<Filter>()?;
//! let bug = Json::parse(br#"{"status": "Open", "priority": 1, "labels": ["ui"]}"#)?;
//! assert!(filter.matches(bug, &mut Budget::for_document(bug))?);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | text | true if |
//! |---|---|
//! | `total > 10`, also `==`, `!=`, `<`, `<=`, `>=` | the comparison holds between the field and a number, `"text"`, `'text'`, `true` or `false` |
//! | `address.city`, `tags[0]`, `tags[-1]`, `@["odd name"]` | (paths to fields; `@` is the document, and `@.total` is `total`) |
//! | `paid < @.total` | the comparison holds between two fields. The right one needs its `@` |
//! | `a && b`, `a \|\| b`, `!a`, `(a)` | both, either, not |
//! | `status in ["Open", "New"]` | the field equals one of these |
//! | `title.starts_with("How")` | the text has this prefix |
//! | `title.contains("tree")`, `labels.contains("ui")` | the text has this part, or the list this element |
//! | `lines.any(quantity > 2)`, `tags.any(@ == "ui")` | an element of the list matches |
//! | `due == null`; `due.is_missing()` | the field is null or missing; it is missing |
//! | `done`; `@.done` | the field is `true`; it exists, as in RFC 9535 |
//!
//! Numbers compare exactly, whatever their types. Text compares by code points. Values of different kinds, and missing ones, are unequal
//! and have no order.

mod display;
#[cfg(feature = "json")]
mod evaluate;
#[cfg(feature = "json")]
mod lexer;
pub(crate) mod limits;
mod literal;
mod number;
#[cfg(feature = "json")]
mod parse;
#[cfg(all(test, feature = "json"))]
mod tests;
mod update;

use std::ops::{BitAnd, BitOr, Not};

use serde::{Deserialize, Serialize};

#[cfg(feature = "json")]
pub use self::evaluate::{Budget, BudgetExceeded};
pub use self::limits::{CHANGES_MAX, DEPTH_MAX, PARTS_MAX, SEGMENTS_MAX};
pub use self::literal::Literal;
pub use self::number::Number;
#[cfg(feature = "json")]
pub use self::parse::{ParseError, parse_paths};
pub use self::update::{Change, Edit, Update};
pub use crate::path::{DisplayPath, Path, Segment};

/// A condition on a document. `&`, `|` and `!` combine filters, and keep the tree within [`DEPTH_MAX`].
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
    Field(#[serde(deserialize_with = "limits::list")] Path, Test),
    /// The remains of a filter that exceeded a limit while it was built, with the reason. Binding refuses it.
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

/// A sort key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The value to sort by.
    #[serde(deserialize_with = "limits::list")]
    pub path: Path,
    /// Whether the greatest value comes first.
    pub descending: bool,
}

impl Filter {
    /// The filter that matches every document.
    pub const TRUE: Self = Self::And(Vec::new());
    /// The filter that matches no document.
    pub const FALSE: Self = Self::Or(Vec::new());

    /// Returns the paths that the filter reads, from the document's root. List elements have the index 0.
    pub fn paths(&self) -> Vec<Vec<Segment>> {
        match self {
            Self::And(all) | Self::Or(all) => all.iter().flat_map(Self::paths).collect(),
            Self::Not(filter) => filter.paths(),
            Self::Field(path, Test::CompareField(_, other)) => vec![path.clone(), other.clone()],
            Self::Field(path, Test::Any(filter)) => {
                let within =
                    |inner: Vec<Segment>| [path, &[Segment::Index(0)][..], &inner].concat();
                filter.paths().into_iter().map(within).collect()
            }
            Self::Field(path, _) => vec![path.clone()],
            Self::Invalid(_) => Vec::new(),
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
