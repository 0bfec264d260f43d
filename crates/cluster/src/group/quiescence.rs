//! Quiescence of idle Raft groups: a group without traffic stops its heartbeats and election timers,
//! until a request wakes it. It keeps its leader, and replaces a dead one on demand.
//!
//! Nodes quiesce independently. All activity of a follower also reaches the leader, which has the longer idle timeout.
//! A follower that misses heartbeats nevertheless wakes its leader before it campaigns, or grants a pre-vote.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::Group;
use super::leadership::Leadership;
use crate::lock;

/// A voter that misses its leader stays awake until it has campaigned.
const CANDIDATE_IDLE: Duration = Duration::from_secs(3);
const FOLLOWER_IDLE: Duration = Duration::from_millis(1_500);
const LEADER_IDLE: Duration = Duration::from_secs(2);

impl Group {
    pub fn is_quiesced(&self) -> bool {
        self.leadership.activity.is_quiesced()
    }

    /// Keeps the group awake. Returns whether it was quiesced.
    pub fn touch(&self) -> bool {
        self.leadership.activity.touch()
    }
}

impl Leadership {
    pub fn try_quiesce(&self) -> bool {
        let has_quorum = self.has_quorum();
        let is_busy = if self.is_leader() {
            let data = self.raft.data_metrics();
            let data = data.borrow_watched();
            has_quorum && data.last_log != data.last_applied
        } else {
            self.is_sole_voter() && self.may_campaign()
        };
        if is_busy || !self.may_quiesce {
            self.activity.touch();
        }
        let is_quiesced = self.activity.quiesce_after(if self.is_leader() {
            LEADER_IDLE + self.timing.delay()
        } else if self.misses_leader(&self.server()) {
            self.timing.scale(CANDIDATE_IDLE)
        } else {
            FOLLOWER_IDLE
        });
        if is_quiesced {
            // No timer would release a writer that waits.
            let replica = self.handle.get();
            replica.expect_lead(false);
            if !(has_quorum && self.is_leader()) {
                replica.abandon();
            }
        }
        is_quiesced
    }

    /// Stops the timers until the group is used or changes.
    pub async fn sleep(&self) {
        lock(&self.detector).quiesce();
        let (mut server, was_leader) = (self.raft.server_metrics(), self.is_leader());
        let changed =
            async { while server.changed().await.is_ok() && self.is_leader() == was_leader {} };
        tokio::select! {
            biased;
            () = self.activity.awake() => {}
            () = changed => { self.activity.touch(); }
        }
    }
}
