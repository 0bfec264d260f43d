//! The hook through which a leader asks the other nodes of its cluster whether their document types have fields that its own lack.

use bonsaidb_core::Result;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::schema::{CollectionName, SchemaName};

/// The document types of the other nodes.
pub trait PeerTypes: Send + Sync {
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
