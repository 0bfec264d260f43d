//! The cluster monitor: it derives the [`Status`] and the health of nodes from heartbeats and the catalog.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use futures_util::future::join;
use tokio::time::{Instant, sleep};

use super::gossip::Gossip;
use crate::error::refused;
use crate::lease::Leases;
use crate::local_node::LocalNode;
use crate::member::voters;
use crate::peers::PeerTable;
use crate::placement::{AdminGroup, Health, Layout, Nodes, Placement, Planner};
use crate::registry::GroupRegistry;
use crate::tasks::POLL_INTERVAL;
use crate::{DatabaseStatus, Mode, NodeId, ProtocolVersions, Result, Settings, Status};

pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
const FIRST_ELECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Derives the status of the cluster.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Monitor {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
    leases: Arc<Leases>,
    gossip: Arc<Gossip>,
}

impl Monitor {
    /// Exchanges heartbeats with all peers, and returns the resulting status.
    pub async fn refresh_status(&self) -> Status {
        join(self.leases.renew_lease(), self.gossip.broadcast_heartbeat()).await;
        self.gossip.update_members().await;
        self.status()
    }

    /// Refreshes the status. While all nodes are healthy, it waits briefly for the databases without a leader, since a
    /// new one elects its first in the background.
    pub async fn settled_status(&self) -> Status {
        let mut status = self.refresh_status().await;
        let deadline = Instant::now() + self.node.timing.scale(FIRST_ELECTION_TIMEOUT);
        let electing = status
            .databases()
            .filter(|name| status.leader_of(name).is_none());
        let electing = electing.map(str::to_owned).collect::<Vec<_>>();
        // A move can be without a leader for a moment too, and its progress must stay visible.
        let is_settling = |status: &Status, name: &str| {
            status.step(name).is_some()
                && status
                    .replicas_of(name)
                    .all(|(_, replica)| replica.snapshot_progress.is_none())
        };
        while status.leader.is_some()
            && electing.iter().any(|name| is_settling(&status, name))
            && status
                .nodes
                .iter()
                .all(|(id, node)| node.is_up && status.failed_on(*id).is_none())
            && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL * 2).await;
            status = self.refresh_status().await;
        }
        status
    }

    pub fn status(&self) -> Status {
        let (catalog, admin) = (self.groups.catalog(), self.groups.admin_group());
        let layout = &catalog.layout;
        let nodes = self.node.members().into_iter().map(|(id, member)| {
            let mut status = self.peers.status(id);
            status.protocol = self.node.mesh.versions_of(id);
            if id == self.node.id {
                let replicas = self.gossip.roster().all();
                status = self.gossip.local_status();
                status.replicas = replicas;
                status.protocol = Some(ProtocolVersions::SUPPORTED);
            }
            status.address = member.address;
            status.round_trip = self.node.timing.round_trip(id);
            status.labels = layout.labels(id).clone();
            status.is_leaving = layout.is_leaving(id);
            (id, status)
        });
        let nodes = nodes.collect::<BTreeMap<_, _>>();
        let leader = admin.leader.filter(|_| !self.leases.is_isolated());
        let up = nodes
            .iter()
            .filter(|(_, node)| node.is_up)
            .map(|(id, _)| *id)
            .collect();
        Status {
            node: self.node.id,
            leader,
            mode: if admin.voters.len() > 1 {
                Mode::Quorum
            } else {
                Mode::Leader
            },
            epoch: self.node.epoch().number,
            is_changing: leader.is_some_and(|leader| {
                self.target_voters(leader, admin.voters.clone(), up) != admin.voters
            }),
            voters: admin.voters.clone(),
            nodes,
            settings: layout.settings.clone(),
            placements: placements(layout, admin),
        }
    }

    /// Waits until no step is pending. Fails if none makes progress.
    pub async fn wait_converged(&self) -> Result<()> {
        let (mut last, mut since) = (Vec::new(), Instant::now());
        loop {
            let steps = self.refresh_status().await.steps();
            match steps.first() {
                None => return Ok(()),
                Some(_) if steps != last => (last, since) = (steps, Instant::now()),
                Some(step) if since.elapsed() > CHANGE_TIMEOUT => {
                    return refused(format!(
                        "the change is stored, but makes no progress ({step}): see `cluster \
                         status`"
                    ));
                }
                Some(_) => {}
            }
            sleep(POLL_INTERVAL * if last.len() > 20 { 10 } else { 1 }).await;
        }
    }

    pub fn health(&self, node: NodeId, settings: &Settings) -> Health {
        match self.peers.downtime(node, self.node.started) {
            _ if node == self.node.id => Health::Up,
            None => Health::Up,
            Some(time) if settings.replace_after.is_some_and(|limit| time > limit) => Health::Dead,
            Some(_) => Health::Missing,
        }
    }

    /// The target voters of `_admin`, spread over zones. Leaving nodes are excluded, and dead ones that can be
    /// replaced.
    pub fn target_voters(&self, leader: NodeId, mut current: Nodes, mut ready: Nodes) -> Nodes {
        let layout = &self.groups.catalog().layout;
        for nodes in [&mut current, &mut ready] {
            nodes.retain(|node| *node == leader || !layout.is_leaving(*node));
        }
        let dead = current
            .difference(&ready)
            .filter(|node| self.health(**node, &layout.settings) == Health::Dead);
        let replaced = dead
            .copied()
            .take(ready.difference(&current).count())
            .collect();
        let voters = voters(layout.mode, leader, &(&current - &replaced), &ready);
        layout.spread_votes(voters, leader, &ready)
    }
}

fn placements(layout: &Layout, admin: AdminGroup) -> BTreeMap<String, DatabaseStatus> {
    let nodes = Layout {
        nodes: layout.nodes.clone(),
        settings: layout.settings.clone(),
        ..Layout::default()
    };
    let planner = Planner::new(nodes, admin.clone(), |_| Health::Up, BTreeMap::new());
    let databases = layout.databases.values().map(|one| {
        let status = DatabaseStatus {
            unmet: planner.check(&one.name, &one.placement.policy).err(),
            policy: one.placement.policy.clone(),
            goal: layout.goal(&one.placement, &admin),
            follows_cluster: one.placement == Placement::default(),
        };
        (one.name.clone(), status)
    });
    let mut databases = databases.collect::<BTreeMap<_, _>>();
    let status = databases.entry(ADMIN_DATABASE_NAME.to_owned()).or_default();
    (status.goal, status.follows_cluster) = (admin, true);
    databases
}
