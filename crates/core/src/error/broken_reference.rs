//! The details of a foreign key violation: the referring document, its field, and the target.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::error::display;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// A reference that a transaction would leave without its target. An id is `None` if the session may not get that document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenReference {
    /// The collection of the referring document.
    pub collection: CollectionName,
    /// The id of the referring document.
    pub id: Option<DocumentId>,
    /// The field that holds the reference.
    pub field: String,
    /// The collection that the field refers to.
    pub target: CollectionName,
    /// The id that the field refers to.
    pub target_id: Option<DocumentId>,
}

impl Display for BrokenReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |collection, id: &Option<DocumentId>| match id {
            Some(id) => display::Document(collection, id).to_string(),
            None => format!("a document of `{collection}`"),
        };
        let (source, target) = (
            name(&self.collection, &self.id),
            name(&self.target, &self.target_id),
        );
        write!(f, "field `{}` of {source} refers to {target}", self.field)
    }
}
