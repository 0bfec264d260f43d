//! How a node sees its cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use serde::{Deserialize, Serialize};

use crate::member::is_quorum;
use crate::placement::{GroupState, Nodes, Step};
use crate::{Goal, Labels, Load, Mode, NodeId, PlacementPolicy, Settings};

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
    /// How databases are placed and moved.
    pub settings: Settings,
    /// Where each database is to be.
    pub placements: BTreeMap<String, DatabaseStatus>,
}

/// Where a database is to be. Its [replicas](NodeStatus::replicas) say where it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DatabaseStatus {
    /// What was asked for.
    pub policy: PlacementPolicy,
    /// The nodes that were chosen.
    pub goal: Goal,
    /// Why the nodes of the cluster cannot meet the policy, if so.
    pub unmet: Option<String>,
    /// Whether it has no nodes, leader or mode of its own.
    pub follows_cluster: bool,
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
    /// Whether it takes replicas and leads: it reaches the leader, and is not about to stop.
    pub is_fit: bool,
    /// Whether it is being emptied, to be removed.
    pub is_leaving: bool,
    /// What the operator has said of it.
    pub labels: Labels,
    /// How long ago it was heard, if at all since the node started that was asked.
    pub silent_for: Option<Duration>,
    /// The version of BonsaiDb that it runs.
    pub version: String,
    /// What it has of each database.
    pub replicas: BTreeMap<String, ReplicaStatus>,
    /// Folders on its machine with data that the cluster does not have, most often since a forced failover.
    pub set_aside: Vec<PathBuf>,
}

impl NodeStatus {
    /// The size of its replicas, how many there are, and how many it leads.
    pub fn load(&self) -> Load {
        let replicas = || {
            self.replicas
                .iter()
                .filter(|(name, _)| *name != ADMIN_DATABASE_NAME)
                .map(|(_, replica)| replica)
        };
        Load {
            bytes: replicas().map(|replica| replica.bytes).sum(),
            replicas: replicas().count() as u64,
            leaders: replicas()
                .filter(|replica| self.is_up && replica.is_leading)
                .count() as u64,
        }
    }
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
    /// Whether it is idle, and costs no messages.
    pub is_asleep: bool,
    /// Its size.
    pub bytes: u64,
    /// While it gets a copy: how many bytes are there, and about how many it will be.
    pub copied: Option<(u64, u64)>,
    /// The term of the last entry of its log.
    pub term: u64,
    /// The index of that entry.
    pub last: u64,
    /// The last entry that readers see.
    pub applied: u64,
    /// The nodes that vote on its writes.
    pub voters: BTreeSet<NodeId>,
    /// The same as sets of which each has to agree: two while they change.
    pub voter_sets: Vec<BTreeSet<NodeId>>,
    /// Whether a change of them is not committed yet.
    pub is_changing: bool,
    /// On the leader: how many committed entries each member lacks.
    pub lag: BTreeMap<NodeId, u64>,
}

impl Status {
    /// The databases, as the node knows them that was asked.
    pub fn databases(&self) -> impl Iterator<Item = &str> {
        self.placements.keys().map(String::as_str)
    }

    /// What a node has of a database.
    pub fn replica(&self, node: NodeId, database: &str) -> Option<&ReplicaStatus> {
        self.nodes.get(&node)?.replicas.get(database)
    }

    /// The node that leads a database, and what it has.
    pub fn leader_of(&self, database: &str) -> Option<(NodeId, &ReplicaStatus)> {
        let leading = self
            .replicas_of(database)
            .filter(|(_, replica)| replica.is_leading);
        leading.max_by_key(|(_, replica)| (replica.term, replica.applied))
    }

    /// The replicas on nodes that answer and can write.
    fn replicas_of(&self, database: &str) -> impl Iterator<Item = (NodeId, &ReplicaStatus)> {
        let up = self.nodes.iter().filter(|(_, node)| node.is_up);
        up.filter_map(move |(id, node)| {
            Some((
                *id,
                node.replicas
                    .get(database)
                    .filter(|replica| !replica.has_failed)?,
            ))
        })
    }

    /// Of the nodes that answer, the one that has most of a database.
    pub fn newest_of(&self, database: &str) -> Option<(NodeId, &ReplicaStatus)> {
        let replicas = self
            .replicas_of(database)
            .filter(|(_, replica)| replica.last > 0);
        replicas.max_by_key(|(node, replica)| {
            (
                replica.term,
                replica.last,
                replica.is_leading,
                *node == self.node,
            )
        })
    }

