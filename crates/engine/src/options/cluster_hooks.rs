//! The hooks through which a leader asks its cluster which ids it may assign, and whether it may run a step.

use bonsaidb_core::Result;
use bonsaidb_core::schema::{CollectionName, SchemaName};

use crate::documents::IdShare;

/// A cluster node, as its engines see it.
pub trait ClusterHooks: Send + Sync {
    /// Returns the ids that this node may assign as the leader of a database. It does not block.
    fn id_share(&self, database: &str, collection: &CollectionName) -> Result<IdShare>;

    /// Fails as unavailable unless all other nodes declare a step. Blocks for a round trip.
    fn confirm_step(&self, schema: &SchemaName, step: &str) -> Result<()>;
}
