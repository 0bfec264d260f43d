//! The abandonment of interrupted restores.

use bonsaidb_core::connection::{HasSession, ReadLevel, StorageConnection};
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::ServerAction;

use super::LOCK;
use super::journal;
use crate::{Result, Storage};

impl Storage {
    /// Abandons the [unfinished restores](Self::unfinished_restores), and returns their databases.
    ///
    /// No data changes: restored databases stay, and deleted ones stay missing, with their placement, shards and
    /// encryption forgotten. A database that was about to be replaced takes writes again. This call waits for a restore
    /// that runs in this process. One that runs on another node continues or fails.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list databases, and create all of these.
    /// It is [unavailable](bonsaidb_core::Error::is_unavailable) if the cluster, or a database that was about to be
    /// replaced, has no quorum.
    pub fn abandon_restores(&self) -> Result<Vec<String>> {
        crate::forward::owner_only!(self, "abandon_restores", |owner| owner.abandon_restores());
        self.list_databases()?; // Checks the permission.
        let _guard = self.state.backup_locks.take(LOCK.to_owned());
        self.await_lease(Some(ReadLevel::Current))?;
        let entries = journal::read(self)?;
        for name in entries.keys() {
            Needs::storage(ServerAction::CreateDatabase, Resource::DatabaseNamed(name))
                .check(self.session(), name)?;
        }
        #[cfg(feature = "replication")]
        for (name, entry) in &entries {
            if let Some(former) = &entry.former {
                super::fence::remove(self, name, former)?;
            }
        }
        journal::write(
            self,
            entries.keys().map(|name| journal::operation(name, None)),
        )?;
        for name in entries.keys() {
            if !self.catalog().contains(name)? {
                self.registry().relays.remove(name);
            }
        }
        Ok(entries.into_keys().collect())
    }
}
