//! The export, as JSON lines, of the current values of the documents and keys that a database's last transactions
//! changed. An operator uses it to recover writes that a forced failover discarded. For an encrypted database, it lists
//! only transaction ids.

use std::io::Write;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::value::json;
use bonsaidb_core::keyvalue::{Numeric, Value as KeyValue};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{ChangedKey, Changes};
use bonsaidb_engine::tables::{read_row, table_name};
use bonsaidb_store::{Scope, Snapshot};
use serde_json::{Value, json};

use super::Replication;
use crate::Result;
use crate::changes::{self, TRANSACTIONS_TABLE, gaps};
use crate::description::Description;
use crate::documents::{Packing, packed};
use crate::kv::{Entry, KEYS_TABLE, row_key_of};

impl Replication<'_> {
    /// Writes one line with the current value of each document and key that changed after transaction `id`. Returns the
    /// number of transactions. For an encrypted database, it writes only the transaction ids.
    ///
    /// # Errors
    ///
    /// Fails if the database cannot be opened or read, or writing to `to` fails. Damage is reported in the output
    /// instead.
    pub fn export_after(self, database: &str, mut id: u64, to: &mut dyn Write) -> Result<u64> {
        let store = self.0.store().database(database)?;
        let snapshot = store.snapshot()?;
        let mut count = 0;
        let Some(table) = snapshot.find_table(TRANSACTIONS_TABLE, Scope::Replicated) else {
            return Ok(0);
        };
        loop {
            let page = match changes::list(&snapshot, table, id + 1, None) {
                Err(error) if error.is_damaged_data() => {
                    writeln!(
                        to,
                        "{}",
                        json!({ "database": database, "after": id, "error": error.to_string() })
                    )?;
                    return Ok(count + gaps::count_after(&snapshot, id).unwrap_or(1));
                }
                page => page?,
            };
            if page.is_empty() {
                return Ok(count);
            }
            for executed in page {
                id = executed.id;
                count += 1;
                let mut write = |line: Result<Value>| {
                    // One damaged value must not end the export.
                    let mut line =
                        line.unwrap_or_else(|error| json!({ "error": error.to_string() }));
                    line["database"] = database.into();
                    line["transaction"] = id.into();
                    writeln!(to, "{line}")
                };
                match &executed.changes {
                    _ if store.is_encrypted() => write(Ok(json!({ "encrypted": true })))?,
                    Changes::Documents(changes) => {
                        for (collection, changed) in changes {
                            write(document(&snapshot, collection, &changed.id))?;
                        }
                    }
                    Changes::Keys(changes) => {
                        for changed in changes {
                            write(key(&snapshot, changed))?;
                        }
                    }
                }
            }
        }
    }
}

fn contents(bytes: &[u8]) -> Value {
    json::to_tree(&json::decode(bytes))
}

fn document(snapshot: &Snapshot, collection: &CollectionName, id: &DocumentId) -> Result<Value> {
    let layout = Description::of_collection(snapshot, collection)?.map(|described| described.key);
    let mut line =
        json!({ "collection": collection.to_string(), "id": json::id_json(layout.as_ref(), id) });
    if let Some(stored) = read_row(snapshot, &table_name(collection), id)? {
        let packing = Packing::for_reading(snapshot, collection);
        let document = packed::document(snapshot, &packing, &stored, id.clone())?;
        line["contents"] = contents(versions::split(&document.contents).1);
    } else {
        line["deleted"] = true.into();
    }
    Ok(line)
}

fn key(snapshot: &Snapshot, changed: &ChangedKey) -> Result<Value> {
    let key = row_key_of(changed.namespace.as_deref(), &changed.key)?;
    let mut line = json!({ "namespace": changed.namespace, "key": changed.key });
    if let Some(stored) = read_row(snapshot, KEYS_TABLE, &key)? {
        line["value"] = match Entry::decode(&key, &stored)?.value {
            KeyValue::Bytes(bytes) => contents(&bytes),
            KeyValue::Numeric(Numeric::Integer(number)) => number.into(),
            KeyValue::Numeric(Numeric::UnsignedInteger(number)) => number.into(),
            KeyValue::Numeric(Numeric::Float(number)) => number.into(),
        };
    } else {
        line["deleted"] = true.into();
    }
    Ok(line)
}
