//! Cluster membership: adding, promoting and removing nodes, by reconfiguring the Raft group of the system database
//! `_admin`.
//!
//! The leader of `_admin` makes these changes, according to the replication mode.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::gossip::Gossip;
use super::monitor::{CHANGE_TIMEOUT, Monitor};
use super::placer::Placer;
use crate::catalog::{ADMIN_GROUP, Catalog, Row};
use crate::error::refused;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::member::MemberList;
use crate::node_file::check_address;
use crate::peers::PeerTable;
use crate::protocol::{Change, LayoutChange, PeerRequest};
use crate::read_index::ReadIndex;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::tasks::{Offload, POLL_INTERVAL, RETRY_INTERVAL};
use crate::{Error, Mode, NodeId, Result, Status};

/// The time that a command waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// Serializes all changes of the cluster on the leader of `_admin`.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Membership {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
    locator: Arc<Locator>,
    reads: Arc<ReadIndex>,
    gossip: Arc<Gossip>,
    monitor: Arc<Monitor>,
    placer: Arc<Placer>,
    /// The change lock: held while members or the layout change.
    change_lock: tokio::sync::Mutex<()>,
}

impl Membership {
    /// Changes the advertised host of the only node.
    pub async fn set_host(&self, host: String) -> Result<()> {
        if self.node.others().next().is_some() {
            return refused(
                "this server is part of a cluster already. Its address can change only while it \
                 is the only node",
            );
        }
        let address = format!("{host}:{}", self.node.file().port()?);
        check_address(&address).await?;
        self.node
            .offload(|node| node.update_file(|state| state.address = address))
            .await?;
        let member = self.node.file().member();
        self.request(&Change::Admit(self.node.id, member)).await
    }

    /// Sends a change to the leader, and retries during an election.
    pub async fn request(&self, change: &Change) -> Result<()> {
        let (begun, request) = (Instant::now(), PeerRequest::Change(change.clone()));
        loop {
            let admin = self.groups.admin()?;
            let changed = if admin.group.is_leading() {
                self.change(change).await
            } else {
                let response = self
                    .locator
                    .call_leader::<Result<(), String>>(ADMIN_GROUP, &request)
                    .await;
                response.and_then(|response| response.map_err(Error::Refused))
            };
            match changed {
                Err(Error::NoLeader)
                    if begun.elapsed() < self.node.timing.scale(LEADER_TIMEOUT) =>
                {
                    sleep(POLL_INTERVAL).await;
                }
                changed => return changed,
            }
        }
    }

    /// Executes a change as the leader.
    pub async fn change(&self, change: &Change) -> Result<()> {
        let _guard = self.change_lock.lock().await;
        let admin = self.groups.admin()?;
        self.reads
            .confirm_leadership(&admin)
            .await
            .map_err(|_| Error::NoLeader)?;
        self.groups.sync_catalog().await?;
        let (mut members, current) = admin.group.members();
        let changed = timeout(CHANGE_TIMEOUT, async {
            match *change {
                Change::Remove(node) | Change::Promote(node) if !members.contains_key(&node) => {
                    Err(Error::UnknownNode(node))
                }
                Change::Admit(node, ref member) => {
                    if members.insert(node, member.clone()).is_none() {
                        self.record_join(node).await?;
                    }
                    self.reconfigure(&admin, &members, &current).await
                }
                Change::Remove(node) => self.remove(&admin, node).await,
                Change::Promote(node) => self.promote(&admin, node).await,
                Change::Mode(Mode::Quorum)
                    if self.caught_up(&admin).await.union(&current).count() < 3 =>
                {
                    refused(if members.len() < 3 {
                        "a quorum requires three running nodes: `cluster add` invites one"
                    } else {
                        "a quorum requires three running nodes that respond in time: see `cluster \
                         status`, and try again"
                    })
                }
                Change::Mode(mode) => self.set_mode(Some(mode)).await,
                Change::Layout(ref layout) => self.placer.change_layout(layout.clone()).await,
                Change::FailOver(ref databases) => self.placer.fail_over(databases).await,
            }
        });
        let changed = changed.await;
        self.gossip.update_members().await;
        changed.unwrap_or_else(|_| refused("a node is missing or far behind: see `cluster status`"))
    }

    async fn record_join(&self, node: NodeId) -> Result<()> {
        let catalog = self.groups.catalog();
        let joined = &catalog.layout.joined;
        let row = (!joined.contains(&node)).then(|| Row::Joined([&joined[..], &[node]].concat()));
        self.placer
            .write_layout(&catalog, Vec::from_iter(row))
            .await
    }

    /// The live nodes that have caught up. Waits up to a second for new ones.
    async fn caught_up(&self, admin: &RunningGroup) -> BTreeSet<NodeId> {
        let begun = Instant::now();
        self.gossip.broadcast_heartbeat().await; // Detects a node that has just died.
        while admin.group.caught_up().len() < self.node.members().len()
            && begun.elapsed() < self.node.timing.scale(Duration::from_secs(1))
        {
            sleep(POLL_INTERVAL).await;
        }
        let ready = admin.group.caught_up().into_iter();
        ready.filter(|node| !self.peers.is_down(*node)).collect()
    }

    async fn remove(&self, admin: &RunningGroup, node: NodeId) -> Result<()> {
        if node == self.node.id {
            return refused(format!(
                "node {node:016x} is the leader: `cluster promote` another one first"
            ));
        }
        let (mut current, mut ready) = (admin.group.voters(), self.caught_up(admin).await);
        current.remove(&node);
        ready.remove(&node);
        let voters = self
            .monitor
            .target_voters(self.node.id, current, ready.clone());
        if 2 * voters.intersection(&ready).count() <= voters.len() {
            return refused("the others would have no quorum: remove the missing nodes first");
        }
        self.placer
            .change_layout(LayoutChange::Leaving(node, true))
            .await
    }

