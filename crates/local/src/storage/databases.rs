//! The opening of database handles, and the wait for the cluster's catalog that precedes it.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::Result;
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::schema::SchemaName;
use bonsaidb_macros::twin;

use crate::catalog::CatalogEntry;
use crate::host::Host;
use crate::shards::unsupported;
use crate::{Database, Storage};

#[twin(methods, optional)]
impl Storage {
    /// Waits until this node has the users and the catalog of its cluster, if there is one.
    pub(crate) async fn await_lease_async(&self, level: Option<ReadLevel>) -> Result<()> {
        match self.cluster() {
            Some(cluster) => cluster.await_lease_async(level).await,
            None => Ok(()),
        }
    }

    /// Like `await_lease`, but a node that reaches no leader continues with its own state.
    pub(crate) async fn try_lease_async(&self) -> Result<()> {
        self.await_lease_async(Some(ReadLevel::OwnWrites)).await
    }

    /// Opens the database `name`, which must have the schema `wanted`. The caller has waited for the lease.
    pub(crate) fn open_with_schema(&self, name: &str, wanted: &SchemaName) -> Result<Database> {
        unsupported::check_not_shard(name)?;
        #[cfg(feature = "shared")]
        if let Some(link) = self.link() {
            return link.clone().open(self, name, Some(wanted));
        }
        let catalog = self.catalog();
        let open = catalog.unless_restoring(name, &|| catalog.open(name, Some(wanted)))?;
        let database = Database::new(open, self.clone());
        if self.is_read_only() {
            self.registry().schema(wanted)?; // It may be open with a schema derived from its descriptions.
        }
        database.run_due_steps()?;
        for part in database.each_shard().flatten().chain([database.clone()]) {
            if self.state.configuration.views.check_integrity_on_open {
                part.state.housekeeper.catch_up_indexes();
            }
        }
        Ok(database)
    }

    /// Returns a database of any schema, if it is open already.
    #[cfg(feature = "async")]
    pub(crate) fn try_database(&self, name: &str) -> Option<Database> {
        let open = self.state.registry.as_ref()?.slots.try_database(name)?;
        Some(Database::new(open, self.clone()))
    }

    /// Opens a database of any schema, with its shards.
    pub(crate) fn open_by_name(&self, name: &str) -> Result<Database, crate::Error> {
        self.try_lease()?;
        self.open_with_shards(name)
    }

    /// Like `open_by_name`, without waiting for the lease.
    pub(crate) fn open_with_shards(&self, name: &str) -> Result<Database, crate::Error> {
        self.open_local(name)
            .inspect(|database| database.each_shard().for_each(drop))
    }

    /// Opens a database by this node's catalog, without waiting for the lease.
    pub(crate) fn open_local(&self, name: &str) -> Result<Database, crate::Error> {
        Ok(Database::new(
            self.catalog().open(name, None)?,
            self.clone(),
        ))
    }
}

impl Storage {
    /// Returns the catalog entries of this node's replica, in the order of their ids.
    pub(crate) fn catalog_entries(&self) -> Result<Vec<(u64, CatalogEntry)>, crate::Error> {
        CatalogEntry::all(&self.internal_admin())
    }

    /// The databases without a replica on this node. Its verifications skip them, and so do its backups while it is stopped.
    ///
    /// # Errors
    ///
    /// Those of listing databases.
    pub fn databases_elsewhere(&self) -> Result<BTreeSet<String>, crate::Error> {
        self.list_databases()?; // Checks the permission.
        crate::forward::on_owner!(
            self,
            Ok(Task::DatabasesElsewhere),
            Self::databases_elsewhere
        );
        let entries = self.catalog_entries()?.into_iter();
        let is_elsewhere = |name: &String| {
            matches!(
                self.catalog().check_local(name),
                Err(crate::Error::Elsewhere(_))
            )
        };
        Ok(entries
            .map(|(_, entry)| entry.name)
            .filter(is_elsewhere)
            .collect_set())
    }
}
