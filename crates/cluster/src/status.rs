//! The cluster status report that operators and metrics read: the leader, the liveness of nodes, and each replica's
//! role, size and replication lag.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use serde::{Deserialize, Serialize};

use crate::member::is_quorum;
use crate::placement::{GroupState, Nodes, Step};
use crate::{Goal, Labels, Load, Mode, NodeId, PlacementPolicy, ProtocolVersions, Settings};

/// The status of the cluster, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// The reporting node.
    pub node: NodeId,
    /// The leader, if it is reachable and has a quorum.
    pub leader: Option<NodeId>,
    /// The mode that is in effect.
    pub mode: Mode,
    /// The number of forced failovers, automatic ones included.
    pub epoch: u32,
    /// The voters of `_admin`, and of all databases with the default placement.
    pub voters: BTreeSet<NodeId>,
    /// Whether a change of voters is pending.
    pub is_changing: bool,
    /// All nodes.
    pub nodes: BTreeMap<NodeId, NodeStatus>,
    /// The settings.
    pub settings: Settings,
    /// The placement of each database, by name.
    pub placements: BTreeMap<String, DatabaseStatus>,
}

/// The target placement of a database. The [replicas](NodeStatus::replicas) show the actual one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DatabaseStatus {
    /// The requested policy.
    pub policy: PlacementPolicy,
    /// The nodes that were chosen.
    pub goal: Goal,
    /// The reason that the policy cannot be satisfied, if any.
    pub unmet: Option<String>,
    /// Whether it has no nodes, leader or mode of its own.
    pub follows_cluster: bool,
}

/// The last reported status of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[serde(default)]
#[allow(clippy::struct_excessive_bools)] // independent facts
pub struct NodeStatus {
    /// The advertised address, as `host:port`.
    pub address: String,
    /// Whether it responds to heartbeats.
    pub is_up: bool,
    /// Whether it is eligible for replicas and leaderships: it holds a lease, and is not stopping.
    pub is_eligible: bool,
    /// Whether a sync of its log has been hanging for ten seconds. It then gets no leaderships.
    pub has_stuck_log: bool,
    /// Whether it is being drained for removal.
    pub is_leaving: bool,
    /// Its labels.
    pub labels: Labels,
    /// The age of its last heartbeat. `None` if the reporting node has received none.
    pub heartbeat_age: Option<Duration>,
    /// The round trip from the reporting node, if it was measured lately.
    pub round_trip: Option<Duration>,
    /// Its effective [election timeout](Settings::election_timeout), for its slowest peer.
    pub election_timeout: Duration,
    /// The number of leader changes that it has seen since its start, over all its replicas.
    pub leader_changes: u64,
    /// The version of BonsaiDb that it runs.
    pub version: String,
    /// The versions of the protocol between nodes that it speaks. `None` while it is unreachable.
    pub protocol: Option<ProtocolVersions>,
    /// Its replicas, by database name.
    pub replicas: BTreeMap<String, ReplicaStatus>,
    /// Its quarantine folders, with data that the cluster lacks, usually after a forced failover.
    pub quarantined: Vec<PathBuf>,
    /// With automatic failover: the nodes that it has heard since its start, and whether each is up.
    pub(crate) peers: BTreeMap<NodeId, bool>,
    /// With automatic failover, if it could lead the cluster: the length of its log of `_admin`, and the sum of the
    /// others.
    pub(crate) position: Option<(u64, u64)>,
}

impl NodeStatus {
    /// The total size and number of its replicas, and the number that it leads.
    pub fn load(&self) -> Load {
        let mut load = Load::default();
        for (name, replica) in &self.replicas {
            if name != ADMIN_DATABASE_NAME {
                load.bytes += replica.bytes;
                load.replicas += 1;
                load.leaders += u64::from(self.is_up && replica.is_leading);
            }
        }
        load
    }
}

