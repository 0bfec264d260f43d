//! The background tasks of a node, such as replica maintenance, heartbeats and the forwarding of published messages. They run
//! independently, so that a stalled one blocks no other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::Error as LocalError;
use bonsaidb_local::internal::Replication;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};

use super::services::Services;
use crate::change_signal::IDLE_INTERVAL;
use crate::control::AutomaticFailover;
use crate::lease_duration::RENEWAL_PAUSE;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Result, lock};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// The approximate number of quiesced groups that a task visits in one round.
const QUIESCED_PER_ROUND: usize = 64;
/// The pause of a task that waits for a change of the cluster.
const ON_CHANGE: Option<Duration> = None;
const SECOND: Duration = Duration::from_secs(1);

impl Services {
    pub fn spawn_background_tasks(self: &Arc<Self>) {
        self.every(RENEWAL_PAUSE, "renewing the lease", |services| async move {
            services.leases.renew_lease().await;
            Ok(())
        });
        self.every(ON_CHANGE, "changing members", |services| async move {
            // A step waits for its quorum, which may be lost.
            timeout(
                services.node.timing.scale(SECOND * 5),
                services.membership.reconcile_admin(),
            )
            .await
            .unwrap_or(Ok(()))
        });
        self.every(ON_CHANGE, "adopting an epoch", |services| async move {
            let mut guard = services.groups.lock().await;
            services.failover.adopt_epoch(&mut guard).await
        });
        self.every(
            AutomaticFailover::INTERVAL,
            "failing over",
            |services| async move { services.automatic_failover.tick().await },
        );
        self.every(SECOND, "starting groups", |services| async move {
            let groups = &services.groups;
            let mut guard = groups.lock().await;
            groups.start_groups(&mut guard).await?;
            groups.offload(GroupRegistry::write_elsewhere_file).await
        });
        self.every(SECOND, "placing databases", |services| async move {
            services.membership.maintain_layout().await
        });
        self.every(SECOND, "purging Raft logs", |services| async move {
            let mut result = Ok(());
            for running in services.due_groups(SECOND) {
                result = result.and(running.group.purge_log().await);
            }
            Ok(result?)
        });
        self.every(SECOND / 4, "maintaining databases", |services| async move {
            services.offload(Self::maintain_replicas).await
        });
        let mut tasks = lock(&self.tasks);
        tasks.spawn(Arc::clone(&self.reads).run());
        tasks.spawn(Arc::clone(self).tick_detectors());
        tasks.spawn(Arc::clone(self).watch_admin());
        tasks.spawn(Arc::clone(&self.reconciler).run());
        tasks.spawn(Arc::clone(self).run_peer_tasks());
        tasks.spawn(Arc::clone(self).watch_leader());
    }

    fn every<F>(
        self: &Arc<Self>,
        pause: impl Into<Option<Duration>>,
        task: &'static str,
        work: impl Fn(Arc<Self>) -> F + Send + 'static,
    ) where
        F: Future<Output = Result<()>> + Send,
    {
        let (services, pause) = (Arc::clone(self), pause.into());
        lock(&self.tasks).spawn(async move {
            loop {
                if let Err(error) = work(Arc::clone(&services)).await {
                    tracing::debug!(%error, task, "a background task has failed, and is retried");
                }
                match pause {
                    Some(pause) => sleep(pause).await,
                    None => services.node.changes.pause().await,
                }
            }
        });
    }

    /// The groups for this round of a task with this pause: all that are awake, and a rotating share of the others.
    fn due_groups(&self, pause: Duration) -> Vec<Arc<RunningGroup>> {
        let mut groups = self.groups.running();
        let round = self.node.started.elapsed().as_millis() / pause.as_millis();
        let rounds = groups.len().div_ceil(QUIESCED_PER_ROUND) as u128;
        groups.retain(|one| {
            !one.group.is_quiesced() || (u128::from(one.id) + round).is_multiple_of(rounds)
        });
        groups
    }

