//! The journal of unfinished restores, in the key-value store of `_admin`. It is replicated, so any node can report an
//! interrupted restore, and resume it.
//!
//! Each database of a restore has an entry, until all are restored. It is empty at first. Before an existing database
//! is deleted, the entry gets its layout. Before the new one becomes visible, the entry gets its version in the backup and
//! its epoch.

use std::collections::BTreeMap;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{HasSession, StorageConnection};
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction, SetCommand, Value};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::tables::split_row_key;
use bonsaidb_engine::write::Restored;
use serde::{Deserialize, Serialize};

use crate::backup::source::local_snapshot::LocalSnapshot;
pub(super) use crate::catalog::replacement::JOURNAL_NAMESPACE as NAMESPACE;
use crate::host::Policy;
use crate::shards::Part;
use crate::snapshot_reader::SnapshotReader;
use crate::{Result, Storage};

/// The shards, the encryption and the history setting of a database, and the policy of each part.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Layout {
    pub shards: u16,
    pub policies: Vec<Policy>,
    pub is_encrypted: bool,
    #[serde(default)]
    pub keeps_history: bool,
}

impl Layout {
    /// Returns the policy of a part, or that of the database if the number of shards differs.
    pub fn policy(&self, part: Part) -> Policy {
        let number = if part.shards == self.shards {
            part.number
        } else {
            0
        };
        self.policies.get(usize::from(number))?.clone()
    }
}

/// The state of the restore of one database.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Entry {
    /// The layout of the database that the restore replaces.
    pub former: Option<Layout>,
    /// The token of the fence under which that database may be deleted.
    pub fence: Option<u64>,
    /// The [identity] of the restored database.
    pub restored: Option<String>,
}

impl Entry {
    /// Returns the entry of a database that is still to be restored.
    pub fn pending(former: Option<&Layout>) -> Self {
        Self {
            former: former.cloned(),
            ..Self::default()
        }
    }

    pub fn encode(&self) -> Value {
        Value::Bytes(serde_json::json!(self).to_string().into_bytes().into())
    }

    fn decode(value: &Value) -> Self {
        let Value::Bytes(bytes) = value else {
            return Self::default();
        };
        serde_json::from_slice(bytes).unwrap_or_default()
    }
}

/// Returns the text by which a repeated restore recognizes a database that it has restored.
pub(super) fn identity(version: &str, epoch: u64) -> String {
    format!("{version}{epoch}")
}

/// Returns the operation that sets or deletes an entry.
pub(super) fn operation(database: &str, entry: Option<&Entry>) -> KeyOperation {
    KeyOperation {
        namespace: Some(NAMESPACE.to_owned()),
        key: database.to_owned(),
        command: entry.map_or(Command::Delete, |entry| {
            Command::Set(SetCommand::new(entry.encode()))
        }),
    }
}

/// Sets or deletes one entry.
pub(super) fn set(storage: &Storage, database: &str, entry: Option<&Entry>) -> Result<()> {
    write(storage, [operation(database, entry)])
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
pub(super) fn read(storage: &Storage) -> Result<BTreeMap<String, Entry>> {
    let mut entries = BTreeMap::new();
    LocalSnapshot::take(storage.open_local(ADMIN_DATABASE_NAME)?)?.visit_keys(
        &mut |row, entry| {
            if let Some((NAMESPACE, database)) = split_row_key(row) {
                entries.insert(database.to_owned(), Entry::decode(&entry?.value));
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
        crate::forward::owner_only!(self, "unfinished_restores", |owner| owner
            .unfinished_restores());
        if self.session().is_some() {
            self.list_databases()?; // Checks the permission.
        }
        Ok(read(self)?.into_keys().collect())
    }
}
