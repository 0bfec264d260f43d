//! Quiescence of idle Raft groups: a group without traffic stops its heartbeats and election timers,
//! until a request wakes it. It keeps its leader, and replaces a dead one on demand.
//!
//! Nodes quiesce independently. All activity of a follower also reaches the leader, which has the longer idle timeout.
//! So no follower misses the heartbeats of a healthy leader.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::ReadPolicy;
use tokio::time::Instant;

use super::Group;
use super::leadership::{LEADER_LEASE, Leadership};

/// A follower stays awake until it would have begun an election.
const FOLLOWER_IDLE: Duration = Duration::from_millis(1_500);
const LEADER_IDLE: Duration = Duration::from_secs(2);

impl Group {
    pub fn is_quiesced(&self) -> bool {
        self.leadership.activity.is_quiesced()
    }

    /// Keeps the group awake, and renews the lease of a leader that was quiesced.
    pub async fn wake(&self) {
        self.leadership.wake().await;
    }

    /// Keeps the group awake. Returns whether it was quiesced.
    pub fn touch(&self) -> bool {
        self.leadership.activity.touch()
    }
}

impl Leadership {
    /// Keeps the group awake. After quiescence this takes a round trip: openraft refuses writes until a quorum has
    /// responded.
    pub async fn wake(&self) {
        self.activity.touch();
        if self.was_quiesced.load(Ordering::Acquire) {
            let _ = self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await; // Otherwise the write is refused.
            self.was_quiesced.store(false, Ordering::Release);
        }
    }

    pub fn try_quiesce(&self, has_quorum: bool) -> bool {
        let is_busy = if self.is_leader() {
            let data = self.raft.data_metrics();
            let data = data.borrow_watched();
            has_quorum && data.last_log != data.last_applied
        } else {
            self.is_sole_voter() && super::may_campaign(&self.handle, self.floor)
        };
        if is_busy || !self.may_quiesce {
            self.activity.touch();
        }
        let is_quiesced = self.activity.quiesce_after(if self.is_leader() {
            LEADER_IDLE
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

    /// Stops the timers until the group is used or changes. Returns the time at which a follower restarts them, which
    /// lets its leader wake first.
    pub async fn sleep(&self) -> Instant {
        self.raft.runtime_config().tick(false);
        self.activity.pause_heartbeats(false);
        let (mut server, was_leader) = (self.raft.server_metrics(), self.is_leader());
        self.was_quiesced.store(was_leader, Ordering::Release);
        let changed =
            async { while server.changed().await.is_ok() && self.is_leader() == was_leader {} };
        tokio::select! {
            biased;
            () = self.activity.awake() => {}
            () = changed => { self.activity.touch(); }
        }
        Instant::now() + LEADER_LEASE
    }
}
