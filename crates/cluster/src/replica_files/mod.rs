//! The creation, lookup and deletion of the database files that hold this node's replicas. A database that is placed on
//! other nodes has empty files here, or none.
//!
//! Invariants:
//! 1. A group has the catalog id of its database, and a replica belongs to one group permanently.
//! 2. All initial members of a group bootstrap it with the same first entry.
//! 3. Files are deleted only when their group is known to be gone from the catalog. Other conflicting files are
//!    quarantined.
//! 4. A node never rejoins a group whose files it has lost, since it has lost its votes.

mod failover;
mod quarantine;

use std::sync::Arc;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::internal::Replication;
use bonsaidb_store::Replica;

use crate::catalog::{BootstrapConfig, Catalog};
use crate::local_node::LocalNode;
use crate::raft::{assign_group, bootstrap, group_of};
use crate::{Error, Result};

/// Creates, quarantines and deletes replicas. Methods block, and changes require the lifecycle lock of the registry.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct ReplicaFiles {
    node: Arc<LocalNode>,
}

impl ReplicaFiles {
    /// Creates the replica of a group unless it exists.
    pub fn ensure_replica(&self, catalog: &Catalog, id: u64, name: &str) -> Result<()> {
        let was_member = self.node.file().state.was_member_of(id);
        match self.replica(name)? {
            Some((group, _)) if group == id => Ok(()),
            _ if was_member => Err(Error::Refused(format!(
                "the files of database `{name}` are lost: stop this node, `cluster remove` it, \
                 and join with a new folder"
            ))),
            // `_admin` is being replicated from scratch, and is still behind this replica.
            Some((group, replica)) if group > id && replica.entries().last().index.as_u64() > 0 => {
                Err(Error::NoLeader)
            }
            former => {
                // The cluster has deleted that database, and reused its name.
                former.map_or(Ok(()), |(group, _)| self.delete(catalog, group, name))?;
                self.create_replica(
                    id,
                    name,
                    catalog
                        .origins
                        .get(&id)
                        .unwrap_or(&self.precluster_origin()),
                )
            }
        }
    }

    pub fn is_initial_member(&self, origin: &BootstrapConfig) -> bool {
        origin.epoch == self.node.epoch()
            && origin.initial_members.0.contains_key(&self.node.id)
            && origin.source.is_none_or(|node| node == self.node.id)
    }

    /// The bootstrap configuration of the databases that predate the cluster.
    pub fn precluster_origin(&self) -> BootstrapConfig {
        let epoch = self.node.file().state.lineage.first_id();
        BootstrapConfig {
            epoch,
            initial_members: (self.node.members(), [epoch.source].into()),
            source: Some(epoch.source),
            is_encrypted: false,
        }
    }

    fn create_replica(&self, id: u64, name: &str, origin: &BootstrapConfig) -> Result<()> {
        let store = self.node.store();
        let is_initial_member = self.is_initial_member(origin);
        if is_initial_member && origin.source.is_some() {
            if !store.database_exists(name)? {
                return Err(bonsaidb_store::Error::DatabaseNotFound(name.to_owned()).into());
            }
        } else {
            let database =
                store.database_or_create(name, origin.is_encrypted, |_| Ok::<_, Error>(()))?;
            if database.snapshot()?.index().as_u64() > 0 {
                self.quarantine(name, &self.quarantine_folder(&format!("before-{id}"))?)?;
            }
        }
        store.replicate(name, None)?;
        let replica = store.replica(name)?;
        if is_initial_member {
            let term = origin.epoch.first_term();
            bootstrap(&replica, id, term, &origin.initial_members)?;
        } else {
            assign_group(&replica, id)?;
        }
        Ok(())
    }

    /// Deletes the replica of a database that is gone from the catalog.
    pub fn delete(&self, catalog: &Catalog, id: u64, name: &str) -> Result<()> {
        if self.replica(name)?.is_some_and(|(group, _)| group == id) {
            // A crash must not revert the deletion from the catalog.
            self.node.store().database(ADMIN_DATABASE_NAME)?.flush()?;
            Replication(&self.node.storage).delete_replica(name)?;
        }
        if self.node.file().state.was_member_of(id) && catalog.placement(id).is_none() {
            self.node.update_file(|state| {
                state.groups.remove(&id);
                state.left.remove(&id);
            })?;
        }
        Ok(())
    }

    /// The replica of this name and its group, if there is one.
    fn replica(&self, name: &str) -> Result<Option<(u64, Replica)>> {
        let store = self.node.store();
        if !store.database_exists(name)? || !store.database(name)?.is_replicated() {
            return Ok(None);
        }
        let replica = store.replica(name)?;
        Ok(group_of(&replica).map(|group| (group, replica)))
    }

    /// All replicas in the folder, each with its group and its name.
    pub fn replicas(&self) -> Result<Vec<(u64, String, Replica)>> {
        let mut replicas = Vec::new();
        for name in self.node.store().databases()? {
            if let Some((group, replica)) = self.replica(&name)? {
                replicas.push((group, name, replica));
            }
        }
        Ok(replicas)
    }
}
