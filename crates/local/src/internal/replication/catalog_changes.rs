//! The changes of the list of databases since a transaction, by which a cluster node updates its copy of the list.

use std::collections::BTreeMap;

use bonsaidb_core::schema::Collection;
use bonsaidb_core::{admin, serialization};
use bonsaidb_engine::tables::{read_row, table_name};
use bonsaidb_store::{Scope, Snapshot};

use crate::Result;
use crate::catalog::CatalogEntry;
use crate::changes::{self, TRANSACTIONS_TABLE, gaps};
use crate::documents::{Packing, packed};

/// Returns the entries that have changed after transaction `id` of `_admin`, with `None` for a deleted one. Returns `None` if
/// one page of the transaction log does not have all those transactions.
///
/// # Errors
///
/// Fails if the snapshot cannot be read.
pub fn catalog_changes(
    admin: &Snapshot,
    id: u64,
) -> Result<Option<BTreeMap<u64, Option<CatalogEntry>>>> {
    let Some(log) = admin.find_table(TRANSACTIONS_TABLE, Scope::Replicated) else {
        return Ok(None);
    };
    let executed = changes::list(admin, log, id + 1, None)?;
    if id > admin.sequence().as_u64() || executed.len() as u64 != gaps::count_after(admin, id)? {
        return Ok(None);
    }
    let list = admin::Database::collection_name();
    let (packing, mut entries) = (Packing::for_reading(admin, &list), BTreeMap::new());
    let documents = executed
        .iter()
        .filter_map(|one| one.changes.documents())
        .flatten();
    for (_, changed) in documents.filter(|(collection, _)| **collection == list) {
        let mut entry = None;
        if let Some(row) = read_row(admin, &table_name(&list), &changed.id)? {
            let document = packed::document(admin, &packing, &row, changed.id.clone())?;
            entry = Some(serialization::from_slice(&document.contents)?);
        }
        entries.insert(
            changed.id.deserialize()?,
            entry.filter(CatalogEntry::is_valid),
        );
    }
    Ok(Some(entries))
}
