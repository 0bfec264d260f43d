//! [`Report`]: the progress and the result of an import.

use std::collections::BTreeSet;

/// The most unknown fields, and the most warnings, that are reported.
const IGNORED_MAX: usize = 20;

/// The durable work of an import so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The number of documents that this run has stored.
    pub stored: u64,
    /// The number of rows that were skipped because their id exists.
    pub skipped: u64,
    /// The number of rows that earlier runs have imported.
    pub resumed: u64,
    /// The number of the last imported line or row, or 0.
    pub last_row: u64,
    /// The [progress](crate::import::Row::progress) of that row.
    pub progress: u64,
    /// The paths of up to 20 fields in JSON values that the type does not have, and that are left out.
    pub ignored: BTreeSet<String>,
    /// Up to 20 sentences about values that are not stored as they are, and rows that refer to expired documents.
    pub warnings: BTreeSet<String>,
    /// Whether the database keeps a checkpoint. That needs the permission to use its key-value store.
    pub is_resumable: bool,
    /// Whether documents are stored before the targets of their references, and the check of those is still due.
    pub has_deferred_checks: bool,
    /// A sentence for each index that could not be updated. The documents are stored nevertheless.
    pub index_errors: Vec<String>,
}

/// Adds warnings or the paths of unknown fields, up to the limit.
pub(crate) fn record_some(all: &mut BTreeSet<String>, paths: impl IntoIterator<Item = String>) {
    for path in paths {
        if all.len() < IGNORED_MAX {
            all.insert(path);
        }
    }
}

/// Returns whether [`record_some`] would add anything.
pub(crate) fn has_news(all: &BTreeSet<String>, new: &BTreeSet<String>) -> bool {
    all.len() < IGNORED_MAX && !new.is_subset(all)
}
