//! Replication, failover and placement for BonsaiDb.
//!
//! A [`Node`] replicates the databases of a [`Storage`](bonsaidb_local::Storage). Each database is a *Raft group*: its
//! leader plans all writes, followers apply the resulting rows, and a write is acknowledged once it is durable on a
//! majority of the voters. Every node has every database unless a [`PlacementPolicy`] or the [`Settings`] restrict
//! that. Databases move while they are in use.
//!
//! The handles of the storage work on every node. Writes are forwarded to the leader. Reads wait until the local
//! replica satisfies their [level](bonsaidb_core::connection::ReadLevel), or are forwarded to a node that has a
//! replica.

mod admission;
mod backup_protocol;
mod catalog;
mod change_signal;
mod control;
mod epoch;
mod error;
mod forwarding;
#[cfg(test)]
mod golden;
mod group;
mod lease;
mod lease_duration;
mod local_node;
mod locator;
mod member;
mod mesh;
mod message_filter;
mod node;
mod node_file;
mod outbox;
mod peers;
mod placement;
mod protocol;
mod pubsub;
mod raft;
mod read_index;
mod registry;
mod replica_files;
mod roster;
mod route;
mod sha256;
#[cfg(test)]
mod simulation;
mod status;
mod succession;
mod tasks;
mod ticker;
mod timing;
mod version;
mod worker;

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::sync::lock;

pub use error::Error;
use error::Result;
pub use member::{Invitation, Member, Mode, NodeId};
pub use node::Node;
pub use node_file::is_node;
pub use placement::{
    Goal, Hours, Labels, Load, Move, PlacementPolicy, Plan, Replicas, SelectNodes, Settings,
};
pub use status::{DatabaseStatus, NodeStatus, ReplicaStatus, Status};
pub use version::ProtocolVersions;

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::worker::with_worker;
}

fn random<const N: usize>() -> std::io::Result<[u8; N]> {
    #[cfg(test)]
    if let Some(bytes) = simulation::runtime::bytes() {
        return Ok(bytes);
    }
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| std::io::Error::other("no random numbers"))?;
    Ok(bytes)
}

/// The wall clock, which a simulation replaces.
fn now() -> Timestamp {
    Timestamp::MIN + bonsaidb_store::environment::unix_time()
}
