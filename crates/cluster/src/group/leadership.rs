//! The write path of a Raft leader. It lets the storage engine accept transactions while this node leads with a quorum,
//! and proposes them to the Raft log in order.
//!
//! Invariants:
//! 1. Proposals reach openraft in the order in which the store has admitted them.
//! 2. After a refused proposal the store stops admitting, since later proposals depend on it.
//! 3. Admission resumes after a *barrier*: an empty entry that follows all earlier proposals. Applying it rolls back
//!    the refused ones.
//! 4. Writers wait for a decision only while this node has a quorum, and for [`QUORUM_TIMEOUT`] longer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bonsaidb_store::{EntryId, Replica};
use futures_util::StreamExt;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep};

use crate::raft::{Activity, Pacing, Payload, Raft, ReplicaHandle};

/// Pending writes fail as undecided after this time without a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// The time after a heartbeat in which followers grant no vote.
pub(super) const LEADER_LEASE: Duration = Duration::from_millis(600);
/// The interval of quorum checks, and of retries of a refused barrier.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The interval right after an election: openraft refuses the barrier until a quorum has acknowledged the new leader.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// The group of a sole voter restarts after this many refused barriers in a row. After a leadership transfer, openraft
/// refuses writes until the next election, which no other voter could start.
const REFUSALS_MAX: usize = 10;
/// The most write sets in one call to openraft.
const BATCH_MAX: usize = 1_024;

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
    /// Whether the leader's lease has expired during quiescence.
    pub was_quiesced: AtomicBool,
    pub pacing: Arc<Pacing>,
    /// Whether a barrier was proposed and is not decided yet.
    pub has_barrier: AtomicBool,
    /// Whether the group has failed or was stopped.
    pub is_terminated: AtomicBool,
}

pub(super) fn may_campaign(handle: &ReplicaHandle, floor: EntryId) -> bool {
    handle.with(|replica| replica.entries().last() >= floor)
}

/// Whether a leader without a quorum suspends its heartbeats. In an asymmetric partition they would prevent elections.
fn heartbeats_paused(ack_age: Duration) -> bool {
    ack_age
        .checked_sub(LEADER_LEASE)
        .is_some_and(|time| (time.as_millis() / QUORUM_TIMEOUT.as_millis()).is_multiple_of(2))
}

impl Leadership {
    /// Submits proposals to openraft, and detects refusals.
    pub async fn propose(self: Arc<Self>, mut proposals: mpsc::UnboundedReceiver<Payload>) {
        let (sender, mut outcomes) = mpsc::unbounded_channel();
        let send = async {
            let mut batch = Vec::new();
            while proposals.recv_many(&mut batch, BATCH_MAX).await > 0 {
                // Nothing is admitted behind a barrier until it is decided.
                let has_barrier = matches!(batch.last(), Some(Payload::Barrier));
                if !has_barrier || batch.len() > 1 || self.was_quiesced.load(Ordering::Acquire) {
                    self.wake().await;
                }
                let Ok(results) = self.raft.client_write_many(batch.drain(..)).await else {
                    return;
                };
                let _ = sender.send((results, has_barrier));
            }
        };
        let check = async {
            let mut refusals = 0;
            while let Some((mut results, has_barrier)) = outcomes.recv().await {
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
        if self.is_terminated.load(Ordering::Acquire) {
            self.terminate();
        }
        self.has_barrier.store(false, Ordering::Release);
        if term.is_some() {
            // Another entry or another leader may have followed the barrier.
            self.interrupted.notify_one();
        }
    }

    /// Tracks openraft's state until the group terminates.
    pub async fn watch(self: Arc<Self>) {
        let mut server = self.raft.server_metrics();
        let data = self.raft.data_metrics();
        let (mut acknowledged, mut last_ack) = (None, Instant::now());
        let (mut elected, mut timers_from) = (None, Some(Instant::now()));
        while !self.is_terminated.load(Ordering::Acquire) {
            if self.try_quiesce(last_ack.elapsed() < QUORUM_TIMEOUT) {
                timers_from = Some(self.sleep().await);
                last_ack = Instant::now();
            }
            let is_leader = self.is_leader();
            if timers_from
                .take_if(|from| is_leader || *from <= Instant::now())
                .is_some()
            {
                self.raft.runtime_config().tick(true);
            }
            if is_leader != elected.is_some() {
                self.activity.touch();
            }
            elected = is_leader.then(|| elected.unwrap_or_else(Instant::now));
            let is_new = elected.is_some_and(|elected| elected.elapsed() < CHECK_INTERVAL);
            // openraft reports the send time. A slow quorum counts from the arrival of its acknowledgement instead.
            let latest = data.borrow_watched().last_quorum_acked;
            let is_acked = latest.is_some() && latest != acknowledged;
            acknowledged = latest;
            self.pacing.set_sole_voter(self.is_sole_voter());
            if is_acked || is_new || self.is_sole_voter() {
                last_ack = Instant::now();
            }
            self.activity
                .pause_heartbeats(is_leader && heartbeats_paused(last_ack.elapsed()));
            self.update(last_ack.elapsed() < QUORUM_TIMEOUT);
            tokio::select! {
                biased;
                changed = server.changed() => if changed.is_err() {
                    return self.terminate();
                },
                () = self.interrupted.notified() => {}
                () = sleep(if is_new { FIRST_CHECK_INTERVAL } else { CHECK_INTERVAL }) => {}
            }
        }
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
        let may_campaign = may_campaign(&self.handle, self.floor);
        self.raft.runtime_config().elect(may_campaign);
        let replica = self.handle.get();
        let is_initial_member = state != ServerState::Learner && replica.entries().last().term == 0;
        let will_win =
            may_campaign && leader.is_none() && (is_initial_member || self.is_sole_voter());
        replica.expect_lead(will_win || (is_leader && has_quorum));
        if !has_quorum {
            replica.abandon();
        } else if !is_leader {
            replica.follow();
        }
        if is_leader && !self.has_barrier.load(Ordering::Acquire) && !replica.is_leading() {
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
