//! Backups of a storage to one place are made one after the other: of two at once, each would remove what the other one stores.

use std::collections::HashSet;
use std::sync::{Condvar, Mutex, PoisonError};

use crate::sync::lock;

/// The places that are in use. No lock is held meanwhile: places for backups are code of programs.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    taken: Mutex<HashSet<String>>,
    ended: Condvar,
    /// Held while the backup lineage is changed.
    pub(crate) lineage: Mutex<()>,
}

/// Ends when it is dropped.
pub(crate) struct Turn<'a> {
    turns: &'a Turns,
    place: String,
}

impl Turns {
    /// Waits until no other thread has its turn at a place.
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
