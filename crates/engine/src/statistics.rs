//! The counters and gauges of indexes.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core::schema::ViewName;

/// Up to how many documents that a view does not have are counted.
pub const BEHIND_MAX: u64 = 100_000;

/// What was counted of one view.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ViewStatistics {
    /// The name.
    pub name: ViewName,
    /// How many documents were stored or changed that its index does not have, up to [`BEHIND_MAX`]. A lazy view takes them in when it is
    /// queried.
    pub behind_documents: u64,
    /// How often a document could not be mapped: it was left out, or the query or transaction has failed.
    pub errors: u64,
}

/// What is counted of each view.
#[derive(Debug, Default)]
pub struct ViewCounters {
    errors: AtomicU64,
    /// What was found last, for as long as the database is not in use.
    behind: AtomicU64,
}

impl ViewCounters {
    /// Returns the statistics of an index. Without `behind`, it reports the last known lag.
    pub fn statistics(&self, name: &ViewName, behind: Option<u64>) -> ViewStatistics {
        if let Some(behind) = behind {
            self.behind.store(behind, Ordering::Relaxed);
        }
        ViewStatistics {
            name: name.clone(),
            behind_documents: self.behind.load(Ordering::Relaxed),
            errors: self.errors.load(Ordering::Relaxed),
        }
    }

    pub fn add_error(&self) {
        self.errors.fetch_add(1, Ordering::Relaxed);
    }
}
