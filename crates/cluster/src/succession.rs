//! The rules of automatic failover: whether a database has lost its only voter, and which node succeeds it. Each node
//! evaluates them on its own [`Status`].

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;

use crate::{NodeId, Status};

impl Status {
    /// The only voter of a database, if it is missing and automatic failover is on.
    pub(crate) fn lost_leader(&self, database: &str) -> Option<NodeId> {
        self.settings.failover_after?;
        let voters = &self.newest_of(database)?.1.voters;
        let leader = *voters.first().filter(|_| voters.len() == 1)?;
        (!self.nodes.get(&leader)?.is_up).then_some(leader)
    }

    /// The node that takes over a database, or with `_admin` the cluster. Otherwise the reason why none does.
    pub(crate) fn successor(&self, database: &str, leader: NodeId) -> Result<NodeId, &'static str> {
        let up = || self.nodes.iter().filter(|(_, node)| node.is_up);
        if self.incompatibility(leader).is_some() {
            return Err("the leader runs, with an incompatible version");
        }
        if up().any(|(_, node)| node.peers.get(&leader) == Some(&true)) {
            return Err("another node still hears the leader");
        }
        // A majority of the nodes other than the leader.
        if 2 * up().count() < self.nodes.len() {
            return Err("this node reaches less than half of the nodes");
        }
        let has_data = |node| {
            if database == ADMIN_DATABASE_NAME {
                self.nodes[&node].position.is_some()
            } else {
                self.replica(node, database)
                    .is_some_and(|replica| replica.is_initialized)
            }
        };
        let newest = if database == ADMIN_DATABASE_NAME {
            up().max_by_key(|(_, node)| node.position)
                .map(|(id, _)| *id)
        } else {
            self.newest_of(database).map(|(id, _)| id)
        };
        let successor = newest
            .filter(|id| has_data(*id))
            .ok_or("no reachable node has a complete replica")?;
        // Such a replica may have been off for weeks, and merely have started before the leader.
        if !up().any(|(id, node)| has_data(*id) && node.peers.contains_key(&leader)) {
            return Err("no replica has heard the leader since it started");
        }
        Ok(successor)
    }

    /// The databases whose loss of a leader this node acts on: `_admin` for the cluster, or else those with a placement
    /// of their own. Each has its lost leader.
    pub(crate) fn lost_leaders(&self) -> impl Iterator<Item = (&str, NodeId)> {
        let names = self
            .databases()
            .filter(|name| (*name == ADMIN_DATABASE_NAME) == self.leader.is_none());
        names.filter_map(|name| Some((name, self.lost_leader(name)?)))
    }

    /// Describes each pending [automatic failover](crate::Settings::failover_after), or what prevents it.
    pub fn pending_failovers(&self) -> Vec<String> {
        let lines = self.lost_leaders().map(|(name, leader)| {
            let subject = match name {
                ADMIN_DATABASE_NAME => "the cluster".to_owned(),
                name => format!("database `{name}`"),
            };
            match self.successor(name, leader) {
                Ok(node) => format!(
                    "Node {node:016x} takes over {subject}, unless node {leader:016x} returns."
                ),
                Err(reason) => format!("No automatic failover of {subject}: {reason}."),
            }
        });
        lines.collect()
    }
}
