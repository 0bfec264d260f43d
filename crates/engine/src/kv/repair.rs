//! The repair of a damaged page of the expiration index, which is a function of the entries.

use bonsaidb_store::{DamagedPage, TableId};

use super::{EXPIRATIONS_TABLE, KEYS_TABLE, expiration};
use crate::Result;
use crate::tables::{replicated_table, scan};

/// Gives a page its rows of the expiration index, and returns that table.
pub(crate) fn repair(store: &bonsaidb_store::Database, page: &mut DamagedPage) -> Result<TableId> {
    let snapshot = store.snapshot()?;
    let [keys, expirations] =
        [KEYS_TABLE, EXPIRATIONS_TABLE].map(|name| replicated_table(&snapshot, name));
    if page.touches(expirations) {
        tracing::warn!(
            db.namespace = store.name(),
            view = EXPIRATIONS_TABLE,
            "a page of the index is damaged: rebuilding it"
        );
        for row in scan(&snapshot, keys)? {
            let (key, value) = row?;
            if let Some(key) = expiration(&key, &value)? {
                page.put(expirations, &key, Vec::new());
            }
        }
    }
    Ok(expirations)
}
