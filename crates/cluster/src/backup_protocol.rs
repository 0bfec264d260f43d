//! The messages by which a backup reads a snapshot on another node.
//!
//! Every response is a stream of [`Batch`]es, under the flow control of its call.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::schema::CollectionName;
use serde::{Deserialize, Serialize};

/// The approximate size of a request or a batch.
pub(crate) const BATCH_BYTES: usize = 256 << 10;

/// A request of a backup. A field `group` is a [channel](crate::epoch::channel).
#[derive(Serialize, Deserialize)]
pub(crate) enum BackupRequest {
    /// Takes a snapshot, and yields its id and metadata. The snapshot is open until this call is cancelled.
    Open { group: u64, is_stale: bool },
    /// Reads the open snapshot with this id.
    Read(u64, SnapshotRead),
    /// Has the leader delete the history up to a transaction.
    TrimHistory { group: u64, last: u64 },
}

/// The methods of [`SnapshotReader`](bonsaidb_local::internal::SnapshotReader), with their arguments.
#[derive(Serialize, Deserialize)]
pub(crate) enum SnapshotRead {
    Documents(CollectionName),
    Keys,
    Values(Vec<Vec<u8>>),
    Presence(Vec<Vec<u8>>),
    History,
    TransactionsAfter(u64),
    Marks(String),
    WriteMarks(String, Vec<u8>),
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Batch {
    /// Encoded items, one after the other.
    pub items: Bytes,
    /// The result of the request, in its last batch.
    pub end: Option<Result<(), Failure>>,
}

/// A key, and its value or the description of its damage.
pub(crate) type Row<K, V> = (K, Result<V, String>);

#[derive(Serialize, Deserialize)]
pub(crate) enum Failure {
    Damage(String),
    /// Another replica may succeed.
    Other(String),
}
