//! A storage as a node of a cluster. This crate decides where an operation runs; a [`Cluster`] reaches the other nodes.
//!
//! ```text
//! read     catch up as far as the level asks -> guard -> answer from this node, or from one that has the database
//! write    guard -> token -> plan on the leader, here or forwarded -> repeat under the same token until it is decided
//! ```
//!
//! Every write becomes one [`Request`]: documents, keys, users and the list of databases alike.

#[cfg(feature = "replication")]
mod answering;
mod backoff;
#[cfg(feature = "replication")]
mod export;
#[cfg(feature = "replication")]
mod follower;
mod forwarded;
mod leader;
mod listing;
mod routed;
mod tokens;

use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::write::Restored;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::keyvalue::{AppliedWithKeys, Timestamp};
use bonsaidb_core::transaction::WriteToken;
use serde::{Deserialize, Serialize};

pub use self::forwarded::{Answered, ForwardedRead};
pub(crate) use self::forwarded::{Read, encode};
pub use self::listing::Listed;
pub(crate) use self::routed::Routed;
pub(crate) use self::tokens::Tokens;
#[cfg(feature = "replication")]
pub use bonsaidb_engine::note_entry;

/// Whether this build can be a node of a cluster. Unoptimized builds generate no code for a branch that tests this constant first.
pub(crate) const REPLICATION: bool = cfg!(feature = "replication");

/// For how long an operation waits for a leader. An election takes less than two seconds.
const PATIENCE: Duration = Duration::from_secs(5);

pub(crate) fn deadline() -> Instant {
    Instant::now() + PATIENCE
}

/// A file with a line for each database that a node has no part in. So a stopped node tells those from databases whose files are lost.
pub const ELSEWHERE_FILE: &str = "_elsewhere";

/// Whether a name on the list is this database, or one of its shards.
pub fn is_part_of(listed: &str, database: &str) -> bool {
    listed == database || crate::shards::name::plain(listed) == database
}

/// The other nodes, as a storage needs them. Methods with a deadline block, and fail as [unavailable](Error::is_unavailable).
#[allow(clippy::missing_errors_doc)] // said above
pub trait Cluster: Send + Sync {
    /// Whether this node is known to have all acknowledged changes of users, permissions and the list of databases.
    fn has_lease(&self) -> bool;

    /// Waits until that is so. A node that reaches no leader goes on without, unless the level is current.
    fn await_lease(&self, level: Option<ReadLevel>, deadline: Instant) -> Result<(), Error>;

    /// Waits until every node has what `_admin` has here, or has no lease. Called on the leader.
    fn spread(&self) -> Result<(), Error>;

    /// Makes the files that handles need, which are empty where the database is on other nodes.
    fn provide(&self, database: &str) -> Result<(), Error>;

    /// Whether this node has a whole replica of a database, however old.
    fn has_copy(&self, database: &str) -> bool;

    /// Whether other nodes have a database instead of this one.
    fn is_elsewhere(&self, database: &str) -> bool;

    /// Waits until this node may answer a read. Returns false if another one has to.
    fn catch_up(&self, database: &str, call: &Call, deadline: Instant) -> Result<bool, Error>;

    /// Sends a read to a node that may have the database, once.
    fn forward_read(&self, database: &str, read: &ForwardedRead) -> Result<Answered, Error>;

    /// Has [`wake_readers`](crate::Storage::wake_readers) called after the next commit, if that is on other nodes. It does not wait.
    fn watch(&self, database: &str);

    /// Sends a request to the leader, once. It fails where no other node is known to lead.
    fn forward(&self, database: &str, request: &Request) -> Response;

    /// What a client has to bring to another node to see what it wrote through this one.
    fn bookmark(&self, database: &str) -> Bookmark;

    /// Chooses the nodes of a new database and its shards. Returns what tells them how each group begins: empty, or with what this node has
    /// filled in.
    fn origins(
        &self,
        database: &str,
        parts: usize,
        is_filled: bool,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>, Error>;

    /// Hands a message to the subscribers on all nodes, this one included, once for each token. It does not wait.
    fn publish(
        &self,
        database: &str,
        topics: Vec<Vec<u8>>,
        payload: Vec<u8>,
        token: Option<WriteToken>,
    );

    /// The time by the clock of the leader.
    fn now(&self) -> Timestamp;
}

/// What only the leader of a database can do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Apply a transaction.
    Write(Write),
    /// Create the tables of the schema, and build its strict views.
    Prepare,
}

/// A transaction that is applied once, however often it is sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Write {
    pub token: WriteToken,
    /// Whether an earlier attempt may still be on its way.
    pub is_repeated: bool,
    pub documents: Transaction,
    pub keys: Option<KeyTransaction>,
    /// Set if the write is part of a restore.
    pub restored: Option<Restored>,
}

/// What became of a request: `None` if a condition of its keys does not hold, or if it was no write.
pub type Response = Result<Option<AppliedWithKeys>, Error>;

/// What a caller says beside the arguments of an operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct Call {
    /// The level of reads, if it is not that of the mode.
    pub level: Option<ReadLevel>,
    /// What the client has written, perhaps through other nodes.
    pub bookmark: Bookmark,
    /// The token of a write that the client may repeat. A handle with one is for a single operation.
    pub token: Option<WriteToken>,
    /// Whether the client has sent it before.
    pub is_repeated: bool,
}

impl Call {
    pub(crate) fn current() -> Self {
        Self {
            level: Some(ReadLevel::Current),
            ..Self::default()
        }
    }
}

/// How a handle reads a replicated database.
#[derive(Clone, Debug)]
pub(crate) enum Routing {
    /// As the mode of the cluster says.
    Usual,
    /// What this node has, without waiting.
    Here,
    Called(Arc<Call>),
}
