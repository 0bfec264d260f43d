//! Who is a member, who votes and who leads.
//!
//! The leader of `_admin` decides for that group, by the mode that is wished for. Every other group takes steps until it has the same
//! members, voters and leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::{Read, Scope};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::databases::Running;
use super::file::{Members, check_address};
use super::requests::Ask;
use super::{ADMIN_GROUP, LOOK, RETRY, Shared};
use crate::member::{MemberList, voters};
use crate::mesh::{decode, encode};
use crate::{Error, Member, Mode, NodeId, lock};

/// The table of `_admin` with what the operator has chosen, and its row for the mode.
const SETTINGS_TABLE: &str = "cluster";
const MODE_KEY: &[u8] = b"mode";
/// For how long a command waits for a leader, and for its change.
const ELECTED: Duration = Duration::from_secs(5);
const CHANGED: Duration = Duration::from_secs(30);

/// What the leader does when it is asked to.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Change {
    Admit(NodeId, Member),
    Remove(NodeId),
    Promote(NodeId),
    Mode(Mode),
}

fn refused<T>(text: impl Into<String>) -> Result<T, Error> {
    Err(Error::Refused(text.into()))
}

impl Shared {
    /// Has the leader make a change, and waits until all groups have followed.
    pub(super) async fn command(self: Arc<Self>, change: Change) -> Result<(), Error> {
        if matches!(change, Change::Remove(node) if node == self.id) {
            return refused("a node does not remove itself: run this on another one");
        }
        self.request(&change).await?;
        self.settle().await
    }

    /// Changes the host of a node that no other one has reached.
    pub(super) async fn set_host(self: Arc<Self>, host: String) -> Result<(), Error> {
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

    pub(super) async fn request(&self, change: &Change) -> Result<(), Error> {
        let (begun, ask) = (Instant::now(), encode(&Ask::Change(change.clone()))?);
        loop {
            let admin = self.admin()?;
            let changed = if admin.group.is_leading() {
                self.change(change).await
            } else {
                let answer = self.ask_leader::<Result<(), String>>(&admin, &ask).await;
                answer.and_then(|answer| answer.map_err(Error::Refused))
            };
            match changed {
                Err(Error::NoLeader) if begun.elapsed() < ELECTED => sleep(LOOK).await,
                changed => return changed,
            }
        }
    }

    /// Waits until no step is under way.
    pub(super) async fn settle(self: Arc<Self>) -> Result<(), Error> {
        let begun = Instant::now();
        loop {
            let status = self.survey().await;
            match status
                .databases()
                .find_map(|name| Some((name, status.step(name)?)))
            {
                None => return Ok(()),
                Some((name, step)) if begun.elapsed() > CHANGED => {
                    return refused(format!(
                        "the change is made, but database `{name}` is not done ({step}): see `cluster status`"
                    ));
                }
                Some(_) => {}
            }
            sleep(LOOK).await;
        }
    }

    /// Makes a change, on the leader.
    pub(super) async fn change(&self, change: &Change) -> Result<(), Error> {
        let _changing = self.changing.lock().await;
        let admin = self.admin()?;
        admin
            .group
            .read_index()
            .await
            .map_err(|_| Error::NoLeader)?;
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
                    refused("a quorum takes three nodes that run: `cluster add` invites one")
                }
                Change::Mode(mode) => self.set_wish(Some(mode)).await,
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
        let ((mut members, mut present), mut ready) =
            (admin.group.members(), self.ready(admin).await);
        members.remove(&node);
        present.remove(&node);
        ready.remove(&node);
        let voters = voters(self.wish()?, self.id, &present, &ready);
        if 2 * voters.intersection(&ready).count() <= voters.len() {
            return refused("the others would have no quorum: remove the missing nodes first");
        }
        // `_admin` last: the other groups may need the vote of the node to let it go.
        for running in self.running() {
            self.reach(&running, &members, &voters).await?;
        }
        Ok(())
    }

    async fn promote(&self, admin: &Running, node: NodeId) -> Result<(), Error> {
        if !self.ready(admin).await.contains(&node) {
            return refused(format!(
                "node {node:016x} is missing or far behind: see `cluster status`"
            ));
        }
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

    /// Takes the next step in each group that this node leads.
    pub(super) async fn take_steps(&self) -> Result<(), Error> {
        let _changing = self.changing.lock().await;
        let admin = self.admin()?;
        let leader = admin
            .group
            .leader()
            .filter(|_| self.holds_lease())
            .ok_or(Error::NoLeader)?;
        if admin.group.is_leading() && !self.step_admin(&admin).await? {
            return Ok(());
        }
        let ((members, voters), groups) = (admin.group.members(), self.running());
        let led = groups
            .iter()
            .filter(|one| one.id != ADMIN_GROUP && one.group.is_leading());
        let steps = led.map(|running| async {
            if leader == self.id {
                running.group.step(&members, &voters).await.map(drop)
            } else {
                running.group.step_down_for(leader, &members).await
            }
        });
        Ok(join_all(steps)
            .await
            .into_iter()
            .collect::<Result<(), _>>()?)
    }

    async fn step_admin(&self, admin: &Running) -> Result<bool, Error> {
        let ((members, present), wish) = (admin.group.members(), self.wish()?);
        let voters = voters(wish, self.id, &present, &admin.group.ready());
        match (wish, voters.len()) {
            (None, 3..) => self.set_wish(Some(Mode::Quorum)).await?,
            // All other voters were removed, or a failover was forced.
            (Some(Mode::Quorum), 1) => self.set_wish(None).await?,
            _ => {}
        }
        Ok(admin.group.step(&members, &voters).await?)
    }

    /// Has new groups elect this node at once, instead of any node after a timeout.
    pub(super) async fn elect_first_leaders(&self) {
        for running in self.running() {
            let (group, first) = (&running.group, running.epoch.first_term());
            if group.term() == first && group.progress().1.term == first {
                group.campaign().await;
            }
        }
    }

    /// Hands each group that this node leads to another voter, before the node stops.
    pub(super) async fn resign(&self) {
        let _changing = self.changing.lock().await;
        for running in self.running().into_iter().rev() {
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
        }
    }

    /// Takes note of the newest members that `_admin` or another node knows.
    pub(super) async fn note_members(&self) {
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

    pub(super) fn wish(&self) -> Result<Option<Mode>, Error> {
        let snapshot = self
            .common
            .store
            .database(ADMIN_DATABASE_NAME)?
            .snapshot()?;
        let Some(table) = snapshot.find_table(SETTINGS_TABLE, Scope::Replicated) else {
            return Ok(None);
        };
        Ok(snapshot
            .get(table, MODE_KEY)?
            .map_or(Ok(None), |row| decode(&row))?)
    }

    async fn set_wish(&self, wish: Option<Mode>) -> Result<(), Error> {
        let written = self.blocking(move |shared| {
            shared
                .common
                .store
                .database(ADMIN_DATABASE_NAME)?
                .transact(|plan| {
                    let table = plan.table(SETTINGS_TABLE, Scope::Replicated)?;
                    plan.put(table, MODE_KEY.to_vec(), encode(&wish)?);
                    Ok(())
                })
        });
        written.await.map(drop).map_err(|_| Error::NoLeader)
    }
}
