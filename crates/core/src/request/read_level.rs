//! Read consistency levels in a cluster, and the bookmarks for read-your-writes.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The consistency level of reads in a cluster. Without a cluster, every read is current.
///
/// At every level a read sees one committed state of its database.
///
/// At the two weaker levels, a client that changes nodes may see older writes of others than before. A client passes a
/// bookmark of its writes to the next node if it has several addresses or names a level; it does not know of those that
/// a custom API made for it. A node that was restarted and reaches no leader knows only these bookmarks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReadLevel {
    /// Linearizable: the read sees every write that was acknowledged before it began, on any node. It takes a round trip to the leader,
    /// and one from there to a quorum. The default in quorum mode.
    Current,
    /// Read-your-writes: the read sees the writes of the same client, and all writes that went through the same node. A
    /// node that has applied them contacts no other node. The default in one-leader mode.
    OwnWrites,
    /// Bounded staleness: the read sees every write that was acknowledged longer ago than this. With [`Duration::MAX`],
    /// a node reads its local state.
    Within(Duration),
}

/// The log position of a client's last write to a replicated database.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Bookmark {
    /// The number of forced failovers, and the node that took over last.
    pub epoch: (u32, u64),
    /// An index in the database's replicated log.
    pub index: u64,
}
