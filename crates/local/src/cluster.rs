//! The trait through which the embedded database passes requests to the replication layer when it runs as a cluster
//! node. `bonsaidb-cluster` implements it.

#[cfg(feature = "async")]
use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::Bookmark;
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::ClusterHooks;
use bonsaidb_engine::write::Restored;

use crate::Database;
use crate::host::{Placement, Policy};
#[cfg(feature = "async")]
use crate::service::LocalService;

/// A cluster node, as its storage sees it. Methods that wait for other nodes time out as [unavailable](bonsaidb_core::Error::is_unavailable).
#[allow(clippy::missing_errors_doc)] // documented on the trait
#[cfg_attr(feature = "async", async_trait::async_trait)]
pub trait Cluster: Placement + ClusterHooks {
    /// Wraps the local replica of a database in the routing layer.
    #[cfg(feature = "async")]
    fn route(
        self: Arc<Self>,
        local: LocalService,
    ) -> Box<dyn bonsaidb_core::internal::request::AsyncService>;

    /// Whether this node holds its lease: it has all acknowledged changes of users, permissions and the catalog.
    fn has_lease(&self) -> bool;

    /// Blocks until this node holds its lease. A node that reaches no leader continues without, unless the level is
    /// current.
    fn await_lease(&self, level: Option<ReadLevel>) -> Result<()>;

    /// The async form of [`await_lease`](Self::await_lease).
    #[cfg(feature = "async")]
    async fn await_lease_async(&self, level: Option<ReadLevel>) -> Result<()>;

    /// Wakes an idle database, so that it can replace a lost leader while its request waits for the lease.
    #[cfg(feature = "async")]
    fn wake(&self, database: &str);

    /// Waits for the lease and the read level of a handle. Returns this node's replica, if it serves reads.
    #[cfg(feature = "async")]
    async fn await_replica(&self, local: &LocalService) -> Result<Option<LocalService>>;

    /// Blocks until a quorum has confirmed a leader of the database.
    fn await_leader(&self, database: &Database) -> Result<()>;

    /// Takes a snapshot of a database or shard on any node that has it. It has all acknowledged writes, or says that it
    /// is stale. With `may_wait`, this waits for an election. It prefers the replica with the least `damage`.
    #[cfg(feature = "maintenance")]
    fn snapshot(
        self: std::sync::Arc<Self>,
        database: &str,
        may_wait: bool,
        damage: &crate::snapshot_reader::DamageCounts,
    ) -> crate::Result<Box<dyn crate::snapshot_reader::SnapshotReader>>;

    /// Has the leader delete a database's history up to transaction `last`.
    #[cfg(feature = "maintenance")]
    fn trim_history(&self, database: &str, last: u64) -> crate::Result<()>;

    /// Returns the placement policy of a database or shard.
    #[cfg(feature = "maintenance")]
    fn policy(&self, database: &str) -> Policy;

    /// Adapts a policy of a backup to the nodes of this cluster. Returns a description if that has changed it.
    #[cfg(feature = "maintenance")]
    fn adapt_policy(&self, database: &str, policy: &mut Policy) -> Result<Option<String>>;

    /// Commits a batch of a restore on the leader.
    fn restore(
        &self,
        database: &Database,
        documents: Transaction,
        keys: KeyTransaction,
        restored: Restored,
    ) -> Result<()>;

    /// Returns the log position that another node must reach to see this node's writes.
    fn bookmark(&self, database: &str) -> Bookmark;
}
