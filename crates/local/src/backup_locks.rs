//! Per-location backup locks. Concurrent backups to one location would delete each other's objects.

use std::collections::HashSet;
use std::sync::{Condvar, Mutex, PoisonError};

use crate::sync::lock;

/// The locations in use. No mutex is held during a backup, because locations are user code.
#[derive(Debug, Default)]
pub struct Turns {
    taken: Mutex<HashSet<String>>,
    ended: Condvar,
    /// Held while the backup lineage is changed.
    pub(crate) lineage: Mutex<()>,
}

/// Unlocks a location when dropped.
pub struct Turn<'a> {
    turns: &'a Turns,
    place: String,
}

impl Turns {
    /// Blocks until the location is free, and locks it.
    pub fn take(&self, place: String) -> Turn<'_> {
        let mut taken = lock(&self.taken);
        while !taken.insert(place.clone()) {
            let waited = self.ended.wait(taken);
            taken = waited.unwrap_or_else(PoisonError::into_inner);
        }
        Turn { turns: self, place }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        lock(&self.turns.taken).remove(&self.place);
        self.turns.ended.notify_all();
    }
}
