//! The deferred check of a collection's foreign keys, after an import has stored documents before their targets.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::connection::{Bound, Range, Sort};
use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::internal::request::page::Selection;
use bonsaidb_core::internal::request::{PAGE_BYTES, Request, Service};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{BrokenReference, Error, Result};
use serde::{Deserialize, Serialize};

/// The most documents of a step. It keeps a server from reading far ahead.
const DOCUMENTS_MAX: u32 = 1_000;

/// The result of one step of the check.
#[derive(Serialize, Deserialize)]
pub(super) enum Checked {
    UpTo(DocumentId),
    All,
    Dangling(Box<BrokenReference>),
}

/// Checks one page of the documents after an id.
pub(super) fn check_page(
    database: &dyn Service,
    schematic: &Schematic,
    collection: &CollectionName,
    after: Option<DocumentId>,
) -> Result<Checked> {
    let ids = Range {
        start: after.map_or(Bound::Unbounded, Bound::Excluded),
        end: Bound::Unbounded,
    };
    let mut pages = database.scan(
        Selection::documents(collection, ids, Sort::Ascending, Some(DOCUMENTS_MAX), true),
        PAGE_BYTES,
    )?;
    while let Some(mut page) = pages.next_page()? {
        if let Some(damaged) = page.damaged.pop() {
            return Err(damaged.error);
        }
        let documents = page
            .documents
            .into_iter()
            .map(|document| BorrowedDocument {
                header: document.header,
                contents: document.contents.into(),
            })
            .collect::<Vec<_>>();
        let Some(last) = documents.last() else {
            continue;
        };
        for key in schematic
            .foreign_keys()
            .iter()
            .filter(|key| key.index.collection == *collection)
        {
            if let Some(broken) = find_dangling(database, schematic, key, &documents)? {
                return Ok(Checked::Dangling(broken));
            }
        }
        return Ok(Checked::UpTo(last.header.id.clone()));
    }
    Ok(Checked::All)
}

fn find_dangling(
    database: &dyn Service,
    schematic: &Schematic,
    key: &ForeignKey,
    documents: &[BorrowedDocument<'_>],
) -> Result<Option<Box<BrokenReference>>> {
    let (index, mut referrers) = (key.field_index(schematic)?, BTreeMap::new());
    for document in documents {
        let entries = catch_unwind(AssertUnwindSafe(|| index.map(document)))
            .map_err(|_| Error::UserCode("the type's `Deserialize` has panicked".to_owned()))??;
        for target in entries.iter().filter_map(|entry| key.target_id(&entry.key)) {
            referrers
                .entry(DocumentId::try_from(target)?)
                .or_insert(&document.header.id);
        }
    }
    if referrers.is_empty() {
        return Ok(None);
    }

    // Unlike reads, these checks transfer no contents.
    let checks = referrers
        .keys()
        .map(|target| Operation::check_document_id_exists(key.target.clone(), target.clone()));
    match database.call(Request::write(Transaction {
        operations: checks.collect(),
    })) {
        Err(Error::DocumentNotFound(_, target)) if referrers.contains_key(&*target) => {
            Ok(Some(key.broken(referrers[&*target].clone(), *target)))
        }
        checked => checked.map(|_| None),
    }
}
