//! One lock for each database name, which serializes opening, creating and deleting that database.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use bonsaidb_collections::IteratorExt;

use super::OpenDatabase;
use crate::sync::lock;

/// The slots by lowercase name: names that differ only in case may share a folder.
#[derive(Default)]
pub struct Slots(Mutex<HashMap<String, Arc<Mutex<SlotState>>>>);

#[derive(Default)]
pub struct SlotState {
    pub database: Option<Arc<OpenDatabase>>,
    /// Whether a restore is filling a database of this name.
    pub is_staged: bool,
}

/// A reference to a slot. An empty slot is removed with its last reference, because callers can request arbitrary
/// names.
pub struct Slot<'a> {
    slots: &'a Slots,
    name: String,
    state: Arc<Mutex<SlotState>>,
}

impl Slots {
    pub fn get(&self, name: &str) -> Slot<'_> {
        let name = name.to_lowercase();
        let state = Arc::clone(lock(&self.0).entry(name.clone()).or_default());
        Slot {
            slots: self,
            name,
            state,
        }
    }

    /// Returns a database if it is open and its slot is not locked.
    pub fn try_database(&self, name: &str) -> Option<Arc<OpenDatabase>> {
        let slot = |name: &str| lock(&self.0).get(name).cloned();
        let state = slot(name).or_else(|| slot(&name.to_lowercase()))?;
        let state = state.try_lock().ok()?;
        state.database.clone().filter(|open| open.name == name)
    }

    pub(super) fn take_all(&self) -> Vec<Arc<OpenDatabase>> {
        let slots = std::mem::take(&mut *lock(&self.0)).into_values();
        slots
            .filter_map(|state| lock(&state).database.take())
            .collect_vec()
    }
}

impl Slot<'_> {
    pub fn lock(&self) -> MutexGuard<'_, SlotState> {
        lock(&self.state)
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut slots = lock(&self.slots.0);
        // No other thread has a reference, and none can get one now.
        if Arc::strong_count(&self.state) == 2 && self.lock().database.is_none() {
            slots.remove(&self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::admin::Admin;
    use bonsaidb_core::connection::StorageConnection;

    use super::*;
    use crate::Storage;
    use crate::config::{Builder, StorageConfiguration};

    /// Regression: every requested name stayed in memory.
    #[test]
    fn missing_databases_leave_no_slots() {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).memory_only();
        let storage = Storage::open(configuration.with_schema::<Admin>().unwrap()).unwrap();
        storage.database::<Admin>("missing").unwrap_err();
        storage.delete_database("missing").unwrap_err();
        storage.create_database::<Admin>("There", false).unwrap();
        storage.database::<Admin>("There").unwrap();
        storage.database::<Admin>("there").unwrap_err();
        let databases = lock(&storage.registry().slots.0);
        assert!(databases.keys().eq(["there"]));
    }
}
