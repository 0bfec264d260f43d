//! The placement planner, which chooses nodes that satisfy the policies while moving as few replicas as possible.

use std::collections::BTreeMap;

use super::{AdminGroup, Layout, Listing, Load, Nodes, Placement, PlacementPolicy, Replicas};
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
enum Claim {
    Pinned,
    Holder,
    Fits,
    /// It should lose its replica, but no other node can take it.
    UnreplaceableHolder,
    FitsButDown,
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
    pub(super) former: BTreeMap<u64, Placement>,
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
            former: BTreeMap::new(),
            layout,
            admin,
            bytes,
        };
        for id in planner.ids() {
            planner.count(id, u64::saturating_add);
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
            .former
            .iter()
            .filter(|(id, former)| self.placement(**id) != *former);
        changed.map(|(id, _)| (*id, self.placement(*id)))
    }

    pub fn change(&mut self, id: u64, change: impl FnOnce(&mut Placement)) {
        self.count(id, u64::saturating_sub);
        if let Some(Listing { placement, .. }) = self.layout.databases.get_mut(&id) {
            self.former.entry(id).or_insert_with(|| placement.clone());
            change(placement);
        }
        self.count(id, u64::saturating_add);
    }

    fn count(&mut self, id: u64, combine: fn(u64, u64) -> u64) {
        let (goal, bytes) = (
            self.layout.goal(self.placement(id), &self.admin),
            self.weight(id),
        );
        for node in goal.nodes {
            let load = self.loads.entry(node).or_default();
            load.bytes = combine(load.bytes, bytes);
            load.replicas = combine(load.replicas, 1);
            load.leaders = combine(load.leaders, (goal.leader == Some(node)).into());
        }
    }

    pub(super) fn weight(&self, id: u64) -> u64 {
        self.bytes
            .get(&id)
            .copied()
            .unwrap_or(0)
            .max(REPLICA_BYTES_MIN)
    }

    /// Whether a node may have a database with this policy.
    pub fn fits(&self, node: NodeId, policy: &PlacementPolicy) -> bool {
        self.admin.nodes.contains(&node)
            && !self.layout.is_leaving(node)
            && policy.allows(self.layout.labels(node))
    }

    pub(super) fn eligible(&self, policy: &PlacementPolicy) -> impl Iterator<Item = NodeId> {
        let nodes = self.admin.nodes.iter().copied();
        nodes.filter(move |node| self.fits(*node, policy))
    }

    /// Reassigns each database whose policy is not satisfied, where possible.
    pub fn repair(&mut self) {
        for id in self.bytes.keys().copied().collect::<Vec<_>>() {
            self.place(id);
        }
    }

    pub fn place(&mut self, id: u64) {
        let Listing { name, placement } = &self.layout.databases[&id];
        let chosen = self.choose(name, placement);
        if chosen != *placement {
            self.change(id, |placement| *placement = chosen);
        }
    }

    /// Places a new database or shard. The next call prefers other nodes regardless of their load, to spread the
    /// shards.
    pub fn choose_for_new(&mut self, name: &str, policy: PlacementPolicy) -> Placement {
        let placement = self.choose(
            name,
            &Placement {
                policy,
                nodes: Some(Nodes::new()),
                ..Placement::default()
            },
        );
        for (node, load) in self
            .loads
            .iter_mut()
            .filter(|(node, _)| placement.includes(**node))
        {
            load.bytes = load.bytes.saturating_add(1 << 50);
            load.leaders += u64::from(placement.leader == Some(*node));
        }
        placement
    }

    fn choose(&self, name: &str, present: &Placement) -> Placement {
        let (policy, mut chosen) = (&present.policy, present.clone());
        chosen.nodes = match self.layout.replicas(name, policy) {
            Replicas::All if policy.labels.is_empty() => None,
            Replicas::All => Some(self.eligible(policy).collect()),
            Replicas::Count(count) => Some(self.choose_nodes(present, count)),
        };
        if chosen.nodes.as_ref().is_some_and(Nodes::is_empty) {
            return present.clone();
        }
        chosen.dead.clear();
        let nodes = chosen.nodes.as_ref().unwrap_or(&self.admin.nodes);
        if nodes.len() > VOTERS_MAX && !chosen.uses_admin_voters() {
            chosen.dead.extend(
                nodes
                    .iter()
                    .filter(|node| self.health[node] == Health::Dead),
            );
        }
        let may_lead = |node: &NodeId| {
            !chosen.dead.contains(node)
                && chosen.includes(*node)
                && self.health.contains_key(node)
                && !self.layout.is_leaving(*node)
        };
        let mut leader = present
            .leader
            .into_iter()
            .chain(policy.nodes.first().copied())
            .find(may_lead);
        if leader.is_none() && !chosen.uses_admin_voters() {
            let nodes = self.admin.nodes.iter().copied().filter(may_lead);
            leader = nodes.min_by_key(|node| {
                (
                    self.health[node],
                    !present.includes(*node),
                    self.loads[node].leaders,
                )
            });
        }
        Placement { leader, ..chosen }
    }

    fn choose_nodes(&self, present: &Placement, count: usize) -> Nodes {
        let best = if present.policy.nodes.is_empty() {
            Claim::Holder
        } else {
            Claim::Pinned
        };
        if let Some(nodes) = &present.nodes
            && nodes.len() == count
            && nodes
                .iter()
                .all(|node| self.claim(*node, present) == Some(best))
        {
            return nodes.clone();
        }
        let claims = self
            .admin
            .nodes
            .iter()
            .filter_map(|node| Some((self.claim(*node, present)?, self.health[node], *node)));
        let (claims, mut chosen) = (claims.collect::<Vec<_>>(), Nodes::new());
        for _ in 0..count.min(claims.len()) {
            let free = claims.iter().filter(|(.., node)| !chosen.contains(node));
            let next = free.min_by_key(|(claim, health, node)| {
                (
                    *claim,
                    *health,
                    self.layout.neighbours(*node, &chosen),
                    self.loads[node].bytes,
                )
            });
            chosen.extend(next.map(|(.., node)| *node));
        }
        chosen
    }

    fn claim(&self, node: NodeId, present: &Placement) -> Option<Claim> {
        let (has_it, fits) = (present.includes(node), self.fits(node, &present.policy));
        let health = *self.health.get(&node)?;
        let is_named = present.policy.nodes.contains(&node);
        match (fits && health != Health::Dead, has_it) {
            (true, _)
                if is_named && (has_it || health == Health::Up || present.leader.is_none()) =>
            {
                Some(Claim::Pinned)
            }
            (true, true) => Some(Claim::Holder),
            (true, false) if health == Health::Up => Some(Claim::Fits),
            (_, true) if !self.layout.is_leaving(node) => Some(Claim::UnreplaceableHolder),
            _ => fits.then_some(Claim::FitsButDown),
        }
    }
}
