//! Who is a member, who votes and who leads.
//!
//! The leader of `_admin` decides for that group, by the mode that is wished for.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::member::{MemberList, voters};
use crate::mesh::encode;
use crate::node::file::{Members, check_address};
use crate::node::moves::layout::{Known, Row};
use crate::node::moves::placing::Decision;
use crate::node::requests::Ask;
use crate::node::running::Running;
use crate::node::{ADMIN_GROUP, LOOK, RETRY, Shared};
use crate::placement::{Health, Nodes};
use crate::{Error, Member, Mode, NodeId, Status, lock};

/// For how long a command waits for a leader, and for its change.
const ELECTED: Duration = Duration::from_secs(5);
const CHANGED: Duration = Duration::from_secs(30);

/// What the leader does when it is asked to.
#[derive(Clone, Serialize, Deserialize)]
pub(in crate::node) enum Change {
    Admit(NodeId, Member),
    Remove(NodeId),
    Promote(NodeId),
    Mode(Mode),
    Decide(Decision),
    /// A forced failover of those of these databases that have no quorum.
    FailOver(Vec<String>),
}

pub(in crate::node) fn refused<T>(text: impl Into<String>) -> Result<T, Error> {
    Err(Error::Refused(text.into()))
}

impl Shared {
    /// Has the leader make a change, and waits until all groups have followed.
    pub(in crate::node) async fn command(self: Arc<Self>, change: Change) -> Result<(), Error> {
        self.request(&change).await?;
        self.settle().await
    }

    /// Changes the host of a node that no other one has reached.
    pub(in crate::node) async fn set_host(self: Arc<Self>, host: String) -> Result<(), Error> {
        if self.others().next().is_some() {
            return refused(
                "this server is part of a cluster already. Its address can change only while it is the only node",
            );
        }
        let address = format!("{host}:{}", lock(&self.file).port()?);
        check_address(&address).await?;
        self.blocking(|shared| shared.update_file(|state| state.address = address))
            .await?;
        let member = lock(&self.file).member();
        self.request(&Change::Admit(self.id, member)).await
    }

    pub(in crate::node) async fn request(&self, change: &Change) -> Result<(), Error> {
        let (begun, ask) = (Instant::now(), encode(&Ask::Change(change.clone()))?);
        loop {
            let admin = self.admin()?;
            let changed = if admin.group.is_leading() {
                self.change(change).await
            } else {
                let answer = self
                    .ask_leader::<Result<(), String>>(ADMIN_GROUP, &ask)
                    .await;
                answer.and_then(|answer| answer.map_err(Error::Refused))
            };
            match changed {
                Err(Error::NoLeader) if begun.elapsed() < ELECTED => sleep(LOOK).await,
                changed => return changed,
            }
        }
    }

    /// Waits until no step is under way, for as long as any makes progress.
    pub(in crate::node) async fn settle(self: Arc<Self>) -> Result<(), Error> {
        let (mut last, mut since) = (Vec::new(), Instant::now());
        loop {
            let steps = self.survey().await.steps();
            match steps.first() {
                None => return Ok(()),
                Some(_) if steps != last => (last, since) = (steps, Instant::now()),
                Some(step) if since.elapsed() > CHANGED => {
                    return refused(format!(
                        "the change is stored, but makes no progress ({step}): see `cluster status`"
                    ));
                }
                Some(_) => {}
            }
            sleep(if last.len() > 20 { LOOK * 10 } else { LOOK }).await;
        }
    }

