//! The registry of the Raft groups that run on this node, one for each database of which it has a replica.

mod lifecycle;
mod read_barrier;
mod routes;
mod running_group;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use self::routes::Routes;
pub(crate) use self::running_group::RunningGroup;
use crate::catalog::{ADMIN_GROUP, Catalog};
use crate::epoch::{Fork, channel};
use crate::lease_duration::LEASE_MIN;
use crate::local_node::LocalNode;
use crate::placement::AdminGroup;
use crate::raft::SyncWatchdog;
use crate::replica_files::ReplicaFiles;
use crate::{Error, Goal, Result, group, lock};

/// Proof that the caller holds the lifecycle lock.
#[derive(Default)]
pub(crate) struct LifecycleGuard {
    /// Whether an unreadable catalog was already logged.
    is_error_logged: bool,
}

/// The value of `synced` before the first catalog is loaded.
pub(crate) const NOT_SYNCED: u64 = u64::MAX;

/// The Raft groups of this node, and the catalog that they follow.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct GroupRegistry {
    node: Arc<LocalNode>,
    files: Arc<ReplicaFiles>,
    context: Arc<group::GroupContext>,
    groups: Mutex<BTreeMap<u64, Arc<RunningGroup>>>,
    /// The databases whose groups cannot be started.
    failed: Mutex<BTreeSet<String>>,
    lifecycle: tokio::sync::Mutex<LifecycleGuard>,
    /// The index of `_admin` whose catalog the groups follow.
    #[init(AtomicU64::new(NOT_SYNCED))]
    synced_index: AtomicU64,
    catalog: Mutex<Arc<Catalog>>,
    /// The duration of this node's lease. It shrinks when a catalog is read, and grows once that is applied.
    #[init(Mutex::new(LEASE_MIN))]
    lease: Mutex<Duration>,
    pub routes: Routes,
}

impl GroupRegistry {
    /// Takes the lifecycle lock, under which groups start and stop and their files change.
    pub async fn lock(&self) -> tokio::sync::MutexGuard<'_, LifecycleGuard> {
        self.lifecycle.lock().await
    }

    /// The databases whose groups cannot be started.
    pub fn failed(&self) -> impl Deref<Target = BTreeSet<String>> {
        lock(&self.failed)
    }

    /// All groups, `_admin` last.
    pub fn running(&self) -> Vec<Arc<RunningGroup>> {
        lock(&self.groups).values().cloned().collect()
    }

    pub fn group(&self, id: u64) -> Result<Arc<RunningGroup>> {
        lock(&self.groups).get(&id).cloned().ok_or(Error::NoLeader)
    }

    pub fn admin(&self) -> Result<Arc<RunningGroup>> {
        self.group(ADMIN_GROUP)
    }

    pub fn named(&self, database: &str) -> Option<Arc<RunningGroup>> {
        self.group(self.catalog().id(database)?).ok()
    }

    /// The id of a group on the wire.
    pub fn channel(&self, id: u64) -> u64 {
        channel(id, self.node.first_term(&self.catalog(), id))
    }

    /// The group that a peer addresses, if it runs here in the same generation.
    pub fn on_channel(&self, on: u64) -> Result<Arc<RunningGroup>> {
        Some(self.group(group_of_channel(on))?)
            .filter(|running| running.channel() == on)
            .ok_or(Error::NoLeader)
    }

    pub fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&lock(&self.catalog))
    }

    pub fn admin_group(&self) -> AdminGroup {
        let admin = self.admin().map(|admin| AdminGroup {
            nodes: admin.group.members().0.into_keys().collect(),
            voters: admin.group.voters(),
            leader: admin.group.leader(),
        });
        admin.unwrap_or_default()
    }

    pub fn goal(&self, id: u64) -> Option<Goal> {
        let catalog = self.catalog();
        Some(
            catalog
                .layout
                .goal(catalog.placement(id)?, &self.admin_group()),
        )
    }

    pub fn leader_changes(&self) -> u64 {
        self.context.leader_changes.count()
    }

    pub fn holds_lease(&self) -> bool {
        let confirmed_at = self
            .admin()
            .ok()
            .and_then(|admin| admin.barrier.confirmed_at());
        confirmed_at.is_some_and(|confirmed_at| confirmed_at.elapsed() < *lock(&self.lease))
    }

    /// Whether this node is eligible for replicas and leaderships.
    pub fn is_eligible(&self) -> bool {
        self.holds_lease() && !self.node.is_stopping()
    }

    pub fn watchdog(&self) -> &SyncWatchdog {
        &self.context.writer.watchdog
    }

    pub fn fork(&self, id: u64) -> Result<Fork> {
        Ok(Fork::of(&self.group(id)?.group.replica())?)
    }
}

fn group_of_channel(channel: u64) -> u64 {
    let low = u64::from(u32::MAX);
    if channel & low == low {
        ADMIN_GROUP
    } else {
        channel & low
    }
}
