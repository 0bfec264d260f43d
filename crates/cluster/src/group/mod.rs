//! A Raft group: the openraft instance of one replicated database on this node.

mod detector;
mod election;
mod heartbeat;
mod leader_log;
mod leadership;
mod membership;
mod quiescence;
mod read_index;
pub(crate) mod retention;
mod rounds;
mod ticker;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bonsaidb_core::internal::boxed;
use bonsaidb_store::{EntryId, Replica, Store};
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::{Config, Instant, SnapshotPolicy};
use tokio::sync::{Mutex, Notify, mpsc};
use tokio::task::JoinSet;

use self::detector::Detector;
use self::leader_log::{LeaderChanges, LeaderLog};
use self::leadership::Leadership;
pub(crate) use self::read_index::LeaderState;
use self::read_index::ReadState;
use self::rounds::Rounds;
use crate::NodeId;
use crate::member::GroupMembers;
use crate::mesh::{Mesh, StreamKind};
use crate::raft::transport::{MessageStream, Transport};
use crate::raft::{
    self, LocalEffects, LogStore, LogSyncer, Network, Payload, Raft, ReplicaHandle,
    SnapshotTransfer, StateMachine, Throttle,
};
use crate::timing::Timing;

/// This node's member of a Raft group.
pub(crate) struct Group {
    raft: Raft,
    handle: ReplicaHandle,
    leadership: Arc<Leadership>,
    tasks: Mutex<JoinSet<()>>,
    /// Ends the streams that are being served.
    stopped: Notify,
    reads: ReadState,
    snapshots: Arc<SnapshotTransfer>,
    /// The index of the last entry of another leader that changes the recorded types. It is set before snapshots have that entry.
    types_changed_at: Arc<AtomicU64>,
}

/// The resources that all groups of a node share.
#[derive(Clone)]
pub(crate) struct GroupContext<T = Mesh> {
    pub node: NodeId,
    pub store: Store,
    pub mesh: Arc<T>,
    pub writer: LogSyncer,
    pub local_effects: LocalEffects,
    pub throttle: Arc<Throttle>,
    pub timing: Arc<Timing>,
    pub leader_changes: Arc<LeaderChanges>,
    pub rounds: Arc<Rounds>,
}

