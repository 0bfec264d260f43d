//! The failure detector of one Raft group: how long a follower has missed its leader, or a leader its quorum, and when
//! an election is due. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::NodeId;
use crate::member::is_quorum;
use crate::raft::{Heartbeat, PROGRESS_TIMEOUT};
use crate::timing::{Clock, TICK, Timing};

/// The time in which a healthy peer is heard, beside two round trips.
const RESPONSE_TIME: Duration = Duration::from_millis(300);
/// The head start of a voter over the next one, beside a round trip. It avoids split votes.
const STAGGER: Duration = Duration::from_millis(150);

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
    /// It does not tick during quiescence. All instants are its readings.
    clock: Clock,
    woken_at: Instant,
    term: u64,
    /// When this node entered the term, unless it started in it.
    entered_at: Option<Instant>,
    /// The number of terms since the last one with a leader.
    elections: u32,
    /// When this node last began to collect pre-votes, and when it last yielded to another candidate.
    asked_at: Option<Instant>,
    yielded_at: Option<Instant>,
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
            clock: Clock::default(),
            woken_at: now,
            term,
            entered_at: None,
            elections: 0,
            asked_at: None,
            yielded_at: None,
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

    fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Records that this node runs. The first tick after quiescence restarts all timers, and counts the time for which
    /// the nodes of the leader or of its quorum have been silent.
    pub fn tick(&mut self, node: NodeId, leader: Option<NodeId>, voter_sets: &[BTreeSet<NodeId>]) {
        let was_awake = self.clock.is_ticking();
        self.clock.tick();
        if was_awake {
            return;
        }
        self.assume_quorum();
        let (now, timeout) = (self.now(), self.election_timeout());
        let heard_at = |peer, margin| {
            let silence = self.timing.silence_of(peer).unwrap_or_default();
            now.checked_sub(silence.saturating_add(margin).min(timeout))
                .unwrap_or(now)
        };
        (self.woken_at, self.timer_from) = (
            now,
            leader.map_or(now, |leader| heard_at(leader, Duration::ZERO)),
        );
        if leader == Some(node) {
            // The first responses correct a pessimistic guess, while an optimistic one would delay a failover.
            let voters = voter_sets
                .iter()
                .flatten()
                .map(|voter| (*voter, heard_at(*voter, RESPONSE_TIME)));
            self.quorum_at = quorum_time(&voters.collect(), voter_sets).unwrap_or(now);
        }
    }

    pub fn quiesce(&mut self) {
        self.clock.stop_ticking();
    }

    /// Whether quiescence can explain that a leader is not heard: its node responds, and this one has not had the time
    /// to wake it.
    pub fn may_be_quiesced(&self, leader: NodeId) -> bool {
        let is_waking =
            !self.clock.is_ticking() || self.now() - self.woken_at < self.response_time() + TICK;
        is_waking
            && self
                .timing
                .silence_of(leader)
                .is_some_and(|silence| self.is_recent(silence))
    }

    /// Whether a voter still trusts a leader after this silence. That ends before the election timeout, so that the first
    /// candidate finds voters.
    fn is_recent(&self, silence: Duration) -> bool {
        silence < self.election_timeout() * 3 / 4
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

    /// Records that this node begins to collect pre-votes.
    pub fn record_pre_vote(&mut self) {
        self.asked_at = Some(self.now());
    }

    /// Whether the responses to its pre-vote may be on their way.
    pub fn awaits_pre_votes(&self) -> bool {
        self.is_within(self.asked_at, self.response_time())
    }

    /// Leaves another candidate the time for its election. One that keeps asking gets only half of the time.
    pub fn yield_to_candidate(&mut self) {
        if !self.is_within(self.yielded_at, self.response_time() * 2) {
            self.yielded_at = Some(self.now());
        }
    }

    fn is_within(&self, event: Option<Instant>, time: Duration) -> bool {
        event.is_some_and(|at| self.now() - at < time)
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

    /// The leader, if it had a quorum lately.
    pub fn live_leader(&self) -> Option<NodeId> {
        let (heartbeat, at) = self.heard?;
        self.is_recent(self.now() - at).then_some(heartbeat.leader)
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
        self.is_within(self.entered_at, self.response_time())
    }

    /// Whether a voter campaigns, if `rank` others have precedence.
    pub fn is_election_due(&self, rank: u32) -> bool {
        let timeout = match self.urgency {
            _ if self.is_within(self.yielded_at, self.response_time()) => return false,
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

    /// Makes this node count as a leader that has long lacked its quorum, until the next progress.
    pub fn record_stuck_log(&mut self) {
        let age = self.timing.scale(PROGRESS_TIMEOUT) * 2;
        self.progress_at = self.now().checked_sub(age).unwrap_or(self.progress_at);
    }

    /// Records a commit, or the acknowledgement of an idle log by a quorum.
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
        if let Some(at) = quorum_time(&self.acks, voter_sets) {
            self.quorum_at = self.quorum_at.max(at);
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

/// The latest time since which all nodes of some quorum were heard.
fn quorum_time(
    heard: &BTreeMap<NodeId, Instant>,
    voter_sets: &[BTreeSet<NodeId>],
) -> Option<Instant> {
    let has_quorum = |since: &Instant| {
        let nodes = heard
            .iter()
            .filter(|(_, at)| *at >= since)
            .map(|(node, _)| *node);
        is_quorum(&nodes.collect(), voter_sets)
    };
    heard.values().copied().filter(has_quorum).max()
}
