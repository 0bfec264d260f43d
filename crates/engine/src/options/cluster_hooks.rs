//! The hook through which a leader asks its cluster which ids it may assign.

use bonsaidb_core::Result;
use bonsaidb_core::schema::CollectionName;

use crate::documents::IdShare;

/// A cluster node, as its engines see it.
pub trait ClusterHooks: Send + Sync {
    /// Returns the ids that this node may assign as the leader of a database. It does not block.
    fn id_share(&self, database: &str, collection: &CollectionName) -> Result<IdShare>;
}
