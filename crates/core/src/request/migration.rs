//! One step of a migration, which the database executes by its own type, and the result of that step.
//!
//! The database keeps nothing between the steps. The caller sends back the position that it got.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::Error;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// The request to migrate the next batch of documents. It may be repeated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MigrationStep {
    /// The collection.
    pub collection: CollectionName,
    /// The version of the caller's type.
    pub version: u16,
    /// The shard, from 1.
    pub shard: u16,
    /// The progress in that shard.
    pub position: MigrationPosition,
}

/// The progress of a migration in one shard. The default is its beginning.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MigrationPosition {
    /// The last document that was examined.
    pub after: Option<DocumentId>,
    /// The beginning of the release of other types, unless there are none, or a document was left as it is.
    pub release: Option<u64>,
    /// The paths of the unknown fields that documents still have.
    pub unknown_fields: BTreeSet<String>,
}

/// The result of a [`MigrationStep`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MigratedBatch {
    /// The number of rewritten documents.
    pub converted: u64,
    /// The number of those that needed no change.
    pub current: u64,
    /// Those that cannot be read or rewritten.
    pub errors: Vec<(DocumentId, Error)>,
    /// The step that follows, or `None` after the last one.
    pub next: Option<MigrationStep>,
}

impl MigrationStep {
    /// Returns the first step.
    pub fn first(collection: CollectionName, version: u16) -> Self {
        Self {
            collection,
            version,
            shard: 1,
            position: MigrationPosition::default(),
        }
    }
}
