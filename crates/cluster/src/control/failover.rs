//! Forced failover, with which an operator recovers from the loss of the leader or the quorum. One node starts a new
//! [epoch](crate::epoch) (a fencing number) from its own data, and the others adopt it through gossip.
//!
//! The epoch takes over `_admin` and the databases with the default placement. Other databases continue unchanged, or
//! start a new [generation](crate::epoch::generation) if they have no quorum.
//!
//! An [automatic failover](super::automatic_failover) begins a [provisional](crate::epoch::Epoch::provisional) epoch. A
//! leader that would lose writes to such an epoch begins a higher one instead of adopting it.
//!
//! The node file records the epoch first, with the pending [`Transition`]. No group runs until that is complete.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::membership::Membership;
use super::monitor::Monitor;
use crate::epoch::{EpochId, Lineage};
use crate::local_node::LocalNode;
use crate::node_file::Transition;
use crate::peers::PeerTable;
use crate::protocol::Change;
use crate::read_index::ReadIndex;
use crate::registry::{GroupRegistry, LifecycleGuard};
use crate::replica_files::ReplicaFiles;
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Error, NodeId, Result, Status};

/// The wait for a leader, including an election.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// Begins and adopts epochs.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Failover {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    files: Arc<ReplicaFiles>,
    groups: Arc<GroupRegistry>,
    reads: Arc<ReadIndex>,
    monitor: Arc<Monitor>,
    membership: Arc<Membership>,
}

impl Failover {
    pub async fn check_failover(&self) -> Result<Status> {
        // Only fetches the read index: this node may be too far behind to apply it.
        let admin = self.groups.admin()?;
        let confirmed = async {
            while self.reads.read_index(&admin).await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let has_leader = timeout(self.node.timing.scale(LEADER_TIMEOUT), confirmed)
            .await
            .is_ok();
        let mut status = self.monitor.refresh_status().await;
        status.leader = has_leader.then(|| admin.group.leader().unwrap_or(self.node.id));
        if has_leader {
            let is_needed = status.databases().any(|name| !status.has_quorum(name));
            return if is_needed {
                Ok(status)
            } else {
                Err(Error::LeaderReachable)
            };
        }
        if self.groups.admin()?.group.applied()? == 0 || !self.groups.failed().is_empty() {
            let text =
                "this node has no replica of the data, or cannot write it: promote another one";
            return Err(Error::Refused(text.to_owned()));
        }
        Ok(status)
    }

    pub async fn force_failover(self: &Arc<Self>) -> Result<()> {
        let lineage = self.node.file().state.lineage.clone();
        let status = self.check_failover().await?;
        if status.leader.is_none() {
            self.begin_epoch(&lineage, None).await?;
        }
        let without_quorum = status.databases().filter(|name| !status.has_quorum(name));
        let without_quorum = without_quorum.map(str::to_owned).collect::<Vec<_>>();
        self.membership
            .request(&Change::FailOver(without_quorum))
            .await?;
        // Waits for leaders only. Other steps may take long or never end.
        let has_leaders = |status: Status| {
            status
                .databases()
                .all(|name| status.leader_of(name).is_some() || !status.has_quorum(name))
        };
        let elected = async {
            while !has_leaders(self.monitor.refresh_status().await) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(self.node.timing.scale(LEADER_TIMEOUT), elected).await; // Quiesced groups elect on demand.
        Ok(())
    }

    /// Begins the epoch after `lineage`, unless a newer one is known. An automatic failover names the lost leader.
    pub async fn begin_epoch(
        self: &Arc<Self>,
        lineage: &Lineage,
        lost_leader: Option<NodeId>,
    ) -> Result<()> {
        let mut guard = self.groups.lock().await;
        if self.peers.newest_lineage().id().max(self.node.epoch()) > lineage.id() {
            return Err(Error::LeaderReachable);
        }
        let next = lineage.with(self.epoch_after(lineage), lost_leader);
        self.enter_epoch(next, Transition::Bootstrap, &mut guard)
            .await
    }

    fn epoch_after(&self, lineage: &Lineage) -> EpochId {
        EpochId {
            number: lineage.id().number + 1,
            source: self.node.id,
        }
    }

    /// Adopts the highest epoch that a peer has reported, if it is newer.
    pub async fn adopt_epoch(self: &Arc<Self>, guard: &mut LifecycleGuard) -> Result<()> {
        if self.node.file().state.transition.is_some() {
            self.files.offload(ReplicaFiles::finish_transition).await?;
        }
        let current = self.node.file().state.lineage.clone();
        let mut newest = self.peers.newest_lineage();
        if newest.id() <= current.id() {
            return Ok(());
        }
        if let Some(replaced) = newest.provisional() {
            let is_leader = match self.groups.admin() {
                Ok(admin) => {
                    admin.group.is_sole_voter() && admin.is_initialized()
                        || admin.group.is_leading()
                }
                // This node is starting.
                Err(_) => {
                    replaced == self.node.id
                        && newest
                            .0
                            .iter()
                            .rev()
                            .nth(1)
                            .is_some_and(|one| one.id == current.id())
                }
            };
            if is_leader {
                // No write may be acknowledged after the comparison of the logs.
                self.groups.stop_groups(guard).await;
            }
            let rival = newest.clone();
            if is_leader
                && !self
                    .files
                    .offload(move |files| files.is_contained_in(&rival))
                    .await?
            {
                tracing::warn!(
                    "the successor of this node has taken no writes: this node takes over again"
                );
                let next = current.with(self.epoch_after(&newest), None);
                return self.enter_epoch(next, Transition::Bootstrap, guard).await;
            }
            if !is_leader && self.groups.holds_lease() {
                return Ok(()); // The leader decides.
            }
            newest.confirm();
        }
        self.enter_epoch(newest, Transition::Adopt(current), guard)
            .await
    }

    async fn enter_epoch(
        self: &Arc<Self>,
        lineage: Lineage,
        transition: Transition,
        guard: &mut LifecycleGuard,
    ) -> Result<()> {
        let id = lineage.id();
        tracing::warn!(
            epoch = id.number,
            leader = format!("{:016x}", id.source),
            "a failover was forced"
        );
        self.groups.stop_groups(guard).await;
        self.offload(|this| {
            this.node.update_file(|state| {
                (state.lineage, state.transition) = (lineage, Some(transition));
            })?;
            this.files.finish_transition().map_err(|error| {
                Error::Io(io::Error::other(format!(
                    "the failover has taken effect, but is not finished: {error}. This node \
                     retries it"
                )))
            })
        })
        .await?;
        let _ = self.groups.start_groups(guard).await; // A background task retries.
        Ok(())
    }
}
