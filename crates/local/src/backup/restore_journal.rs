//! The journal of unfinished restores, in the key-value store of `_admin`. It is replicated, so any node can report an
//! interrupted restore, and resume it.
//!
//! Each database of a restore has an entry, until all are restored. It is empty at first. Before the database becomes
//! visible, the entry gets its version in the backup and its new epoch.

use std::collections::BTreeMap;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{HasSession, StorageConnection};
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction, SetCommand, Value};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::tables::split_row_key;
use bonsaidb_engine::write::Restored;

use super::local_snapshot::LocalSnapshot;
use crate::snapshot_reader::SnapshotReader;
use crate::{Result, Storage};

pub(super) const NAMESPACE: &str = "_restore";

/// Returns the entry of a database that is still to be restored.
pub(super) fn pending() -> Value {
    Value::Bytes(Vec::new().into())
}

/// Returns the entry of a restored database.
pub(super) fn restored(version: &str, epoch: u64) -> Value {
    Value::Bytes(format!("{version}{epoch}").into_bytes().into())
}

/// Returns the operation that sets or deletes an entry.
pub(super) fn operation(database: &str, entry: Option<Value>) -> KeyOperation {
    KeyOperation {
        namespace: Some(NAMESPACE.to_owned()),
        key: database.to_owned(),
        command: entry.map_or(Command::Delete, |entry| {
            Command::Set(SetCommand::new(entry))
        }),
    }
}

pub(super) fn write(
    storage: &Storage,
    operations: impl IntoIterator<Item = KeyOperation>,
) -> Result<()> {
    let mut keys = KeyTransaction::new();
    keys.operations.extend(operations);
    storage
        .unrestricted()
        .admin()
        .apply_restored(Transaction::new(), keys, Restored::default())
}

/// Reads this node's replica of the journal.
pub(super) fn read(storage: &Storage) -> Result<BTreeMap<String, Value>> {
    let mut entries = BTreeMap::new();
    LocalSnapshot::take(storage.open_local(ADMIN_DATABASE_NAME)?)?.visit_keys(
        &mut |row, entry| {
            if let Some((NAMESPACE, database)) = split_row_key(row) {
                entries.insert(database.to_owned(), entry?.value);
            }
            Ok(())
        },
    )?;
    Ok(entries)
}

impl Storage {
    /// Returns the databases of restores into this cluster that are running or were interrupted. Each is restored
    /// completely or not at all. Repeating the restore finishes it.
    ///
    /// # Errors
    ///
    /// Those of listing databases.
    pub fn unfinished_restores(&self) -> Result<Vec<String>> {
        if self.session().is_some() {
            self.list_databases()?; // Checks the permission.
        }
        Ok(read(self)?.into_keys().collect())
    }
}
