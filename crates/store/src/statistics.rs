//! The metrics and health status of the storage engine and its databases.
//!
//! Counting takes no lock and allocates nothing. Gauges are computed on demand, and resume no suspended database.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::histogram::{Durations, Histogram};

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
    pub(crate) commits: AtomicU64,
    pub(crate) conflicts: AtomicU64,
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
