//! Change detection for an incremental backup: the document ids and key-value keys written since an earlier backup,
//! read from the transaction log.

use std::collections::BTreeSet;

use bonsaidb_core::schema::Qualified;
use bonsaidb_core::transaction::Changes;
use bonsaidb_engine::changeset::{KEYS, key_of};
use bonsaidb_engine::kv::row_key_of;
use bonsaidb_store::Reservation;

use crate::Result;
use crate::backup::source::Source;

/// The keys may use 1/N of the memory budget. Beyond that, a full copy is hardly slower.
const BUDGET_DIVISOR: usize = 4;
/// The memory overhead of a key.
const KEY_BYTES: usize = 40;

/// A memory-bounded set of changeset keys.
pub(super) struct ChangedKeys {
    pub keys: BTreeSet<Vec<u8>>,
    bytes: usize,
    reservation: Reservation,
}

impl ChangedKeys {
    fn new(source: &Source) -> Self {
        Self {
            keys: BTreeSet::new(),
            bytes: 0,
            reservation: source.reserve_memory(),
        }
    }

    /// Adds a key. Returns whether the set is within its budget.
    fn add(&mut self, key: Vec<u8>) -> bool {
        let bytes = KEY_BYTES + key.len();
        if self.keys.insert(key) {
            self.bytes += bytes;
        }
        self.reservation.resize(self.bytes);
        self.bytes <= self.reservation.budget().bytes() / BUDGET_DIVISOR
    }

    /// Adds the keys of one transaction.
    fn add_changes(&mut self, changes: &Changes) -> Result<bool> {
        match changes {
            Changes::Documents(documents) => {
                for (collection, document) in documents {
                    if !self.add(key_of(&collection.encoded(), &document.id)) {
                        return Ok(false);
                    }
                }
            }
            Changes::Keys(keys) => {
                for key in keys {
                    let row = row_key_of(key.namespace.as_deref(), &key.key)?;
                    if !self.add(key_of(KEYS, &row)) {
                        return Ok(false);
                    }
                }
            }
        }
        Ok(true)
    }
}

/// Returns the keys that changed after transaction `id`, or `None` if the log was trimmed or they exceed the budget.
pub(super) fn after(source: &Source, mut id: u64) -> Result<Option<ChangedKeys>> {
    let mut changed = ChangedKeys::new(source);
    while id != source.info().transaction {
        let page = source.transactions_after(id)?;
        if page.discontinuity.is_some() || page.position <= id {
            return Ok(None);
        }
        id = page.position;
        for executed in &page.executed {
            if !changed.add_changes(&executed.changes)? {
                return Ok(None);
            }
        }
    }
    // Buffered key-value changes are not in the log yet.
    let fits = source
        .dirty_keys()
        .all(|row| changed.add(key_of(KEYS, row)));
    Ok(fits.then_some(changed))
}
