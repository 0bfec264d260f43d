//! The failure detector of one Raft group: how long a follower has missed its leader, or a leader its quorum, and when
//! an election is due. It does no I/O.
//!
//! Its clock stands still while this node is stalled, since the messages of that time may wait unread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::NodeId;
use crate::member::is_quorum;
use crate::raft::Heartbeat;
use crate::timing::{TICK, Timing};

/// The time in which a healthy peer is heard, beside two round trips.
const RESPONSE_TIME: Duration = Duration::from_millis(300);
/// The head start of a voter over the next one, beside a round trip. It avoids split votes.
const STAGGER: Duration = Duration::from_millis(150);
/// A quorum that answers heartbeats counts as silent once it has acknowledged no append for this time.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(10);
/// The greatest factor by which failed elections lengthen the timeout, which slow syncs need.
const BACKOFF_MAX: u32 = 8;

/// How soon a follower campaigns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// After the election timeout.
    Normal,
    /// After the time in which a leader would be heard: there is probably none.
    Soon,
    Now,
}

pub(super) struct Detector {
    timing: Arc<Timing>,
    /// The real time of the last tick; `None` during quiescence. All other instants are readings of [`Self::now`].
    ticked_at: Option<Instant>,
    stalled: Duration,
    term: u64,
    /// When this node entered the term, unless it started in it.
    entered_at: Option<Instant>,
    /// The number of terms since the last one with a leader.
    elections: u32,
    /// The start of this node's election, until its vote is synced.
    campaigned_at: Option<Instant>,
    /// The duration of that sync, while there is no leader. A head start must outlast it.
    vote_time: Duration,
    /// The last heartbeat of this or a later term, and when its sender last had a quorum.
    heard: Option<(Heartbeat, Instant)>,
    timer_from: Instant,
    urgency: Urgency,
    /// The arrival of each follower's last response to a heartbeat.
    acks: BTreeMap<NodeId, Instant>,
    quorum_at: Instant,
    progress_at: Instant,
}

impl Detector {
    pub fn new(timing: Arc<Timing>, term: u64, has_leader: bool) -> Self {
        let now = Instant::now();
        Self {
            timing,
            ticked_at: None,
            stalled: Duration::ZERO,
            term,
            entered_at: None,
            elections: 0,
            campaigned_at: None,
            vote_time: Duration::ZERO,
            heard: None,
            timer_from: now,
            urgency: if has_leader {
                Urgency::Normal
            } else {
                Urgency::Soon
            },
            acks: BTreeMap::new(),
            quorum_at: now,
            progress_at: now,
        }
    }

    /// The time by which the next tick is overdue.
    fn stall(&self, now: Instant) -> Duration {
        self.ticked_at
            .map_or(Duration::ZERO, |at| now - (at + TICK * 2))
    }

    fn now(&self) -> Instant {
        let now = Instant::now();
        now - self.stalled - self.stall(now)
    }

    /// Records that this node runs. The first tick after quiescence restarts all timers.
    pub fn tick(&mut self, leader: Option<NodeId>) {
        let now = Instant::now();
        self.stalled += self.stall(now);
        if self.ticked_at.replace(now).is_none() {
            // The leader's node may have been silent for a while. It still gets the time to respond.
            let silence = leader
                .and_then(|leader| self.timing.silence_of(leader))
                .unwrap_or_default();
            let elapsed = silence
                .min(self.election_timeout())
                .saturating_sub(self.response_time());
            self.timer_from = self.now().checked_sub(elapsed).unwrap_or(self.timer_from);
            self.assume_quorum();
        }
    }

    pub fn quiesce(&mut self) {
        self.ticked_at = None;
    }

    /// Records the term of this node's vote, and whether that vote is for itself.
    pub fn observe_term(&mut self, term: u64, is_candidate: bool) {
        if term > self.term {
            (self.term, self.entered_at) = (term, Some(self.now()));
            self.elections = (self.elections + 1).min(BACKOFF_MAX);
            if let Some(at) = self.campaigned_at.take() {
                self.vote_time = (self.now() - at).min(PROGRESS_TIMEOUT);
            }
            self.heard.take_if(|(heartbeat, _)| heartbeat.term < term);
            self.restart_timer(if is_candidate {
                Urgency::Soon
            } else {
                Urgency::Normal
            });
        }
    }

    /// Records that this node starts an election.
    pub fn record_campaign(&mut self) {
        self.campaigned_at = Some(self.now());
        self.restart_timer(Urgency::Soon);
    }

