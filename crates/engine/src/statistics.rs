//! The metrics of each index: its lag in documents, and its number of indexing errors.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core::schema::ViewName;

/// The limit up to which the lag of a view is counted, in documents.
pub const BEHIND_MAX: u64 = 100_000;

/// The statistics of one view.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ViewStatistics {
    /// The name.
    pub name: ViewName,
    /// The number of stored or changed documents that are not indexed yet, up to [`BEHIND_MAX`]. A lazy view catches up
    /// when it is queried.
    pub behind_documents: u64,
    /// The number of failures to map a document. Each skipped the document, or failed a query or transaction.
    pub errors: u64,
}

/// The live counters of one index.
#[derive(Debug, Default)]
pub struct ViewCounters {
    errors: AtomicU64,
    /// The last measured lag, which is reported while the database is idle.
    lag: AtomicU64,
}

impl ViewCounters {
    /// Returns the statistics of an index. Without `lag`, it reports the last known lag.
    pub fn statistics(&self, name: &ViewName, lag: Option<u64>) -> ViewStatistics {
        if let Some(lag) = lag {
            self.lag.store(lag, Ordering::Relaxed);
        }
        ViewStatistics {
            name: name.clone(),
            behind_documents: self.lag.load(Ordering::Relaxed),
            errors: self.errors.load(Ordering::Relaxed),
        }
    }

    /// Counts a document that could not be indexed.
    pub fn add_error(&self) {
        self.errors.fetch_add(1, Ordering::Relaxed);
    }
}
