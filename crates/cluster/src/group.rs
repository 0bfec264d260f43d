//! One replicated database on this node.

mod lead;
pub(crate) mod retention;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bonsaidb_store::{Replica, Store};
use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, Config, Instant, SnapshotPolicy};
use tokio::sync::{Mutex, Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::lead::{Lead, may_campaign};
use crate::member::{MemberList, Membership};
use crate::mesh::{Mesh, Purpose};
use crate::raft::transport::{Messages, Transport};
use crate::raft::{self, Current, Data, LogStore, Machine, Network, Own, Raft, Writer};
use crate::{Member, NodeId};

/// How often it is looked whether a node that is to lead can do so.
const LOOK: Duration = Duration::from_millis(1);
/// How many entries a node may lack when it gets a vote.
const CLOSE: u64 = 100;
/// When a change of members is tried again.
const CHANGE_AGAIN: Duration = Duration::from_millis(500);

/// A group that this node is in.
pub(crate) struct Group {
    raft: Raft,
    current: Current,
    lead: Arc<Lead>,
    tasks: Mutex<JoinSet<()>>,
    /// Whether members are being changed.
    is_changing: AtomicBool,
    /// Ends the streams that are being answered.
    stopped: Notify,
    /// Ends the transfer of a copy when another one begins.
    superseded: Notify,
}

/// What all groups of a node have in common.
pub(crate) struct Shared<T = Mesh> {
    pub node: NodeId,
    pub store: Store,
    pub mesh: Arc<T>,
    pub writer: Writer,
    pub own: Own,
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self {
            node: self.node,
            store: self.store.clone(),
            mesh: Arc::clone(&self.mesh),
            writer: self.writer.clone(),
            own: Arc::clone(&self.own),
        }
    }
}

/// Why members cannot be changed at the moment. What the library says is about its own terms.
#[allow(clippy::needless_pass_by_value)] // as errors are mapped
fn refused(error: impl std::fmt::Display) -> io::Error {
    tracing::debug!(%error, "members cannot be changed");
    io::Error::other("another change is under way, or another node leads by now: try again")
}

