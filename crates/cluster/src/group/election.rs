//! The start of Raft elections, with pre-vote (Ongaro's thesis, section 9.6): a voter raises its term only after a quorum
//! has confirmed that it misses the leader too. openraft holds the election itself, so its safety does not rest on this
//! module.

use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_store::EntryId;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::ServerState;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Group;
use super::detector::Urgency;
use super::leadership::{Leadership, ServerView};
use crate::member::is_quorum;
use crate::raft::{Probe, entry_at};
use crate::timing::{ELECTION_TIMEOUT, TICK};
use crate::{NodeId, lock};

/// The requests of a voter that misses its leader. Dropping it ends them.
#[derive(Default)]
pub(super) struct Candidacy {
    wake_up: JoinSet<()>,
    campaign: JoinSet<()>,
}

impl Candidacy {
    pub fn tick(&mut self, leadership: &Arc<Leadership>, server: &ServerView) {
        let is_missed = leadership.misses_leader(server);
        let leader = server.current_leader.filter(|_| is_missed);
        keep_running(
            &mut self.wake_up,
            leader.map(|leader| Arc::clone(leadership).wake_leader(leader)),
        );
        let is_due = leadership.is_election_due(server);
        keep_running(
            &mut self.campaign,
            is_due.then(|| Arc::clone(leadership).campaign()),
        );
    }
}

/// Starts `work` unless the task runs already. Without work, it aborts the task.
fn keep_running(task: &mut JoinSet<()>, work: Option<impl Future<Output = ()> + Send + 'static>) {
    task.try_join_next();
    match work {
        Some(work) if task.is_empty() => _ = task.spawn(work),
        Some(_) => {}
        None => task.abort_all(),
    }
}

impl Group {
    /// Starts an election without waiting for the election timeout, unless a leader is heard.
    pub fn campaign(&self) {
        lock(&self.leadership.detector).urge(Urgency::Now);
        self.touch();
        self.leadership.interrupted.notify_one();
    }
}

impl Leadership {
    /// Whether this node has the entry that every leader needs.
    pub fn may_campaign(&self) -> bool {
        self.handle
            .with(|replica| replica.entries().last() >= self.floor)
    }

    /// A voter whose removal is not committed may have the only log that can win.
    fn is_electable(&self, server: &ServerView) -> bool {
        let configurations = [
            &server.membership_config,
            &server.committed_membership_config,
        ];
        let mut voters = configurations
            .into_iter()
            .flat_map(|stored| stored.voter_ids());
        server.state != ServerState::Leader
            && voters.any(|voter| voter == server.id)
            && self.may_campaign()
            && !self.watchdog.is_stuck()
    }

    /// Whether this node is on its way to an election.
    pub fn misses_leader(&self, server: &ServerView) -> bool {
        self.is_electable(server) && lock(&self.detector).misses_heartbeats()
    }

    pub fn is_election_due(&self, server: &ServerView) -> bool {
        let voters = server.membership_config.voter_ids();
        let earlier =
            voters.filter(|voter| *voter < server.id && Some(*voter) != server.current_leader);
        let rank = earlier.map(|_| 1).sum();
        self.is_electable(server) && lock(&self.detector).is_election_due(rank)
    }

    async fn wake_leader(self: Arc<Self>, leader: NodeId) {
        sleep(TICK).await; // The request that woke this node usually wakes the leader.
        let woken = self.network.probe(leader, Probe::Wake);
        let _ = self.timing.timeout(ELECTION_TIMEOUT, woken).await; // The next tick retries.
    }

    async fn campaign(self: Arc<Self>) {
        lock(&self.detector).record_pre_vote();
        // The timeout discards old pre-votes.
        let has_won = self
            .timing
            .timeout(ELECTION_TIMEOUT * 2, self.collect_pre_votes())
            .await;
        if matches!(has_won, Ok(Some(()))) && self.is_election_due(&self.server()) {
            self.activity.touch();
            let _ = self.raft.trigger().elect(false).await; // A failed group is restarted.
            lock(&self.detector).record_campaign();
        }
    }

    /// Asks each voter until a quorum agrees.
    async fn collect_pre_votes(&self) -> Option<()> {
        let (last, server) = (self.settled_log().await?, self.server());
        let (candidate, last) = (server.id, (last.term, last.index.as_u64()));
        let members = server.membership_config.membership();
        let ask = |voter| async move {
            let probe = Probe::PreVote { candidate, last };
            while voter != candidate && !self.network.probe(voter, probe).await.unwrap_or(false) {
                sleep(TICK).await;
            }
            voter
        };
        let mut pending = members
            .voter_ids()
            .map(ask)
            .collect::<FuturesUnordered<_>>();
        let mut granted = BTreeSet::new();
        while !is_quorum(&granted, members.get_joint_config()) {
            granted.insert(pending.next().await?);
        }
        self.settled_log().await.map(drop) // This node may have voted meanwhile.
    }

    /// Waits for the sync of a vote in progress, and returns the last entry of the log.
    async fn settled_log(&self) -> Option<EntryId> {
        let voted = self
            .raft
            .with_raft_state(|state| state.vote_ref().leader_id);
        let voted = voted.await.ok()?;
        lock(&self.detector).observe_term(voted.term, voted.voted_for == *self.raft.node_id());
        Some(self.handle.with(|replica| replica.entries().last()))
    }

    pub async fn grants_pre_vote(&self, candidate: NodeId, last: (u64, u64)) -> bool {
        let Some(own_last) = self.settled_log().await else {
            return false;
        };
        let server = self.server();
        let other_leader = server
            .current_leader
            .filter(|leader| ![candidate, server.id].contains(leader));
        let (is_leader, is_behind) = (self.keeps_leading(&server), entry_at(last) < own_last);
        let mut detector = lock(&self.detector);
        let has_leader = if is_leader {
            self.activity.touch() || detector.quorum_silence() < detector.election_timeout()
        } else if other_leader.is_some_and(|leader| detector.may_be_quiesced(leader)) {
            self.activity.touch(); // This node then wakes the leader.
            true
        } else {
            detector
                .live_leader()
                .is_some_and(|leader| leader != candidate)
        };
        if has_leader || detector.is_election_running() {
            return false;
        }
        if is_behind {
            // The candidate cannot win, so this node tries.
            detector.urge(Urgency::Soon);
            self.activity.touch();
        }
        // Of two equal candidates whose requests cross, the lower id goes on. Otherwise they would split the vote.
        let has_precedence =
            server.id < candidate && entry_at(last) == own_last && detector.awaits_pre_votes();
        let is_granted = !is_behind && !has_precedence && entry_at(last) >= self.floor;
        if is_granted {
            detector.yield_to_candidate();
        }
        is_granted
    }
}
