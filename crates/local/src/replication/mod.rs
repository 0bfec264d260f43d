//! The interface between a storage and its cluster node. `bonsaidb-cluster` implements [`Cluster`], and routes the requests.

#[cfg(feature = "replication")]
mod export;
#[cfg(feature = "replication")]
mod follower;
mod listing;

use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::transaction::Transaction;
#[cfg(feature = "replication")]
pub use bonsaidb_engine::note_entry;
use bonsaidb_engine::write::Restored;

pub use self::listing::Listed;
use crate::Database;
#[cfg(feature = "async")]
pub use crate::service::LocalService;

/// Whether this build can be a node of a cluster. Unoptimized builds generate no code for a branch that tests this constant first.
pub(crate) const REPLICATION: bool = cfg!(feature = "replication");

/// A file with a line for each database that a node has no part in. So a stopped node tells those from databases whose files are lost.
pub const ELSEWHERE_FILE: &str = "_elsewhere";

/// Whether a name on the list is this database, or one of its shards.
pub fn is_part_of(listed: &str, database: &str) -> bool {
    listed == database || crate::shards::name::plain(listed) == database
}

/// A cluster node, as its storage sees it. Methods that wait for other nodes time out as [unavailable](Error::is_unavailable).
#[allow(clippy::missing_errors_doc)] // said above
#[cfg_attr(feature = "async", async_trait::async_trait)]
pub trait Cluster: Send + Sync {
    /// Wraps the local replica of a database in the routing layer.
    #[cfg(feature = "async")]
    fn route(self: Arc<Self>, local: LocalService)
    -> Box<dyn bonsaidb_core::request::AsyncService>;

    /// Whether this node holds its lease: it has all acknowledged changes of users, permissions and the catalog.
    fn has_lease(&self) -> bool;

    /// Blocks until it does. A node that reaches no leader continues without, unless the level is current.
    fn await_lease(&self, level: Option<ReadLevel>) -> Result<(), Error>;

    /// The async form of [`await_lease`](Self::await_lease).
    #[cfg(feature = "async")]
    async fn await_lease_async(&self, level: Option<ReadLevel>) -> Result<(), Error>;

    /// Blocks until a quorum has confirmed a leader of the database.
    fn await_leader(&self, database: &Database) -> Result<(), Error>;

    /// Returns this node's replica for a backup. It may lack the last writes if the database is moving or has lost its quorum.
    fn local_replica(&self, database: &Database) -> Result<Database, Error>;

    /// Commits a batch of a restore on the leader.
    fn restore(
        &self,
        database: &Database,
        documents: Transaction,
        keys: KeyTransaction,
        restored: Restored,
    ) -> Result<(), Error>;

    /// Creates the files that handles need. They stay empty if the database is on other nodes.
    fn provide(&self, database: &str) -> Result<(), Error>;

    /// Whether other nodes have a database instead of this one.
    fn is_elsewhere(&self, database: &str) -> bool;

    /// Returns the position that another node must reach to show the writes through this one.
    fn bookmark(&self, database: &str) -> Bookmark;

    /// Places a new database and its shards. Returns the encoded origin of each group: empty, or filled by this node.
    fn origins(
        &self,
        database: &str,
        parts: usize,
        is_filled: bool,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>, Error>;
}
