//! Operator changes to replica placement, and their validation: policies, node labels, draining, preferred leaders and
//! moves. Errors are messages for the operator.

use super::{Health, Labels, Move, Nodes, PlacementPolicy, Planner, Replicas};
use crate::{Mode, NodeId};

impl Planner {
    pub fn set_policy(&mut self, id: u64, policy: PlacementPolicy) -> Result<(), String> {
        self.check(&self.layout.databases[&id].name, &policy)?;
        let current = self.placement(id);
        if let Some(node) = policy
            .nodes
            .iter()
            .find(|node| !self.is_up(**node) && !current.includes(**node))
        {
            return Err(format!("node {node:016x} is missing: see `cluster status`"));
        }
        let leader = policy
            .nodes
            .first()
            .copied()
            .or(self.layout.goal(current, &self.admin).leader);
        self.change(id, |placement| {
            (placement.policy, placement.leader) = (policy, leader);
        });
        self.place(id);
        if self.placement(id).uses_admin_voters() {
            self.change(id, |placement| placement.leader = None);
        }
        Ok(())
    }

    pub fn set_labels(&mut self, node: NodeId, labels: Labels) -> Result<(), String> {
        self.layout.nodes.entry(node).or_default().labels = labels;
        for id in self.ids() {
            let count = |planner: &Self| planner.placement(id).nodes.as_ref().map_or(0, Nodes::len);
            let before = count(self);
            self.place(id);
            if (1..before.min(3)).contains(&count(self)) {
                let name = &self.layout.databases[&id].name;
                return Err(format!(
                    "database `{name}` would lose a replica: label another node first, or \
                     `cluster place` it elsewhere"
                ));
            }
        }
        Ok(())
    }

    /// A live node may leave only if others can take all its replicas.
    pub fn set_leaving(&mut self, node: NodeId, is_leaving: bool) -> Result<(), String> {
        self.layout.nodes.entry(node).or_default().is_leaving = is_leaving;
        for id in self.ids() {
            if !is_leaving || !self.placement(id).includes(node) {
                continue;
            }
            let count = |planner: &Self| (&planner.nodes_of(id) - &Nodes::from([node])).len();
            let others = count(self);
            self.place(id);
            let (name, placement) = (&self.layout.databases[&id].name, self.placement(id));
            if !self.bytes.contains_key(&id) {
                return Err(format!(
                    "database `{name}` has no quorum: bring its nodes back, force a failover, or \
                     delete it"
                ));
            }
            let is_counted = self.layout.replicas(name, &placement.policy) != Replicas::All
                && self.health[&node] < Health::Missing;
            if placement.nodes.is_some() && count(self) <= if is_counted { others } else { 0 } {
                return Err(format!(
                    "no other node can take its replica of database `{name}`: add one, or lower \
                     the replica count"
                ));
            }
        }
        Ok(())
    }

    pub fn prefer_leader(&mut self, node: NodeId) {
        for id in self.ids() {
            if self.placement(id).includes(node) {
                self.change(id, |placement| {
                    placement.leader = (!placement.uses_admin_voters()).then_some(node);
                });
            }
        }
    }

    pub fn begin_move(&mut self, id: u64, one: Move) -> Result<(), String> {
        let placement = self.placement(id);
        let nodes = self.layout.goal(placement, &self.admin).nodes;
        // The request may be retried after a leader change.
        let is_current = nodes == one.from.nodes || nodes == one.to.nodes;
        if !is_current
            || !(&one.to.nodes - &nodes)
                .iter()
                .all(|node| self.is_eligible(*node, &placement.policy))
        {
            return Err(format!(
                "the plan for database `{}` is out of date: make another one",
                one.database
            ));
        }
        self.change(id, |placement| {
            placement.nodes = placement.nodes.as_ref().map(|_| one.to.nodes);
            placement.leader = one.to.leader;
        });
        Ok(())
    }

    /// Fits the policy of another cluster to these nodes. Labels are never dropped: they may keep data in a region.
    pub fn adapt(
        &self,
        name: &str,
        mut policy: PlacementPolicy,
    ) -> Result<PlacementPolicy, String> {
        if !policy
            .nodes
            .iter()
            .all(|node| self.is_eligible(*node, &policy))
        {
            policy.replicas = Some(Replicas::Count(std::mem::take(&mut policy.nodes).len()));
        }
        let mut count = self.eligible(&policy).count();
        match self.layout.replicas(name, &policy) {
            Replicas::Count(wanted) if wanted > count => {
                policy.replicas = Some(Replicas::Count(count));
            }
            Replicas::Count(wanted) => count = wanted,
            Replicas::All => {}
        }
        policy
            .mode
            .take_if(|mode| *mode == Mode::Quorum && count < 3);
        self.check(name, &policy).map(|()| policy)
    }

    /// Checks that the nodes can satisfy a policy.
    pub fn check(&self, name: &str, policy: &PlacementPolicy) -> Result<(), String> {
        let labels = PlacementPolicy {
            labels: policy.labels.clone(),
            ..PlacementPolicy::default()
        };
        let with_labels = if policy.labels.is_empty() {
            String::new()
        } else {
            format!(" with {labels}")
        };
        if let Some(node) = policy.nodes.iter().find(|node| {
            self.admin.nodes.contains(node) && !policy.allows(self.layout.labels(**node))
        }) {
            return Err(format!(
                "database `{name}` is for nodes{with_labels}, and {node:016x} is not one of them: \
                 `cluster place` changes that"
            ));
        }
        if let Some(node) = policy
            .nodes
            .iter()
            .find(|node| !self.is_eligible(**node, policy))
        {
            return Err(format!(
                "there is no node {node:016x}, or it is leaving: `cluster status` lists them"
            ));
        }
        let eligible = self.eligible(policy).count();
        let count = match self.layout.replicas(name, policy) {
            Replicas::Count(count) if policy.replicas.is_some() || !policy.labels.is_empty() => {
                count
            }
            Replicas::Count(count) => count.min(eligible),
            Replicas::All => eligible,
        };
        Err(match count {
            _ if eligible == 0 => {
                format!(
                    "there is no node{with_labels} for database `{name}`: `cluster label` sets \
                     labels"
                )
            }
            _ if policy.nodes.iter().copied().collect::<Nodes>().len() < policy.nodes.len() => {
                "a node is named twice".to_owned()
            }
            0 => format!("database `{name}` needs one replica at least"),
            _ if count > eligible => format!(
                "database `{name}` cannot have {count} replicas: the number of nodes{with_labels} \
                 is {eligible}"
            ),
            1 | 2 if policy.mode == Some(Mode::Quorum) => {
                format!(
                    "a quorum requires three replicas, and database `{name}` would have {count}"
                )
            }
            _ => return Ok(()),
        })
    }
}
