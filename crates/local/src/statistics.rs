//! The metrics of the embedded database, such as commit and WAL sync latencies, file sizes, conflicts and index lag.
//!
//! They are cheap enough to scrape every few seconds: idle databases stay closed, and the lag of views is counted only
//! up to a limit.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::ServerAction;
pub use bonsaidb_engine::statistics::{BEHIND_MAX, ViewStatistics};
pub use bonsaidb_store::{Durations, Health, Histogram, Writing};

pub use crate::auth::Logins;
use crate::forward::owner_only;
use crate::sync::lock;
use crate::{Result, Storage};

/// The counters of a storage since it was opened, and its current sizes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Statistics {
    /// The health of the storage.
    pub health: Health,
    /// The commit latency, from the end of planning until durability.
    pub commits: Durations,
    /// The latency of WAL syncs. A group commit shares one among many transactions.
    pub log_syncs: Durations,
    /// The size of the WAL, in bytes.
    pub log_bytes: u64,
    /// The number of pub/sub messages dropped because a subscriber's queue overflowed.
    pub messages_lost: u64,
    /// The logins with a password or a token.
    pub logins: Logins,
    /// The time of the last known complete backup.
    pub last_backup: Option<SystemTime>,
    /// All databases, by name.
    pub databases: Vec<DatabaseStatistics>,
}

/// The counters and sizes of one database.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DatabaseStatistics {
    /// The name.
    pub name: String,
    /// The number of committed transactions.
    pub commits: u64,
    /// The number of write conflicts: `DocumentConflict` errors and internal retries.
    pub conflicts: u64,
    /// The size of its file in bytes, without writes that are only in the WAL.
    pub file_bytes: u64,
    /// The size of its memtables, in bytes.
    pub memtable_bytes: u64,
    /// Whether it refuses all transactions until the storage is opened again, because its file could not be written.
    pub has_failed: bool,
    /// Its views, if it was used since the storage was opened.
    pub views: Vec<ViewStatistics>,
}

impl Storage {
    /// Returns the health of the storage. It is cheap, and needs no permission.
    ///
    /// # Errors
    ///
    /// [`Error::Store`](crate::Error::Store) if the storage is closed.
    pub fn health(&self) -> Result<Health> {
        owner_only!(self, "health", |owner| owner.health());
        Ok(self.store().health()?)
    }

    /// Returns the counters since the storage was opened, and its current sizes.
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
    /// [`Error::Store`](crate::Error::Store) if the storage is closed or its folder cannot be read, and
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list databases.
    pub fn statistics(&self) -> Result<Statistics> {
        owner_only!(self, "statistics", |owner| owner.statistics());
        self.accounts().check_needs(Needs::storage(
            ServerAction::ListDatabases,
            Resource::Storage,
        ))?;
        let registry = self.registry();
        let backup_s = self.state.last_backup_s.load(Ordering::Relaxed);
        let stored = self.store().statistics()?;
        let databases = stored.databases.into_iter().map(|database| {
            let open = match &*database.name {
                ADMIN_DATABASE_NAME => Some(registry.admin()),
                name => registry.slots.try_database(name),
            };
            DatabaseStatistics {
                views: open.map_or_else(Vec::new, |open| open.index_statistics()),
                name: database.name,
                commits: database.commits,
                conflicts: database.conflicts,
                file_bytes: database.file_bytes,
                memtable_bytes: database.memtable_bytes,
                has_failed: database.has_failed,
            }
        });
        Ok(Statistics {
            databases: databases.collect_vec(),
            health: stored.health,
            commits: stored.commits,
            log_syncs: stored.log_syncs,
            log_bytes: stored.log_bytes,
            messages_lost: registry.relays.messages_lost.load(Ordering::Relaxed),
            logins: self.logins(),
            last_backup: (backup_s > 0).then(|| UNIX_EPOCH + Duration::from_secs(backup_s)),
        })
    }

    /// Returns the numbers of logins since the storage was opened.
    pub fn logins(&self) -> Logins {
        *lock(&self.state.auth.logins)
    }
}

impl crate::Database {
    /// Counts a conflict that was found before a transaction, such as by a precondition of HTTP.
    #[doc(hidden)]
    pub fn count_conflict(&self) {
        if self.storage.state.registry.is_some() {
            self.state.store.count_conflict();
        }
    }
}
