//! [`Replication`]: the connection of a storage to its cluster node.

#[cfg(feature = "replication")]
mod catalog_changes;
#[cfg(feature = "replication")]
mod export;
#[cfg(feature = "replication")]
mod fencing;
#[cfg(feature = "replication")]
mod replicas;

use bonsaidb_core::internal::request::Bookmark;

#[cfg(feature = "replication")]
pub use self::catalog_changes::catalog_changes;
use crate::Storage;

/// A storage as a cluster node sees it, which keeps replicas there.
#[derive(Clone, Copy, Debug)]
pub struct Replication<'a>(pub &'a Storage);

impl Replication<'_> {
    /// Whether this is a running node of a cluster.
    pub fn is_running(self) -> bool {
        self.0.is_node()
    }

    /// Returns the position that another node must reach to see this node's writes. `None` without a cluster.
    pub fn bookmark(self, database: &str) -> Option<Bookmark> {
        Some(self.0.cluster()?.bookmark(database))
    }
}