    fn maintain_replicas(&self) -> Result<()> {
        // Applied indexes are otherwise persisted with the next write, which may never come.
        let admin = self.node.store().database(ADMIN_DATABASE_NAME)?;
        let mut result = admin.flush().map_err(Into::into);
        for running in self
            .due_groups(SECOND / 4)
            .iter()
            .filter(|one| one.is_initialized())
        {
            result = result.and(self.maintain_replica(running));
        }
        Ok(result?)
    }

    /// Also notes whether the database refuses this node's types, so that another voter leads it.
    fn maintain_replica(&self, running: &RunningGroup) -> Result<(), LocalError> {
        let Some(version) = running.group.types_version() else {
            return Ok(());
        };
        let outcome = Replication(&self.node.storage).maintain_replica(&running.database, version);
        let is_refused = match &outcome {
            Ok(()) => false,
            Err(
                LocalError::IncompatibleType { .. }
                | LocalError::ChangedPrimaryKey { .. }
                | LocalError::Core(bonsaidb_core::Error::CollectionRenamed(..)),
            ) => true,
            Err(_) => return outcome,
        };
        let was_refused = running.refuses_types.swap(is_refused, Ordering::Relaxed);
        if let (Err(error), false) = (&outcome, was_refused) {
            tracing::error!(
                db.namespace = running.database,
                %error,
                "the database refuses the types of this node"
            );
        }
        outcome
    }

    /// Drives the detection of silent peers, and of a stuck log.
    async fn tick_detectors(self: Arc<Self>) {
        let timing = &self.node.timing;
        loop {
            timing.tick();
            self.groups.watchdog().tick(timing);
            sleep_until(timing.next_tick()).await;
        }
    }

    /// Signals each entry of `_admin` as a change. New leaders, members and placements all have one.
    async fn watch_admin(self: Arc<Self>) {
        let mut last = None;
        loop {
            let admin = self.groups.admin().ok();
            let applied = admin.as_ref().and_then(|admin| admin.group.applied().ok());
            if std::mem::replace(&mut last, applied) != applied {
                self.node.changes.notify();
            }
            sleep(POLL_INTERVAL).await;
            if let Some((admin, applied)) = admin.zip(applied) {
                let _ = timeout(IDLE_INTERVAL, admin.group.wait_applied(applied + 1)).await; // The group may be replaced.
            }
        }
    }

    /// Runs a heartbeat task and a pub/sub sender for each current member.
    async fn run_peer_tasks(self: Arc<Self>) {
        let mut peers = BTreeMap::new();
        loop {
            self.gossip.update_members().await;
            let members = self.node.members();
            self.peers.retain(&members);
            peers.retain(|node, _| members.contains_key(node));
            for node in self.node.others() {
                peers.entry(node).or_insert_with(|| {
                    let (mut tasks, sender, gossiper) =
                        (JoinSet::new(), Arc::clone(&self), Arc::clone(&self));
                    tasks.spawn(async move { sender.pubsub.send_messages(node).await });
                    tasks.spawn(async move {
                        loop {
                            gossiper.gossip.send_heartbeat(node).await;
                            sleep(HEARTBEAT_INTERVAL).await;
                        }
                    });
                    tasks
                });
            }
            self.node.changes.pause().await;
        }
    }

    /// Under each new leader, removes the databases that were deleted while this node was down.
    async fn watch_leader(self: Arc<Self>) {
        let mut last_leader = None;
        loop {
            self.node.changes.pause().await;
            let _guard = self.groups.lock().await;
            let leader = self.groups.admin_group().leader;
            if leader.is_some() && leader != last_leader && self.groups.holds_lease() {
                last_leader = leader;
                if let Err(error) = self.groups.offload(GroupRegistry::remove_deleted).await {
                    tracing::warn!(%error, "failed to remove the files of deleted databases");
                }
            }
        }
    }
}
