//! The reconciler: the control loop that brings this node's Raft groups to their desired members and leader. Each
//! divergent group gets a task.
//!
//! Wake-ups are spaced out and snapshots are limited, so that a membership change does not overload a node with
//! thousands of groups.

mod eviction;

use bonsaidb_local::internal::Replication;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::catalog::Catalog;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::member::is_quorum;
use crate::peers::PeerTable;
use crate::placement::{AdminGroup, GroupState, Nodes, SNAPSHOTS_MAX, Step};
use crate::read_index::ReadIndex;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::replica_files::ReplicaFiles;
use crate::tasks::{Limit, Offload, RETRY_INTERVAL};
use crate::{Error, Goal, NodeId, Result};

/// The pause between two wake-ups. It is ten times as long while [`AWAKE_MAX`] groups are awake.
const WAKE_PAUSE: Duration = Duration::from_millis(10);
const AWAKE_MAX: usize = 128;
/// The interval between scans of the quiesced groups, while the cluster is unchanged.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// The time that a step waits for a quorum.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
enum Action {
    /// A reconfiguration step, once the live nodes have caught up.
    Step(Step),
    /// No node leads, or a follower lacks entries.
    Wake,
    /// A wake-up after a delay, since another node should act first.
    WakeLater,
    /// A new replica builds its views, and applies the writes since its snapshot.
    CatchUp,
    Evict,
}

/// The input of reconciliation that is common to all groups.
struct ClusterView {
    catalog: Arc<Catalog>,
    admin: AdminGroup,
    /// The nodes that are up, hold a lease, and are not stopping.
    eligible: Nodes,
}

impl ClusterView {
    fn goal(&self, running: &RunningGroup) -> Option<Goal> {
        let placement = self.catalog.placement(running.id)?;
        Some(self.catalog.layout.goal(placement, &self.admin))
    }
}

/// Moves the groups of this node towards their goals.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Reconciler {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    files: Arc<ReplicaFiles>,
    groups: Arc<GroupRegistry>,
    locator: Arc<Locator>,
    reads: Arc<ReadIndex>,
    snapshots: Limit<SNAPSHOTS_MAX>,
    /// Spaces out the wake-ups.
    wake_lock: tokio::sync::Mutex<()>,
}

impl Reconciler {
    pub async fn run(self: Arc<Self>) {
        let (mut tasks, mut active) = (JoinSet::new(), BTreeMap::<u64, AbortHandle>::new());
        let (mut scanned, mut last) = (Instant::now(), None);
        loop {
            if !active.is_empty() {
                self.node.changes.notify();
            }
            self.node.changes.pause().await;
            while tasks.try_join_next().is_some() {}
            active.retain(|_, task| !task.is_finished());
            let Some(view) = self.view() else {
                continue;
            };
            let now = Some((view.catalog.index, view.eligible.clone()));
            let is_full_scan = scanned.elapsed()
                > if now == last {
                    SCAN_INTERVAL
                } else {
                    SCAN_INTERVAL / 5
                };
            if is_full_scan {
                (scanned, last) = (Instant::now(), now);
            }
            for running in self.groups.running() {
                if (is_full_scan || !running.group.is_quiesced())
                    && !active.contains_key(&running.id)
                    && self.next_action(&running, &view).is_some()
                {
                    active.insert(
                        running.id,
                        tasks.spawn(Arc::clone(&self).reconcile(running)),
                    );
                }
            }
        }
    }

    /// Returns `None` while the catalog may be stale.
    fn view(&self) -> Option<ClusterView> {
        let (admin, mut eligible) = (self.groups.admin_group(), self.peers.eligible());
        eligible.insert(self.node.id);
        (self.groups.is_eligible() && admin.leader.is_some()).then(|| ClusterView {
            catalog: self.groups.catalog(),
            admin,
            eligible,
        })
    }

    fn next_action(&self, running: &RunningGroup, view: &ClusterView) -> Option<Action> {
        let (group, name) = (&running.group, &running.database);
        let goal = view.goal(running).filter(|_| !group.is_terminated())?;
        let (applied, voters) = (group.progress().0.index.as_u64(), group.voters());
        let up = &view.eligible - &self.peers.with_replica(name, |one| one.has_failed);
        let has_quorum = is_quorum(&up, &group.voter_sets());
        let released = self.peers.with_replica(name, |replica| {
            replica.is_leading && !replica.lag.contains_key(&self.node.id)
        });
        if !goal.nodes.contains(&self.node.id) && !released.is_empty() {
            return Some(Action::Evict);
        }
        if group.is_leading() {
            let actual = self.group_state(running, view, &up);
            let in_sync = self.peers.with_replica(name, |replica| {
                replica.applied == applied && !replica.is_leading
            });
            let is_behind = |node: &NodeId| *node != self.node.id && !in_sync.contains(node);
            let is_empty = |(node, matched): (_, &u64)| *matched == 0 && up.contains(node);
            let next_action = match actual.step(&goal) {
                Some(step) => Some(Action::Step(step)),
                None if running.is_catching_up() => Some(Action::CatchUp),
                // A snapshot is in flight, and keeps its permit.
                None if group.match_indexes().iter().any(is_empty) => Some(Action::Wake),
                None => (group.is_quiesced() && actual.ready.iter().any(is_behind))
                    .then_some(Action::Wake),
            };
            return next_action.filter(|_| has_quorum);
        }
        if running.is_initialized()
            && running.is_catching_up()
            && has_quorum
            && goal.nodes.contains(&self.node.id)
        {
            return Some(Action::CatchUp);
        }
        // The other initial members may not have started yet.
        let is_leaderless =
            running.started.elapsed() > SCAN_INTERVAL / 2 && self.peers.leaders_of(name).is_empty();
        let first = goal
            .leader
            .iter()
            .chain(&voters)
            .find(|node| voters.contains(node) && up.contains(node));
        (is_leaderless && has_quorum && group.is_quiesced() && voters.contains(&self.node.id)).then(
            || {
                if first == Some(&self.node.id) {
                    Action::Wake
                } else {
                    Action::WakeLater
                }
            },
        )
    }

