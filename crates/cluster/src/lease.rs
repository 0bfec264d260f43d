//! Time-based read leases on `_admin`, the replicated system database of users and permissions. They let a node
//! authorize requests from its own replica, for a [`LeaseDuration`] after it last confirmed with the leader that the replica is
//! current.
//!
//! Invariant: a change of `_admin` is acknowledged only when each node has applied it, or its earlier lease has
//! expired. So a revocation holds on all nodes, including partitioned ones. The rates of monotonic clocks may differ by
//! 10 %.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use tokio::time::{Instant, sleep, sleep_until};

use crate::catalog::Catalog;
use crate::lease_duration::{LEASE_MIN, LeaseDuration, RENEWAL_PAUSE};
use crate::local_node::LocalNode;
use crate::protocol::PeerRequest;
use crate::read_index::ReadIndex;
use crate::registry::GroupRegistry;
use crate::tasks::RETRY_INTERVAL;
use crate::{NodeId, Result, lock};

/// An election does not explain failures that last this long after the first renewal has timed out.
const CUT_OFF_AFTER: Duration = Duration::from_millis(900);
const FAIL_FAST_AFTER: Duration = Duration::from_secs(5);

/// The lease of this node, and those that it grants as the leader of `_admin`.
#[derive(bonsaidb_core::internal::Inject)]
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
    /// The stored duration with the count of writes by other leaders, and a time since which both are unchanged.
    duration_since: Mutex<Option<((LeaseDuration, u64), Instant)>>,
}

impl Leases {
    pub fn is_isolated(&self) -> bool {
        lock(&self.isolated_since).is_some()
    }

    /// Whether this node has reached no leader for longer than an election takes: two seconds on a fast network.
    pub fn is_cut_off(&self) -> bool {
        self.is_isolated_for(CUT_OFF_AFTER)
    }

    fn is_isolated_for(&self, time: Duration) -> bool {
        lock(&self.isolated_since).is_some_and(|at| at.elapsed() > self.node.timing.scale(time))
    }

    /// Shortens a deadline if this node has long been isolated, so that requests fail fast.
    pub fn cap_deadline(&self, deadline: Instant) -> Instant {
        if self.is_isolated_for(FAIL_FAST_AFTER) {
            deadline.min(Instant::now() + self.node.timing.scale(RENEWAL_PAUSE))
        } else {
            deadline
        }
    }

    pub fn grant(&self, node: NodeId) {
        lock(&self.granted).insert(node, Instant::now());
    }

    /// The duration that the leader should store instead of the one in `catalog`, if any.
    pub fn next_duration(&self, catalog: &Catalog) -> Option<LeaseDuration> {
        let (stored, mut known) = (catalog.layout.lease, lock(&self.duration_since));
        let version = (stored, catalog.foreign_writes);
        known.take_if(|(known, _)| *known != version);
        let (_, since) = known.get_or_insert_with(|| (version, Instant::now()));
        Some(stored.adapt(since.elapsed(), self.node.timing.delay())).filter(|next| *next != stored)
    }

    /// A time before which all current leases of `node` have begun.
    fn granted_at(&self, node: NodeId, term: u64) -> Instant {
        let mut leader_since = lock(&self.leader_since);
        leader_since.take_if(|(known, _)| *known != term);
        let (_, since) = *leader_since.get_or_insert_with(|| (term, Instant::now()));
        let granted = lock(&self.granted).get(&node).copied();
        granted.map_or(since, |granted| granted.max(since))
    }

    pub async fn renew_lease(&self) {
        let renewed = async { self.reads.confirm(&self.groups.admin()?).await };
        let is_renewed = matches!(
            self.node.timing.timeout(LEASE_MIN, renewed).await,
            Ok(Ok(()))
        );
        let mut isolated_since = lock(&self.isolated_since);
        *isolated_since = (!is_renewed).then(|| isolated_since.unwrap_or_else(Instant::now));
    }

    /// Waits until each node has applied this node's `_admin`, or its lease has expired.
    pub async fn await_admin_applied(&self) -> Result<()> {
        let admin = self.groups.admin()?;
        admin.group.expedite();
        let (index, term) = (admin.group.applied()?, admin.group.term());
        let (mut others, _) = admin.group.members();
        others.remove(&self.node.id);
        let request = &PeerRequest::Apply(index);
        let mut result = Ok(());
        let awaited = async {
            result = self.groups.sync_catalog().await; // An earlier catalog may have shorter leases.
            self.groups.catalog().layout.lease.awaited * 11 / 10
        };
        let awaited = awaited.shared();
        let applied = join_all(others.into_keys().map(|node| {
            let (granted_at, awaited) = (self.granted_at(node, term), awaited.clone());
            async move {
                let expired = async { sleep_until(granted_at + awaited.await).await };
                let applied = async {
                    while self.node.call::<()>(node, request).await.is_err() {
                        sleep(RETRY_INTERVAL).await;
                    }
                };
                tokio::select! {
                    biased;
                    () = applied => {}
                    () = expired => {}
                }
            }
        }));
        join(awaited, applied).await;
        result
    }
}
