//! The proof that a collection's `#[natural_id]` field equals the id in every document, without which queries must read the field.
//!
//! Writes enforce the equality, but documents may predate the attribute or the version of the type, or come from a backup. A row of the
//! meta table names the field and version under which all were written. Without it, one scan in each process decides.
//! A replica also checks the documents that have changed since, because its leader may lack the attribute. All nodes thus decide by
//! the documents, not by their roles, and accept the same page tokens.
//!
//! A field with `#[generated_id]` has the same row. Without it, a [fill](super::Fill) is due, which writes the field and then the row.

use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::WriteId;
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};
use bonsaidb_store::{Database, Plan, Read, Scope, Sequence, Snapshot};

use super::{Collection, packed};
use crate::changes::TransactionLog;
use crate::tables::{META_TABLE, continue_if, has_rows, table_name};
use crate::{Error, Result};

/// The start of the keys of all collections.
pub(crate) const KEY_PREFIX: &str = "natural-id/";
/// The end of the row while a generated id is missing from unreadable documents. Another type may read them, so the next opening
/// removes such a row.
const PROVISIONAL: &[u8] = b" provisional";

/// The field with `#[generated_id]`.
#[derive(Debug)]
pub struct GeneratedId {
    pub write: WriteId,
    /// Its path, for messages.
    pub path: String,
    /// The value of the row.
    proof: Vec<u8>,
    /// Whether this engine has met a document into which it could not write the id.
    has_unreadable: AtomicBool,
}

impl GeneratedId {
    /// Returns `None` for a collection without such a field.
    pub(super) fn of(schematic: &Schematic, collection: &CollectionName) -> Option<Box<Self>> {
        let write = schematic.collection(collection).ok()?.write_id?;
        let path = schematic.evaluator(collection).ok()?.natural_id();
        Some(Box::new(Self {
            write,
            path: DisplayPath(&path.unwrap_or_default()).to_string(),
            proof: row_value(schematic, collection)?,
            has_unreadable: AtomicBool::new(false),
        }))
    }

    /// Whether all readable documents have their id in the field. A damaged row proves nothing.
    pub fn is_written(&self, reader: &dyn Read, collection: &Collection) -> bool {
        let row = reader.get(collection.meta, &row_key(&collection.name));
        row.is_ok_and(|row| {
            row.is_some_and(|row| row.strip_suffix(PROVISIONAL).unwrap_or(&row) == self.proof)
        })
    }

    /// Notes a document that does not decode.
    pub fn note_unreadable(&self) {
        self.has_unreadable.store(true, Ordering::Relaxed);
    }

    /// Records that all readable documents have their id in the field.
    pub fn record(&self, plan: &mut Plan<'_>, collection: &Collection) {
        let mut row = self.proof.clone();
        if self.has_unreadable.load(Ordering::Relaxed) {
            row.extend_from_slice(PROVISIONAL);
        }
        plan.put(collection.meta, row_key(&collection.name), row);
    }
}

fn row_key(collection: &CollectionName) -> Vec<u8> {
    format!("{KEY_PREFIX}{}", collection.encoded()).into_bytes()
}

fn row_value(schematic: &Schematic, collection: &CollectionName) -> Option<Vec<u8>> {
    let definition = schematic.collection(collection).ok()?;
    let field = schematic.evaluator(collection).ok()?.natural_id();
    // A generated id needs the row also in a type without reflection.
    let field = field.or_else(|| definition.write_id.map(|_| Vec::new()))?;
    Some(format!("{} {}", DisplayPath(&field), definition.version).into_bytes())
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

/// The result of comparing the field with the ids. A greater one replaces a lesser one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Comparison {
    #[default]
    Pending,
    /// They were equal in all documents after this transaction.
    EqualAt(Sequence),
    Different,
}

/// Returns whether the field now equals the id in all documents that decode.
pub fn all_match(
    store: &Database,
    log: &TransactionLog,
    schematic: &Schematic,
    collection: &Collection,
) -> Result<bool> {
    if collection.generated_id.is_some() {
        return Ok(true); // The collection serves nothing before its fill.
    }
    let snapshot = store.snapshot()?;
    if let Some(stored) = snapshot.get(collection.meta, &row_key(&collection.name))? {
        return Ok(Some(stored) == row_value(schematic, &collection.name));
    }
    let known = *collection.natural_id_comparison.lock();
    let now = snapshot.sequence();
    let since = match known {
        Comparison::Pending => None,
        Comparison::EqualAt(then) if then < now && store.is_replicated() => Some(then),
        Comparison::EqualAt(_) => return Ok(true),
        Comparison::Different => return Ok(false),
    };
    let found = match compare(log, &snapshot, collection, since) {
        Ok(true) => Comparison::EqualAt(now),
        Err(error) if since.is_some() && !error.is_damaged_data() => return Err(error),
        _ => Comparison::Different,
    };
    let mut latest = collection.natural_id_comparison.lock();
    *latest = found.max(*latest);
    Ok(*latest != Comparison::Different)
}

/// Returns whether the field equals the id in the documents that have changed after `since`, or in all if those are unknown.
fn compare(
    log: &TransactionLog,
    snapshot: &Snapshot,
    collection: &Collection,
    since: Option<Sequence>,
) -> Result<bool> {
    let is_equal = |id: DocumentId, row: &[u8]| {
        let document = packed::document(snapshot, &collection.packing, row, id)?;
        let field = collection.natural_id(None, &document.contents);
        Ok::<_, Error>(field.is_none_or(|field| *field == document.header.id))
    };
    let documents = collection.documents;
    if let Some(since) = since
        && let Ok(Some(changed)) = log.changed(snapshot, [since, snapshot.sequence()], documents)
    {
        for id in changed {
            let row = snapshot.get(documents, &id)?;
            if let Some(row) = row
                && !is_equal(id, &row)?
            {
                return Ok(false);
            }
        }
        return Ok(true);
    }
    let mut matches = true;
    snapshot.range_from(documents, &[])?.visit(|id, row| {
        matches = is_equal(DocumentId::try_from(id)?, row)?;
        Ok::<_, Error>(continue_if(matches))
    })?;
    Ok(matches)
}
