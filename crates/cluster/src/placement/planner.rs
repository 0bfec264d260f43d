//! The placement planner, which chooses nodes that satisfy the policies while moving as few replicas as possible.

use std::collections::BTreeMap;

use super::{
    AdminGroup, DatabaseRecord, Layout, Load, Nodes, Placement, PlacementPolicy, Replicas,
};
use crate::NodeId;
use crate::member::VOTERS_MAX;

/// The minimum weight of a replica, so that empty databases are spread as well.
const REPLICA_BYTES_MIN: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Health {
    Up,
    /// Reachable, but with a full disk or lost files. It keeps its replicas, and gets new ones only as a last resort.
    Failing,
    Missing,
    /// Down for long enough that its replicas are reassigned.
    Dead,
}

/// The rank of a candidate for a replica, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Pinned,
    Holder,
    Eligible,
    /// It should lose its replica, but no other node can take it.
    UnreplaceableHolder,
    EligibleButDown,
}

/// A layout that is being changed.
pub(crate) struct Planner {
    pub layout: Layout,
    pub admin: AdminGroup,
    pub(super) health: BTreeMap<NodeId, Health>,
    /// The size of each database that has a quorum. Others cannot move.
    pub(super) bytes: BTreeMap<u64, u64>,
    pub(super) loads: BTreeMap<NodeId, Load>,
    /// The original values of the changed placements.
    pub(super) original: BTreeMap<u64, Placement>,
}

impl Planner {
    pub fn new(
        layout: Layout,
        admin: AdminGroup,
        health: impl Fn(NodeId) -> Health,
        bytes: BTreeMap<u64, u64>,
    ) -> Self {
        let nodes = || admin.nodes.iter().copied();
        let mut planner = Self {
            health: nodes().map(|node| (node, health(node))).collect(),
            loads: nodes().map(|node| (node, Load::default())).collect(),
            original: BTreeMap::new(),
            layout,
            admin,
            bytes,
        };
        for id in planner.ids() {
            planner.update_loads(id, u64::saturating_add);
        }
        planner
    }

    pub fn ids(&self) -> Vec<u64> {
        self.layout.databases.keys().copied().collect()
    }

    /// The placement of a database of the layout.
    pub fn placement(&self, id: u64) -> &Placement {
        &self.layout.databases[&id].placement
    }

    pub fn changes(&self) -> impl Iterator<Item = (u64, &Placement)> {
        let changed = self
            .original
            .iter()
            .filter(|(id, original)| self.placement(**id) != *original);
        changed.map(|(id, _)| (*id, self.placement(*id)))
    }

    pub fn change(&mut self, id: u64, change: impl FnOnce(&mut Placement)) {
        self.update_loads(id, u64::saturating_sub);
        if let Some(DatabaseRecord { placement, .. }) = self.layout.databases.get_mut(&id) {
            self.original.entry(id).or_insert_with(|| placement.clone());
            change(placement);
        }
        self.update_loads(id, u64::saturating_add);
    }

    fn update_loads(&mut self, id: u64, combine: fn(u64, u64) -> u64) {
        let goal = self.layout.goal(self.placement(id), &self.admin);
        let bytes = self.weight(id);
        for node in goal.nodes {
            let load = self.loads.entry(node).or_default();
            load.bytes = combine(load.bytes, bytes);
            load.replicas = combine(load.replicas, 1);
            load.leaders = combine(load.leaders, (goal.leader == Some(node)).into());
        }
    }

    pub(super) fn weight(&self, id: u64) -> u64 {
        REPLICA_BYTES_MIN.max(*self.bytes.get(&id).unwrap_or(&0))
    }

    /// Whether a node may have a database with this policy.
    pub fn is_eligible(&self, node: NodeId, policy: &PlacementPolicy) -> bool {
        self.admin.nodes.contains(&node)
            && !self.layout.is_leaving(node)
            && policy.allows(self.layout.labels(node))
    }

    pub(super) fn eligible(&self, policy: &PlacementPolicy) -> impl Iterator<Item = NodeId> {
        let nodes = self.admin.nodes.iter().copied();
        nodes.filter(move |node| self.is_eligible(*node, policy))
    }

    /// Reassigns each database whose policy is not satisfied, where possible.
    pub fn repair(&mut self) {
        for id in self.bytes.keys().copied().collect::<Vec<_>>() {
            self.place(id);
        }
    }

    pub fn place(&mut self, id: u64) {
        let DatabaseRecord { name, placement } = &self.layout.databases[&id];
        let chosen = self.choose(name, placement);
        if chosen != *placement {
            self.change(id, |placement| *placement = chosen);
        }
    }

