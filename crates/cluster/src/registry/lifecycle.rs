//! The starting and stopping of this node's Raft groups to match the cluster catalog. A node starts a group that it
//! bootstraps or that a leader contacts, and runs it until the replica is evicted or the database is deleted.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::internal::ELSEWHERE_FILE;
use bonsaidb_store::EntryId;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::running_group::RunningGroup;
use super::{GroupRegistry, LifecycleGuard, NOT_SYNCED, group_of_channel};
use crate::catalog::{ADMIN_GROUP, Catalog};
use crate::epoch::generation;
use crate::group::Group;
use crate::raft::entry_at;
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Error, Result, lock};

/// The most forwarded reads of one database that run at once.
const FORWARDED_READS_MAX: usize = 32;

/// The most replicas that are created or deleted at once, so that their syncs overlap.
const BATCH_MAX: usize = 16;

impl GroupRegistry {
    /// Starts and stops groups to match the catalog, if that may have changed.
    pub async fn sync_catalog(self: &Arc<Self>) -> Result<()> {
        if self.synced_index.load(Ordering::Acquire) != self.admin()?.group.applied()? {
            let this = Arc::clone(self);
            // Spawned, so that cancellation leaves no group half started.
            tokio::spawn(async move { this.apply_changes(&mut *this.lock().await).await })
                .await??;
        }
        Ok(())
    }

    /// Syncs the catalog for a lease renewal. If file operations are slow, it returns once the layout as of `index` is
    /// applied.
    pub async fn await_layout(self: &Arc<Self>, index: u64) -> Result<()> {
        let applied = async {
            loop {
                sleep(POLL_INTERVAL * 2).await;
                let catalog = self.catalog();
                if catalog.is_applied.load(Ordering::Acquire)
                    && (catalog.index >= index || self.is_current(&catalog).await?)
                {
                    return Ok::<_, Error>(());
                }
            }
        };
        tokio::select! {
            biased;
            synced = self.sync_catalog() => synced,
            result = applied => result,
        }
    }

    /// Starts new and failed groups, and removes those of deleted databases. The next call retries failures. It returns
    /// an error only if the catalog cannot be read.
    pub async fn start_groups(self: &Arc<Self>, guard: &mut LifecycleGuard) -> Result<()> {
        self.apply_changes(guard).await?;
        let ids = self.catalog().layout.databases.keys().copied().collect();
        self.start_members(ids, guard).await;
        Ok(())
    }

    /// Like [`start_groups`](Self::start_groups), but visits only the databases that have changed.
    async fn apply_changes(self: &Arc<Self>, guard: &mut LifecycleGuard) -> Result<()> {
        self.start_group(ADMIN_GROUP, guard).await;
        let reloaded = self.reload_catalog(guard).await;
        // A new node has nothing to read yet.
        if let Err(error) = &reloaded
            && self.admin()?.is_initialized()
            && !std::mem::replace(&mut guard.is_error_logged, true)
        {
            tracing::error!(
                %error,
                "this node cannot read the list of databases, and takes no writes until it can"
            );
        }
        self.start_members(reloaded?, guard).await;
        guard.is_error_logged = false;
        let catalog = self.catalog();
        *lock(&self.lease) = catalog.layout.lease.held;
        catalog.is_applied.store(true, Ordering::Release);
        self.synced_index.store(catalog.index, Ordering::Release);
        Ok(())
    }

    /// Starts those of the groups in which this node takes part.
    async fn start_members(self: &Arc<Self>, ids: BTreeSet<u64>, guard: &mut LifecycleGuard) {
        let (catalog, precluster_origin) = (self.catalog(), self.files.precluster_origin());
        let mut new = Vec::new();
        for id in ids {
            let Some(listing) = catalog.layout.databases.get(&id) else {
                continue;
            };
            let origin = catalog.origins.get(&id).unwrap_or(&precluster_origin);
            let is_member = self.node.file().state.groups.contains(&id);
            // A failed bootstrap is retried as well.
            if is_member || self.failed().contains(&listing.name) {
                self.start_group(id, guard).await;
            } else if self.files.is_initial_member(origin)
                && !self.node.file().state.was_member_of(id)
            {
                new.push((id, listing.name.clone()));
            }
        }
        for batch in new.chunks(BATCH_MAX) {
            self.create_replicas(batch).await;
            for (id, _) in batch {
                self.start_group(*id, guard).await;
            }
        }
    }

