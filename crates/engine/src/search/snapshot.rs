//! A consistent state of a full-text index and its documents.

use std::sync::Arc;

use bonsaidb_search::{PartitionRange, Searcher, TextQuery};
use bonsaidb_store::Snapshot;

use super::manifest::Manifest;

/// The documents at one time, and the segments that index exactly those.
#[derive(Clone)]
pub struct SearchSnapshot {
    /// The snapshot to read documents from.
    pub documents: Snapshot,
    /// A snapshot with the tables of the segments.
    pub(super) index: Snapshot,
    pub(super) manifest: Arc<Manifest>,
    pub(super) weights: Arc<[u32]>,
}

impl SearchSnapshot {
    /// Prepares a search of the partitions in some ranges, or of all.
    pub fn searcher<'a>(
        &'a self,
        query: &'a TextQuery,
        partitions: Option<&'a [PartitionRange]>,
        steps_max: u64,
    ) -> Searcher<'a> {
        Searcher::new(
            &self.index,
            &self.manifest.segments,
            &self.weights,
            query,
            partitions,
            steps_max,
        )
    }

    /// Returns the ids of the documents that could not be indexed, in no order.
    pub(super) fn unreadable(&self) -> impl Iterator<Item = bonsaidb_search::Result<Vec<u8>>> {
        self.manifest
            .segments
            .iter()
            .flat_map(|segment| segment.unreadable(&self.index))
    }
}
