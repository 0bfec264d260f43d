//! The journal of the key-value store, with which an acknowledged change survives the end of the process.
//!
//! With the default persistence, each change is appended to a [`store::Journal`] before it is made in memory, under the same latch. A batch
//! commits the number of the last record with the entries. Opening replays the records after that number into memory.
//!
//! A record is a [changeset](crate::changeset) from the key of a row to its [entry](Entry::encode): all changes of one operation or
//! transaction. Expiry is not journaled, since replay finds the entry expired as well.

use std::sync::Arc;

use bonsaidb_store::{self as store, Read};

use crate::Error;
use crate::changeset;
use crate::database::Engine;
use crate::documents::ABSENT;
use crate::keyvalue::entry::Entry;
use crate::keyvalue::store::{KeyValueStore, damaged};

/// The row of the meta table with the number of the last record that is committed: 8 bytes, little-endian.
pub(super) const COMMITTED_KEY: &[u8] = b"key-journal";

/// The journal of an open database.
#[derive(Debug)]
pub(super) struct Journal {
    records: store::Journal,
    /// The number of the last record that is known to be durable in the database.
    committed: u64,
    /// Whether changes are appended. Lazy persistence only replays what an earlier run has left.
    is_used: bool,
}

impl Journal {
    /// Appends the changes of one operation or transaction.
    pub fn append<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (&'a [u8], Option<&'a Entry>)>,
    ) -> Result<(), Error> {
        if !self.is_used {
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

    pub fn note_committed(&mut self, number: u64) {
        self.committed = self.committed.max(number);
    }
}

impl KeyValueStore {
    /// Opens the journal, and replays what an earlier run has acknowledged and not committed.
    pub(super) fn recover(&self, data: &Arc<Engine>) -> Result<(), Error> {
        if self.keys == ABSENT || data.meta == ABSENT {
            return Ok(());
        }
        let committed = match data
            .store
            .snapshot()?
            .get(data.meta, COMMITTED_KEY)
            .map_err(Error::from)
        {
            Err(error) if error.is_damaged_value() || error.is_damaged_page() => None,
            row => row?.and_then(|row| row.first_chunk().copied()),
        };
        let committed = committed.map_or(0, u64::from_le_bytes);
        let salt = crc32fast::hash(&data.epoch.to_le_bytes());
        let (records, replayed) = store::Journal::open(&data.store, salt, committed)?;
        let is_used = self.persistence.is_immediate();
        self.memory.lock().journal = Some(Journal {
            records,
            committed,
            is_used,
        });
        for record in &replayed {
            self.replay(data, record)?;
        }
        if !replayed.is_empty() && !data.is_read_only {
            // No change is taken until these are written. If the disk is full, they can be read meanwhile.
            self.memory.lock().is_failing = true;
            if let Err(error) = self.write_all(data) {
                tracing::warn!(db.namespace = %data.name, %error, "the keys of the journal are not written yet");
            }
        }
        self.remove_journal()
    }

    fn replay(&self, data: &Engine, mut record: &[u8]) -> Result<(), Error> {
        let mut key = Vec::new();
        while !record.is_empty() {
            let value = changeset::take(&mut record, &mut key).ok_or_else(damaged)?;
            let entry = value.map(|value| Entry::decode(&key, value)).transpose()?;
            let read = |key: &[u8]| {
                self.read(data, key).or_else(|error| {
                    if error.is_damaged_value() {
                        Ok(None)
                    } else {
                        Err(error)
                    }
                })
            };
            let (mut memory, slot) = self.with_entry_read(data, &key, read)?;
            memory.change(slot, entry);
        }
        Ok(())
    }

    /// Removes the files of the journal if all its records are committed. The next change makes new ones.
    pub fn remove_journal(&self) -> Result<(), Error> {
        match &mut self.memory.lock().journal {
            Some(journal) if journal.uncommitted().is_none() => Ok(journal.records.remove()?),
            _ => Ok(()),
        }
    }
}