    /// Creates replicas concurrently, with one write of the node file. The start of each group repeats what has failed, and reports it.
    async fn create_replicas(self: &Arc<Self>, databases: &[(u64, String)]) {
        if !self.may_run_groups() {
            return;
        }
        let creations = databases.iter().cloned().map(|(id, name)| {
            self.offload(move |this| {
                this.files
                    .ensure_replica(&this.catalog(), id, &name)
                    .map(|()| id)
            })
        });
        let created = join_all(creations).await;
        let recorded = self.node.offload(|node| {
            node.update_file(|state| state.groups.extend(created.into_iter().flatten()))
        });
        let _ = recorded.await;
    }

    fn may_run_groups(&self) -> bool {
        !self.node.is_stopped() && self.node.file().state.transition.is_none()
    }

    async fn read_catalog(&self, former: &Arc<Catalog>) -> Result<(Catalog, BTreeSet<u64>)> {
        let former = Arc::clone(former);
        self.node
            .offload(move |node| former.read_next(&node.storage))
            .await
    }

    /// Whether the local `_admin` still has the layout of a catalog.
    async fn is_current(&self, catalog: &Arc<Catalog>) -> Result<bool> {
        let (next, ids) = self.read_catalog(catalog).await?;
        if !next.has_rows_of(catalog) {
            return Ok(next.layout == catalog.layout);
        }
        Ok(ids
            .iter()
            .all(|id| next.placement(*id) == catalog.placement(*id)))
    }

    /// Replaces the catalog, and removes deleted databases. Returns the databases that may have changed.
    async fn reload_catalog(self: &Arc<Self>, _: &mut LifecycleGuard) -> Result<BTreeSet<u64>> {
        if self.synced_index.load(Ordering::Acquire) == self.admin()?.group.applied()? {
            return Ok(BTreeSet::new());
        }
        let former = self.catalog();
        let (catalog, changed) = self.read_catalog(&former).await?;
        let catalog = Arc::new(catalog);
        let lease = catalog.layout.lease.held.min(*lock(&self.lease));
        *lock(&self.lease) = lease;
        self.context
            .timing
            .configure(catalog.layout.settings.election_timeout);
        *lock(&self.catalog) = Arc::clone(&catalog);
        self.context
            .throttle
            .set_rate(catalog.layout.settings.copy_bytes_per_second);
        // A node without a lease starts all its groups first: others trust the roster of a node that has one.
        let mut is_applied = self.holds_lease();
        for &id in changed.iter().filter(|id| {
            catalog.placement(**id).is_some()
                && self.node.first_term(&former, **id) != self.node.first_term(&catalog, **id)
        }) {
            self.routes.remove(id); // The new generation reuses indexes.
            is_applied = false; // The old generation still runs.
        }
        let mut deleted = changed
            .iter()
            .filter_map(|id| former.layout.databases.get_key_value(id))
            .collect::<Vec<_>>();
        deleted.retain(|(id, _)| catalog.placement(**id).is_none());
        for &(&id, listing) in &deleted {
            self.stop_group(id).await;
            self.routes.remove(id);
            lock(&self.failed).remove(&listing.name);
            // Its files must not be mistaken for those of the next database of this name.
            is_applied &= !catalog.ids.contains_key(&listing.name);
        }
        catalog.is_applied.store(is_applied, Ordering::Release);
        for batch in deleted.chunks(BATCH_MAX) {
            let deletions = batch
                .iter()
                .map(|(id, listing)| self.delete_replica(**id, &listing.name));
            join_all(deletions).await;
        }
        Ok(changed)
    }

    async fn delete_replica(self: &Arc<Self>, id: u64, database: &str) {
        let name = database.to_owned();
        let deleted = self.offload(move |this| this.files.delete(&this.catalog(), id, &name));
        if let Err(error) = deleted.await {
            tracing::warn!(
                db.namespace = database,
                %error,
                "failed to remove the files of a deleted database"
            );
        }
    }

    pub async fn stop_groups(&self, _: &mut LifecycleGuard) {
        self.synced_index.store(NOT_SYNCED, Ordering::Release);
        let groups = std::mem::take(&mut *lock(&self.groups));
        for running in groups.into_values() {
            running.group.stop().await;
        }
        *lock(&self.catalog) = Arc::default();
        self.routes.clear();
    }

    pub async fn stop_group(&self, id: u64) {
        let running = lock(&self.groups).remove(&id);
        if let Some(running) = running {
            running.group.stop().await;
        }
    }

    /// Returns the group that a peer addresses, and starts it if it is assigned to this node.
    pub async fn start_on_demand(self: &Arc<Self>, on: u64) -> Result<Arc<RunningGroup>> {
        let id = group_of_channel(on);
        let is_wanted = || self.group(id).is_err() && self.catalog().is_assigned(id, self.node.id);
        // While the node starts, thousands of calls would wait here.
        if self.synced_index.load(Ordering::Acquire) != NOT_SYNCED && is_wanted() {
            let mut guard = self.lock().await;
            if is_wanted() {
                self.start_group(id, &mut guard).await;
            }
        }
        self.on_channel(on)
    }