/// openraft's timeouts cannot change while it runs. So its timers are off, and [`ticker`] does their work.
fn config() -> io::Result<Arc<Config>> {
    let config = Config {
        cluster_name: "bonsaidb".to_owned(),
        enable_tick: false,
        enable_elect: false,
        // Without timers, these two are only the timeouts of an empty append and of a vote.
        heartbeat_interval: 10_000,
        election_timeout_min: 60_000,
        // The leader's lease, without which it would refuse writes: ten years. Votes and reads ignore it.
        election_timeout_max: 10 * 365 * 86_400_000,
        // No empty append is sent while others are acknowledged.
        heartbeat_min_interval: Some(100),
        // `retention` decides when to purge.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        replication_lag_threshold: u64::MAX,
        max_payload_entries: 1_024,
        // A restarted leader would campaign without a pre-vote, and depose its successor.
        enable_leader_restore: Some(false),
        broadcast_submitted_on_append: Some(true),
        // Short, so that a restarted node catches up quickly.
        backoff: Some("50ms 100ms ...200ms".to_owned()),
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(io::Error::other)
}

/// Adds to `effects` that they record the index of each entry that changes the recorded types.
fn watching_types(effects: &LocalEffects, changed_at: &Arc<AtomicU64>) -> LocalEffects {
    let (effects, changed_at) = (Arc::clone(effects), Arc::clone(changed_at));
    Arc::new(move |plan, entry| {
        if bonsaidb_engine::changes_types(plan, entry) {
            changed_at.store(entry.id.index.as_u64(), Ordering::SeqCst);
        }
        effects(plan, entry)
    })
}

impl Group {
    /// Starts the group of a replicated database. `floor` is an entry that every leader must have: this node neither
    /// campaigns without it nor votes for a candidate that lacks it.
    ///
    /// Fails while the disk has no space for the unwritten entries of an earlier run.
    #[boxed]
    pub async fn start(
        context: &GroupContext<impl Transport>,
        id: u64,
        database: &str,
        floor: EntryId,
        may_quiesce: bool,
    ) -> io::Result<Self> {
        let (proposals, proposed) = mpsc::unbounded_channel();
        let sender = proposals.clone();
        let propose = move |proposal| _ = sender.send(Payload::Proposed(proposal));
        let leader_log = LeaderLog::new(&context.leader_changes, database);
        let (store, database) = (context.store.clone(), database.to_owned());
        let handle = raft::blocking(move || {
            let handle = ReplicaHandle::open(&store, &database, propose)?;
            handle.with(Replica::resume).map(|()| handle)
        });
        let handle = handle.await?;
        let interrupted = Arc::new(Notify::new());
        let types_changed_at = Arc::default();
        let machine = StateMachine {
            handle: handle.clone(),
            local_effects: watching_types(&context.local_effects, &types_changed_at),
            interrupted: Arc::clone(&interrupted),
        };
        let reads = ReadState::new(&handle, floor);
        let log = LogStore {
            term: Arc::clone(&reads.term),
            group: id,
            handle: handle.clone(),
            writer: context.writer.clone(),
        };
        let pacing = Arc::new(raft::Pacing::new(Arc::clone(&context.rounds.spare)));
        let activity = Arc::default();
        let snapshots = Arc::new(SnapshotTransfer::new(
            handle.clone(),
            Arc::clone(&context.throttle),
        ));
        let network = Network {
            snapshots: Arc::clone(&snapshots),
            pacing: Arc::clone(&pacing),
            mesh: Arc::clone(&context.mesh) as _,
            group: crate::epoch::channel(id, floor.term),
            activity: Arc::clone(&activity),
            timing: Arc::clone(&context.timing),
        };
        let raft = Raft::new(context.node, config()?, network.clone(), log, machine).await;
        let raft = raft.map_err(io::Error::other)?;
        // The metrics are empty until openraft has handled a first message.
        raft.with_raft_state(|_| ())
            .await
            .map_err(io::Error::other)?;
        let server = raft.server_metrics().borrow_watched().clone();
        let detector = Detector::new(
            Arc::clone(&context.timing),
            server.vote.leader_id.term,
            server.current_leader.is_some(),
        );
        let leadership = Arc::new(Leadership {
            raft: raft.clone(),
            handle: handle.clone(),
            proposals,
            interrupted,
            floor,
            activity,
            may_quiesce,
            network,
            watchdog: Arc::clone(&context.writer.watchdog),
            timing: Arc::clone(&context.timing),
            detector: detector.into(),
            transferred_term: 0.into(),
            pacing,
            has_barrier: AtomicBool::new(false),
            is_terminated: AtomicBool::new(false),
        });
        leadership.update(true);
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&leadership).propose(proposed, Arc::clone(&context.rounds)));
        tasks.spawn(Arc::clone(&leadership).run_ticker(leader_log));
        Ok(Self {
            raft,
            handle,
            leadership,
            tasks: Mutex::new(tasks),
            stopped: Notify::new(),
            reads,
            snapshots,
            types_changed_at,
        })
    }

    /// Serves a peer's stream until it ends or the group stops.
    pub async fn serve(&self, kind: StreamKind, stream: impl MessageStream) -> io::Result<()> {
        let stopped = self.stopped.notified();
        if self.is_terminated() {
            return Ok(());
        }
        let may_campaign = || self.leadership.may_campaign();
        let probe = |probe| self.leadership.serve_probe(probe);
        let Leadership {
            activity,
            watchdog,
            floor,
            ..
        } = &*self.leadership;
        let served = async {
            match kind {
                StreamKind::Snapshot(_) => self.snapshots.receive(&self.raft, stream).await,
                StreamKind::Raft(_) => {
                    raft::serve_appends(&self.raft, activity, Box::new(stream)).await
                }
                _ => {
                    raft::serve(
                        &self.raft,
                        activity,
                        watchdog,
                        *floor,
                        may_campaign,
                        probe,
                        stream,
                    )
                    .await
                }
            }
        };
        tokio::select! {
            biased;
            () = stopped => Ok(()),
            served = served => served,
        }
    }

    /// The received and the estimated total bytes of an incoming snapshot. The estimate is the sender's file size, and
    /// usually too high.
    pub fn snapshot_progress(&self) -> Option<(u64, u64)> {
        self.snapshots.snapshot_progress()
    }

    /// A number that changes whenever another leader changes the recorded types or the state of a fill. It is `None` while such
    /// an entry is being applied.
    pub fn types_version(&self) -> Option<u64> {
        let index = self.types_changed_at.load(Ordering::SeqCst);
        (index == 0 || self.applied().is_ok_and(|applied| applied >= index)).then_some(index)
    }

    pub fn node(&self) -> NodeId {
        *self.raft.node_id()
    }

    /// Whether this node is the Raft leader. It may not [admit writes](Self::is_leading) yet.
    pub fn is_elected(&self) -> bool {
        self.leader() == Some(self.node())
    }

    pub fn is_sole_voter(&self) -> bool {
        self.raft.voter_ids().eq([self.node()])
    }

    /// Whether this node admits writes.
    pub fn is_leading(&self) -> bool {
        self.handle.with(Replica::is_leading)
    }

    /// The term in which this node admits writes, if it does.
    pub fn leading_term(&self) -> Option<u64> {
        self.handle.with(Replica::leading_term)
    }

    /// Whether it was stopped or has failed, for example on a full disk. After [`stop`](Self::stop) it can be started again.
    pub fn is_terminated(&self) -> bool {
        self.leadership.is_terminated()
    }

    /// The fatal error of openraft, if any.
    pub fn failure(&self) -> Option<String> {
        match &self.raft.metrics().borrow_watched().running_state {
            Ok(()) | Err(Fatal::Stopped) => None,
            Err(error) => Some(error.to_string()),
        }
    }

    /// The node that leads, as far as this one knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.server_metrics().borrow_watched().current_leader
    }

    /// The last entry that is applied here.
    pub fn applied(&self) -> Result<u64, bonsaidb_store::Error> {
        Ok(self.handle.with(Replica::applied_index)?.as_u64())
    }

    /// The match index of each node. Only the leader knows them.
    pub fn match_indexes(&self) -> BTreeMap<NodeId, u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let replicated = metrics.replication.iter().flatten();
        replicated
            .map(|(node, last)| (*node, raft::entry_id(last.as_ref()).index.as_u64()))
            .collect()
    }

    /// The age of each follower's last acknowledgement. Only the leader knows them.
    pub fn ack_ages(&self) -> BTreeMap<NodeId, Duration> {
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let last_ack = metrics.heartbeat.iter().flatten();
        last_ack
            .filter(|(node, _)| *node != self.raft.node_id())
            .map(|(node, at)| (*node, at.map_or(Duration::MAX, |at| at.elapsed())))
            .collect()
    }

    /// The effective members and voters, which may be uncommitted.
    pub fn members(&self) -> GroupMembers {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        (raft::member_list(members), members.voter_ids().collect())
    }

    /// Stops admitting writes, and releases waiting writers. For a node that is dropped without a shutdown.
    pub fn abandon(&self) {
        self.leadership.terminate();
    }

    /// Shuts the group down. The other nodes decide the entries in flight.
    pub async fn stop(&self) {
        let mut tasks = self.tasks.lock().await;
        if tasks.is_empty() {
            return; // The replica may belong to the next run of the group by now.
        }
        tasks.shutdown().await;
        self.leadership.terminate();
        self.stopped.notify_waiters();
        let _ = self.raft.shutdown().await; // It may have failed before.
        self.handle.stop().await;
    }
}
