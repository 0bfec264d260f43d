//! The counters and gauges of a storage, for metrics.
//!
//! Counting takes no lock and no memory. Asking for it costs little enough to be done every few seconds: databases that are not in
//! use stay closed, and of views it is counted up to a limit how far behind they are.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::permissions::bonsai::ServerAction;
use bonsaidb_core::request::{Needs, Resource};
pub use bonsaidb_engine::statistics::{BEHIND_MAX, ViewStatistics};
pub use bonsaidb_store::{Durations, Health, Histogram, Writing};

pub use crate::auth::Logins;
use crate::sync::lock;
use crate::{Error, Storage};

/// What a storage has counted since it was opened, and what it takes now.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Statistics {
    /// Whether it can be used.
    pub health: Health,
    /// How long transactions took, from when they were planned until they were durable.
    pub commits: Durations,
    /// How long it took each time to make the log durable. Many transactions may share one.
    pub log_syncs: Durations,
    /// How long the files of the log are.
    pub log_bytes: u64,
    /// How many messages were dropped because subscribers did not take them in time.
    pub messages_lost: u64,
    /// The logins with a password or a token.
    pub logins: Logins,
    /// When the last backup was complete, since the storage was opened.
    pub last_backup: Option<SystemTime>,
    /// All databases, by name.
    pub databases: Vec<DatabaseStatistics>,
}

/// What was counted of one database, and what it takes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DatabaseStatistics {
    /// The name.
    pub name: String,
    /// How many transactions were committed.
    pub commits: u64,
    /// How often a transaction met the change of another one: it failed with `DocumentConflict`, or was planned again.
    pub conflicts: u64,
    /// How long its file is. What was written last may be in the log alone.
    pub file_bytes: u64,
    /// How much memory is taken by what is not in its file yet.
    pub memtable_bytes: u64,
    /// Whether it refuses all transactions until the storage is opened again, because its file could not be written.
    pub has_failed: bool,
    /// Its views, if it was used since the storage was opened.
    pub views: Vec<ViewStatistics>,
}

impl Storage {
    /// Returns whether the storage can be used. Costs next to nothing, and needs no permission.
    ///
    /// # Errors
    ///
    /// [`Error::Store`] if the storage is closed.
    pub fn health(&self) -> Result<Health, Error> {
        Ok(self.store().health()?)
    }

    /// Returns what was counted since the storage was opened, and what it takes now.
    ///
    /// ```
    /// # fn main() -> Result<(), bonsaidb_local::Error> {
    /// # let folder = tempfile::tempdir()?;
    /// use bonsaidb_local::Storage;
    /// use bonsaidb_local::config::{Builder, StorageConfiguration};
    ///
    /// let storage = Storage::open(StorageConfiguration::new(folder.path()))?;
    /// let statistics = storage.statistics()?;
    /// println!("{} transactions in {:?}", statistics.commits.count(), statistics.commits.sum());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Store`] if the storage is closed or its folder cannot be read, and
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list databases.
    pub fn statistics(&self) -> Result<Statistics, Error> {
        self.accounts().check_needs(Needs::storage(
            ServerAction::ListDatabases,
            Resource::Storage,
        ))?;
        let (registry, backup_s) = (
            self.registry(),
            self.state.last_backup_s.load(Ordering::Relaxed),
        );
        let stored = self.store().statistics()?;
        let databases = stored.databases.into_iter().map(|database| {
            let data = match &*database.name {
                ADMIN_DATABASE_NAME => Some(registry.admin()),
                name => registry.slots.try_database(name),
            };
            DatabaseStatistics {
                views: data.map_or_else(Vec::new, |data| data.index_statistics()),
                name: database.name,
                commits: database.commits,
                conflicts: database.conflicts,
                file_bytes: database.file_bytes,
                memtable_bytes: database.memtable_bytes,
                has_failed: database.has_failed,
            }
        });
        Ok(Statistics {
            databases: databases.collect(),
            health: stored.health,
            commits: stored.commits,
            log_syncs: stored.log_syncs,
            log_bytes: stored.log_bytes,
            messages_lost: registry.relays.messages_lost.load(Ordering::Relaxed),
            logins: self.logins(),
            last_backup: (backup_s > 0).then(|| UNIX_EPOCH + Duration::from_secs(backup_s)),
        })
    }

    /// Returns how many logins came to what since the storage was opened.
    #[must_use]
    pub fn logins(&self) -> Logins {
        *lock(&self.state.auth.logins)
    }

    /// Counts a token that a server has refused by itself.
    #[doc(hidden)]
    pub fn count_refused_login(&self) {
        lock(&self.state.auth.logins).refused += 1;
    }

    /// Takes note that there is a complete backup, made at this time.
    #[doc(hidden)] // for servers, which find those of earlier processes
    #[cfg(feature = "backup")]
    pub fn note_backup(&self, made_at: SystemTime) {
        let since = made_at.duration_since(UNIX_EPOCH).unwrap_or_default();
        let last = &self.state.last_backup_s;
        last.fetch_max(since.as_secs(), Ordering::Relaxed);
    }
}

impl crate::Database {
    /// Counts a conflict that was found before a transaction, such as by a precondition of HTTP.
    #[doc(hidden)]
    pub fn count_conflict(&self) {
        self.data.store.count_conflict();
    }
}
