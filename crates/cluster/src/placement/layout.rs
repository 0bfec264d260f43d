//! The desired state of a cluster: settings, node labels and replica placements, and the members and leader that they
//! imply for each Raft group.

use std::collections::BTreeMap;

use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};

use super::{Labels, Nodes, PlacementPolicy, Replicas, Settings};
use crate::epoch::Fork;
use crate::lease_duration::LeaseDuration;
use crate::member::VOTERS_MAX;
use crate::{Mode, NodeId};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    /// The mode of the cluster. Without one, it has a quorum from three nodes on.
    pub mode: Option<Mode>,
    pub settings: Settings,
    pub lease: LeaseDuration,
    pub nodes: BTreeMap<NodeId, NodeRecord>,
    /// All nodes that have ever joined, in order. A position is never reused, since it selects a share of document ids.
    pub joined: Vec<NodeId>,
    /// The databases by group id. `_admin` is not among them. The map is persistent: a clone takes constant time.
    pub databases: RedBlackTreeMapSync<u64, DatabaseRecord>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeRecord {
    pub labels: Labels,
    /// Whether it is removed as soon as it is in no group.
    pub is_leaving: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseRecord {
    pub name: String,
    pub placement: Placement,
}

/// The nodes that were chosen for a database. By default, its group follows that of `_admin`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Placement {
    #[serde(rename = "wish")] // the name on disk
    pub policy: PlacementPolicy,
    /// The nodes with a replica, or `None` for all nodes.
    pub nodes: Option<Nodes>,
    pub leader: Option<NodeId>,
    /// Dead nodes, if there are more replicas than voters. They are chosen as voters last.
    pub dead: Nodes,
    pub failover: Option<FailoverRecord>,
}

/// The last forced failover of one database: its group restarts from the log of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailoverRecord {
    pub first_term: u64,
    pub source: NodeId,
    pub fork: Fork,
}

/// The current configuration of `_admin`.
pub(crate) type AdminGroup = Goal;

/// The target configuration of a database's Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Goal {
    /// The nodes with a replica.
    pub nodes: Nodes,
    /// The voters among them.
    pub voters: Nodes,
    /// The preferred leader.
    pub leader: Option<NodeId>,
}

impl Placement {
    pub fn includes(&self, node: NodeId) -> bool {
        self.nodes
            .as_ref()
            .is_none_or(|nodes| nodes.contains(&node))
    }

    /// Whether the voters are those of `_admin`.
    pub fn uses_admin_voters(&self) -> bool {
        self.nodes.is_none() && self.policy.mode.is_none()
    }
}

impl Layout {
    pub fn is_leaving(&self, node: NodeId) -> bool {
        self.nodes
            .get(&node)
            .is_some_and(|record| record.is_leaving)
    }

    /// The `nodes` that are not leaving.
    pub fn staying(&self, nodes: &Nodes) -> Nodes {
        let staying = nodes.iter().filter(|node| !self.is_leaving(**node));
        staying.copied().collect()
    }

    pub fn labels(&self, node: NodeId) -> &Labels {
        static NONE: Labels = Labels::new();
        self.nodes.get(&node).map_or(&NONE, |record| &record.labels)
    }

    /// The number of `others` in the failure domain of `node`.
    pub fn count_in_zone(&self, node: NodeId, others: &Nodes) -> usize {
        let zone = |node| self.labels(node).get(&self.settings.spread_by);
        let own = zone(node);
        let is_near = |other: &&NodeId| own.is_some() && zone(**other) == own;
        others.iter().filter(is_near).count()
    }

    /// Moves votes to `ready` nodes until as few voters as possible share a zone. The leader keeps its vote.
    pub fn spread_votes(&self, mut voters: Nodes, leader: NodeId, ready: &Nodes) -> Nodes {
        // Each swap leaves fewer pairs of voters in one zone, so this reaches a fixed point.
        let better = |voters: &Nodes| {
            let mut followers = voters.iter().filter(|node| **node != leader);
            followers.find_map(|&from| {
                let mut others = voters - &Nodes::from([from]);
                let spare = ready.difference(voters).copied();
                let to = spare.min_by_key(|node| self.count_in_zone(*node, &others))?;
                let is_better = self.count_in_zone(to, &others) < self.count_in_zone(from, &others);
                others.insert(to);
                is_better.then_some(others)
            })
        };
        while let Some(spread) = better(&voters) {
            voters = spread;
        }
        voters
    }

    /// The replication factor of a database.
    pub fn replicas(&self, name: &str, policy: &PlacementPolicy) -> Replicas {
        match policy.replicas {
            _ if !policy.nodes.is_empty() => Replicas::Count(policy.nodes.len()),
            Some(replicas) => replicas,
            // Every server needs the system databases.
            None if name.starts_with('_') => Replicas::All,
            None => self.settings.replicas,
        }
    }

    pub fn goal(&self, placement: &Placement, admin: &AdminGroup) -> Goal {
        let nodes = match &placement.nodes {
            Some(nodes) => nodes & &admin.nodes,
            None => self.staying(&admin.nodes),
        };
        let preferred = |among: &Nodes| {
            [placement.leader, admin.leader]
                .into_iter()
                .flatten()
                .find(|node| among.contains(node))
        };
        if placement.uses_admin_voters() {
            let voters = &admin.voters & &nodes;
            return Goal {
                leader: preferred(&voters),
                nodes,
                voters,
            };
        }
        let count = match (placement.policy.mode.or(self.mode), nodes.len()) {
            (Some(Mode::Leader), _) | (None, ..3) => 1,
            // Four voters are as safe as three, and let any of the four lead.
            (_, count) => count.min(VOTERS_MAX),
        };
        let leader = preferred(&nodes).or(nodes.first().copied());
        let others = nodes
            .difference(&placement.dead)
            .chain(nodes.intersection(&placement.dead))
            .copied()
            .filter(|node| Some(*node) != leader);
        let voters = leader.into_iter().chain(others).take(count).collect();
        Goal {
            nodes,
            voters,
            leader,
        }
    }
}