    pub async fn start_group(self: &Arc<Self>, id: u64, _: &mut LifecycleGuard) {
        let catalog = self.catalog();
        let database = match catalog.layout.databases.get(&id) {
            _ if !self.may_run_groups() => return,
            Some(listing) => &listing.name,
            None if id == ADMIN_GROUP => ADMIN_DATABASE_NAME,
            None => return,
        };
        let left_at = self.node.file().state.left.get(&id).copied();
        let first = (self.node.first_term(&catalog, id), 0);
        let floor = entry_at(left_at.unwrap_or_default().max(first));
        if let Ok(running) = self.group(id) {
            let is_current = generation(running.floor.term) == generation(floor.term);
            if is_current && !running.group.is_terminated() {
                return;
            }
            if let Some(error) = running.group.failure()
                && !self.failed().contains(database)
            {
                tracing::warn!(
                    db.namespace = database,
                    %error,
                    "replication failed: restarting it"
                );
            }
            running.group.stop().await;
        }
        match self.run_group(id, database, floor).await {
            Ok(running) => {
                lock(&self.groups).insert(id, Arc::new(running));
                lock(&self.failed).remove(database);
            }
            Err(error) => {
                if lock(&self.failed).insert(database.to_owned()) {
                    tracing::error!(
                        db.namespace = database,
                        %error,
                        "this node cannot replicate the database"
                    );
                }
            }
        }
    }

    async fn run_group(
        self: &Arc<Self>,
        id: u64,
        database: &str,
        floor: EntryId,
    ) -> Result<RunningGroup> {
        let name = database.to_owned();
        self.offload(move |this| {
            let catalog = this.catalog();
            this.files.ensure_replica(&catalog, id, &name)?;
            if !this.node.file().state.groups.contains(&id) {
                this.node.update_file(|state| _ = state.groups.insert(id))?;
            }
            this.files.enter_generation(&catalog, id, &name)
        })
        .await?;
        let group = Group::start(&self.context, id, database, floor, id != ADMIN_GROUP).await?;
        if group.is_sole_voter() {
            group.campaign(); // Campaign now, instead of waiting for the election timeout.
        }
        let (barrier, snapshot_error) = Default::default();
        Ok(RunningGroup {
            id,
            database: database.to_owned(),
            epoch: self.node.epoch(),
            floor,
            started: Instant::now(),
            is_new: group.progress().1 == EntryId::default(),
            group,
            barrier,
            forwarded_reads: tokio::sync::Semaphore::new(FORWARDED_READS_MAX),
            snapshot_error,
            refuses_types: false.into(),
        })
    }

    /// Creates the files that handles of a database need, even if its replicas are on other nodes.
    pub async fn provide(self: Arc<Self>, name: String) -> Result<()> {
        self.sync_catalog().await?;
        let _guard = self.lock().await;
        let catalog = self.catalog();
        let id = catalog.id(&name).ok_or(Error::NoLeader)?;
        self.offload(move |this| this.files.ensure_replica(&catalog, id, &name))
            .await
    }

    /// Updates the [`ELSEWHERE_FILE`]. The caller holds the lifecycle lock.
    pub fn write_elsewhere_file(&self) -> Result<()> {
        let (catalog, groups) = (self.catalog(), self.node.file().state.groups.clone());
        let mut names = String::new();
        for (id, database) in &catalog.layout.databases {
            if database.placement.nodes.is_some() && !groups.contains(id) {
                names.extend([&database.name, "\n"]);
            }
        }
        let folder = self.node.store().folder();
        let stored = folder.read_start(ELSEWHERE_FILE, u64::MAX).ok().flatten();
        if catalog.index > 0 && stored.unwrap_or_default() != names.as_bytes() {
            folder.replace_file(ELSEWHERE_FILE, names.as_bytes())?;
        }
        Ok(())
    }

    /// Removes replicas of deleted databases that survived a crash. The caller holds the lifecycle lock and a lease.
    pub fn remove_deleted(&self) -> Result<()> {
        let catalog = Catalog::read(&self.node.storage)?;
        for (id, name, _) in self.files.replicas()? {
            let runs = self.group(id).is_ok_and(|running| running.database == name);
            if id != ADMIN_GROUP && !runs && catalog.id(&name) != Some(id) {
                self.files.delete(&self.catalog(), id, &name)?;
            }
        }
        Ok(())
    }
}
