//! The count and total size of files.

use bonsaidb_core::key::time::TimestampAsNanoseconds;
use serde::{Deserialize, Serialize};

/// The count and total size of files, from [`FileConfig::stats`](crate::FileConfig::stats).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statistics {
    /// The total length of the files, in bytes.
    pub total_bytes: u64,
    /// The number of files.
    pub file_count: usize,
    /// The time of the last append, or `None` if all files are empty.
    pub last_appended_at: Option<TimestampAsNanoseconds>,
}

impl Statistics {
    /// Combines two results.
    pub(crate) fn plus(self, other: &Self) -> Self {
        Self {
            total_bytes: self.total_bytes.saturating_add(other.total_bytes),
            file_count: self.file_count.saturating_add(other.file_count),
            last_appended_at: self.last_appended_at.max(other.last_appended_at),
        }
    }
}
