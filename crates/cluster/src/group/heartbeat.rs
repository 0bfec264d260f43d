//! The heartbeats of a Raft leader. They bypass openraft, whose own wait for each other.
//! Several are in flight at once, so their rate does not depend on the round trip, and each response measures it.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::leadership::{Leadership, ServerView};
use crate::raft::{Heartbeat, Probe};
use crate::timing::TICK;
use crate::{NodeId, lock};

/// A stream with this many unanswered heartbeats is replaced.
const IN_FLIGHT_MAX: usize = 100;
/// The interval of openraft's empty appends. They tell a restarted follower the commit index, depose a stale leader, and
/// prove that the followers run.
const EMPTY_APPEND_INTERVAL: Duration = Duration::from_millis(250);

/// The heartbeats of one term. Dropping it ends them.
#[derive(Default)]
pub(super) struct Heartbeats {
    term: u64,
    senders: BTreeMap<NodeId, JoinSet<()>>,
    appended_at: Option<Instant>,
}

impl Heartbeats {
    /// Runs a sender for each other member, while this node leads.
    pub fn tick(&mut self, leadership: &Arc<Leadership>, server: &ServerView) {
        let (term, is_active) = (server.vote.leader_id.term, leadership.keeps_leading(server));
        if !is_active || term != self.term {
            *self = Self {
                term,
                ..Self::default()
            };
        }
        if !is_active {
            return;
        }
        let members = server.membership_config.membership();
        self.senders
            .retain(|node, _| members.get_node(node).is_some());
        for (&node, _) in members.nodes().filter(|(node, _)| **node != server.id) {
            self.senders.entry(node).or_insert_with(|| {
                let leadership = Arc::clone(leadership);
                JoinSet::from_iter([async move {
                    loop {
                        let _ = leadership.send_heartbeats(node, term).await; // The detector judges failures.
                        sleep(TICK).await;
                    }
                }])
            });
        }
        if self
            .appended_at
            .is_none_or(|at| at.elapsed() >= EMPTY_APPEND_INTERVAL)
        {
            self.appended_at = Some(Instant::now());
            let _ = leadership.raft.trigger().heartbeat().now_or_never(); // A full queue has appends enough.
        }
    }
}

impl Leadership {
    /// Sends heartbeats on one stream, until it fails.
    async fn send_heartbeats(&self, follower: NodeId, term: u64) -> io::Result<()> {
        let (leader, mut stream) = (*self.raft.node_id(), self.network.probes(follower).await?);
        let (mut in_flight, mut due) = (VecDeque::<Instant>::new(), Instant::now());
        let (mut first_response, mut round_trip) = (None, None);
        while in_flight.len() < IN_FLIGHT_MAX {
            tokio::select! {
                biased;
                response = stream.receive() => {
                    if response? {
                        let members = self.server().membership_config;
                        let voter_sets = members.membership().get_joint_config();
                        lock(&self.detector).record_ack(leader, follower, voter_sets);
                    }
                    // The first heartbeats may have waited for the connection, or for the start of the group.
                    let sent = in_flight.pop_front().ok_or(io::ErrorKind::InvalidData)?;
                    if sent >= *first_response.get_or_insert_with(Instant::now) {
                        self.timing.record(follower, sent.elapsed());
                        round_trip = round_trip.max(Some(sent.elapsed()));
                    }
                }
                () = sleep_until(due) => {
                    let heartbeat = Heartbeat {
                        leader,
                        term,
                        quorum_silence: lock(&self.detector).quorum_silence().saturating_sub(TICK),
                        round_trip: round_trip.take(),
                    };
                    in_flight.push_back(due); // So a stall of this node is measured, too.
                    due = self.timing.next_tick();
                    stream.send(Probe::Heartbeat(heartbeat)).await?;
                }
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    pub async fn serve_probe(&self, probe: Probe) -> bool {
        match probe {
            Probe::Heartbeat(heartbeat) => {
                if let Some(round_trip) = heartbeat.round_trip {
                    self.timing.record(heartbeat.leader, round_trip);
                }
                !self.is_terminated() && lock(&self.detector).hear(heartbeat)
            }
            Probe::PreVote { candidate, last } => self.grants_pre_vote(candidate, last).await,
            Probe::Wake => self.activity.touch(),
        }
    }
}
