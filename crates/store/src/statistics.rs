//! The counters and gauges of a store.
//!
//! Counters are added to without a lock and without memory. Whatever else there is to tell is found out when it is asked for,
//! and no file is opened or kept open for it but to see how long it is.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::database::Inner;
use crate::error::Error;
use crate::histogram::{Durations, Histogram};
use crate::log::Log;
use crate::shared::Shared;
use crate::store::Store;

/// Whether a store takes transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Writing {
    /// It does.
    #[default]
    Possible,
    /// It was opened to be read.
    ReadOnly,
    /// The disk had no room for the last one. The next one is tried all the same.
    DiskFull,
    /// The log could not be written, so that nothing is taken until the store is opened again.
    Failed,
}

/// Whether a store can be used.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Health {
    /// Whether transactions are taken.
    pub writing: Writing,
    /// How much more the disk takes, if that is known.
    pub disk_free_bytes: Option<u64>,
}

/// What a store has counted, and what it takes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Statistics {
    /// Whether it can be used.
    pub health: Health,
    /// How long transactions took from when they were planned until they were durable.
    pub commits: Durations,
    /// How long it took each time to make the log durable.
    pub log_syncs: Durations,
    /// How long the files of the log are.
    pub log_bytes: u64,
    /// All databases, by name.
    pub databases: Vec<DatabaseStatistics>,
}

/// What was counted of one database, and what it takes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct DatabaseStatistics {
    /// The name.
    pub name: String,
    /// How many transactions were committed.
    pub commits: u64,
    /// How often a transaction met the change of another one: it was planned again, or [refused](crate::Database::count_conflict).
    pub conflicts: u64,
    /// How long its file is.
    pub file_bytes: u64,
    /// How much memory is taken by what is not in its file yet.
    pub memtable_bytes: u64,
    /// Whether it refuses all transactions because its file could not be written.
    pub has_failed: bool,
}

/// What is counted of each database.
#[derive(Debug)]
pub(crate) struct Counters {
    commits: AtomicU64,
    conflicts: AtomicU64,
    /// Those of all databases.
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
    /// Returns whether the store can be used. Costs next to nothing.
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

    /// Returns what was counted since the store was opened. Looks at the length of each file, and waits for nothing.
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
