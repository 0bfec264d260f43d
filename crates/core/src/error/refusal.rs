//! The details of a write that a validator has refused.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::value::names::CollectionName;

/// The reason why a validator refuses a document. [`Error::refused`](crate::Error::refused) makes one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The collection of the document, which the database fills in.
    pub collection: Option<CollectionName>,
    /// The field at fault; empty for the whole document.
    pub field: String,
    /// The problem, such as `must not be empty`.
    pub reason: String,
    /// The index of the refused operation in its transaction, which the database fills in.
    pub operation: Option<usize>,
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(collection) = &self.collection {
            write!(f, "a write to `{collection}` is refused: ")?;
        }
        if !self.field.is_empty() {
            write!(f, "`{}` ", self.field)?;
        }
        f.write_str(&self.reason)
    }
}
