//! Clusters: replication, failover and placement. Every node serves clients, and forwards writes to the leader.
//!
//! The commands `cluster init`, `add` and `join` make a cluster. A program without them calls [`init_cluster`](crate::CustomServer::init_cluster) and
//! [`Node::invite`] on the first server, and on each other machine [`Node::join`] and [`Node::stop`] with a new storage, before it opens its
//! server on that folder.

#[cfg(feature = "cli")]
#[doc(hidden)]
pub(crate) mod addresses;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub(crate) mod admin;
pub(crate) mod lifecycle;

pub use bonsaidb_cluster::{
    DatabaseStatus, Error as NodeError, Goal, Hours, Invitation, Labels, Load, Mode, Move, Node,
    NodeId, NodeStatus, PlacementPolicy, Plan, ProtocolVersions, ReplicaStatus, Replicas,
    SelectNodes, Settings, Status, is_node,
};
pub(crate) use lifecycle::{Cluster, Selector, add_recovery_advice};
