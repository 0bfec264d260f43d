//! The counters and gauges of a storage, for metrics.
//!
//! Counting takes no lock and no memory. Asking for it costs little enough to be done every few seconds: databases that are not in
//! use stay closed, and of views it is counted up to a limit how far behind they are.

use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::permissions::bonsai::ServerAction;
use bonsaidb_core::request::{Needs, Resource};
pub use bonsaidb_engine::statistics::{BEHIND_MAX, ViewStatistics};
pub use bonsaidb_store::{Durations, Health, Histogram, Writing};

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

/// How many logins came to what.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Logins {
    /// Those that began a session.
    pub ok: u64,
    /// Those with wrong credentials, without the permission, or after too many attempts.
    pub refused: u64,
    /// Those that the storage could not check.
    pub failed: u64,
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

/// What is counted of the whole storage.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    /// Those of all subscribers.
    pub messages_lost: Arc<AtomicU64>,
    logins: Mutex<Logins>,
    /// In seconds since 1970; 0 if there was none.
    last_backup_s: AtomicU64,
}

impl Counters {
    fn last_backup(&self) -> Option<SystemTime> {
        let seconds = self.last_backup_s.load(Ordering::Relaxed);
        (seconds > 0).then(|| UNIX_EPOCH + Duration::from_secs(seconds))
    }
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
        self.check_needs(Needs::storage(
            ServerAction::ListDatabases,
            Resource::Storage,
        ))?;
        let stored = self.store().statistics()?;
        let databases = stored.databases.into_iter().map(|database| {
            let data = self.data_in_use(&database.name);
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
            messages_lost: self.counters().messages_lost.load(Ordering::Relaxed),
            logins: self.logins(),
            last_backup: self.counters().last_backup(),
        })
    }

    /// Returns how many logins came to what since the storage was opened.
    #[must_use]
    pub fn logins(&self) -> Logins {
        *lock(&self.counters().logins)
    }

    /// Counts a token that a server has refused by itself.
    #[doc(hidden)]
    pub fn count_refused_login(&self) {
        lock(&self.counters().logins).refused += 1;
    }

    /// Counts and logs what a step of a login has come to. A challenge is no result yet.
    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    pub(crate) fn count_login(
        &self,
        result: Result<Self, bonsaidb_core::Error>,
    ) -> Result<Self, bonsaidb_core::Error> {
        use bonsaidb_core::Error::{
            InvalidCredentials, PermissionDenied, TooManyLogins, UserNotFound,
        };
        use bonsaidb_core::connection::{HasSession, Session};

        let is_refusal = |error: &_| {
            matches!(
                error,
                InvalidCredentials | PermissionDenied(_) | TooManyLogins | UserNotFound
            )
        };
        let logins = || lock(&self.counters().logins);
        match &result {
            Ok(storage) => {
                logins().ok += u64::from(storage.session().and_then(Session::identity).is_some());
            }
            Err(error) if is_refusal(error) => {
                logins().refused += 1;
                tracing::info!(%error, "authentication was refused");
            }
            Err(_) => logins().failed += 1,
        }
        result
    }

    /// Takes note that there is a complete backup, made at this time.
    #[doc(hidden)] // for servers, which find those of earlier processes
    #[cfg(feature = "backup")]
    pub fn note_backup(&self, made_at: SystemTime) {
        let since = made_at.duration_since(UNIX_EPOCH).unwrap_or_default();
        let last = &self.counters().last_backup_s;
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