    /// Makes a change, on the leader.
    pub(in crate::node) async fn change(&self, change: &Change) -> Result<(), Error> {
        let _changing = self.changing.lock().await;
        let admin = self.admin()?;
        admin
            .group
            .read_index()
            .await
            .map_err(|_| Error::NoLeader)?;
        self.follow_list().await?;
        let (mut members, present) = admin.group.members();
        let changed = timeout(CHANGED, async {
            match *change {
                Change::Remove(node) | Change::Promote(node) if !members.contains_key(&node) => {
                    Err(Error::UnknownNode(node))
                }
                Change::Admit(node, ref member) => {
                    members.insert(node, member.clone());
                    self.reach(&admin, &members, &present).await
                }
                Change::Remove(node) => self.remove(&admin, node).await,
                Change::Promote(node) => self.promote(&admin, node).await,
                Change::Mode(Mode::Quorum)
                    if self.ready(&admin).await.union(&present).count() < 3 =>
                {
                    refused(if members.len() < 3 {
                        "a quorum takes three nodes that run: `cluster add` invites one"
                    } else {
                        "a quorum takes three nodes that run and answer in time: see `cluster status`, and try again"
                    })
                }
                Change::Mode(mode) => self.set_mode(Some(mode)).await,
                Change::Decide(ref decision) => self.decide(decision.clone()).await,
                Change::FailOver(ref databases) => self.fail_over(databases).await,
            }
        });
        let changed = changed.await;
        self.note_members().await;
        changed.unwrap_or_else(|_| refused("a node is missing or far behind: see `cluster status`"))
    }

    /// The nodes that are ready for a vote. Those that have just come get a moment.
    async fn ready(&self, admin: &Running) -> BTreeSet<NodeId> {
        let begun = Instant::now();
        self.greet_all().await; // One that was killed a moment ago is not among them.
        while admin.group.ready().len() < self.members().len()
            && begun.elapsed() < Duration::from_secs(1)
        {
            sleep(LOOK).await;
        }
        let ready = admin.group.ready().into_iter();
        ready.filter(|node| !self.peers.is_down(*node)).collect()
    }

    async fn remove(&self, admin: &Running, node: NodeId) -> Result<(), Error> {
        if node == self.id {
            return refused(format!(
                "node {node:016x} leads: `cluster promote` another one first"
            ));
        }
        let (mut present, mut ready) = (admin.group.voters(), self.ready(admin).await);
        present.remove(&node);
        ready.remove(&node);
        let voters = self.wanted_voters(self.id, present, ready.clone());
        if 2 * voters.intersection(&ready).count() <= voters.len() {
            return refused("the others would have no quorum: remove the missing nodes first");
        }
        self.decide(Decision::Leaving(node, true)).await
    }

    /// Removes a node that has left all other groups. They may have needed its vote for that.
    pub(in crate::node) async fn finish_removal(
        &self,
        known: &Known,
        status: &Status,
    ) -> Result<(), Error> {
        let admin = self.admin()?;
        let (mut members, voters) = admin.group.members();
        let mut leaving = known
            .layout
            .nodes
            .keys()
            .filter(|node| known.layout.is_leaving(**node));
        let Some(&node) =
            leaving.find(|node| !voters.contains(node) && status.left_on(**node) == 0)
        else {
            return Ok(());
        };
        members.remove(&node);
        timeout(ELECTED, self.reach(&admin, &members, &voters))
            .await
            .map_err(|_| Error::NoLeader)??;
        let pinned = known
            .layout
            .databases
            .iter()
            .filter(|(_, one)| one.placement.wish.nodes.contains(&node));
        let rows = pinned.map(|(id, one)| {
            let mut placement = one.placement.clone();
            placement.wish.nodes = placement.nodes.iter().flatten().copied().collect();
            placement
                .wish
                .nodes
                .sort_by_key(|node| Some(*node) != placement.leader);
            Row::Placement(*id, Some(placement))
        });
        let rows = rows.chain([Row::Node(node, None)]).collect();
        self.write_layout(known, rows).await
    }

    async fn promote(&self, admin: &Running, node: NodeId) -> Result<(), Error> {
        if !self.ready(admin).await.contains(&node) || self.known().layout.is_leaving(node) {
            return refused(format!(
                "node {node:016x} is missing, leaving or far behind: see `cluster status`"
            ));
        }
        self.decide(Decision::Leader(node)).await?;
        loop {
            match admin.group.leader() {
                Some(leader) if leader == node => return Ok(()),
                Some(leader) if leader != self.id => return Err(Error::NoLeader),
                // What fails is tried again.
                Some(_) => _ = admin.group.step_down_for(node, &self.members()).await,
                None => {}
            }
            sleep(LOOK).await;
        }
    }

