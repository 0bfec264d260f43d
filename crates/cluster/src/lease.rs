//! Time-based read leases on `_admin`, the replicated system database of users and permissions. They let a node
//! authorize requests from its own replica, for [`LEASE`] after it last confirmed with the leader that the replica is
//! current.
//!
//! Invariant: a change of `_admin` is acknowledged only when each node has applied it, or its earlier lease has
//! expired. So a revocation holds on all nodes, including partitioned ones. The rates of monotonic clocks may differ by
//! 10 %.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{join, join_all};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::local_node::LocalNode;
use crate::protocol::PeerRequest;
use crate::read_index::ReadIndex;
use crate::registry::{GroupRegistry, LEASE};
use crate::tasks::RETRY_INTERVAL;
use crate::{NodeId, Result, lock};

/// Failures of this duration are not explained by an election.
const ISOLATED_AFTER: Duration = Duration::from_secs(4);

/// The lease of this node, and those that it grants as the leader of `_admin`.
#[derive(bonsaidb_core::Inject)]
pub(crate) struct Leases {
    node: Arc<LocalNode>,
    groups: Arc<GroupRegistry>,
    reads: Arc<ReadIndex>,
    /// The first of the failed renewals, if the last one failed.
    isolated_since: Mutex<Option<Instant>>,
    /// The last grant to each node.
    granted: Mutex<BTreeMap<NodeId, Instant>>,
    /// A term in which this node leads, and a time after which no earlier leader has granted a lease.
    leader_since: Mutex<Option<(u64, Instant)>>,
}

impl Leases {
    pub fn is_isolated(&self) -> bool {
        lock(&self.isolated_since).is_some()
    }

    /// Shortens a deadline if this node has long been isolated, so that requests fail fast.
    pub fn cap_deadline(&self, deadline: Instant) -> Instant {
        let is_long_isolated =
            lock(&self.isolated_since).is_some_and(|at| at.elapsed() > ISOLATED_AFTER);
        if is_long_isolated {
            deadline.min(Instant::now() + LEASE / 4)
        } else {
            deadline
        }
    }

    pub fn grant(&self, node: NodeId) {
        lock(&self.granted).insert(node, Instant::now());
    }

    /// The time at which all current leases of `node` have expired.
    fn expires_at(&self, node: NodeId, term: u64) -> Instant {
        let mut leader_since = lock(&self.leader_since);
        leader_since.take_if(|(known, _)| *known != term);
        let (_, since) = *leader_since.get_or_insert_with(|| (term, Instant::now()));
        let granted = lock(&self.granted).get(&node).copied();
        granted.map_or(since, |granted| granted.max(since)) + LEASE + LEASE / 10
    }

    pub async fn renew_lease(&self) {
        let renewed = async {
            self.reads
                .confirm(&*self.groups.admin()?, Instant::now())
                .await
        };
        let is_renewed = matches!(timeout(LEASE, renewed).await, Ok(Ok(())));
        let mut isolated_since = lock(&self.isolated_since);
        *isolated_since = (!is_renewed).then(|| isolated_since.unwrap_or_else(Instant::now));
    }

    /// Waits until each node has applied this node's `_admin`, or its lease has expired.
    pub async fn await_admin_applied(&self) -> Result<()> {
        let admin = self.groups.admin()?;
        let (index, term) = (admin.group.applied()?, admin.group.term());
        let (mut others, _) = admin.group.members();
        others.remove(&self.node.id);
        let request = &PeerRequest::Apply(index);
        let applied = others.into_keys().map(|node| {
            timeout_at(self.expires_at(node, term), async move {
                while self.node.call::<()>(node, request).await.is_err() {
                    sleep(RETRY_INTERVAL).await;
                }
            })
        });
        join(self.groups.sync_catalog(), join_all(applied)).await.0
    }
}
