//! [`Peers`]: the trait through which request routing reaches other cluster nodes, to forward reads and writes and to
//! wait for replication. Also the message types that it forwards.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::arc_bytes::OwnedBytes;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::migration::MigrationStep;
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{Request, RequestContext, Response};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::Database;
use bonsaidb_wire::TypesHeader;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::tokens::Tokens;
use super::transaction::{RoutedRead, RoutedWrite};
use crate::admission::Admission;
use crate::outbox::PubSubMessage;

/// The time that a request waits for a leader. An election takes less than two seconds.
pub(crate) const LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// The other nodes. Any thread may poll these futures. They time out as [unavailable](Error::is_unavailable).
#[async_trait]
pub(crate) trait Peers: Send + Sync {
    /// Waits for the lease on `_admin`. A node that reaches no leader continues without, unless the level is current.
    async fn acquire_lease(&self, level: Option<ReadLevel>) -> Result<()>;

    /// Waits until every node has applied this leader's `_admin`, or has lost its lease.
    async fn await_admin_applied(&self) -> Result<()>;

    /// Whether the epoch is [provisional](crate::epoch::Epoch::provisional).
    fn is_provisional(&self) -> bool;

    /// Ends that state durably.
    async fn confirm_epoch(&self) -> Result<()>;

    /// Waits until this node's replica satisfies the read level. Returns false if it has none.
    async fn catch_up(
        &self,
        database: &str,
        context: &RequestContext,
        deadline: Instant,
    ) -> Result<bool>;

    /// Sends a read to a node that may have the database, once. Returns `None` if that node asks for the description of the types.
    async fn forward_read(&self, database: &str, read: ForwardedRead)
    -> Result<Option<ReadOutput>>;

    /// Sends a request to the leader, once. Fails if no other node is known to lead. Returns `None` if the leader asks for the
    /// description of the types.
    async fn forward(
        &self,
        database: &str,
        request: &LeaderRequest,
        types: TypesHeader,
    ) -> Result<Option<Response>>;

    /// The end of a [`LEADER_TIMEOUT`] that begins now. It is later on a slow network.
    fn deadline(&self) -> Instant;

    /// Fails if the node stops meanwhile.
    async fn sleep(&self, time: Duration) -> Result<()>;

    /// Arranges that this node's long polls wake at the next commit on other nodes.
    fn watch(&self, database: &str);

    /// Returns how often this node's reads have gone to another replica than before.
    fn replica_switches(&self, database: &str) -> u64;

    /// Returns a number that changes with the recorded types of this node's replica, or `None` while they are changing.
    fn types_version(&self, database: &str) -> Option<u64>;

    /// Delivers a message to the subscribers on all nodes, once for each token.
    fn publish(&self, message: PubSubMessage);

    /// Returns the time by the leader's clock.
    fn now(&self) -> Timestamp;

    fn tokens(&self) -> &Tokens;

    fn admission(&self) -> &Admission;
}

/// A request that only the leader of a database executes. Each variant names its [`Response`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LeaderRequest {
    /// Commits a write. The flag says whether an earlier attempt may still be in flight: `Applied`.
    Write(Arc<RoutedWrite>, bool),
    /// Creates the tables of the schema, runs its fills, and builds its eager views: `Done`.
    Prepare,
    /// Reads for a closure: `ClosureRead`.
    Read(Arc<RoutedRead>),
    /// Executes one step of a migration. The actor is set if access rules apply: `Migrated`.
    Migrate(Box<MigrationStep>, Option<bonsaidb_engine::rules::Actor>),
}

/// A read that any replica can execute. New variants go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ReplicaRead {
    Request(Request),
    /// With the page size in bytes.
    Scan(Selection, usize),
    /// Finds the documents that a deletion by query deletes.
    Deletions(ViewQuery),
}

/// A read for another node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ForwardedRead {
    pub read: ReadBody,
    pub context: RequestContext,
    pub types: TypesHeader,
    /// Whether the response has the size limit of a session.
    pub is_limited: bool,
    /// Set if access rules apply.
    pub actor: Option<bonsaidb_engine::rules::Actor>,
}

/// A [`ReplicaRead`] between nodes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ReadBody {
    /// A client's encoding of a [`Request`], and the page size if it is a scan.
    Relayed(OwnedBytes, Option<usize>),
    Built(Box<ReplicaRead>),
}

impl ReadBody {
    pub fn decode(self) -> Result<ReplicaRead> {
        Ok(match self {
            Self::Built(read) => *read,
            Self::Relayed(request, page_bytes) => {
                match (bonsaidb_wire::decode(&request)?, page_bytes) {
                    (Request::Select(selection), Some(bytes)) => {
                        ReplicaRead::Scan(selection, bytes)
                    }
                    (request, _) => ReplicaRead::Request(request),
                }
            }
        })
    }
}

/// The result of a [`ReplicaRead`].
#[derive(Serialize, Deserialize)]
pub(crate) enum ReadOutput {
    Response(Response),
    /// The write that completes the request.
    NeedsLeader(Write),
    /// Between nodes, the pages follow separately.
    Pages(#[serde(skip)] Option<Box<dyn AsyncPages>>),
}

/// Forwards a request with the types of its caller, and again with their description if the other node asks for it.
pub(super) async fn with_types<T, F: Future<Output = Result<Option<T>>>>(
    local: &Database,
    forward: impl Fn(TypesHeader) -> F,
) -> Result<T> {
    let own = local.schematic().caller_types();
    let types = local.access().caller.unwrap_or(own);
    for is_described in [false, true] {
        if let Some(output) = forward(TypesHeader::new(types, is_described)?).await? {
            return Ok(output);
        }
    }
    Err(unexpected_output())
}

pub(super) fn unexpected_output() -> Error {
    Error::protocol("the response of another node does not match its request")
}
