//! Per-location backup locks. Concurrent backups to one location would delete each other's objects.

use std::collections::HashSet;
use std::sync::{Condvar, Mutex, PoisonError};

use crate::sync::lock;

/// The locations in use. No mutex is held during a backup, because locations are user code.
#[derive(Debug, Default)]
pub struct LocationLocks {
    locked: Mutex<HashSet<String>>,
    released: Condvar,
    /// Held while the backup lineage is changed.
    pub(crate) lineage: Mutex<()>,
}

/// Unlocks a location when dropped.
pub struct LocationGuard<'a> {
    locks: &'a LocationLocks,
    identity: String,
}

impl LocationLocks {
    /// Blocks until the location is free, and locks it.
    pub fn take(&self, identity: String) -> LocationGuard<'_> {
        let mut locked = lock(&self.locked);
        while !locked.insert(identity.clone()) {
            let waited = self.released.wait(locked);
            locked = waited.unwrap_or_else(PoisonError::into_inner);
        }
        LocationGuard {
            locks: self,
            identity,
        }
    }
}

impl Drop for LocationGuard<'_> {
    fn drop(&mut self) {
        lock(&self.locks.locked).remove(&self.identity);
        self.locks.released.notify_all();
    }
}
