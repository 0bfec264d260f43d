//! Evens out the bytes and the leaders of nodes.
//!
//! Each move of a replica lowers the number of replicas that fail together, or keeps it and lowers the sum of the squares of the loads.
//! So planning ends, and a second plan is empty.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Goal, Health, Nodes, Planner};
use crate::NodeId;

/// Two nodes are even when they differ by less than one part in so many.
const TOLERANCE: u64 = 10;

/// What balancing does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Plan {
    /// The databases that get other nodes or another leader.
    pub moves: Vec<Move>,
    /// What each node has before.
    pub before: BTreeMap<NodeId, Load>,
    /// And afterwards.
    pub after: BTreeMap<NodeId, Load>,
}

/// A part of a [`Plan`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Move {
    /// The name of the database.
    pub database: String,
    /// The size of one replica.
    pub bytes: u64,
    /// Where it is.
    pub from: Goal,
    /// Where it goes.
    pub to: Goal,
}

/// What a node has, without `_admin`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Load {
    /// The size of its replicas. In a plan, each counts a mebibyte at least.
    pub bytes: u64,
    /// How many there are.
    pub replicas: u64,
    /// How many of them it leads.
    pub leaders: u64,
}

/// Nodes with their bytes, the lightest first.
type Ranking = BTreeSet<(u64, NodeId)>;

impl Planner {
    pub fn balance(&mut self) -> Plan {
        let before = self.loads.clone();
        self.repair();
        let is_free = |id: &u64| {
            let placement = self.placement(*id);
            placement.policy.nodes.is_empty()
                && placement
                    .nodes
                    .iter()
                    .flatten()
                    .all(|node| self.is_up(*node))
        };
        let free = self
            .bytes
            .keys()
            .copied()
            .filter(is_free)
            .collect::<Vec<_>>();
        while self.spread(&free) | self.even_out_bytes(&free) {}
        while self.even_out_leaders(&free) {}
        self.fix_leaders();
        let moves = self.changes().map(|(id, placement)| Move {
            database: self.layout.databases[&id].name.clone(),
            bytes: self.weight(id),
            from: self.layout.goal(&self.former[&id], &self.admin),
            to: self.layout.goal(placement, &self.admin),
        });
        Plan {
            moves: moves.filter(|one| one.from != one.to).collect(),
            before,
            after: self.loads.clone(),
        }
    }

    /// Takes back all changes but one for each node that gets a replica.
    pub fn keep_first_round(&mut self) {
        let mut busy = Nodes::new();
        for (id, former) in self.former.clone() {
            let added = self
                .nodes_of(id)
                .into_iter()
                .filter(|node| !former.includes(*node))
                .collect::<Nodes>();
            if added.is_disjoint(&busy) {
                busy.extend(added);
            } else {
                self.change(id, |placement| *placement = former);
            }
        }
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        self.health.get(&node) == Some(&Health::Up)
    }

    /// The nodes whose replica of a database could be on another one.
    fn nodes_of(&self, id: u64) -> Nodes {
        self.placement(id).nodes.clone().unwrap_or_default()
    }

    fn ranking(&self) -> Ranking {
        self.loads
            .iter()
            .filter(|(node, _)| self.is_up(**node))
            .map(|(node, load)| (load.bytes, *node))
            .collect()
    }

    /// The first of these nodes that can take a replica, with `fewer` neighbours less than it has now.
    fn target<'a>(
        &self,
        id: u64,
        from: NodeId,
        fewer: usize,
        nodes: impl Iterator<Item = &'a (u64, NodeId)>,
    ) -> Option<NodeId> {
        let (placement, others) = (
            self.placement(id),
            &self.nodes_of(id) - &Nodes::from([from]),
        );
        let neighbours_max = self.layout.neighbours(from, &others).checked_sub(fewer)?;
        nodes.map(|(_, node)| *node).find(|node| {
            !placement.includes(*node)
                && self.fits(*node, &placement.policy)
                && self.layout.neighbours(*node, &others) <= neighbours_max
        })
    }

    fn move_replica(&mut self, id: u64, from: NodeId, to: NodeId, ranking: &mut Ranking) {
        for node in [from, to] {
            ranking.remove(&(self.loads[&node].bytes, node));
        }
        self.change(id, |placement| {
            placement.nodes = placement
                .nodes
                .as_ref()
                .map(|nodes| nodes ^ &Nodes::from([from, to]));
            placement.leader = placement
                .leader
                .map(|leader| if leader == from { to } else { leader });
        });
        ranking.extend([from, to].map(|node| (self.loads[&node].bytes, node)));
    }

    /// Separates replicas that fail together. Returns whether any has moved, as the next two do.
    fn spread(&mut self, free: &[u64]) -> bool {
        let (mut ranking, mut has_moved) = (self.ranking(), false);
        for &id in free {
            for from in self.nodes_of(id) {
                if let Some(to) = self.target(id, from, 1, ranking.iter()) {
                    self.move_replica(id, from, to, &mut ranking);
                    has_moved = true;
                }
            }
        }
        has_moved
    }

    /// The fullest node gives away its largest replica that makes things more even, again and again.
    fn even_out_bytes(&mut self, free: &[u64]) -> bool {
        let mut held = BTreeMap::<NodeId, BTreeSet<(u64, u64)>>::new();
        for &id in free {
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

    fn even_out_leaders(&mut self, free: &[u64]) -> bool {
        let mut has_moved = false;
        for &id in free {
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

    /// If anything has changed, has all leaders stay as they are. Otherwise some would follow the next leader of `_admin`.
    pub fn fix_leaders(&mut self) {
        if self.changes().next().is_some() {
            for id in self.ids() {
                let leader = self.layout.goal(self.placement(id), &self.admin).leader;
                self.change(id, |placement| placement.leader = leader);
            }
        }
    }
}
