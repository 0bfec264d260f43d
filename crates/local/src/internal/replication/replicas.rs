//! The methods that a cluster node calls to maintain its local replicas: log trimming, key expiry, index builds, and
//! waking change feed readers.

use bonsaidb_core::circulate::Relay;
use bonsaidb_engine::rules::Actor;

use super::Replication;
use crate::cluster::Cluster;
use crate::{Result, Storage};

impl Replication<'_> {
    /// Attaches the storage to a cluster node, for that node's lifetime.
    pub fn set_cluster(self, cluster: std::sync::Weak<dyn Cluster>) {
        *crate::sync::lock(&self.0.registry().options.cluster_hooks) = Some(cluster.clone());
        *crate::sync::lock(&self.0.state.cluster) = Some(cluster);
    }

    /// Returns a handle for one forwarded request, to which the access rules of `actor` apply.
    pub fn for_actor(self, actor: Actor) -> Storage {
        self.0.for_actor(actor)
    }

    /// Deletes this node's files of a database or shard.
    pub fn delete_replica(self, database: &str) -> Result<()> {
        self.0.catalog().delete_replica(database)
    }

    /// The key that a node of a cluster encrypts its private key with, if there is a vault.
    ///
    /// # Errors
    ///
    /// Fails if the vault lacks the key, and cannot store a new one.
    pub fn node_secret(self) -> Result<Option<[u8; 32]>> {
        #[cfg(feature = "encryption")]
        if let Some(vault) = &self.0.state.vault {
            return Ok(vault.node_secret(self.0.is_read_only())?);
        }
        Ok(None)
    }

    /// Runs the periodic work of a replica: trimming after remote writes and, on the leader, steps and key expiry. A node calls
    /// it a few times a second, with the version of the recorded types.
    ///
    /// # Errors
    ///
    /// Those of opening the database, also if only the present types refuse that, and of writing.
    pub fn maintain_replica(self, database: &str, types_version: u64) -> Result<()> {
        let open = self.0.open_local(database)?.state;
        open.count_remote_writes();
        open.check_types(types_version)?;
        if open.store.takes_writes() {
            if !open.is_migrated() {
                open.set_migrated(open.submit_migration()?.wait()?);
            }
            open.start_steps();
            open.key_value.tables.remove_expired()?;
        }
        Ok(())
    }

    /// Builds the lazy views of a new replica, so that its first queries are fast.
    ///
    /// # Errors
    ///
    /// Those of opening the database. Queries report the failure of a view.
    pub fn build_lazy_views(self, database: &str) -> Result<()> {
        let replica = self.0.open_local(database)?.current_replica()?;
        for index in replica
            .state
            .indexes
            .iter()
            .filter(|index| !index.is_eager())
        {
            let _ = index.catch_up(&replica.state);
        }
        Ok(())
    }

    /// Wakes the long polls on a database's change feed and live queries.
    ///
    /// # Errors
    ///
    /// Those of opening the database.
    pub fn wake_readers(self, database: &str) -> Result<()> {
        self.0.open_local(database)?.state.waiters.wake_all();
        Ok(())
    }

    /// Returns the pub/sub relay of an open database, without blocking.
    pub fn relay(self, database: &str) -> Option<Relay> {
        self.0.registry().relays.find(database)
    }
}