    /// The state of a group that this node leads, assuming that `ready` have caught up.
    fn group_state(&self, running: &RunningGroup, view: &ClusterView, ready: &Nodes) -> GroupState {
        let (replicated, name) = (running.group.match_indexes(), &running.database);
        let nodes = replicated.keys().copied().collect::<Nodes>();
        let up = &view.eligible - &self.peers.with_replica(name, |one| one.has_failed);
        let with_data = self.peers.with_replica(name, |replica| replica.last > 0);
        let is_empty = |node: &NodeId| {
            let is_abandoned = view.catalog.layout.is_leaving(*node) && !up.contains(node);
            let has_nothing =
                view.eligible.contains(node) && replicated[node] == 0 && !with_data.contains(node);
            is_abandoned || has_nothing || !view.admin.nodes.contains(node)
        };
        let mut refused = self.peers.with_replica(name, |replica| replica.is_refused);
        refused.extend(running.is_refused().then_some(self.node.id));
        GroupState {
            refused,
            leader: self.node.id,
            voters: running.group.voters(),
            ready: &(ready & &up) & &nodes,
            empty: nodes.iter().copied().filter(is_empty).collect(),
            is_changing: running.group.is_changing(),
            nodes,
            up,
        }
    }

    /// Performs actions until the group needs none.
    async fn reconcile(self: Arc<Self>, running: Arc<RunningGroup>) {
        let (mut snapshot_permit, mut has_waited) = (None, false);
        let next_action = || self.next_action(&running, &self.view()?);
        while let Some(next) = next_action() {
            match next {
                Action::Step(Step::Add(_)) if snapshot_permit.is_none() => {
                    // The next action may change during the wait.
                    let Ok(permit) = timeout(SCAN_INTERVAL, self.snapshots.0.acquire()).await
                    else {
                        continue;
                    };
                    snapshot_permit = permit.ok();
                }
                Action::WakeLater if !std::mem::replace(&mut has_waited, true) => {
                    sleep(STEP_TIMEOUT).await;
                }
                _ => {}
            }
            if running.group.is_quiesced() {
                let _guard = self.wake_lock.lock().await;
                if next_action().is_some() {
                    let awake = self
                        .groups
                        .running()
                        .iter()
                        .filter(|one| !one.group.is_quiesced())
                        .count();
                    sleep(WAKE_PAUSE * if awake < AWAKE_MAX { 1 } else { 10 }).await;
                }
            }
            if let Some(next_action) = next_action()
                && let Err(error) = self.perform(&running, &next_action).await
            {
                tracing::debug!(
                    db.namespace = running.database,
                    ?next_action,
                    %error,
                    "reconciliation has failed, and is retried"
                );
            }
            sleep(RETRY_INTERVAL * 2).await;
        }
    }

    async fn perform(
        self: &Arc<Self>,
        running: &Arc<RunningGroup>,
        next_action: &Action,
    ) -> Result<()> {
        match next_action {
            Action::Evict => self.evict(running).await,
            Action::Wake | Action::WakeLater => {
                self.locator.wake(running);
                Ok(())
            }
            Action::CatchUp => {
                let name = running.database.clone();
                // A program that lacks the schema can still hold a replica.
                let _ = self
                    .offload(move |this| {
                        Ok(Replication(&this.node.storage).build_lazy_views(&name)?)
                    })
                    .await;
                timeout(
                    self.node.timing.scale(SCAN_INTERVAL),
                    self.reads.confirm(running),
                )
                .await
                .unwrap_or(Ok(()))
            }
            Action::Step(_) => timeout(
                self.node.timing.scale(STEP_TIMEOUT),
                self.take_step(running),
            )
            .await
            .unwrap_or(Ok(())),
        }
    }

    /// Takes a step if the nodes that it involves have caught up.
    async fn take_step(&self, running: &RunningGroup) -> Result<()> {
        let group = &running.group;
        group.touch();
        let view = self.view().ok_or(Error::NoLeader)?;
        let goal = view.goal(running).ok_or(Error::NoLeader)?;
        let (mut members, mut voters) = group.members();
        let mut initialized = &voters
            | &self
                .peers
                .with_replica(&running.database, |replica| replica.is_initialized);
        // A leader is no voter once it has completed a change of voters that its predecessor began.
        initialized.insert(self.node.id);
        match self
            .group_state(running, &view, &(&group.caught_up() & &initialized))
            .step(&goal)
        {
            None => return Ok(()),
            Some(Step::TransferLeadership(next)) => group.transfer_leadership(next).await?,
            Some(Step::Add(nodes)) => members.extend(
                self.node
                    .members()
                    .into_iter()
                    .filter(|(node, _)| nodes.contains(node)),
            ),
            Some(Step::SetVoters(nodes)) => voters = nodes,
            Some(Step::Remove(nodes)) => members.retain(|node, _| !nodes.contains(node)),
            Some(Step::Finish) => {}
        }
        group.step(&members, &voters).await?;
        // A change of members interrupts the leader for a moment.
        while group.is_elected() && !group.is_leading() {
            sleep(RETRY_INTERVAL / 5).await;
        }
        Ok(())
    }
}
