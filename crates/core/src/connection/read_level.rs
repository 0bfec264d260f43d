//! How recent the state has to be that a node of a cluster reads from.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How recent the state has to be that a node of a cluster answers reads from. Without a cluster, every read is current.
///
/// At every level a read sees one committed state of its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReadLevel {
    /// Linearizable: the read sees every write that was acknowledged before it began, on any node. It takes a round trip to the leader,
    /// and one from there to a quorum. The default in quorum mode.
    Current,
    /// The read sees the writes of the same client, and all writes that went through the same node. A node that has them needs no other one. The
    /// default in one-leader mode.
    OwnWrites,
    /// Bounded staleness: the read sees every write that was acknowledged longer ago than this. With [`Duration::MAX`], a node answers
    /// with what it has.
    Within(Duration),
}

/// How far the writes of a client have brought a replicated database.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Bookmark {
    /// How many forced failovers the cluster has had, and the node that took over last.
    pub epoch: (u32, u64),
    /// An index of the log of the database.
    pub index: u64,
}
