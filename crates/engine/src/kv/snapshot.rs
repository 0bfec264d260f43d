//! A point-in-time view of the key-value store: a snapshot of its table, overlaid with the unflushed entries.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bonsaidb_store::{Direction, Read, Snapshot, TableId};

use super::cache::Key;
use super::entry::Entry;
use crate::tables::ABSENT;
use crate::{Error, Result};

/// A snapshot of the key-value store.
pub struct KvSnapshot<T> {
    /// The entries that override those in `snapshot`.
    pub(super) dirty: BTreeMap<Key, Option<T>>,
    /// The snapshot of all tables, including the documents.
    pub snapshot: Snapshot,
    pub(super) keys: TableId,
}

impl KvSnapshot<Entry> {
    /// Returns an entry, dirty or stored.
    pub fn get(&self, key: &[u8]) -> Result<Option<Entry>> {
        match self.dirty.get(key) {
            Some(entry) => Ok(entry.clone()),
            None => self.stored(key),
        }
    }

    /// Returns the stored entry, ignoring dirty ones.
    pub fn stored(&self, key: &[u8]) -> Result<Option<Entry>> {
        if self.keys == ABSENT {
            return Ok(None);
        }
        let stored = self.snapshot.get(self.keys, key)?;
        stored.map(|value| Entry::decode(key, &value)).transpose()
    }
}

impl<T> KvSnapshot<T> {
    /// Returns the row keys of the dirty entries.
    pub fn dirty_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.dirty.keys().map(|key| &**key)
    }

    /// Calls `visit` with each entry or its read error, in key order, until it breaks. `decode` parses a stored row,
    /// and returns `None` to omit it.
    pub fn visit(
        &self,
        start: Bound<&[u8]>,
        decode: impl Fn(&[u8], &[u8]) -> Result<Option<T>>,
        mut visit: impl FnMut(&[u8], Result<&T>) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let range = (start, Bound::Unbounded);
        let mut dirty = self.dirty.range::<[u8], _>(range).peekable();
        let mut flow = ControlFlow::Continue(());
        if self.keys != ABSENT {
            let mut rows =
                self.snapshot
                    .range_past_damage(self.keys, range, Direction::Ascending)?;
            rows.visit_all(|key, value| {
                while let Some((changed, entry)) = dirty.next_if(|(first, _)| ***first <= *key) {
                    if let Some(entry) = entry {
                        flow = visit(changed, Ok(entry))?;
                    }
                    // A dirty entry hides the stored one, but not the rest of a damaged page.
                    if flow.is_break() || **changed == *key && value.is_ok() {
                        return Ok(flow);
                    }
                }
                let stored = value.map_err(Error::from);
                let stored = stored.and_then(|value| decode(key, value)).transpose();
                match stored {
                    Some(Ok(entry)) => flow = visit(key, Ok(&entry))?,
                    Some(Err(error)) => flow = visit(key, Err(error))?,
                    None => {}
                }
                Ok::<_, Error>(flow)
            })?;
        }
        for (key, entry) in dirty {
            if let (Some(entry), ControlFlow::Continue(())) = (entry, flow) {
                flow = visit(key, Ok(entry))?;
            }
        }
        Ok(())
    }
}
