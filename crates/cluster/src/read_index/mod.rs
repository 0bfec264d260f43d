//! Linearizable reads by Raft's read index (Ongaro's thesis, section 6.4). No clock is involved.
//! `docs/design/replication.md` has the safety argument.
//!
//! Invariants:
//! 1. The read index is the commit index of a leader that has committed an entry of its term.
//! 2. A quorum of the last configuration in its log reports no higher term.
//! 3. The index, the configuration and each term are sampled after the reads began.

mod quorum_check;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::keyvalue::Timestamp;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

pub(crate) use self::quorum_check::{LateVoters, QuorumCheck};
use crate::catalog::ADMIN_GROUP;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::protocol::PeerRequest;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::tasks::RETRY_INTERVAL;
use crate::{Error, NodeId, Result, lock};

/// The time that a leader waits for the terms of a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// Advances the read barriers of groups.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct ReadIndex {
    node: Arc<LocalNode>,
    groups: Arc<GroupRegistry>,
    locator: Arc<Locator>,
    /// The groups whose next round has readers.
    due: Mutex<Vec<Arc<RunningGroup>>>,
    has_due: Notify,
    late: LateVoters,
    /// The last reading of a leader's clock, and its time of arrival.
    clock: Mutex<Option<(Timestamp, Instant)>>,
}

impl ReadIndex {
    /// Waits until this node has every write that was acknowledged or read anywhere before the call. Any thread may
    /// poll it. It fails only when the group does not run any more, so the caller limits the wait.
    pub async fn confirm(&self, running: &Arc<RunningGroup>) -> Result<()> {
        let schedule = || {
            lock(&self.due).push(Arc::clone(running));
            self.has_due.notify_one();
        };
        while !running.barrier.join(schedule).await {
            if !Arc::ptr_eq(&self.groups.group(running.id)?, running) {
                return Err(Error::NoLeader);
            }
        }
        Ok(())
    }

    /// Runs the rounds of all groups, until the node stops.
    pub async fn run(self: Arc<Self>) {
        let mut rounds = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(()) = rounds.next() => {}
                () = self.has_due.notified() => {
                    rounds.extend(lock(&self.due).drain(..).map(|running| self.run_round(running)));
                }
            }
        }
    }

    async fn run_round(&self, running: Arc<RunningGroup>) {
        let ticker = &self.node.ticker;
        let mut round = running.barrier.begin(ticker).await;
        let index = ticker.abort_if(|| round.is_abandoned(), self.read_index(&running));
        if let Ok(index) = index.await {
            round.set_answered();
            let reached = ticker.abort_if(|| round.is_abandoned(), self.reach(&running, index));
            if reached.await.is_ok() {
                return round.confirm();
            }
        }
        sleep(RETRY_INTERVAL).await; // The readers retry as soon as the round fails.
    }

    async fn reach(&self, running: &RunningGroup, index: u64) -> Result<()> {
        running.group.wait_applied(index).await?;
        if running.id == ADMIN_GROUP {
            Box::pin(self.groups.await_layout(index)).await?;
        }
        Ok(())
    }

    /// Fetches a read index from the leader, which may be this node.
    pub async fn read_index(&self, running: &RunningGroup) -> Result<u64> {
        let (index, time) = if running.group.is_elected() {
            (self.index_as_leader(running, None).await?, crate::now())
        } else {
            let request = PeerRequest::ReadIndex {
                group: running.channel(),
                from: self.node.id,
                term: running.group.highest_term(),
            };
            self.locator.call_leader(running.id, &request).await?
        };
        *lock(&self.clock) = Some((time, Instant::now()));
        Ok(index)
    }

    /// Confirms that this node leads, and waits until it has applied all that is committed.
    pub async fn confirm_leadership(&self, running: &RunningGroup) -> Result<()> {
        let index = self.index_as_leader(running, None).await?;
        Ok(running.group.wait_applied(index).await?)
    }

    /// Returns a read index, if a quorum confirms that this node leads. The term of a `caller` counts towards the
    /// quorum, so the index then serves only the reads that began before the caller sampled it.
    pub async fn index_as_leader(
        &self,
        running: &RunningGroup,
        caller: Option<(NodeId, u64)>,
    ) -> Result<u64> {
        let (node, group) = (&*self.node, &running.group);
        group.touch();
        let leader = group.leader_state().await.ok_or(Error::NoLeader)?;
        let (term, begun) = (leader.committed.term, Instant::now());
        let check = QuorumCheck {
            leader: &leader,
            late: &self.late,
            timing: &node.timing,
            ticker: &node.ticker,
        };
        let request = &PeerRequest::Term(running.channel());
        let known = caller.into_iter().chain([(node.id, term)]);
        let confirmed = check.run(known, |voter| node.call(voter, request));
        let is_futile = || {
            group.highest_term() != Some(term)
                || begun.elapsed() > node.timing.scale(QUORUM_TIMEOUT)
        };
        node.ticker.abort_if(is_futile, confirmed).await?;
        // A group stops before its node adopts another epoch, whose terms say nothing about this one.
        if group.is_terminated() {
            return Err(Error::NoLeader);
        }
        Ok(leader.committed.index.as_u64())
    }

    pub fn leader_time(&self) -> Timestamp {
        lock(&self.clock).map_or_else(crate::now, |(time, at)| time + at.elapsed())
    }
}
