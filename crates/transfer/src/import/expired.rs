//! The references of imported rows to documents that have expired since their export. They get the action of their foreign key, as
//! they would have in the original database.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::reference_field::{ForeignKey, OnDelete};
use bonsaidb_core::internal::expr::evaluate::Edited;
use bonsaidb_core::internal::request::write::{Write, checkpoint_namespace};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::keyvalue::{KeyTransaction, Output};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{BrokenReference, Error, Result};

use crate::dump::manifest::{is_expiring_target, short_name};

/// The most targets that are read at once.
const TARGETS_MAX: usize = 100;

/// The time for which an imported id is remembered.
const RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);

fn key_of(collection: &CollectionName, id: &DocumentId) -> String {
    format!("{collection} {}", hex::encode(id))
}

/// Adds the record of an imported id to the transaction of its checkpoint.
pub(super) fn remember(
    keys: KeyTransaction,
    collection: &CollectionName,
    id: &DocumentId,
) -> KeyTransaction {
    let key = key_of(collection, id);
    keys.delete(&key).insert(key, 0_u64, Some(RETENTION))
}

/// Returns those ids that an import has [recorded](remember). A database with references has one shard.
pub(super) fn imported<'a>(
    database: &dyn Service,
    collection: &CollectionName,
    ids: impl Iterator<Item = &'a DocumentId> + Clone,
) -> Result<HashSet<DocumentId>> {
    let keys = KeyTransaction::new().in_namespace(checkpoint_namespace(1));
    let keys = ids
        .clone()
        .fold(keys, |keys, id| keys.get(key_of(collection, id)));
    // Access rules refuse the counter, and they hide targets that exist.
    let is_unconfined = database.call(Request::IdCounter(collection.clone()));
    let outputs = match is_unconfined
        .and_then(|_| database.call(Request::Write(Write::with_keys(Transaction::new(), keys))))
    {
        Err(Error::Unsupported(_) | Error::PermissionDenied(_)) => Vec::new(),
        read => read?.into_applied()?.keys.into_vec(),
    };
    let found = ids
        .zip(outputs)
        .filter(|(_, output)| matches!(output, Output::Value(Some(_))));
    Ok(found.map(|(id, _)| id.clone()).collect())
}

/// Deletes or clears the documents whose targets have expired. Returns whether there were any.
pub(super) fn apply(
    database: &dyn Service,
    schematic: &Schematic,
    key: &ForeignKey,
    documents: &[BorrowedDocument<'_>],
    targets: &[Vec<DocumentId>],
) -> Result<bool> {
    let mut gone = imported(database, &key.target, targets.iter().flatten())?;
    for ids in gone.iter().cloned().collect::<Vec<_>>().chunks(TARGETS_MAX) {
        let found = database.call(Request::GetMultiple(key.target.clone(), ids.to_vec()))?;
        for document in Vec::<OwnedDocument>::try_from(found)? {
            gone.remove(&document.header.id);
        }
    }
    let is_gone = |entry: &[u8]| {
        key.target_id(entry)
            .and_then(|id| DocumentId::try_from(id).ok())
            .is_some_and(|id| gone.contains(&id))
    };
    let mut transaction = Transaction::new();
    for (document, _) in documents
        .iter()
        .zip(targets)
        .filter(|(_, own)| own.iter().any(|id| gone.contains(id)))
    {
        let (collection, header) = (key.index.collection.clone(), document.header.clone());
        transaction.push(match key.on_delete {
            OnDelete::Clear(clear) => {
                let (definition, stored) = (schematic.collection(&collection)?, &document.contents);
                let edit = || {
                    clear(stored, &is_gone).map(|new| definition.keep_edit(stored, Edited::to(new)))
                };
                let cleared = catch_unwind(AssertUnwindSafe(edit));
                Operation::save(
                    collection,
                    header.id,
                    Some(header.revision),
                    cleared
                        .map_err(|_| Error::user_code("clearing a reference has panicked"))??,
                )
            }
            _ => Operation::delete(collection, header),
        });
    }
    match (!gone.is_empty()).then(|| database.call(Request::write(transaction))) {
        // The cascade of the expiry may have been faster.
        Some(Ok(_) | Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..))) => Ok(true),
        other => other.transpose().map(|_| false),
    }
}

/// Returns a warning for each foreign key of a collection whose target can expire.
pub(super) fn warnings(schematic: &Schematic, broken: &BrokenReference) -> Vec<String> {
    let keys = schematic.foreign_keys().iter().filter(|key| {
        key.index.collection == broken.collection && is_expiring_target(schematic, &key.target)
    });
    keys.map(|key| {
        let action = if matches!(key.on_delete, OnDelete::Cascade) {
            "the row is deleted"
        } else {
            "it is cleared"
        };
        format!(
            "where `{}` refers to a document of `{}` that has expired, {action}",
            key.field,
            short_name(&key.target)
        )
    })
    .collect()
}
