//! The hooks through which a leader asks its cluster which ids it may assign, and whether the document types of other
//! nodes have fields that its own lack.

use bonsaidb_core::Result;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::schema::{CollectionName, SchemaName};

use crate::documents::IdShare;

/// A cluster node, as its engines see it.
pub trait ClusterHooks: Send + Sync {
    /// Returns the ids that this node may assign as the leader of a database. It does not block.
    fn id_share(&self, database: &str, collection: &CollectionName) -> Result<IdShare>;

    /// Fails if another node knows one of the fields. With `needs_all`, it also fails if a node is down. Blocks for a round trip.
    fn confirm_removed(
        &self,
        schema: &SchemaName,
        dropped: &[DroppedFields],
        needs_all: bool,
    ) -> Result<()>;
}

/// Stored fields that the leader's type lacks.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "replication", derive(serde::Serialize, serde::Deserialize))]
pub struct DroppedFields {
    /// The collection.
    pub collection: CollectionName,
    /// A document that has the fields. Only decoding shows whether a type knows them.
    pub document: OwnedDocument,
    /// Their paths, such as `address.floor`.
    pub paths: Vec<String>,
}
