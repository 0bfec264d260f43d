//! The inputs of a linearizable read from one group: its term, its commit index and voters, and its applied index.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_store::EntryId;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;

use super::Group;
use crate::raft::{ReplicaHandle, entry_id, term_of};
use crate::{NodeId, lock};

/// The state of a leader that has committed an entry of its term. It may have been deposed since.
pub(crate) struct LeaderState {
    /// The last committed entry. No node has applied a later one on this leader's word.
    pub committed: EntryId,
    /// The voters of the last configuration in the log; two sets if it is joint.
    pub voter_sets: Vec<BTreeSet<NodeId>>,
}

/// The values that reads take without entering openraft.
pub(super) struct ReadState {
    /// Shared with the log store, which raises it.
    pub term: Arc<AtomicU64>,
    leader: Mutex<Option<Arc<LeaderState>>>,
}

impl ReadState {
    pub fn new(handle: &ReplicaHandle, floor: EntryId) -> Self {
        // A replica that was evicted has lost its vote. The floor has the term in which it left.
        let term = handle.with(term_of).max(floor.term);
        Self {
            term: Arc::new(term.into()),
            leader: Mutex::default(),
        }
    }
}

impl Group {
    /// A term above which this node has granted no vote and accepted no entry. `None` once the group is terminated,
    /// since its next run may have done so.
    pub fn highest_term(&self) -> Option<u64> {
        let term = self.reads.term.load(Ordering::SeqCst);
        (!self.is_terminated()).then_some(term)
    }

    /// Returns the state as of an instant during this call. openraft's metrics would be older.
    pub async fn leader_state(&self) -> Option<Arc<LeaderState>> {
        // Neither the commit index nor the voters change while the log ends with the committed entry.
        let known = lock(&self.reads.leader).clone().filter(|known| {
            self.highest_term() == Some(known.committed.term)
                && self.handle.with(|replica| replica.entries().last()) == known.committed
        });
        if known.is_some() {
            return known;
        }
        let state = Box::pin(self.raft.with_raft_state(|state| {
            let committed = entry_id(state.cluster_committed());
            let is_established = state.server_state == ServerState::Leader
                && committed.term == state.vote_ref().leader_id.term;
            let members = state.membership_state.effective().membership();
            let voter_sets = members.get_joint_config().clone();
            is_established.then(|| {
                Arc::new(LeaderState {
                    committed,
                    voter_sets,
                })
            })
        }));
        let state = state.await.ok()?;
        lock(&self.reads.leader).clone_from(&state);
        state
    }

    /// Whether every entry in this node's log is applied.
    pub fn has_applied_all(&self) -> bool {
        let last = self.handle.with(|replica| replica.entries().last());
        self.applied()
            .is_ok_and(|applied| applied >= last.index.as_u64())
    }

    /// Suspends the batching of commit notifications, since a follower has a reader.
    pub fn expedite(&self) {
        self.leadership.pacing.expedite();
    }

    /// Waits until readers see the entries up to an index.
    pub async fn wait_applied(&self, index: u64) -> io::Result<()> {
        let mut metrics = self.raft.data_metrics();
        while self.applied().map_err(io::Error::other)? < index {
            metrics
                .changed()
                .await
                .map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(())
    }

    /// The last applied and the last logged entry, from slightly stale metrics. It does not open the file.
    pub fn progress(&self) -> (EntryId, EntryId) {
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        (
            entry_id(metrics.last_applied.as_ref()),
            entry_id(metrics.last_log.as_ref()),
        )
    }

    pub fn term(&self) -> u64 {
        self.raft
            .server_metrics()
            .borrow_watched()
            .vote
            .leader_id
            .term
    }

    pub fn replica(&self) -> bonsaidb_store::Replica {
        self.handle.get()
    }
}