/// The status of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // independent facts
#[serde(default)]
pub struct ReplicaStatus {
    /// Whether it is the leader, and admits writes.
    pub is_leading: bool,
    /// Whether it has completed its initial sync.
    pub is_initialized: bool,
    /// Whether the node cannot write it, for example because the disk is full.
    pub has_failed: bool,
    /// Whether it refuses the types of the node's program.
    pub(crate) is_refused: bool,
    /// Whether the group is quiesced: idle, and without heartbeats.
    pub is_quiesced: bool,
    /// Its size in bytes.
    pub bytes: u64,
    /// The received and the estimated total bytes of an incoming snapshot.
    pub snapshot_progress: Option<(u64, u64)>,
    /// The term of the last entry of its log.
    pub term: u64,
    /// The index of that entry.
    pub last: u64,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The voters of the group.
    pub voters: BTreeSet<NodeId>,
    /// The voter sets that each need a majority. A joint configuration has two.
    pub voter_sets: Vec<BTreeSet<NodeId>>,
    /// Whether a membership change is pending.
    pub is_changing: bool,
    /// On the leader: the number of committed entries that each member lacks.
    pub lag: BTreeMap<NodeId, u64>,
}

impl Status {
    /// The names of the databases in the reporting node's catalog.
    pub fn databases(&self) -> impl Iterator<Item = &str> {
        self.placements.keys().map(String::as_str)
    }

    /// The round trip from the reporting node to its most distant peer; zero without a measurement.
    pub fn round_trip(&self) -> Duration {
        let measured = self.nodes.values().filter_map(|node| node.round_trip);
        measured.max().unwrap_or_default()
    }

    /// The replica of a database on a node.
    pub fn replica(&self, node: NodeId, database: &str) -> Option<&ReplicaStatus> {
        self.nodes.get(&node)?.replicas.get(database)
    }

    /// The leader of a database, with its replica.
    pub fn leader_of(&self, database: &str) -> Option<(NodeId, &ReplicaStatus)> {
        let leading = self
            .replicas_of(database)
            .filter(|(_, replica)| replica.is_leading);
        leading.max_by_key(|(_, replica)| (replica.term, replica.applied))
    }

    /// The healthy replicas on live nodes.
    pub(crate) fn replicas_of(
        &self,
        database: &str,
    ) -> impl Iterator<Item = (NodeId, &ReplicaStatus)> {
        let up = self.nodes.iter().filter(|(_, node)| node.is_up);
        up.filter_map(move |(id, node)| Some((*id, node.replicas.get(database)?)))
            .filter(|(_, replica)| !replica.has_failed)
    }

    /// The live replica of a database with the most recent log.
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

    /// The node from which a database would continue after a [forced failover](crate::Node::force_failover) to the
    /// reporting node. `None` if it would be unaffected.
    pub fn source_of(&self, database: &str) -> Option<NodeId> {
        let has_replica = self
            .replica(self.node, database)
            .is_some_and(|replica| replica.last > 0);
        if self.leader.is_none() && self.placements.get(database)?.follows_cluster && has_replica {
            return Some(self.node);
        }
        Some(self.newest_of(database)?.0).filter(|_| !self.has_quorum(database))
    }

    /// The size of the smallest complete replica in bytes, which best estimates a snapshot.
    pub fn bytes(&self, database: &str) -> Option<u64> {
        self.replicas_of(database)
            .filter(|(_, replica)| replica.is_initialized)
            .map(|(_, replica)| replica.bytes)
            .min()
    }

    /// Whether a majority of a database's voters is up and can write.
    pub fn has_quorum(&self, database: &str) -> bool {
        self.newest_of(database)
            .is_some_and(|(_, replica)| is_quorum(&self.up(database), &replica.voter_sets))
    }

    fn up(&self, database: &str) -> Nodes {
        let has_failed = |id| self.replica(id, database).is_some_and(|one| one.has_failed);
        self.nodes
            .iter()
            .filter(|(id, node)| node.is_up && !has_failed(**id))
            .map(|(id, _)| *id)
            .collect()
    }

