//! BonsaiDb on several machines that hold the same data.
//!
//! A [`Node`] replicates all databases of a [`Storage`](bonsaidb_local::Storage). Each database has a *Raft group*: one node leads it and plans
//! all writes; the others get what has changed, and a write is answered when a majority of the voters has it on their disks. Every node has every
//! database, until a [`PlacementPolicy`] or the [`Settings`] say otherwise. Then databases move while they are in use.
//!
//! The handles of the storage work on every node: writes go to the leader, and reads wait until the node has what their
//! [level](bonsaidb_core::connection::ReadLevel) asks for, or go to a node that has the database.

mod catalog;
mod control;
mod epoch;
mod error;
mod group;
mod lease;
mod local_node;
mod locator;
mod member;
mod mesh;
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
mod router;
mod sha256;
#[cfg(test)]
mod simulation;
mod status;
mod tasks;

pub use error::Error;
pub use member::{Invitation, Member, Mode, NodeId};
pub use node::Node;
pub use node_file::is_node;
pub use placement::{
    Goal, Hours, Labels, Load, Move, PlacementPolicy, Plan, Replicas, SelectNodes, Settings,
};
pub use status::{DatabaseStatus, NodeStatus, ReplicaStatus, Status};

/// Locks. A panic does not spoil a lock: each holder leaves what it guards whole.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}

fn random<const N: usize>() -> std::io::Result<[u8; N]> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| std::io::Error::other("no random numbers"))?;
    Ok(bytes)
}
