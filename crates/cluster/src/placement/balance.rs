//! The load balancer, which plans the replica moves and leader transfers that even out data size and leaderships among
//! nodes.
//!
//! Each move reduces the replicas that share a failure domain, or keeps their number and reduces the sum of squared
//! loads. So planning terminates, and a second plan is empty.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Goal, Health, Nodes, Planner};
use crate::NodeId;

/// Two loads are even if they differ by less than `1 / TOLERANCE`.
const TOLERANCE: u64 = 10;

/// A balancing plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Plan {
    /// The databases that get other nodes or another leader.
    pub moves: Vec<Move>,
    /// The load of each node before the moves.
    pub before: BTreeMap<NodeId, Load>,
    /// The load of each node after them.
    pub after: BTreeMap<NodeId, Load>,
}

/// A part of a [`Plan`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Move {
    /// The name of the database.
    pub database: String,
    /// The size of one replica, in bytes.
    pub bytes: u64,
    /// The current placement.
    pub from: Goal,
    /// The target placement.
    pub to: Goal,
}

/// The load of a node, without `_admin`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Load {
    /// The size of its replicas. In a plan, each counts a mebibyte at least.
    pub bytes: u64,
    /// The number of its replicas.
    pub replicas: u64,
    /// The number of groups that it leads.
    pub leaders: u64,
}

/// Nodes with their bytes, the lightest first.
type Ranking = BTreeSet<(u64, NodeId)>;

impl Planner {
    pub fn balance(&mut self) -> Plan {
        let before = self.loads.clone();
        self.repair();
        let is_movable = |id: &u64| {
            self.placement(*id).policy.nodes.is_empty()
                && self.nodes_of(*id).iter().all(|node| self.is_up(*node))
        };
        let movable = self
            .bytes
            .keys()
            .copied()
            .filter(is_movable)
            .collect::<Vec<_>>();
        while self.spread(&movable) | self.balance_bytes(&movable) {}
        while self.balance_leaders(&movable) {}
        self.pin_leaders();
        let moves = self.changes().map(|(id, placement)| Move {
            database: self.layout.databases[&id].name.clone(),
            bytes: self.weight(id),
            from: self.layout.goal(&self.original[&id], &self.admin),
            to: self.layout.goal(placement, &self.admin),
        });
        Plan {
            moves: moves.filter(|one| one.from != one.to).collect(),
            before,
            after: self.loads.clone(),
        }
    }

    /// Reverts changes so that each node receives at most one replica.
    pub fn keep_first_round(&mut self) {
        let mut busy = Nodes::new();
        for (id, original) in self.original.clone() {
            let mut added = self.nodes_of(id);
            added.retain(|node| !original.includes(*node));
            if added.is_disjoint(&busy) {
                busy.extend(added);
            } else {
                self.change(id, |placement| *placement = original);
            }
        }
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        self.health.get(&node) == Some(&Health::Up)
    }

    /// The nodes with a movable replica of a database.
    pub(super) fn nodes_of(&self, id: u64) -> Nodes {
        self.placement(id).nodes.clone().unwrap_or_default()
    }

    fn ranking(&self) -> Ranking {
        self.loads
            .iter()
            .filter(|(node, _)| self.is_up(**node))
            .map(|(node, load)| (load.bytes, *node))
            .collect()
    }

    /// The first of `nodes` that can take the replica, and whose zone has at least `fewer` fewer of the other replicas.
    fn target<'a>(
        &self,
        id: u64,
        from: NodeId,
        fewer: usize,
        nodes: impl Iterator<Item = &'a (u64, NodeId)>,
    ) -> Option<NodeId> {
        let placement = self.placement(id);
        let others = &self.nodes_of(id) - &Nodes::from([from]);
        let in_zone_max = self
            .layout
            .count_in_zone(from, &others)
            .checked_sub(fewer)?;
        nodes.map(|(_, node)| *node).find(|node| {
            !placement.includes(*node)
                && self.is_eligible(*node, &placement.policy)
                && self.layout.count_in_zone(*node, &others) <= in_zone_max
        })
    }

    fn move_replica(&mut self, id: u64, from: NodeId, to: NodeId, ranking: &mut Ranking) {
        for node in [from, to] {
            ranking.remove(&(self.loads[&node].bytes, node));
        }
        self.change(id, |placement| {
            if let Some(nodes) = &mut placement.nodes {
                *nodes = &*nodes ^ &Nodes::from([from, to]);
            }
            if placement.leader == Some(from) {
                placement.leader = Some(to);
            }
        });
        ranking.extend([from, to].map(|node| (self.loads[&node].bytes, node)));
    }

    /// Separates replicas in one failure domain. Like the next two methods, it returns whether anything moved.
    fn spread(&mut self, movable: &[u64]) -> bool {
        let (mut ranking, mut has_moved) = (self.ranking(), false);
        for &id in movable {
            for from in self.nodes_of(id) {
                if let Some(to) = self.target(id, from, 1, ranking.iter()) {
                    self.move_replica(id, from, to, &mut ranking);
                    has_moved = true;
                }
            }
        }
        has_moved
    }

    /// Repeatedly moves the largest replica that improves the balance off the fullest node.
    fn balance_bytes(&mut self, movable: &[u64]) -> bool {
        let mut held = BTreeMap::<NodeId, BTreeSet<(u64, u64)>>::new();
        for &id in movable {
            for node in self.nodes_of(id) {
                held.entry(node).or_default().insert((self.weight(id), id));
            }
        }
        let (mut ranking, mut has_moved) = (self.ranking(), false);
        while let Some((load, from)) = ranking.pop_last() {
            let replicas = held.entry(from).or_default();
            let found = replicas.iter().rev().find_map(|&(bytes, id)| {
                let load_max = load.checked_sub((bytes + bytes / 2).max(load / TOLERANCE))?;
                Some((
                    bytes,
                    id,
                    self.target(id, from, 0, ranking.range(..=(load_max, NodeId::MAX)))?,
                ))
            });
            if let Some((bytes, id, to)) = found {
                replicas.remove(&(bytes, id));
                held.entry(to).or_default().insert((bytes, id));
                self.move_replica(id, from, to, &mut ranking);
                has_moved = true;
            }
        }
        has_moved
    }

    fn balance_leaders(&mut self, movable: &[u64]) -> bool {
        let mut has_moved = false;
        for &id in movable {
            let goal = self.layout.goal(self.placement(id), &self.admin);
            let leaders = |node: &NodeId| self.loads[node].leaders;
            let least = goal
                .voters
                .into_iter()
                .filter(|node| self.is_up(*node))
                .min_by_key(leaders);
            if goal
                .leader
                .zip(least)
                .is_some_and(|(leader, least)| leaders(&leader) > leaders(&least) + 1)
            {
                self.change(id, |placement| placement.leader = least);
                has_moved = true;
            }
        }
        has_moved
    }

    /// Pins all leaders if anything has changed. Otherwise some would follow the next leader of `_admin`.
    pub fn pin_leaders(&mut self) {
        if self.changes().next().is_some() {
            for id in self.ids() {
                let leader = self.layout.goal(self.placement(id), &self.admin).leader;
                self.change(id, |placement| placement.leader = leader);
            }
        }
    }
}