    /// The live nodes whose types a database refuses.
    fn refused_by(&self, database: &str) -> impl Iterator<Item = NodeId> {
        let replicas = self.replicas_of(database);
        replicas.filter_map(|(node, replica)| replica.is_refused.then_some(node))
    }

    /// A database that a node cannot open or write, if there is one.
    pub(crate) fn failed_on(&self, node: NodeId) -> Option<&str> {
        let mut replicas = self.nodes.get(&node)?.replicas.iter();
        let (database, _) = replicas.find(|(_, replica)| replica.has_failed)?;
        Some(database)
    }

    /// The number of databases that still depend on a node, without `_admin`.
    pub fn databases_left_on(&self, node: NodeId) -> usize {
        let needs_node = |(name, database): &(&String, &DatabaseStatus)| {
            // Without a leader, the node may have the only replica.
            let is_member = self.leader_of(name).is_none_or(|(_, on_leader)| {
                on_leader.is_changing || on_leader.lag.contains_key(&node)
            });
            is_member
                || database.goal.nodes.contains(&node)
                || self.replicas_of(name).any(|(holder, _)| holder == node)
        };
        self.placements
            .iter()
            .filter(|(name, _)| *name != ADMIN_DATABASE_NAME)
            .filter(needs_node)
            .count()
    }

    /// The number of committed entries that a node lacks, over all databases. `None` without a leader.
    pub fn lag(&self, node: NodeId) -> Option<u64> {
        let lags = self
            .placements
            .iter()
            .filter(|(_, one)| one.goal.nodes.contains(&node))
            .filter_map(|(database, _)| self.replica_lag(node, database));
        self.leader.map(|_| lags.sum())
    }

    /// The most committed entries that a member of a database lacks. `None` without a leader.
    pub fn database_lag(&self, database: &str) -> Option<u64> {
        let members = self.leader_of(database)?.1.lag.keys();
        members
            .filter_map(|node| self.replica_lag(*node, database))
            .max()
    }

    fn replica_lag(&self, node: NodeId, database: &str) -> Option<u64> {
        let (_, leader) = self.leader_of(database)?;
        // A new leader assumes that a missing node has no entry at all. The node's last heartbeat bounds its lag.
        let reported = self.replica(node, database).map_or(0, |one| one.applied);
        let at_most = leader.applied.saturating_sub(reported);
        Some(at_most.min(*leader.lag.get(&node).unwrap_or(&at_most)))
    }

    /// The version of the protocol that the reporting node speaks with a node. `None` if that is unreachable or incompatible.
    pub fn protocol(&self, node: NodeId) -> Option<u16> {
        self.versions(self.node)?.negotiate(self.versions(node)?)
    }

    fn versions(&self, node: NodeId) -> Option<ProtocolVersions> {
        self.nodes.get(&node)?.protocol
    }

    /// The explanation, if a node has no protocol version in common with the reporting node.
    pub(crate) fn incompatibility(&self, node: NodeId) -> Option<String> {
        let (own, peer) = (self.versions(self.node)?, self.versions(node)?);
        own.negotiate(peer).is_none().then(|| own.mismatch(peer))
    }