    /// The node that a database would go on from, if the node that was asked [took over](crate::Node::force_failover). `None` if it is left alone.
    pub fn source_of(&self, database: &str) -> Option<NodeId> {
        let has_it = self
            .replica(self.node, database)
            .is_some_and(|replica| replica.last > 0);
        if self.leader.is_none() && self.placements.get(database)?.follows_cluster && has_it {
            return Some(self.node);
        }
        Some(self.newest_of(database)?.0).filter(|_| !self.has_quorum(database))
    }

    /// The size of a database, by its smallest whole replica: a copy leaves out free space.
    pub fn bytes(&self, database: &str) -> Option<u64> {
        self.replicas_of(database)
            .filter(|(_, replica)| replica.has_copy)
            .map(|(_, replica)| replica.bytes)
            .min()
    }

    /// Whether most of the voters of a database answer and can write.
    pub fn has_quorum(&self, database: &str) -> bool {
        self.newest_of(database)
            .is_some_and(|(_, replica)| is_quorum(&self.up(database), &replica.voter_sets))
    }

    fn up(&self, database: &str) -> Nodes {
        let has_failed = |node: &NodeStatus| {
            node.replicas
                .get(database)
                .is_some_and(|replica| replica.has_failed)
        };
        self.nodes
            .iter()
            .filter(|(_, node)| node.is_up && !has_failed(node))
            .map(|(id, _)| *id)
            .collect()
    }

    /// A database that a node cannot open or write, if there is one.
    pub(crate) fn failed_on(&self, node: NodeId) -> Option<&str> {
        let mut replicas = self.nodes.get(&node)?.replicas.iter();
        let (database, _) = replicas.find(|(_, replica)| replica.has_failed)?;
        Some(database)
    }

    /// How many databases a node still has a part in, beside `_admin`.
    pub fn left_on(&self, node: NodeId) -> usize {
        let has_part = |(name, database): &(&String, &DatabaseStatus)| {
            // Without a leader, the node may have the only replica.
            let is_member = self
                .leader_of(name)
                .is_none_or(|(_, led)| led.is_changing || led.lag.contains_key(&node));
            is_member
                || database.goal.nodes.contains(&node)
                || self.replicas_of(name).any(|(holder, _)| holder == node)
        };
        self.placements
            .iter()
            .filter(|(name, _)| *name != ADMIN_DATABASE_NAME)
            .filter(has_part)
            .count()
    }

    /// How many committed entries a node lacks, of all databases together. `None` without a leader.
    pub fn lag(&self, node: NodeId) -> Option<u64> {
        let lags = self
            .placements
            .iter()
            .filter(|(_, one)| one.goal.nodes.contains(&node))
            .filter_map(|(database, _)| {
                let (_, leader) = self.leader_of(database)?;
                // A new leader knows nothing of a node that is missing.
                let reported = self
                    .replica(node, database)
                    .map_or(0, |replica| replica.applied);
                let at_most = leader.applied.saturating_sub(reported);
                Some(
                    leader
                        .lag
                        .get(&node)
                        .map_or(at_most, |lag| at_most.min(*lag)),
                )
            });
        self.leader.map(|_| lags.sum())
    }

    /// What a node does: `leads`, `votes`, `follows`, `is leaving` or `is missing`; and whether it is the one that was asked.
    pub fn state(&self, node: NodeId) -> String {
        let role = match self.nodes.get(&node) {
            Some(one) if one.is_up && one.is_leaving => "is leaving",
            Some(one) if one.is_up && self.leader == Some(node) => "leads",
            Some(one) if one.is_up && self.voters.contains(&node) => "votes",
            Some(one) if one.is_up => "follows",
            _ => "is missing",
        };
        [role, if node == self.node { ", this one" } else { "" }].concat()
    }

