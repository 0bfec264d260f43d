//! The redo journal of the key-value store. Each change is appended before it is acknowledged, so that unflushed cache
//! entries survive a process crash.
//!
//! With the default persistence, each change is appended to a [`store::Journal`] before it is made in memory, under the same latch. A batch
//! commits the number of the last record with the entries. Opening replays the records after that number into memory.
//!
//! A record is a [`changeset`] from the key of a row to its [entry](Entry::encode): all changes of one operation or
//! transaction. Expiry is not journaled, since replay finds the entry expired as well.

use bonsaidb_store as store;

use crate::Result;
use crate::changeset;
use crate::kv::entry::Entry;

/// The row of the meta table with the number of the last record that is committed: 8 bytes, little-endian.
pub(super) const COMMITTED_KEY: &[u8] = b"key-journal";

/// The journal of an open database.
#[derive(Debug)]
pub(super) struct Journal {
    records: store::Journal,
    /// The number of the last record that is known to be durable in the database.
    committed: u64,
    /// Whether changes are appended. Lazy persistence only replays an existing journal.
    is_enabled: bool,
}

impl Journal {
    pub const fn new(records: store::Journal, committed: u64, is_enabled: bool) -> Self {
        Self {
            records,
            committed,
            is_enabled,
        }
    }

    pub fn remove(&mut self) -> Result<()> {
        Ok(self.records.remove()?)
    }

    /// Appends the changes of one operation or transaction.
    pub fn append<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (&'a [u8], Option<&'a Entry>)>,
    ) -> Result<()> {
        if !self.is_enabled {
            return Ok(());
        }
        Ok(self.records.append(self.committed, |bytes| {
            for (key, entry) in changes {
                changeset::push_whole(bytes, key, entry.map(|entry| entry.encode(None)).as_deref());
            }
        })?)
    }

    /// The number of the last record, unless that is committed.
    pub fn uncommitted(&self) -> Option<u64> {
        Some(self.records.last()).filter(|last| *last > self.committed)
    }

    pub fn set_committed(&mut self, number: u64) {
        self.committed = self.committed.max(number);
    }
}
