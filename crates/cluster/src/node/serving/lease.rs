//! A node checks users and permissions by its own copy of `_admin`, under a *lease*: a read barrier that it has begun less than
//! [`LEASE`] ago.
//!
//! Invariant: a change of `_admin` is answered when each node has it, or has no lease from before it. So a permission that was revoked is
//! gone on all nodes, also on one that is cut off. Monotonic clocks may differ in speed by a tenth.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bonsaidb_core::keyvalue::Timestamp;
use futures_util::future::{join, join_all};
use tokio::time::{sleep, timeout, timeout_at};

use crate::node::requests::Ask;
use crate::node::{RETRY, Shared};
use crate::{Error, NodeId, lock};

pub(in crate::node) const LEASE: Duration = Duration::from_secs(1);
/// After renewals have failed for this long, no election is about to end.
const HOPELESS: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(in crate::node) struct Lease {
    /// Since when renewals fail, if the last one has.
    cut_off_at: Mutex<Option<Instant>>,
    /// What the leader's clock showed, and when.
    clock: Mutex<Option<(Timestamp, Instant)>>,
    /// On the leader: when each node last asked for a lease.
    granted: Mutex<BTreeMap<NodeId, Instant>>,
    /// A term in which this node leads, and a time after which no earlier leader has granted any.
    tenure: Mutex<Option<(u64, Instant)>>,
}

impl Lease {
    pub fn is_cut_off(&self) -> bool {
        lock(&self.cut_off_at).is_some()
    }

    /// Until when an operation waits for a leader. A node that has had none for long says so soon.
    pub fn limit(&self, deadline: Instant) -> Instant {
        let is_hopeless = lock(&self.cut_off_at).is_some_and(|at| at.elapsed() > HOPELESS);
        if is_hopeless {
            deadline.min(Instant::now() + LEASE / 4)
        } else {
            deadline
        }
    }

    pub fn note_clock(&self, time: Timestamp) {
        *lock(&self.clock) = Some((time, Instant::now()));
    }

    pub fn leaders_time(&self) -> Timestamp {
        lock(&self.clock).map_or_else(Timestamp::now, |(time, at)| time + at.elapsed())
    }

    pub fn grant(&self, node: NodeId) {
        lock(&self.granted).insert(node, Instant::now());
    }

    /// When all leases have ended that a node has now.
    fn end(&self, node: NodeId, term: u64) -> Instant {
        let mut tenure = lock(&self.tenure);
        tenure.take_if(|(known, _)| *known != term);
        let (_, since) = *tenure.get_or_insert_with(|| (term, Instant::now()));
        let granted = lock(&self.granted).get(&node).copied();
        granted.map_or(since, |granted| granted.max(since)) + LEASE + LEASE / 10
    }
}

impl Shared {
    pub(in crate::node) fn holds_lease(&self) -> bool {
        let passed = self.admin().ok().and_then(|admin| admin.barrier.passed());
        passed.is_some_and(|passed| passed.elapsed() < LEASE)
    }

    pub(in crate::node) async fn renew_lease(&self) {
        let renewed = async { self.confirm(&*self.admin()?, Instant::now()).await };
        let is_renewed = matches!(timeout(LEASE, renewed).await, Ok(Ok(())));
        let mut cut_off_at = lock(&self.lease.cut_off_at);
        *cut_off_at = (!is_renewed).then(|| cut_off_at.unwrap_or_else(Instant::now));
    }

    /// Waits until each node has what `_admin` has here, or has no lease.
    pub(in crate::node) async fn spread_admin(&self) -> Result<(), Error> {
        let admin = self.admin()?;
        let (index, term) = (admin.group.applied()?, admin.group.term());
        let others = admin
            .group
            .members()
            .0
            .into_keys()
            .filter(|node| *node != self.id);
        let applied = others.map(|node| {
            timeout_at(self.lease.end(node, term).into(), async move {
                while self.ask::<()>(node, &Ask::Apply(index)).await.is_err() {
                    sleep(RETRY).await;
                }
            })
        });
        join(self.follow_list(), join_all(applied)).await.0
    }
}
