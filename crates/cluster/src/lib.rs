//! BonsaiDb on several machines that hold the same data.
//!
//! A [`Node`] replicates all databases of a [`Storage`](bonsaidb_local::Storage). Each database has a *Raft group*: one node leads it and plans
//! all writes; the others get what has changed, and a write is answered when a majority of the voters has it on their disks. Every node has every
//! database, until a [`Wish`] or the [`Settings`] say otherwise. Then databases move while they are in use.
//!
//! The handles of the storage work on every node: writes go to the leader, and reads wait until the node has what their
//! [level](bonsaidb_core::connection::ReadLevel) asks for, or go to a node that has the database.

mod epoch;
mod error;
mod group;
mod member;
mod mesh;
mod node;
mod outbox;
mod placement;
mod raft;
mod roster;
mod route;
mod sha256;
#[cfg(test)]
mod simulation;
mod status;

pub use error::Error;
pub use member::{Invitation, Member, Mode, NodeId};
pub use node::{Node, is_node};
pub use placement::{Goal, Hours, Labels, Load, Move, Plan, Replicas, SelectNodes, Settings, Wish};
pub use status::{DatabaseStatus, NodeStatus, ReplicaStatus, Status};

/// Locks. A panic does not spoil a lock: each holder leaves what it guards whole.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
