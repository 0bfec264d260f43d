//! The timer loop of a Raft group, which replaces openraft's: it drives failure detection, heartbeats, elections, write
//! admission and quiescence.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::alias::{LogIdOf, SerdeInstantOf};
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use tokio::time::{Instant, sleep_until};

use super::election::Candidacy;
use super::heartbeat::Heartbeats;
use super::leader_log::{LeaderLog, Loss};
use super::leadership::{Leadership, ServerView};
use crate::lock;
use crate::raft::Types;
use crate::timing::TICK;

/// The interval right after an election: openraft refuses the barrier until a quorum has acknowledged the new leader.
const FIRST_TICK: Duration = Duration::from_millis(5);

/// The state of a leader's log at the last tick.
#[derive(Default)]
struct Progress {
    committed: Option<LogIdOf<Types>>,
    acknowledged_at: Option<SerdeInstantOf<Types>>,
}

impl Progress {
    /// Returns whether the log has made progress since. An acknowledgement alone counts only while no entry waits,
    /// since a follower whose sync hangs still answers empty appends.
    fn advance(&mut self, data: &RaftDataMetrics<Types>) -> bool {
        let has_commit = self.committed != data.cluster_committed;
        let has_ack = self.acknowledged_at != data.last_quorum_acked;
        (self.committed, self.acknowledged_at) = (data.cluster_committed, data.last_quorum_acked);
        self.acknowledged_at.is_some() && (has_commit || has_ack && self.committed == data.last_log)
    }
}

impl Leadership {
    /// Runs until the group terminates.
    pub async fn run_ticker(self: Arc<Self>, mut log: LeaderLog) {
        let (mut updates, data) = (self.raft.server_metrics(), self.raft.data_metrics());
        let (mut heartbeats, mut candidacy) = (Heartbeats::default(), Candidacy::default());
        let (mut elected, mut progress) = (None, Progress::default());
        while !self.is_terminated() {
            if self.try_quiesce() {
                (heartbeats, candidacy) = Default::default();
                self.sleep().await;
            }
            let (server, is_sole_voter) = (self.server(), self.is_sole_voter());
            let (is_leader, voted) = (server.state == ServerState::Leader, server.vote.leader_id);
            if is_leader != elected.is_some() {
                self.activity.touch();
            }
            let has_progress = progress.advance(&data.borrow_watched());
            {
                let mut detector = lock(&self.detector);
                let voter_sets = server.membership_config.membership().get_joint_config();
                detector.tick(server.id, server.current_leader, voter_sets);
                detector.observe_term(voted.term, voted.voted_for == server.id);
                if is_sole_voter || is_leader && elected.is_none() {
                    detector.assume_quorum();
                }
                if has_progress {
                    detector.record_progress();
                }
                // The followers would commit without this node, until its memtable is full.
                if !is_sole_voter && self.watchdog.is_stuck() {
                    detector.record_stuck_log();
                }
            }
            elected = is_leader.then(|| elected.unwrap_or_else(Instant::now));
            heartbeats.tick(&self, &server);
            candidacy.tick(&self, &server);
            self.report(&server, &mut log);
            self.pacing.set_sole_voter(is_sole_voter);
            self.update(self.has_quorum());
            let due = if elected.is_some_and(|elected| elected.elapsed() < TICK) {
                Instant::now() + FIRST_TICK
            } else {
                self.timing.next_tick()
            };
            tokio::select! {
                biased;
                changed = updates.changed() => if changed.is_err() {
                    return self.terminate();
                },
                () = self.interrupted.notified() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    fn report(&self, server: &ServerView, log: &mut LeaderLog) {
        let (is_leader, detector) = (server.state == ServerState::Leader, lock(&self.detector));
        let timeout = detector.election_timeout();
        let loss = if !is_leader {
            let silence = server
                .current_leader
                .and_then(|leader| self.timing.silence_of(leader));
            let loss = if silence == Some(Duration::MAX) {
                Loss::Refused
            } else if detector.leader_lacks_quorum() {
                Loss::NoQuorum(timeout)
            } else {
                Loss::Silent(timeout)
            };
            // A learner does not wake its leader, whose silence may be quiescence.
            let expects_heartbeats = server.state != ServerState::Learner || !self.may_quiesce;
            (expects_heartbeats && detector.is_election_due(0)).then_some(loss)
        } else if !self.keeps_leading(server) {
            Some(Loss::Transfer)
        } else if detector.lacks_progress() {
            Some(Loss::NoProgress)
        } else {
            (detector.quorum_silence() > timeout).then_some(Loss::NoQuorum(timeout))
        };
        let is_live = is_leader || detector.live_leader().is_some();
        drop(detector);
        log.observe(
            server.vote.leader_id.term,
            server.current_leader,
            is_live,
            loss,
        );
    }
}
