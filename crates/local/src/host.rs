//! Dependency-inversion traits for the code that manages databases and accounts. `Host` gives it a connection to the
//! system database `_admin`, and `Placement` lets a cluster choose the nodes of a database.

use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::connection::Connection;

/// Whether this build can be a node of a cluster. Unoptimized builds generate no code for a branch that tests this constant first.
pub(crate) const REPLICATION: bool = cfg!(feature = "replication");

/// The placement policy of a database or shard as backups store it, or `None` for the default.
pub type Policy = Option<serde_json::Value>;

/// A storage, as its catalog and its accounts see it.
pub trait Host {
    /// A connection to the admin database.
    type Admin: Connection;

    /// Returns an unrestricted connection that reads this node's replica, and routes writes to the leader.
    fn internal_admin(&self) -> Self::Admin;

    /// Returns the placement of databases, if the storage is a running cluster node.
    fn placement(&self) -> Option<Arc<dyn Placement>>;
}

/// The assignment of databases to the nodes of a cluster. Methods that wait for other nodes time out as [unavailable](bonsaidb_core::Error::is_unavailable).
#[allow(clippy::missing_errors_doc)] // documented on the trait
pub trait Placement: Send + Sync {
    /// Creates the files that handles need. They stay empty if the database is on other nodes.
    fn provide(&self, database: &str) -> Result<()>;

    /// Whether other nodes have a database instead of this one.
    fn is_elsewhere(&self, database: &str) -> bool;

    /// Places a new database and its shards. Returns the encoded origin of each group: empty, or filled by this node
    /// and with the `restored` policy of each part.
    fn origins(
        &self,
        database: &str,
        parts: usize,
        restored: Option<&[Policy]>,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>>;
}
