//! `CallerTypes`: the types of a program that sends requests to a database that another program has opened.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::value::names::CollectionName;
use crate::value::types::DocumentType;

/// The types of a client, or of another node. They grant nothing, and are not stored. A caller without types has none.
#[derive(Clone, Debug, Default)]
pub struct CallerTypes {
    /// The type of each collection that the caller knows.
    pub collections: BTreeMap<CollectionName, Arc<DocumentType>>,
}
