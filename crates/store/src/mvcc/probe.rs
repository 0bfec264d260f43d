//! `Probe`: a repeated test for the existence of one row.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use super::Version;
use crate::error::Result;
use crate::ids::TableId;
use crate::memory::Reuse;
use crate::rows::with_row_key;

/// A key for [`Read::contains`](super::Read::contains). It remembers the version of the file in which it was found. That version
/// is immutable, so until the next checkpoint only the memtables are searched.
#[derive(Debug)]
pub struct Probe {
    pub(crate) table: TableId,
    pub(crate) key: Box<[u8]>,
    /// The id of that version, or 0.
    found_in: AtomicU64,
}

impl Probe {
    /// Returns the probe for a key of a table.
    pub fn new(table: TableId, key: &[u8]) -> Self {
        Self {
            table,
            key: key.into(),
            found_in: AtomicU64::new(0),
        }
    }

    /// Returns that table.
    pub const fn table(&self) -> TableId {
        self.table
    }

    pub(crate) fn is_in(&self, version: &Version) -> Result<bool> {
        if let Some(row) = version.find_unwritten(self.table, &self.key)? {
            return Ok(row.value().is_some());
        }
        if self.found_in.load(Relaxed) == version.stored.id {
            return version.stored.tree().map(|_| true);
        }
        let mut exists = false;
        with_row_key(self.table, &self.key, |key| {
            version
                .stored
                .tree()?
                .find(key, Reuse::Likely, &mut |_| exists = true)
        })?;
        if exists {
            self.found_in.store(version.stored.id, Relaxed);
        }
        Ok(exists)
    }
}
