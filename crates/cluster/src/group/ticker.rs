//! The timer loop of a Raft group, which replaces openraft's: it drives failure detection, heartbeats, elections, write
//! admission and quiescence.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep_until};

use super::election::Candidacy;
use super::heartbeat::Heartbeats;
use super::leader_log::{LeaderLog, Loss};
use super::leadership::{Leadership, ServerView};
use crate::lock;
use crate::timing::TICK;

/// The interval right after an election: openraft refuses the barrier until a quorum has acknowledged the new leader.
const FIRST_TICK: Duration = Duration::from_millis(5);

impl Leadership {
    /// Runs until the group terminates.
    pub async fn run_ticker(self: Arc<Self>, mut log: LeaderLog) {
        let (mut updates, data) = (self.raft.server_metrics(), self.raft.data_metrics());
        let (mut heartbeats, mut candidacy) = (Heartbeats::default(), Candidacy::default());
        let (mut elected, mut acknowledged) = (None, None);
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
            let latest = data.borrow_watched().last_quorum_acked;
            {
                let mut detector = lock(&self.detector);
                let voter_sets = server.membership_config.membership().get_joint_config();
                detector.tick(server.id, server.current_leader, voter_sets);
                detector.observe_term(voted.term, voted.voted_for == server.id);
                if is_sole_voter || is_leader && elected.is_none() {
                    detector.assume_quorum();
                }
                if std::mem::replace(&mut acknowledged, latest) != latest && latest.is_some() {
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
