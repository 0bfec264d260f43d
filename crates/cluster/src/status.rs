//! How a node sees its cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Mode, NodeId};

/// How a node sees the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// The node that was asked.
    pub node: NodeId,
    /// The leader, if this node reaches one that reaches a quorum.
    pub leader: Option<NodeId>,
    /// The mode that is in effect.
    pub mode: Mode,
    /// How many forced failovers there were.
    pub epoch: u32,
    /// The nodes that vote: a write is on the disks of most of them when it is answered.
    pub voters: BTreeSet<NodeId>,
    /// Whether other nodes are about to vote.
    pub is_changing: bool,
    /// All nodes.
    pub nodes: BTreeMap<NodeId, NodeStatus>,
}

/// What a node has last said of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[serde(default)]
pub struct NodeStatus {
    /// Where other nodes reach it.
    pub address: String,
    /// Whether it answers.
    pub is_up: bool,
    /// How long ago it was heard, if at all since the node started that was asked.
    pub silent_for: Option<Duration>,
    /// The version of BonsaiDb that it runs.
    pub version: String,
    /// What it has of each database.
    pub replicas: BTreeMap<String, ReplicaStatus>,
    /// Folders on its machine with data that the cluster does not have, most often since a forced failover.
    pub set_aside: Vec<PathBuf>,
}

/// What a node has of a database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // independent facts
#[serde(default)]
pub struct ReplicaStatus {
    /// Whether the node takes its writes.
    pub is_leading: bool,
    /// Whether the node has got its first copy.
    pub has_copy: bool,
    /// Whether the node cannot write it, for example because the disk is full.
    pub has_failed: bool,
    /// The last entry of its log.
    pub last: u64,
    /// The last entry that readers see.
    pub applied: u64,
    /// The nodes that vote on its writes.
    pub voters: BTreeSet<NodeId>,
    /// Whether a change of them is not committed yet.
    pub is_changing: bool,
    /// On the leader: how many committed entries each node lacks.
    pub lag: BTreeMap<NodeId, u64>,
}

impl Status {
    /// The databases, as the node knows them that was asked.
    pub fn databases(&self) -> impl Iterator<Item = &str> {
        let own = self.nodes.get(&self.node).into_iter();
        own.flat_map(|own| own.replicas.keys().map(String::as_str))
    }

    /// What a node has of a database.
    pub fn replica(&self, node: NodeId, database: &str) -> Option<&ReplicaStatus> {
        self.nodes.get(&node)?.replicas.get(database)
    }

    /// The node that leads a database, and what it has.
    pub fn leader_of(&self, database: &str) -> Option<(NodeId, &ReplicaStatus)> {
        let up = self.nodes.iter().filter(|(_, node)| node.is_up);
        let replicas = up.filter_map(|(id, node)| Some((*id, node.replicas.get(database)?)));
        let leading = replicas.filter(|(_, replica)| replica.is_leading);
        leading.max_by_key(|(_, replica)| replica.applied)
    }

    /// How many committed entries a node lacks, of all databases together. `None` without a leader.
    pub fn lag(&self, node: NodeId) -> Option<u64> {
        let lags = self.databases().map(|database| {
            let (_, leader) = self.leader_of(database)?;
            // A new leader knows nothing of a node that is missing.
            let told = self
                .replica(node, database)
                .map_or(0, |replica| replica.applied);
            let at_most = leader.applied.saturating_sub(told);
            Some(
                leader
                    .lag
                    .get(&node)
                    .map_or(at_most, |lag| at_most.min(*lag)),
            )
        });
        self.leader.and(lags.sum())
    }

    /// What a node does: `leads`, `votes`, `has a copy` or `is missing`; and whether it is the one that was asked.
    pub fn state(&self, node: NodeId) -> String {
        let role = match self.nodes.get(&node) {
            Some(one) if one.is_up && self.leader == Some(node) => "leads",
            Some(one) if one.is_up && self.voters.contains(&node) => "votes",
            Some(one) if one.is_up => "has a copy",
            _ => "is missing",
        };
        [role, if node == self.node { ", this one" } else { "" }].concat()
    }

    /// The step that is under way for a database, if any.
    pub fn step(&self, database: &str) -> Option<String> {
        let Some((leader, led)) = self.leader.and(self.leader_of(database)) else {
            return Some("waiting for a leader".to_owned());
        };
        for (id, node) in self.nodes.iter().filter(|(_, node)| node.is_up) {
            match node.replicas.get(database) {
                Some(replica) if replica.has_failed => {
                    return Some(format!("{id:016x} cannot write: see its log and its disk"));
                }
                Some(replica) if replica.has_copy => {}
                _ => return Some(format!("copying to {id:016x}")),
            }
        }
        if Some(leader) != self.leader {
            return Some("handing over the lead".to_owned());
        }
        (self.is_changing || led.is_changing || led.voters != self.voters)
            .then(|| "changing voters".to_owned())
    }

    /// What keeps the cluster from being as it should be: no leader, a missing node, or a step that is under way.
    pub fn problem(&self) -> Option<String> {
        if self.leader.is_none() {
            return Some("this node reaches no leader".to_owned());
        }
        if let Some((id, node)) = self.nodes.iter().find(|(_, node)| !node.is_up) {
            return Some(format!("node {id:016x} at {} is missing", node.address));
        }
        self.databases()
            .find_map(|name| Some(format!("database `{name}`: {}", self.step(name)?)))
    }
}
