//! The write path of a Raft leader. It lets the storage engine accept transactions while this node leads with a quorum,
//! and proposes them to the Raft log in order.
//!
//! Invariants:
//! 1. Proposals reach openraft in the order in which the store has admitted them.
//! 2. After a refused proposal the store stops admitting, since later proposals depend on it.
//! 3. Admission resumes after a *barrier*: an empty entry that follows all earlier proposals. Applying it rolls back
//!    the refused ones.
//! 4. Writers wait for a decision only while this node has a quorum, and for [`QUORUM_TIMEOUT`] longer.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_store::{EntryId, Replica};
use futures_util::StreamExt;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::WriteOption;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

use super::detector::Detector;
use super::rounds::{ROUND_MAX, Rounds};
use crate::lock;
use crate::raft::{Activity, Network, Pacing, Payload, Raft, ReplicaHandle, SyncWatchdog, Types};
use crate::timing::Timing;

/// Pending writes fail as undecided after this time without a quorum, on a fast network.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// The group of a sole voter restarts after this many refused barriers in a row. After a leadership transfer, openraft
/// refuses writes until the next election, which no other voter could start.
const REFUSALS_MAX: usize = 10;
/// The most write sets in one call to openraft.
const BATCH_MAX: usize = 1_024;

/// The role, vote and members of this node, as openraft last published them.
pub(super) type ServerView = openraft::metrics::RaftServerMetrics<Types>;

/// Enables write admission while this node leads.
pub(super) struct Leadership {
    pub raft: Raft,
    pub handle: ReplicaHandle,
    /// The queue that the store proposes to.
    pub proposals: mpsc::UnboundedSender<Payload>,
    /// Notified when the store stops admitting.
    pub interrupted: Arc<Notify>,
    /// The entry that this node must have before it may campaign.
    pub floor: EntryId,
    pub activity: Arc<Activity>,
    pub may_quiesce: bool,
    pub network: Network,
    pub watchdog: Arc<SyncWatchdog>,
    pub timing: Arc<Timing>,
    pub detector: Mutex<Detector>,
    /// The last term whose leadership this node has transferred.
    pub transferred_term: AtomicU64,
    pub pacing: Arc<Pacing>,
    /// Whether a barrier was proposed and is not decided yet.
    pub has_barrier: AtomicBool,
    /// Whether the group has failed or was stopped.
    pub is_terminated: AtomicBool,
}

impl Leadership {
    /// Submits proposals to openraft, and detects refusals.
    pub async fn propose(
        self: Arc<Self>,
        mut proposals: mpsc::UnboundedReceiver<Payload>,
        rounds: Arc<Rounds>,
    ) {
        let was_quick = AtomicBool::new(false);
        let (sender, mut outcomes) = mpsc::unbounded_channel();
        let send = async {
            let mut batch = Vec::new();
            while proposals.recv_many(&mut batch, BATCH_MAX).await > 0 {
                let mut round = None;
                if was_quick.load(Ordering::Relaxed) && self.timing.is_local_network() {
                    round = Some(rounds.join().await);
                    batch.extend(
                        std::iter::from_fn(|| proposals.try_recv().ok())
                            .take(BATCH_MAX - batch.len()),
                    );
                }
                // Nothing is admitted behind a barrier until it is decided.
                let has_barrier = matches!(batch.last(), Some(Payload::Barrier));
                if !has_barrier || batch.len() > 1 {
                    self.activity.touch();
                }
                let written = self
                    .raft
                    .client_write_many(batch.drain(..), WriteOption::default());
                let Ok(results) = written.await else {
                    return;
                };
                let _ = sender.send((results, has_barrier, Instant::now(), round));
            }
        };
        let check = async {
            let mut refusals = 0;
            while let Some((mut results, has_barrier, sent_at, _round)) = outcomes.recv().await {
                let mut term = None;
                while let Some(result) = StreamExt::next(&mut results).await {
                    term = match result {
                        Ok(Ok(applied)) => Some(applied.log_id.leader_id.term),
                        _ => None,
                    };
                    if term.is_none() && self.handle.with(Replica::is_leading) {
                        self.handle.with(Replica::follow);
                        self.interrupted.notify_one();
                    }
                }
                was_quick.store(sent_at.elapsed() < ROUND_MAX, Ordering::Relaxed);
                if has_barrier {
                    let is_stuck = term.is_none() && self.is_sole_voter();
                    refusals = if is_stuck { refusals + 1 } else { 0 };
                    if refusals == REFUSALS_MAX {
                        self.terminate();
                    }
                    self.pass_barrier(term);
                }
            }
        };
        tokio::join!(send, check);
    }

    /// Begins to admit writes if the barrier was committed, in this term.
    fn pass_barrier(&self, term: Option<u64>) {
        if let Some(term) = term {
            self.handle.with(|replica| replica.lead(term));
        }
        if self.is_terminated() {
            self.terminate();
        }
        self.has_barrier.store(false, Ordering::Release);
        if term.is_some() {
            // Another entry or another leader may have followed the barrier.
            self.interrupted.notify_one();
        }
    }

    pub fn server(&self) -> ServerView {
        self.raft.server_metrics().borrow_watched().clone()
    }

    /// Whether this node leads, and has neither transferred its leadership nor left the group.
    pub fn keeps_leading(&self, server: &ServerView) -> bool {
        let configurations = [
            &server.membership_config,
            &server.committed_membership_config,
        ];
        server.state == ServerState::Leader
            && server.vote.leader_id.term != self.transferred_term.load(Ordering::Acquire)
            && configurations
                .iter()
                .any(|stored| stored.membership().get_node(&server.id).is_some())
    }

    /// Whether writers may still wait (invariant 4).
    pub fn has_quorum(&self) -> bool {
        lock(&self.detector).quorum_silence() < self.timing.scale(QUORUM_TIMEOUT)
    }

    pub fn is_terminated(&self) -> bool {
        self.is_terminated.load(Ordering::Acquire)
    }

    pub fn is_leader(&self) -> bool {
        self.raft.server_metrics().borrow_watched().state == ServerState::Leader
    }

    pub fn is_sole_voter(&self) -> bool {
        let server = self.raft.server_metrics();
        let server = server.borrow_watched();
        server.membership_config.voter_ids().eq([server.id])
    }

    /// Sets whether the store admits writes, and whether writers may wait.
    pub fn update(&self, has_quorum: bool) {
        let (state, leader) = {
            let server = self.raft.server_metrics();
            let server = server.borrow_watched();
            (server.state, server.current_leader)
        };
        let is_leader = state == ServerState::Leader;

        let replica = self.handle.get();
        let is_initial_member = state != ServerState::Learner && replica.entries().last().term == 0;
        let will_win =
            self.may_campaign() && leader.is_none() && (is_initial_member || self.is_sole_voter());
        replica.expect_lead(will_win || (is_leader && has_quorum));
        if !has_quorum {
            replica.abandon();
        } else if !is_leader {
            replica.follow();
        }
        if is_leader
            && has_quorum
            && !self.has_barrier.load(Ordering::Acquire)
            && !replica.is_leading()
        {
            self.has_barrier.store(true, Ordering::Release);
            let _ = self.proposals.send(Payload::Barrier);
        }
    }

    /// Terminates the group, and releases all waiting writers.
    pub fn terminate(&self) {
        self.is_terminated.store(true, Ordering::Release);
        self.activity.touch(); // Ends the back-off of failed RPCs.
        let replica = self.handle.get();
        replica.expect_lead(false);
        replica.abandon();
    }
}
