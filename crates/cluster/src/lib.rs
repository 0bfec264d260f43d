//! BonsaiDb on several machines that hold the same data.
//!
//! A [`Node`] replicates all databases of a [`Storage`](bonsaidb_local::Storage). Each database has a *Raft group*: one node leads it and plans
//! all writes; the others get what has changed, and a write is answered when a majority of the voters has it on their disks. The members of all
//! groups are those of `_admin`.

mod error;
mod group;
mod member;
mod mesh;
mod node;
mod raft;
#[cfg(test)]
mod simulation;

pub use error::Error;
pub use member::{Invitation, Member, NodeId};
pub use node::{Node, ReplicaStatus, Status, is_node};