    /// Places the parts of a new database, and adds them to the loads. Each prefers other nodes than those before it,
    /// regardless of their load.
    pub fn choose_for_new(
        &mut self,
        name: &str,
        policy: PlacementPolicy,
        parts: usize,
    ) -> Vec<Placement> {
        let unplaced = Placement {
            policy,
            nodes: Some(Nodes::new()),
            ..Placement::default()
        };
        let (loads, mut placements) = (self.loads.clone(), Vec::new());
        for _ in 0..parts {
            let placement = self.choose(name, &unplaced);
            self.add_load(&placement, 1 << 50);
            placements.push(placement);
        }
        self.loads = loads;
        for placement in &placements {
            self.add_load(placement, REPLICA_BYTES_MIN);
        }
        placements
    }

    fn add_load(&mut self, placement: &Placement, bytes: u64) {
        for (node, load) in self
            .loads
            .iter_mut()
            .filter(|(node, _)| placement.includes(**node))
        {
            load.bytes = load.bytes.saturating_add(bytes);
            load.leaders += u64::from(placement.leader == Some(*node));
        }
    }

    fn choose(&self, name: &str, current: &Placement) -> Placement {
        let (policy, mut chosen) = (&current.policy, current.clone());
        chosen.nodes = match self.layout.replicas(name, policy) {
            Replicas::All if policy.labels.is_empty() => None,
            Replicas::All => Some(self.eligible(policy).collect()),
            Replicas::Count(count) => Some(self.choose_nodes(current, count)),
        };
        if chosen.nodes.as_ref().is_some_and(Nodes::is_empty) {
            return current.clone();
        }
        chosen.dead.clear();
        let nodes = chosen.nodes.as_ref().unwrap_or(&self.admin.nodes);
        if nodes.len() > VOTERS_MAX && !chosen.uses_admin_voters() {
            chosen.dead.clone_from(nodes);
            chosen.dead.retain(|node| self.health[node] == Health::Dead);
        }
        let may_lead = |node: &NodeId| {
            !chosen.dead.contains(node)
                && chosen.includes(*node)
                && self.health.contains_key(node)
                && !self.layout.is_leaving(*node)
        };
        let mut leader = current
            .leader
            .into_iter()
            .chain(policy.nodes.first().copied())
            .find(may_lead);
        if leader.is_none() && !chosen.uses_admin_voters() {
            let nodes = self.admin.nodes.iter().copied().filter(may_lead);
            leader = nodes.min_by_key(|node| {
                (
                    self.health[node],
                    !current.includes(*node),
                    self.loads[node].leaders,
                )
            });
        }
        Placement { leader, ..chosen }
    }

    fn choose_nodes(&self, current: &Placement, count: usize) -> Nodes {
        let best = if current.policy.nodes.is_empty() {
            Rank::Holder
        } else {
            Rank::Pinned
        };
        if let Some(nodes) = &current.nodes
            && nodes.len() == count
            && nodes
                .iter()
                .all(|node| self.rank(*node, current) == Some(best))
        {
            return nodes.clone();
        }
        let candidates = self
            .admin
            .nodes
            .iter()
            .filter_map(|node| Some((self.rank(*node, current)?, self.health[node], *node)));
        let (candidates, mut chosen) = (candidates.collect::<Vec<_>>(), Nodes::new());
        for _ in 0..count.min(candidates.len()) {
            let free = candidates
                .iter()
                .filter(|(.., node)| !chosen.contains(node));
            let next = free.min_by_key(|(rank, health, node)| {
                (
                    *rank,
                    *health,
                    self.layout.count_in_zone(*node, &chosen),
                    self.loads[node].bytes,
                )
            });
            chosen.extend(next.map(|(.., node)| *node));
        }
        chosen
    }

    fn rank(&self, node: NodeId, current: &Placement) -> Option<Rank> {
        let has_replica = current.includes(node);
        let is_eligible = self.is_eligible(node, &current.policy);
        let health = *self.health.get(&node)?;
        let is_pinned = current.policy.nodes.contains(&node);
        match (is_eligible && health != Health::Dead, has_replica) {
            (true, _)
                if is_pinned
                    && (has_replica || health == Health::Up || current.leader.is_none()) =>
            {
                Some(Rank::Pinned)
            }
            (true, true) => Some(Rank::Holder),
            (true, false) if health == Health::Up => Some(Rank::Eligible),
            (_, true) if !self.layout.is_leaving(node) => Some(Rank::UnreplaceableHolder),
            _ => is_eligible.then_some(Rank::EligibleButDown),
        }
    }
}