    /// The step that is under way for a database, if any. There is none while it [waits for a missing node](Self::is_placed).
    pub fn step(&self, database: &str) -> Option<String> {
        let (goal, up) = (&self.placements.get(database)?.goal, self.up(database));
        if let Some(id) = goal
            .nodes
            .difference(&up)
            .find(|id| self.nodes.get(id).is_some_and(|node| node.is_up))
        {
            return Some(format!(
                "{id:016x} cannot write, or has lost its files: see its log and its disk"
            ));
        }
        let Some((leader, led)) = self.leader.and(self.leader_of(database)) else {
            let is_possible = self.leader.is_none()
                || self.has_quorum(database)
                || self.nodes.values().all(|node| node.is_up);
            return is_possible.then(|| "waiting for a leader".to_owned());
        };
        if !self.has_quorum(database) {
            return None;
        }
        for id in &goal.nodes & &up {
            match self.replica(id, database) {
                Some(ReplicaStatus {
                    copied: Some((done, all)),
                    ..
                }) => {
                    return Some(format!(
                        "copying to {id:016x}, {} of about {} MB",
                        done / 1_000_000,
                        all.max(done).div_ceil(1_000_000)
                    ));
                }
                Some(replica) if replica.has_copy => {}
                Some(replica) if replica.applied > 0 => {
                    return Some(format!(
                        "{id:016x} builds views and catches up, at entry {} of {}",
                        replica.applied, led.applied
                    ));
                }
                _ => return Some(format!("copying to {id:016x}")),
            }
        }
        let nodes = led.lag.keys().copied().collect::<Nodes>();
        let former = self
            .replicas_of(database)
            .find(|(node, _)| !nodes.contains(node));
        let is_changing = led.is_changing || self.is_changing && database == ADMIN_DATABASE_NAME;
        let actual = GroupState {
            leader,
            voters: led.voters.clone(),
            ready: &nodes & &up,
            empty: Nodes::new(),
            is_changing,
            nodes,
            up,
        };
        Some(match actual.step(goal) {
            Some(Step::Add(_) | Step::Remove(_)) => "changing members".to_owned(),
            Some(Step::SetVoters(_) | Step::Finish) => "changing voters".to_owned(),
            Some(Step::TransferLeadership(_)) => "handing over the lead".to_owned(),
            None => format!(
                "deleting it on {:016x}, once no stream or backup reads it",
                former?.0
            ),
        })
    }

    /// Whether a database has a quorum, and the members and voters of its goal.
    pub fn is_placed(&self, database: &str) -> bool {
        let both = self.placements.get(database).zip(self.leader_of(database));
        self.has_quorum(database)
            && both.is_some_and(|(one, (_, led))| {
                led.lag.keys().eq(&one.goal.nodes) && led.voters == one.goal.voters
            })
    }

    /// All steps that are under way, each with its database or its node. Copies come first.
    pub fn steps(&self) -> Vec<String> {
        let mut steps = self
            .databases()
            .filter_map(|name| Some((name, self.step(name)?)))
            .collect::<Vec<_>>();
        steps.sort_by_cached_key(|(name, _)| {
            self.replicas_of(name)
                .all(|(_, replica)| replica.copied.is_none())
        });
        let leaving = self.nodes.iter().filter(|(_, node)| node.is_leaving);
        let leaving = leaving.map(|(id, _)| {
            format!(
                "node {id:016x} is leaving, and has {} databases left",
                self.left_on(*id)
            )
        });
        steps
            .into_iter()
            .map(|(name, step)| format!("database `{name}`: {step}"))
            .chain(leaving)
            .collect()
    }

    /// What keeps the cluster from being as it should be: no leader, a missing or failing node, a step that is under way, or a policy that cannot be met.
    pub fn problem(&self) -> Option<String> {
        if self.leader.is_none() {
            return Some("this node reaches no leader".to_owned());
        }
        if let Some((id, node)) = self.nodes.iter().find(|(_, node)| !node.is_up) {
            return Some(format!("node {id:016x} at {} is missing", node.address));
        }
        let unmet = || {
            self.placements
                .values()
                .find_map(|database| database.unmet.clone())
        };
        let stuck = || {
            Some(format!(
                "database `{}` waits for a node that cannot write",
                self.databases().find(|name| !self.is_placed(name))?
            ))
        };
        // Also where the database has moved to other nodes since.
        let failed = || {
            self.nodes.keys().find_map(|id| {
                let database = self.failed_on(*id)?;
                Some(format!("node {id:016x} cannot open or write database `{database}`: see its log and its disk"))
            })
        };
        self.steps()
            .into_iter()
            .next()
            .or_else(unmet)
            .or_else(stuck)
            .or_else(failed)
    }
}
