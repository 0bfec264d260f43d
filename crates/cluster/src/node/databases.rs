//! The groups of a node follow the list of databases in `_admin`.
//!
//! Invariants:
//! 1. The id of a group is that of its database on the list, and a replica belongs to one group for good.
//! 2. All nodes that found a group do so with the same first entry.
//! 3. Files are deleted only when their group is known to be off the list. Others that are in the way are set aside.
//! 4. A node takes no part in a group whose files it has lost: it has forgotten its votes.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::Replica;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::reads::Barrier;
use super::{ADMIN_GROUP, Shared};
use crate::epoch::EpochId;
use crate::group::Group;
use crate::member::Membership;
use crate::mesh::{Purpose, Stream, decode};
use crate::raft::{claim, found, group_of};
use crate::{Error, NodeId, lock};

/// A group that runs on this node.
pub(super) struct Running {
    pub id: u64,
    pub database: String,
    pub epoch: EpochId,
    pub group: Group,
    pub barrier: Barrier,
    /// How far the leader was when it last answered a write that this node had forwarded.
    pub written: AtomicU64,
    /// Why the last copy could not be written.
    pub copy_error: Mutex<Option<String>>,
}

/// How the group of a database begins. It is stored on the list.
#[derive(Serialize, Deserialize)]
pub(super) struct Origin {
    pub epoch: EpochId,
    pub founders: Membership,
    /// The node whose data it begins with. Without one, it begins empty on all nodes.
    pub source: Option<NodeId>,
    pub is_encrypted: bool,
}

/// For how long a node waits before it takes another copy, when it could not write the last one.
const COPY_AGAIN: Duration = Duration::from_secs(15);

impl Running {
    /// Takes in a copy from the leader.
    pub async fn receive(&self, stream: Stream) -> io::Result<()> {
        if lock(&self.copy_error).is_some() {
            sleep(COPY_AGAIN).await;
        }
        let received = self.group.answer(Purpose::Copy(self.id), stream).await;
        let cause = received
            .as_ref()
            .err()
            .and_then(|error| error.get_ref()?.downcast_ref());
        *lock(&self.copy_error) = match cause {
            None | Some(bonsaidb_store::Error::CopyUnderWay { .. }) => None,
            Some(error) => {
                let error = if error.is_disk_full() {
                    "the disk is full".to_owned()
                } else {
                    error.to_string()
                };
                tracing::error!(
                    db.namespace = self.database,
                    error,
                    "a copy of the database cannot be written"
                );
                Some(error)
            }
        };
        received
    }

    /// Whether this node has the database as of some moment since it became a member in this epoch.
    pub fn has_copy(&self, node: NodeId) -> bool {
        self.group.progress().0.term >= self.epoch.first_term()
            && self.group.committed_members().1.contains_key(&node)
    }
}

impl Shared {
    /// All groups, `_admin` last.
    pub(super) fn running(&self) -> Vec<Arc<Running>> {
        lock(&self.groups).values().cloned().collect()
    }

    pub(super) fn group(&self, id: u64) -> Result<Arc<Running>, Error> {
        lock(&self.groups).get(&id).cloned().ok_or(Error::NoLeader)
    }

    pub(super) fn admin(&self) -> Result<Arc<Running>, Error> {
        self.group(ADMIN_GROUP)
    }

    pub(super) fn named(&self, database: &str) -> Option<Arc<Running>> {
        lock(&self.groups)
            .values()
            .find(|running| running.database == database)
            .cloned()
    }

    /// Brings the groups in line with the list, if that may have changed.
    pub(super) async fn follow_list(&self) -> Result<(), Error> {
        let this = self.this.upgrade().ok_or(Error::Stopped)?;
        // In a task, so that a caller who gives up leaves no group half started.
        let followed = tokio::spawn(async move {
            let mut listing = this.listing.lock().await;
            if *listing != Some(this.admin()?.group.applied()?) {
                this.start_groups(&mut listing).await;
            }
            Ok(())
        });
        followed.await?
    }

    /// Starts the groups that are new or have failed, and removes those of deleted databases. What fails is tried again by the next call.
    pub(super) async fn start_groups(&self, listing: &mut Option<u64>) {
        if self.is_stopped() || lock(&self.file).state.transition.is_some() {
            return;
        }
        self.start_group(ADMIN_GROUP, ADMIN_DATABASE_NAME, &[])
            .await;
        let listed = self
            .blocking(|shared| Ok((shared.admin()?.group.applied()?, shared.storage.listed()?)));
        let Ok((index, listed)) = listed.await else {
            return;
        };
        let listed = BTreeMap::from_iter(listed);
        for running in self.running() {
            if running.id != ADMIN_GROUP && !listed.contains_key(&running.id) {
                running.group.stop().await;
                let (id, name) = (running.id, running.database.clone());
                if let Err(error) = self.blocking(move |shared| shared.delete(id, &name)).await {
                    tracing::warn!(db.namespace = running.database, %error, "the files of a deleted database stay");
                }
                lock(&self.groups).remove(&id);
            }
        }
        for (id, listed) in listed {
            self.start_group(id, &listed.name, &listed.origin).await;
        }
        *listing = Some(index);
    }