    /// Removes a node that has left all other groups. They may have needed its vote for that.
    async fn finish_removal(&self, catalog: &Catalog, status: &Status) -> Result<()> {
        let admin = self.groups.admin()?;
        let (mut members, voters) = admin.group.members();
        let is_drained = |node: &&NodeId| {
            catalog.layout.is_leaving(**node)
                && !voters.contains(node)
                && status.databases_left_on(**node) == 0
        };
        let Some(&node) = catalog.layout.nodes.keys().find(is_drained) else {
            return Ok(());
        };
        members.remove(&node);
        timeout(
            self.node.timing.scale(LEADER_TIMEOUT),
            self.reconfigure(&admin, &members, &voters),
        )
        .await??;
        let mut rows = Vec::new();
        for (id, database) in &catalog.layout.databases {
            if database.placement.policy.nodes.contains(&node) {
                let mut placement = database.placement.clone();
                let pinned = &mut placement.policy.nodes;
                *pinned = placement.nodes.iter().flatten().copied().collect();
                pinned.sort_by_key(|node| Some(*node) != placement.leader);
                rows.push(Row::Placement(*id, Some(placement)));
            }
        }
        rows.push(Row::Node(node, None));
        self.placer.write_layout(catalog, rows).await
    }

    async fn promote(&self, admin: &RunningGroup, node: NodeId) -> Result<()> {
        if !self.caught_up(admin).await.contains(&node)
            || self.groups.catalog().layout.is_leaving(node)
        {
            return refused(format!(
                "node {node:016x} is missing, leaving or far behind: see `cluster status`"
            ));
        }
        self.placer
            .change_layout(LayoutChange::Leader(node))
            .await?;
        loop {
            match admin.group.leader() {
                Some(leader) if leader == node => return Ok(()),
                Some(leader) if leader != self.node.id => return Err(Error::NoLeader),
                // The loop retries after a failure.
                Some(_) => _ = admin.group.switch_over_to(node, &self.node.members()).await,
                None => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Changes the configuration of a group step by step, until it has these members and voters.
    async fn reconfigure(
        &self,
        running: &RunningGroup,
        members: &MemberList,
        voters: &BTreeSet<NodeId>,
    ) -> Result<()> {
        while !running.group.step(members, voters).await.unwrap_or(false) {
            if self.groups.admin()?.group.leader() != Some(self.node.id)
                || self.groups.group(running.id).is_err()
            {
                return Err(Error::NoLeader);
            }
            sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    /// Takes the next step in `_admin`, if this node leads it.
    pub async fn reconcile_admin(&self) -> Result<()> {
        let _guard = self.change_lock.lock().await;
        let group = &self.groups.admin()?.group;
        if !(group.is_leading() && self.groups.is_eligible()) {
            return Ok(());
        }
        self.groups.sync_catalog().await?;
        let ((members, current), layout) = (group.members(), &self.groups.catalog().layout);
        if layout.is_leaving(self.node.id)
            && let Some(next) = layout.staying(&group.caught_up()).pop_first()
        {
            return Ok(group.switch_over_to(next, &members).await?);
        }
        let voters = self
            .monitor
            .target_voters(self.node.id, current, group.caught_up());
        match (layout.mode, voters.len()) {
            (None, 3..) => self.set_mode(Some(Mode::Quorum)).await?,
            // All other voters were removed, or a failover was forced.
            (Some(Mode::Quorum), 1) => self.set_mode(None).await?,
            _ => {}
        }
        Ok(group.step(&members, &voters).await.map(drop)?)
    }

    /// Transfers the leadership of each group to another voter before shutdown. Quiesced groups elect a leader when
    /// they wake.
    pub async fn transfer_leaderships(&self) {
        self.node.set_stopping();
        let _ = timeout(
            POLL_INTERVAL * 2 + self.node.timing.delay(),
            self.gossip.broadcast_heartbeat(),
        )
        .await; // So that no peer transfers them back.
        let _guard = self.change_lock.lock().await;
        let resigned = self.groups.running().into_iter().map(|running| async move {
            let group = &running.group;
            while group.is_elected()
                && let Some(&next) = group
                    .voters()
                    .intersection(&group.caught_up())
                    .find(|node| **node != self.node.id)
                && group.transfer_leadership(next).await.is_ok()
            {
                sleep(RETRY_INTERVAL * 2).await;
            }
        });
        join_all(resigned).await;
    }

    async fn set_mode(&self, mode: Option<Mode>) -> Result<()> {
        self.placer
            .write_layout(&self.groups.catalog(), vec![Row::Mode(mode)])
            .await
    }

    /// Adapts leases, completes removals and repairs placements, if this node leads `_admin`.
    pub async fn maintain_layout(&self) -> Result<()> {
        let _guard = self.change_lock.lock().await;
        if !self.groups.admin()?.group.is_leading() {
            return Ok(());
        }
        self.groups.sync_catalog().await?;
        self.placer.adapt_leases().await?; // A lease that is too short makes no node eligible.
        if !self.groups.is_eligible() {
            return Ok(());
        }
        let (catalog, status) = (self.groups.catalog(), self.monitor.status());
        self.finish_removal(&catalog, &status).await?;
        self.placer.repair(status).await
    }
}
