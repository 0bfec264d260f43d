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

mod evaluate;
mod lexer;
mod number;
mod parse;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub use self::evaluate::{Budget, BudgetExceeded};
pub use self::number::Number;
pub use self::parse::ParseError;
pub use crate::json::Segment;

/// The maximum nesting of parentheses and negations in a filter's text.
const DEPTH_MAX: usize = 32;

/// A condition on a document.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Filter {
    /// A conjunction. True if empty.
    And(Vec<Self>),
    /// A disjunction. False if empty.
    Or(Vec<Self>),
    /// A negation.
    Not(Box<Self>),
    /// The value at a path passes a test. The empty path is the document itself.
    Field(Vec<Segment>, Test),
}

/// A condition on one value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Test {
    /// A comparison with a constant.
    Compare(Comparison, Literal),
    /// A comparison with the value at another path.
    CompareField(Comparison, Vec<Segment>),
    /// It equals one of these.
    In(Vec<Literal>),
    /// It is text that begins with this.
    StartsWith(String),
    /// It is text with this part, or a list with this element.
    Contains(Literal),
    /// It is a list with an element that matches. Paths in the filter begin at the element.
    Any(Box<Filter>),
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

/// A constant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs)] // as in JSON
pub enum Literal {
    Null,
    Bool(bool),
    Number(Number),
    Text(String),
}

impl Filter {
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
        }
    }
}