    pub(super) async fn stop_groups(&self, listing: &mut Option<u64>) {
        *listing = None;
        let groups = std::mem::take(&mut *lock(&self.groups));
        for running in groups.into_values() {
            running.group.stop().await;
        }
    }

    async fn start_group(&self, id: u64, database: &str, origin: &[u8]) {
        match self.group(id) {
            Ok(running) if running.group.is_over() => running.group.stop().await,
            Ok(_) => return,
            Err(_) => {}
        }
        let (name, origin, epoch) = (database.to_owned(), origin.to_vec(), self.epoch());
        let started = async {
            self.blocking(move |shared| shared.make_replica(id, &name, &origin))
                .await?;
            Ok::<_, Error>(Group::start(&self.common, id, database, epoch.first_term()).await?)
        };
        match started.await {
            Ok(group) => {
                let (barrier, written, copy_error) = Default::default();
                let running = Running {
                    id,
                    database: database.to_owned(),
                    epoch,
                    group,
                    barrier,
                    written,
                    copy_error,
                };
                lock(&self.groups).insert(id, Arc::new(running));
                lock(&self.failed).remove(database);
            }
            Err(error) => {
                if lock(&self.failed).insert(database.to_owned()) {
                    tracing::error!(db.namespace = database, %error, "this node cannot replicate the database");
                }
            }
        }
    }

    /// Sees to it that this node has a replica that belongs to the group.
    pub(super) fn make_replica(&self, id: u64, name: &str, origin: &[u8]) -> Result<(), Error> {
        let was_member = lock(&self.file).state.groups.contains(&id);
        match self.replica(name)?.map(|(group, _)| group) {
            Some(group) if group == id => {}
            _ if was_member => {
                let text = format!(
                    "the files of database `{name}` are lost: `cluster remove` this node, and join with a new folder"
                );
                return Err(Error::Refused(text));
            }
            former => {
                // The cluster has deleted that one, and another database has the name by now.
                former.map_or(Ok(()), |group| self.delete(group, name))?;
                let origin = if origin.is_empty() {
                    self.first_origin()
                } else {
                    decode(origin)?
                };
                self.begin_replica(id, name, &origin)?;
            }
        }
        if !was_member {
            self.update_file(|state| _ = state.groups.insert(id))?;
        }
        Ok(())
    }

    /// The origin of the databases that the cluster was made of.
    fn first_origin(&self) -> Origin {
        let first = lock(&self.file)
            .state
            .lineage
            .0
            .first()
            .map(|epoch| epoch.id);
        let epoch = first.unwrap_or_default();
        Origin {
            epoch,
            founders: (self.members(), [epoch.founder].into()),
            source: Some(epoch.founder),
            is_encrypted: false,
        }
    }

    fn begin_replica(&self, id: u64, name: &str, origin: &Origin) -> Result<(), Error> {
        let store = &self.common.store;
        let is_founder =
            origin.epoch == self.epoch() && origin.source.is_none_or(|node| node == self.id);
        if is_founder && origin.source.is_some() {
            if !store.database_exists(name)? {
                return Err(bonsaidb_store::Error::DatabaseNotFound(name.to_owned()).into());
            }
        } else {
            let database =
                store.database_or_create(name, origin.is_encrypted, |_| Ok::<_, Error>(()))?;
            if database.snapshot()?.index().as_u64() > 0 {
                self.set_aside(name, &self.aside_folder(&format!("before-{id}"))?)?;
            }
        }
        store.replicate(name, None)?;
        let replica = store.replica(name)?;
        if is_founder {
            found(
                &replica,
                id,
                origin.epoch.first_term(),
                &origin.founders,
                &self.common.own,
            )?;
        } else {
            claim(&replica, id)?;
        }
        Ok(())
    }

    fn delete(&self, id: u64, name: &str) -> Result<(), Error> {
        // A crash must not take back that it is off the list.
        self.common.store.database(ADMIN_DATABASE_NAME)?.settle()?;
        self.storage.delete_replica(name)?;
        self.update_file(|state| _ = state.groups.remove(&id))
    }

    /// The replica of this name and its group, if there is one.
    fn replica(&self, name: &str) -> Result<Option<(u64, Replica)>, Error> {
        let store = &self.common.store;
        if !store.database_exists(name)? || !store.database(name)?.is_replicated() {
            return Ok(None);
        }
        let replica = store.replica(name)?;
        Ok(group_of(&replica).map(|group| (group, replica)))
    }

    /// All replicas in the folder, each with its group and its name.
    pub(super) fn replicas(&self) -> Result<Vec<(u64, String, Replica)>, Error> {
        let mut replicas = Vec::new();
        for name in self.common.store.databases()? {
            replicas.extend(
                self.replica(&name)?
                    .map(|(group, replica)| (group, name, replica)),
            );
        }
        Ok(replicas)
    }

    /// Removes the replicas of deleted databases that a crash has left. The caller holds `listing` and a lease.
    pub(super) fn remove_deleted(&self) -> Result<(), Error> {
        let listed = BTreeMap::from_iter(self.storage.listed()?);
        for (id, name, _) in self.replicas()? {
            if id != ADMIN_GROUP && self.group(id).is_err() && !listed.contains_key(&id) {
                self.delete(id, &name)?;
            }
        }
        Ok(())
    }
}
