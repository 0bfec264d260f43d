//! The proof that a collection's `#[natural_id]` field equals the id in every document, without which queries must read the field.
//!
//! Writes enforce the equality, but documents may predate the attribute or the version of the type, or come from a backup. A row of the
//! meta table names the field and version under which all were written. Without it, one scan in each process decides.

use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};
use bonsaidb_store::{Plan, Read, Scope, Snapshot};

use super::{Collection, packed};
use crate::tables::{META_TABLE, continue_if, has_rows, table_name};
use crate::{Error, Result};

fn row_key(collection: &CollectionName) -> Vec<u8> {
    format!("natural-id/{}", collection.encoded()).into_bytes()
}

fn row_value(schematic: &Schematic, collection: &CollectionName) -> Option<Vec<u8>> {
    let field = schematic.evaluator(collection).ok()?.natural_id()?;
    Some(
        format!(
            "{} {}",
            DisplayPath(&field),
            schematic.collection(collection).ok()?.version
        )
        .into_bytes(),
    )
}

/// Writes the row for an empty collection, and removes that of another schema.
pub(super) fn update(
    plan: &mut Plan<'_>,
    schematic: &Schematic,
    collection: &CollectionName,
) -> Result<()> {
    let meta = plan.table(META_TABLE, Scope::Replicated)?;
    let documents = plan.table(&table_name(collection), Scope::Replicated)?;
    let (key, wanted) = (row_key(collection), row_value(schematic, collection));
    // A damaged row proves nothing either.
    let Ok(stored) = plan.get(meta, &key) else {
        return Ok(());
    };
    match wanted {
        _ if stored == wanted => {}
        Some(wanted) if !has_rows(plan, documents).unwrap_or(true) => plan.put(meta, key, wanted),
        _ if stored.is_some() => plan.delete(meta, key),
        _ => {}
    }
    Ok(())
}

/// Records that a restore has stored a document whose field differs from its id.
pub fn record_mismatch(plan: &mut Plan<'_>, collection: &Collection) {
    plan.put(collection.meta, row_key(&collection.name), Vec::new());
}

/// Returns whether the field equals the id in all documents that decode.
pub fn all_match(
    snapshot: &Snapshot,
    schematic: &Schematic,
    collection: &Collection,
) -> Result<bool> {
    if let Some(stored) = snapshot.get(collection.meta, &row_key(&collection.name))? {
        return Ok(Some(stored) == row_value(schematic, &collection.name));
    }
    if let Some(scanned) = collection.natural_ids_match.get() {
        return Ok(*scanned);
    }
    let mut matches = true;
    let scan = snapshot
        .range_from(collection.documents, &[])?
        .visit(|id, row| {
            let document = packed::document(snapshot, &collection.packing, row, id.try_into()?)?;
            matches = collection
                .natural_id(None, &document.contents)
                .is_none_or(|field| *field == document.header.id);
            Ok::<_, Error>(continue_if(matches))
        });
    Ok(*collection
        .natural_ids_match
        .get_or_init(|| scan.is_ok() && matches))
}
