//! The internal API that the replication crate `bonsaidb-cluster` needs from the embedded database. This file has its
//! catalog queries: all databases, those without a local replica, and read-your-writes log positions.

#[cfg(feature = "replication")]
mod catalog_changes;
#[cfg(feature = "replication")]
mod export;
#[cfg(feature = "replication")]
mod fencing;
#[cfg(feature = "replication")]
mod node;

#[cfg(feature = "replication")]
pub use bonsaidb_engine::apply_remote_entry;
#[cfg(feature = "replication")]
pub use bonsaidb_engine::write::FencingToken;

#[cfg(feature = "replication")]
pub use self::catalog_changes::catalog_changes;
pub use crate::catalog::CatalogEntry;
pub use crate::cluster::Cluster;
pub use crate::database_name::ELSEWHERE_FILE;
pub use crate::host::{Placement, Policy};
#[cfg(feature = "async")]
pub use crate::service::LocalService;
pub use crate::shards::name::base_name;
use crate::{Error, Result, Storage};

/// Whether a catalog name is this database, or one of its shards.
pub fn is_part_of(catalog_name: &str, database: &str) -> bool {
    catalog_name == database || crate::shards::name::base_name(catalog_name) == database
}

impl Storage {
    /// Returns the catalog entries of this node's replica, in the order of their ids. No id is used twice.
    ///
    /// # Errors
    ///
    /// Fails if the admin database cannot be read.
    #[doc(hidden)]
    pub fn catalog_entries(&self) -> Result<Vec<(u64, CatalogEntry)>> {
        CatalogEntry::all(&crate::host::Host::internal_admin(self))
    }

    /// The databases without a replica on this node. Its verifications skip them, and so do its backups while it is stopped.
    ///
    /// # Errors
    ///
    /// Those of listing databases.
    pub fn databases_elsewhere(&self) -> Result<std::collections::BTreeSet<String>> {
        bonsaidb_core::connection::StorageConnection::list_databases(self)?; // Checks the permission.
        let names = self
            .catalog_entries()?
            .into_iter()
            .map(|(_, entry)| entry.name);
        Ok(names
            .filter(|name| matches!(self.catalog().check_local(name), Err(Error::Elsewhere(_))))
            .collect())
    }

    /// Whether this is a running node of a cluster.
    #[doc(hidden)]
    pub fn is_node(&self) -> bool {
        self.cluster().is_some()
    }

    /// Returns the position that another node must reach to see this node's writes. `None` without a cluster.
    #[doc(hidden)]
    pub fn bookmark(&self, database: &str) -> Option<bonsaidb_core::internal::request::Bookmark> {
        Some(self.cluster()?.bookmark(database))
    }
}
