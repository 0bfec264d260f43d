//! A collection with unique indexes, for upserts.

use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

/// A label, whose name is unique in any case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "labels", authority = "suite")]
#[allow(clippy::duplicated_attributes)] // Both indexes are unique.
#[index(lower(name), unique)]
#[index(each(code), unique)]
pub struct Label {
    /// The first unique key.
    pub name: String,
    /// The second one, which it may lack.
    pub code: Option<u32>,
    /// Anything.
    pub size: u32,
}

impl Label {
    /// Returns a label without a code.
    pub fn new(name: impl Into<String>, size: u32) -> Self {
        Self {
            name: name.into(),
            code: None,
            size,
        }
    }
}