    /// The role of a node: `leader`, `voter`, `learner` (non-voting), `leaving`, `incompatible` or `missing`, with
    /// `, this node` for the reporting node.
    pub fn state(&self, node: NodeId) -> String {
        let role = match self.nodes.get(&node) {
            _ if self.incompatibility(node).is_some() => "incompatible",
            Some(one) if one.is_up && one.is_leaving => "leaving",
            Some(one) if one.is_up && self.leader == Some(node) => "leader",
            Some(one) if one.is_up && self.voters.contains(&node) => "voter",
            Some(one) if one.is_up => "learner",
            _ => "missing",
        };
        [role, if node == self.node { ", this node" } else { "" }].concat()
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
        let Some((leader, on_leader)) = self.leader.and(self.leader_of(database)) else {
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
                    snapshot_progress: Some((done, all)),
                    ..
                }) => {
                    return Some(format!(
                        "copying to {id:016x}, {} of about {} MB",
                        done / 1_000_000,
                        all.max(done).div_ceil(1_000_000)
                    ));
                }
                Some(replica) if replica.is_initialized => {}
                Some(replica) if replica.applied > 0 => {
                    return Some(format!(
                        "{id:016x} builds views and catches up, at entry {} of {}",
                        replica.applied, on_leader.applied
                    ));
                }
                _ => return Some(format!("copying to {id:016x}")),
            }
        }
        let nodes = on_leader.lag.keys().copied().collect::<Nodes>();
        let former = self
            .replicas_of(database)
            .find(|(node, _)| !nodes.contains(node));
        let is_changing =
            on_leader.is_changing || self.is_changing && database == ADMIN_DATABASE_NAME;
        let actual = GroupState {
            leader,
            voters: on_leader.voters.clone(),
            ready: &nodes & &up,
            empty: Nodes::new(),
            refused: self.refused_by(database).collect(),
            is_changing,
            nodes,
            up,
        };
        Some(match actual.step(goal) {
            Some(Step::Add(_) | Step::Remove(_)) => "changing members".to_owned(),
            Some(Step::SetVoters(_) | Step::Finish) => "changing voters".to_owned(),
            Some(Step::TransferLeadership(_)) => "transferring leadership".to_owned(),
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
            && both.is_some_and(|(one, (_, on_leader))| {
                on_leader.lag.keys().eq(&one.goal.nodes) && on_leader.voters == one.goal.voters
            })
    }

    /// All pending steps, each with its database or node. Snapshot transfers come first.
    pub fn steps(&self) -> Vec<String> {
        let mut steps = self
            .databases()
            .filter_map(|name| Some((name, self.step(name)?)))
            .collect::<Vec<_>>();
        steps.sort_by_cached_key(|(name, _)| {
            self.replicas_of(name)
                .all(|(_, replica)| replica.snapshot_progress.is_none())
        });
        let leaving = self.nodes.iter().filter(|(_, node)| node.is_leaving);
        let leaving = leaving.map(|(id, _)| {
            format!(
                "node {id:016x} is leaving, and has {} databases left",
                self.databases_left_on(*id)
            )
        });
        steps
            .into_iter()
            .map(|(name, step)| format!("database `{name}`: {step}"))
            .chain(leaving)
            .collect()
    }

    /// The first health problem: an incompatible node, no leader, a missing or failing node, a pending step, or an
    /// unsatisfiable policy.
    pub fn problem(&self) -> Option<String> {
        for (id, NodeStatus { address, .. }) in &self.nodes {
            if let Some(reason) = self.incompatibility(*id) {
                return Some(format!(
                    "node {id:016x} at {address} is incompatible: {reason}"
                ));
            }
        }
        if self.leader.is_none() {
            return Some("this node reaches no leader".to_owned());
        }
        if let Some((id, node)) = self.nodes.iter().find(|(_, node)| !node.is_up) {
            return Some(format!("node {id:016x} at {} is missing", node.address));
        }
        if let Some((id, _)) = self.nodes.iter().find(|(_, node)| node.has_stuck_log) {
            return Some(format!("node {id:016x} cannot sync its log: see its disk"));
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
        // Reported even if the database has since moved to other nodes.
        let failed = || {
            self.nodes.keys().find_map(|id| {
                let database = self.failed_on(*id)?;
                Some(format!(
                    "node {id:016x} cannot open or write database `{database}`: see its log and \
                     its disk"
                ))
            })
        };
        let refused = || {
            self.databases().find_map(|name| {
                let id = self.refused_by(name).next()?;
                Some(format!(
                    "database `{name}` refuses the types of node {id:016x}: see its log"
                ))
            })
        };
        self.steps()
            .into_iter()
            .next()
            .or_else(unmet)
            .or_else(stuck)
            .or_else(failed)
            .or_else(refused)
    }
}