    fn end_elections(&mut self) {
        (self.urgency, self.elections) = (Urgency::Normal, 0);
        (self.campaigned_at, self.vote_time) = (None, Duration::ZERO);
    }

    fn restart_timer(&mut self, urgency: Urgency) {
        (self.timer_from, self.urgency) = (self.now(), urgency);
    }

    /// Brings the next election forward, unless a leader is heard.
    pub fn urge(&mut self, urgency: Urgency) {
        if self.live_leader().is_none() {
            self.urgency = self.urgency.max(urgency);
        }
    }

    /// Records a heartbeat. Returns false if its term is over.
    pub fn hear(&mut self, heartbeat: Heartbeat) -> bool {
        let is_current = heartbeat.term >= self.heard.map_or(self.term, |(last, _)| last.term);
        if is_current && let Some(at) = self.now().checked_sub(heartbeat.quorum_silence) {
            self.heard = Some((heartbeat, self.heard.map_or(at, |(_, last)| last.max(at))));
            if self.live_leader().is_some() {
                self.end_elections();
            }
        }
        is_current
    }

    /// The leader, if it had a quorum lately. It expires before the election timeout, so that the first candidate finds
    /// voters.
    pub fn live_leader(&self) -> Option<NodeId> {
        let (heartbeat, at) = self.heard?;
        (self.now() - at < self.election_timeout() * 3 / 4).then_some(heartbeat.leader)
    }

    /// Whether the last heartbeat has reported the loss of the quorum.
    pub fn leader_lacks_quorum(&self) -> bool {
        self.heard
            .is_some_and(|(last, _)| last.quorum_silence > self.election_timeout() / 2)
    }

    /// Whether several heartbeats in a row are missing.
    pub fn misses_heartbeats(&self) -> bool {
        self.heard
            .is_none_or(|(_, at)| self.now() - at > self.response_time())
    }

    /// Whether the winner of this term may not have been heard yet.
    pub fn is_election_running(&self) -> bool {
        self.entered_at
            .is_some_and(|at| self.now() - at < self.response_time())
    }

    /// Whether a voter campaigns, if `rank` others have precedence.
    pub fn is_election_due(&self, rank: u32) -> bool {
        let timeout = match self.urgency {
            Urgency::Normal => self.election_timeout(),
            Urgency::Soon => self.response_time(),
            Urgency::Now => return true,
        };
        let from = self
            .heard
            .map_or(self.timer_from, |(_, at)| at.max(self.timer_from));
        let stagger = STAGGER + self.delay() + self.vote_time;
        self.now() - from >= (timeout + stagger * rank) * self.elections.max(1)
    }

    /// The delay of the leader, so that a distant third node does not slow down a failover.
    fn delay(&self) -> Duration {
        self.heard.map_or_else(
            || self.timing.delay(),
            |(last, _)| self.timing.delay_of(last.leader),
        )
    }

    pub fn election_timeout(&self) -> Duration {
        self.timing.timeout_at_delay(self.delay())
    }

    fn response_time(&self) -> Duration {
        RESPONSE_TIME + self.delay() * 2
    }

    /// Restarts the timers of a leader.
    pub fn assume_quorum(&mut self) {
        (self.quorum_at, self.progress_at) = (self.now(), self.now());
        self.acks.clear();
    }

    /// Records that a quorum has acknowledged an append, which may be empty.
    pub fn record_progress(&mut self) {
        self.progress_at = self.now();
        self.end_elections();
    }

    /// Records a follower's response to a heartbeat, however late it is.
    pub fn record_ack(
        &mut self,
        leader: NodeId,
        follower: NodeId,
        voter_sets: &[BTreeSet<NodeId>],
    ) {
        let now = self.now();
        self.acks.extend([(leader, now), (follower, now)]);
        self.acks
            .retain(|node, _| voter_sets.iter().any(|voters| voters.contains(node)));
        for &since in self.acks.values() {
            let nodes = self
                .acks
                .iter()
                .filter(|(_, at)| **at >= since)
                .map(|(node, _)| *node);
            if since > self.quorum_at && is_quorum(&nodes.collect(), voter_sets) {
                self.quorum_at = since;
            }
        }
    }

    /// The time since this node last led with a quorum.
    pub fn quorum_silence(&self) -> Duration {
        self.now() - self.quorum_at.min(self.progress_deadline())
    }

    /// Whether a quorum answers heartbeats, but no appends.
    pub fn lacks_progress(&self) -> bool {
        self.progress_deadline() < self.quorum_at
    }

    fn progress_deadline(&self) -> Instant {
        self.progress_at + self.timing.scale(PROGRESS_TIMEOUT)
    }
}