    /// Takes steps until a group has these members.
    async fn reach(
        &self,
        running: &Running,
        members: &MemberList,
        voters: &BTreeSet<NodeId>,
    ) -> Result<(), Error> {
        while !running.group.step(members, voters).await.unwrap_or(false) {
            if self.admin()?.group.leader() != Some(self.id) || self.group(running.id).is_err() {
                return Err(Error::NoLeader);
            }
            sleep(RETRY).await;
        }
        Ok(())
    }

    /// Who is to vote in `_admin`. A node that leaves does not, nor a dead one that another can replace. They are in different zones if they can be.
    pub(in crate::node) fn wanted_voters(
        &self,
        leader: NodeId,
        mut present: Nodes,
        mut ready: Nodes,
    ) -> Nodes {
        let layout = &self.known().layout;
        for nodes in [&mut present, &mut ready] {
            nodes.retain(|node| *node == leader || !layout.is_leaving(*node));
        }
        let dead = present
            .difference(&ready)
            .filter(|node| self.health(**node, &layout.settings) == Health::Dead);
        let replaced = dead
            .copied()
            .take(ready.difference(&present).count())
            .collect();
        let voters = voters(layout.mode, leader, &(&present - &replaced), &ready);
        layout.spread_votes(voters, leader, &ready)
    }

    /// Takes the next step in `_admin`, if this node leads it.
    pub(in crate::node) async fn steer_admin(&self) -> Result<(), Error> {
        let _changing = self.changing.lock().await;
        let group = &self.admin()?.group;
        if !(group.is_leading() && self.is_fit()) {
            return Ok(());
        }
        self.follow_list().await?;
        let ((members, present), layout) = (group.members(), &self.known().layout);
        if layout.is_leaving(self.id)
            && let Some(next) = group
                .ready()
                .into_iter()
                .find(|node| !layout.is_leaving(*node))
        {
            return Ok(group.step_down_for(next, &members).await?);
        }
        let voters = self.wanted_voters(self.id, present, group.ready());
        match (layout.mode, voters.len()) {
            (None, 3..) => self.set_mode(Some(Mode::Quorum)).await?,
            // All other voters were removed, or a failover was forced.
            (Some(Mode::Quorum), 1) => self.set_mode(None).await?,
            _ => {}
        }
        Ok(group.step(&members, &voters).await.map(drop)?)
    }

    /// Hands each group that this node leads to another voter, before the node stops. Those that sleep elect one when they wake.
    pub(in crate::node) async fn resign(&self) {
        self.is_stopping.store(true, Ordering::Release);
        let _ = timeout(LOOK * 2, self.greet_all()).await; // So that no node hands them back.
        let _changing = self.changing.lock().await;
        let resigned = self.running().into_iter().map(|running| async move {
            let group = &running.group;
            while group.leader() == Some(self.id)
                && let Some(&next) = group
                    .voters()
                    .intersection(&group.ready())
                    .find(|node| **node != self.id)
                && group.hand_over(next).await.is_ok()
            {
                sleep(RETRY * 2).await;
            }
        });
        join_all(resigned).await;
    }

    /// Takes note of the newest members that `_admin` or another node knows.
    pub(in crate::node) async fn note_members(&self) {
        let mut newest = self.peers.newest_members();
        if let Ok(admin) = self.admin() {
            let (entry, list) = admin.group.committed_members();
            let version = (admin.epoch, entry.index.as_u64());
            if entry.term >= admin.epoch.first_term() && version > newest.version {
                newest = Members { version, list };
            }
        }
        if newest.version > lock(&self.file).state.members.version {
            let noted =
                self.blocking(|shared| shared.update_file(|state| state.note_members(newest)));
            if let Err(error) = noted.await {
                tracing::debug!(%error, "the members of the cluster are not noted");
            }
        }
    }

    async fn set_mode(&self, mode: Option<Mode>) -> Result<(), Error> {
        self.write_layout(&self.known(), vec![Row::Mode(mode)])
            .await
    }
}
