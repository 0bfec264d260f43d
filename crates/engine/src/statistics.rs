//! The counters and gauges of indexes.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core::schema::ViewName;
use bonsaidb_store::Snapshot;

use crate::Error;
use crate::database::Engine;
use crate::views::{ViewIndex, behind};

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
    pub fn add_error(&self) {
        self.errors.fetch_add(1, Ordering::Relaxed);
    }
}

impl Engine {
    pub fn count_views(&self) -> Vec<ViewStatistics> {
        // Whatever is wrong with the database is told to those who use it.
        let snapshot = self.store.snapshot_if_open().ok().flatten();
        let views = self.views().map(|view| {
            if let Some(snapshot) = &snapshot
                && let Ok(behind) = self.documents_behind(view, snapshot)
            {
                view.counters.behind.store(behind, Ordering::Relaxed);
            }
            ViewStatistics {
                name: view.name.clone(),
                behind_documents: view.counters.behind.load(Ordering::Relaxed),
                errors: view.counters.errors.load(Ordering::Relaxed),
            }
        });
        views.collect()
    }

    fn documents_behind(&self, view: &ViewIndex, snapshot: &Snapshot) -> Result<u64, Error> {
        let state = view.state(snapshot, self.view_states.of(view.policy))?;
        state.map_or(Ok(0), |state| {
            behind(&view.name, &state, snapshot, BEHIND_MAX)
        })
    }
}
