//! Automatic failover in leader mode: the timer that forces a [failover](super::failover) once the
//! [rules](crate::succession) have named a successor for the configured time.
//!
//! The successor of the cluster's leader promotes itself. The leader of the cluster decides for single databases.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;

use super::failover::Failover;
use super::membership::Membership;
use super::monitor::Monitor;
use crate::epoch::generation;
use crate::local_node::LocalNode;
use crate::peers::PeerTable;
use crate::protocol::Change;
use crate::registry::GroupRegistry;
use crate::{NodeId, Result, Status, lock};

/// Replaces lost leaders.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct AutomaticFailover {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
    monitor: Arc<Monitor>,
    membership: Arc<Membership>,
    failover: Arc<Failover>,
    /// The time for which each lost leader has had a successor. It counts ticks, so a stall of this node adds nothing.
    waited: Mutex<BTreeMap<NodeId, Duration>>,
}

impl AutomaticFailover {
    /// The pause between two ticks.
    pub const INTERVAL: Duration = Duration::from_millis(250);

    pub async fn tick(&self) -> Result<()> {
        let lineage = self.node.file().state.lineage.clone();
        if self.node.is_provisional() && self.peers.has_adopted(lineage.id()) {
            self.node.confirm_epoch().await?;
        }
        let overdue = self.overdue_leaders();
        if overdue.is_empty() {
            return Ok(());
        }
        let status = self.monitor.refresh_status().await;
        let mut databases = Vec::new();
        let lost = status
            .lost_leaders()
            .filter(|(_, leader)| overdue.contains(leader))
            .collect::<Vec<_>>();
        for (name, leader) in lost {
            let Ok(successor) = status.successor(name, leader) else {
                continue;
            };
            if name == ADMIN_DATABASE_NAME && successor == self.node.id {
                tracing::warn!(
                    leader = format!("{leader:016x}"),
                    "automatic failover: this node takes over"
                );
                return self.failover.begin_epoch(&lineage, Some(leader)).await;
            }
            if status.leader == Some(self.node.id) && self.is_in_last_generation(&status, name) {
                databases.push(name.to_owned());
            }
        }
        if !databases.is_empty() {
            self.membership
                .change(&Change::FailOver(databases.clone()))
                .await?;
            tracing::warn!(?databases, "automatic failover of databases");
        }
        Ok(())
    }

    /// Advances the timers, and returns the leaders whose time is up.
    fn overdue_leaders(&self) -> Vec<NodeId> {
        let before = std::mem::take(&mut *lock(&self.waited));
        let Some(limit) = self.groups.catalog().layout.settings.failover_after else {
            return Vec::new();
        };
        let downtime = |node| self.peers.downtime(node, self.node.started);
        let is_any_missing = self.node.others().any(|node| downtime(node).is_some());
        if !is_any_missing || self.node.is_stopping() || self.node.mesh.is_removed() {
            return Vec::new();
        }
        let status = self.monitor.status();
        let mut waited = lock(&self.waited);
        for (name, leader) in status.lost_leaders() {
            if status.successor(name, leader).is_ok() {
                let time = before
                    .get(&leader)
                    .map_or(Duration::ZERO, |time| *time + Self::INTERVAL);
                // The leader may have been up between two ticks.
                waited.insert(leader, time.min(downtime(leader).unwrap_or_default()));
            }
        }
        let overdue = waited.iter().filter(|(_, time)| **time >= limit);
        overdue.map(|(leader, _)| *leader).collect()
    }

    /// Whether the status shows the effect of the database's last failover, which must not be repeated.
    fn is_in_last_generation(&self, status: &Status, database: &str) -> bool {
        let catalog = self.groups.catalog();
        let both = catalog.id(database).zip(status.newest_of(database));
        both.is_some_and(|(id, (_, newest))| {
            generation(newest.term) >= generation(self.node.first_term(&catalog, id))
        })
    }
}