/// The greater election timeout is also for how long a leader that was cut off may believe that it leads. Followers wait for that
/// lease and then for their timeout, so an election begins 0.9 to 1.2 s after the last message of a leader.
fn config(may_campaign: bool) -> io::Result<Arc<Config>> {
    let config = Config {
        cluster_name: "bonsaidb".to_owned(),
        heartbeat_interval: 150,
        election_timeout_min: 300,
        election_timeout_max: 600,
        enable_elect: may_campaign,
        // It is decided elsewhere which entries are given up.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        replication_lag_threshold: u64::MAX,
        max_payload_entries: 1_024,
        enable_pre_vote: Some(true),
        // Without it, a leader that hears nothing but is heard can prevent elections.
        quorum_loss_probe_interval: Some(2_000),
        // It could answer from an old state after a restart.
        enable_leader_restore: Some(false),
        broadcast_submitted_on_append: Some(true),
        // A node that is back soon has what it lacks soon.
        backoff: "50ms 100ms ...200ms".to_owned(),
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(io::Error::other)
}

impl Group {
    /// Begins to replicate a database, which the store has as a replicated one.
    /// This node does not campaign while the term of its last entry is below `first_term`.
    ///
    /// Fails as long as the disk has no room for what an earlier run of the group has left.
    pub async fn start(
        shared: &Shared<impl Transport>,
        id: u64,
        database: &str,
        first_term: u64,
    ) -> io::Result<Self> {
        let (proposals, proposed) = mpsc::unbounded_channel();
        let sender = proposals.clone();
        let propose = move |proposal| _ = sender.send(Data::Proposed(proposal));
        let (store, database) = (shared.store.clone(), database.to_owned());
        let current = raft::blocking(move || {
            let current = Current::open(&store, &database, propose)?;
            current.with(Replica::resume).map(|()| current)
        });
        let current = current.await?;
        let interrupted = Arc::new(Notify::new());
        let machine = Machine {
            current: current.clone(),
            own: Arc::clone(&shared.own),
            interrupted: Arc::clone(&interrupted),
        };
        let log = LogStore {
            group: id,
            current: current.clone(),
            writer: shared.writer.clone(),
        };
        let network = Network {
            mesh: Arc::clone(&shared.mesh) as _,
            group: id,
        };
        let config = config(may_campaign(&current, first_term))?;
        let raft = Raft::new(shared.node, config, network, log, machine).await;
        let raft = raft.map_err(io::Error::other)?;
        // The metrics are empty until the library has handled a first message.
        raft.with_raft_state(|_| ())
            .await
            .map_err(io::Error::other)?;
        let lead = Arc::new(Lead {
            raft: raft.clone(),
            current: current.clone(),
            proposals,
            interrupted,
            first_term,
            has_barrier: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
        });
        lead.update(true);
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&lead).propose(proposed));
        tasks.spawn(Arc::clone(&lead).watch());
        Ok(Self {
            raft,
            current,
            lead,
            tasks: Mutex::new(tasks),
            is_changing: AtomicBool::new(false),
            stopped: Notify::new(),
            superseded: Notify::new(),
        })
    }

    /// Answers another node, until the stream ends or the group stops.
    pub async fn answer(&self, purpose: Purpose, stream: impl Messages) -> io::Result<()> {
        let stopped = self.stopped.notified();
        if self.is_over() {
            return Ok(());
        }
        let may_campaign = || may_campaign(&self.current, self.lead.first_term);
        let answered = async {
            match purpose {
                Purpose::Copy(_) => {
                    raft::receive(&self.raft, &self.current, &self.superseded, stream).await
                }
                _ => raft::answer(&self.raft, may_campaign, stream).await,
            }
        };
        tokio::select! {
            biased;
            () = stopped => Ok(()),
            answered = answered => answered,
        }
    }

    /// Whether writes are taken here.
    pub fn is_leading(&self) -> bool {
        self.current.with(Replica::is_leading)
    }

    /// Whether it was stopped or has failed, for example on a full disk. After [`stop`](Self::stop) it can be started again.
    pub fn is_over(&self) -> bool {
        self.lead.is_over.load(Ordering::Acquire)
    }

    /// The node that leads, as far as this one knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.server_metrics().borrow_watched().current_leader
    }

    /// The last entry that is applied here.
    pub fn applied(&self) -> Result<u64, bonsaidb_store::Error> {
        let applied = self.current.get().applied()?;
        Ok(applied.index.as_u64())
    }

    /// How far each node has the entries, if this one leads.
    pub fn replicated(&self) -> BTreeMap<NodeId, u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let replicated = metrics.replication.iter().flatten();
        replicated
            .map(|(node, last)| (*node, raft::entry_id(last.as_ref()).index.as_u64()))
            .collect()
    }

    /// For how long nothing was heard of each node, if this one leads.
    pub fn silent(&self) -> BTreeMap<NodeId, Duration> {
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let heard = metrics.heartbeat.iter().flatten();
        heard
            .filter(|(node, _)| *node != self.raft.node_id())
            .map(|(node, heard)| (*node, heard.map_or(Duration::MAX, |heard| heard.elapsed())))
            .collect()
    }

    /// Whether most voters have answered this node lately.
    pub fn hears_most(&self, within: Duration) -> bool {
        let (_, voters) = self.members();
        let silent = self.silent();
        let is_heard = |node: &&NodeId| silent.get(node).is_none_or(|silent| *silent < within);
        2 * voters.iter().filter(is_heard).count() > voters.len()
    }

    /// Who is in the group, and who votes.
    pub fn members(&self) -> Membership {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        let nodes = members.nodes().map(|(id, node)| (*id, node.clone()));
        (nodes.collect(), members.voter_ids().collect())
    }

    /// The same as it is stored.
    pub fn encoded_members(&self) -> io::Result<Vec<u8>> {
        let metrics = self.raft.server_metrics();
        let members = metrics.borrow_watched().membership_config.clone();
        raft::encode_members(members.membership())
    }

    /// Adds a node, which gets everything and has no vote yet. Returns who is in the group then.
    pub async fn add_node(&self, node: NodeId, member: Member) -> io::Result<MemberList> {
        let added = self.raft.add_learner(node, member, false).await;
        added.map_err(refused)?;
        Ok(self.members().0)
    }

    /// Begins to change who is in the group and who votes, if nothing is being changed.
    pub fn change(self: &Arc<Self>, members: MemberList, voters: BTreeSet<NodeId>) {
        if self.is_changing.swap(true, Ordering::AcqRel) {
            return;
        }
        let group = Arc::clone(self);
        tokio::spawn(async move {
            if let Err(error) = group.set_members(members, voters).await {
                tracing::debug!(%error, "the members of a group stay as they were");
                sleep(CHANGE_AGAIN).await;
            }
            group.is_changing.store(false, Ordering::Release);
        });
    }

    /// Changes who is in the group, from the node that leads. New voters get everything first.
    pub async fn set_members(
        &self,
        members: MemberList,
        voters: BTreeSet<NodeId>,
    ) -> io::Result<()> {
        let (known, present) = self.members();
        for (node, member) in &members {
            if !known.contains_key(node) {
                self.add_node(*node, member.clone()).await?;
            }
        }
        for node in voters.difference(&present) {
            while self.is_far_behind(*node) {
                sleep(LOOK * 10).await;
            }
        }
        if voters != present {
            let change = ChangeMembers::ReplaceAllVoters(voters);
            let changed = self.raft.change_membership(change, true).await;
            changed.map_err(refused)?;
        }
        let gone = known.into_keys().filter(|node| !members.contains_key(node));
        let gone = gone.collect::<BTreeSet<_>>();
        if !gone.is_empty() {
            let change = ChangeMembers::RemoveNodes(gone);
            let changed = self.raft.change_membership(change, true).await;
            changed.map_err(refused)?;
        }
        Ok(())
    }

    /// Whether writes would have to wait for a node if it had a vote.
    fn is_far_behind(&self, node: NodeId) -> bool {
        let has = self.replicated().get(&node).copied().unwrap_or_default();
        self.is_leading() && self.applied().is_ok_and(|applied| has + CLOSE < applied)
    }

    /// Has another voter take the lead.
    pub async fn hand_over(&self, to: NodeId) -> io::Result<()> {
        let handed = self.raft.trigger().transfer_leader(to).await;
        handed.map_err(io::Error::other)
    }

    /// Takes part no more. What is on its way is decided by the others.
    pub async fn stop(&self) {
        let mut tasks = self.tasks.lock().await;
        if tasks.is_empty() {
            return; // The replica may belong to the next run of the group by now.
        }
        tasks.shutdown().await;
        self.lead.end();
        self.stopped.notify_waiters();
        let _ = self.raft.shutdown().await; // It may have failed before.
        self.current.stop().await;
    }
}

#[cfg(test)]
mod tests;
