//! The references of imported rows to documents that have expired since their export. They get the action of their foreign key, as
//! they would have in the original database.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::reference_field::{ForeignKey, OnDelete};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{BrokenReference, Error, Result};

use super::checkpoint::Checkpoints;
use crate::dump::manifest::{is_expiring_target, short_name};

/// The most targets that are read at once.
const TARGETS_MAX: usize = 100;

/// A collection whose missing documents may have expired.
pub(super) struct ExpiringTarget {
    /// The greatest id that it ever had, if ids are sequential.
    last_id: Option<DocumentId>,
}

impl ExpiringTarget {
    /// Returns `None` unless the documents can expire, and an import of them has finished.
    pub fn find(
        database: &dyn Service,
        schematic: &Schematic,
        name: &CollectionName,
    ) -> Result<Option<Self>> {
        if !is_expiring_target(schematic, name) || !Checkpoints::is_imported(database, name)? {
            return Ok(None);
        }
        match database.call(Request::IdCounter(name.clone())) {
            // Access rules refuse it, and they hide targets that exist.
            Err(Error::Unsupported(_) | Error::PermissionDenied(_)) => Ok(None),
            counter => Ok(Some(Self {
                last_id: counter?.try_into()?,
            })),
        }
    }

    pub fn may_have_had(&self, id: &DocumentId) -> bool {
        self.last_id.as_ref().is_none_or(|last| id <= last)
    }

    /// Deletes or clears the documents whose targets have expired. Returns whether there were any.
    pub fn apply(
        &self,
        database: &dyn Service,
        key: &ForeignKey,
        documents: &[BorrowedDocument<'_>],
        targets: &[Vec<DocumentId>],
    ) -> Result<bool> {
        let mut gone: HashSet<_> = targets
            .iter()
            .flatten()
            .filter(|id| self.may_have_had(id))
            .cloned()
            .collect();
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
                    let cleared =
                        catch_unwind(AssertUnwindSafe(|| clear(&document.contents, &is_gone)));
                    Operation::update(
                        collection,
                        header,
                        cleared
                            .map_err(|_| Error::user_code("clearing a reference has panicked"))??,
                    )
                }
                _ => Operation::delete(collection, header),
            });
        }
        match (!gone.is_empty()).then(|| database.call(Request::write(transaction))) {
            // The cascade of the expiry may have been faster.
            Some(Ok(_) | Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..))) => {
                Ok(true)
            }
            other => other.transpose().map(|_| false),
        }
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
