//! The counters and gauges of a store.
//!
//! Counting takes no lock and allocates nothing. Gauges are computed on demand, and resume no suspended database.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::database::Inner;
use crate::error::Error;
use crate::histogram::{Durations, Histogram};
use crate::log::Log;
use crate::shared::Shared;
use crate::store::Store;

/// The ability of a store to accept writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Writing {
    /// Writes are accepted.
    #[default]
    Possible,
    /// The store was opened read-only.
    ReadOnly,
    /// The last write found the disk full. The next one is still attempted.
    DiskFull,
    /// A WAL write failed. All writes are refused until the store is reopened.
    Failed,
}

/// The health of a store.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Health {
    /// The ability to accept writes.
    pub writing: Writing,
    /// The free disk space, if known.
    pub disk_free_bytes: Option<u64>,
}

/// The counters and sizes of a store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Statistics {
    /// The current health.
    pub health: Health,
    /// Commit latencies, from the end of planning to durability.
    pub commits: Durations,
    /// WAL sync latencies.
    pub log_syncs: Durations,
    /// The total size of the WAL segments.
    pub log_bytes: u64,
    /// All databases, by name.
    pub databases: Vec<DatabaseStatistics>,
}

/// The counters and sizes of one database.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct DatabaseStatistics {
    /// The name.
    pub name: String,
    /// The number of committed transactions.
    pub commits: u64,
    /// The number of conflicts: retries of a plan, and those [counted by the caller](crate::Database::count_conflict).
    pub conflicts: u64,
    /// The length of its file.
    pub file_bytes: u64,
    /// The total size of its memtables.
    pub memtable_bytes: u64,
    /// Whether it refuses all transactions because its file could not be written.
    pub has_failed: bool,
}

/// The live counters of one database.
#[derive(Debug)]
pub(crate) struct Counters {
    commits: AtomicU64,
    conflicts: AtomicU64,
    /// Commit latencies, shared by all databases.
    durations: Arc<Histogram>,
}

impl Counters {
    pub(crate) fn new(durations: &Arc<Histogram>) -> Self {
        Self {
            commits: AtomicU64::new(0),
            conflicts: AtomicU64::new(0),
            durations: Arc::clone(durations),
        }
    }

    pub(crate) fn add_commit(&self, time: Duration) {
        self.commits.fetch_add(1, Ordering::Relaxed);
        self.durations.record(time);
    }

    pub(crate) fn add_conflict(&self) {
        self.conflicts.fetch_add(1, Ordering::Relaxed);
    }
}

impl Store {
    /// Returns the store's health, without reading any file.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`].
    pub fn health(&self) -> Result<Health, Error> {
        let shared = self.shared();
        shared.check_open()?;
        let writing = shared.log().map_or(Writing::Possible, Log::writing);
        Ok(Health {
            writing: if shared.is_read_only() {
                Writing::ReadOnly
            } else {
                writing
            },
            disk_free_bytes: shared.free_bytes(),
        })
    }

    /// Returns the counters since opening, and the current sizes. Reads the length of each file.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], or [`Error::Io`] if the folder cannot be listed.
    pub fn statistics(&self) -> Result<Statistics, Error> {
        let shared = self.shared();
        let databases = self.databases()?.into_iter();
        let databases = databases.map(|name| shared.count(name));
        let log = shared.log();
        Ok(Statistics {
            health: self.health()?,
            commits: shared.commits.read(),
            log_syncs: log.map_or_else(Durations::default, |log| log.syncs().read()),
            log_bytes: log.map_or(0, Log::bytes),
            databases: databases.collect(),
        })
    }
}

impl Shared {
    fn count(&self, name: String) -> DatabaseStatistics {
        // One that is deleted meanwhile has no file.
        let file_bytes = self.files(&name).bytes().unwrap_or_default();
        let mut statistics = DatabaseStatistics {
            name,
            file_bytes,
            ..DatabaseStatistics::default()
        };
        if let Some(inner) = self.opened(&statistics.name) {
            inner.count(&mut statistics);
        }
        statistics
    }
}

impl Inner {
    fn count(&self, statistics: &mut DatabaseStatistics) {
        statistics.commits = self.counters.commits.load(Ordering::Relaxed);
        statistics.conflicts = self.counters.conflicts.load(Ordering::Relaxed);
        statistics.memtable_bytes = self.pipeline.memtable_bytes();
        statistics.has_failed = self.pipeline.check_poison().is_err();
    }
}
