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

use super::expired;
use crate::dump::manifest::short_name;

/// The most times that a page is read again, after the actions for expired targets.
const ATTEMPTS_MAX: usize = 64;

/// The most documents of a step. It keeps a server from reading far ahead.
const DOCUMENTS_MAX: u32 = 1_000;

/// The result of one step of the check.
#[derive(Serialize, Deserialize)]
pub(super) enum Checked {
    UpTo(DocumentId),
    All,
    Dangling(Box<BrokenReference>),
}

/// Refuses new ids for a collection that others can refer to. Their references would lead to unrelated documents.
pub(super) fn check_renumber(schematic: &Schematic, collection: &CollectionName) -> Result<()> {
    match schematic
        .foreign_keys()
        .iter()
        .find(|key| key.target == *collection)
    {
        Some(key) if schematic.collection(collection)?.natural_id.is_none() => {
            Err(Error::invalid_request(format_args!(
                "`renumber` is refused for `{}`: field `{}` of `{}` would refer to the wrong \
             documents. Keep the ids. If nothing refers to these rows, leave their ids out with \
             `ignore`",
                short_name(collection),
                key.field,
                short_name(&key.index.collection)
            )))
        }
        _ => Ok(()),
    }
}

/// Checks one page of the documents after an id.
pub(super) fn check_page(
    database: &dyn Service,
    schematic: &Schematic,
    collection: &CollectionName,
    after: Option<&DocumentId>,
) -> Result<Checked> {
    let mut attempts = 0..ATTEMPTS_MAX;
    loop {
        if let Some(checked) = try_page(
            database,
            schematic,
            collection,
            after,
            attempts.next().is_some(),
        )? {
            return Ok(checked);
        }
    }
}

/// Returns `None` if it has changed documents whose targets have expired, which it does if it `may_change`.
fn try_page(
    database: &dyn Service,
    schematic: &Schematic,
    collection: &CollectionName,
    after: Option<&DocumentId>,
    may_change: bool,
) -> Result<Option<Checked>> {
    let ids = Range {
        start: after.cloned().map_or(Bound::Unbounded, Bound::Excluded),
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
            let targets = targets(schematic, key, &documents)?;
            if let Some(broken) = find_dangling(database, key, &documents, &targets)? {
                let has_changed =
                    may_change && expired::apply(database, schematic, key, &documents, &targets)?;
                return Ok((!has_changed).then_some(Checked::Dangling(broken)));
            }
        }
        return Ok(Some(Checked::UpTo(last.header.id.clone())));
    }
    Ok(Some(Checked::All))
}

/// Returns the ids that each document refers to.
fn targets(
    schematic: &Schematic,
    key: &ForeignKey,
    documents: &[BorrowedDocument<'_>],
) -> Result<Vec<Vec<DocumentId>>> {
    let index = key.field_index(schematic)?;
    let of = |document| {
        let entries = catch_unwind(AssertUnwindSafe(|| index.map(document)))
            .map_err(|_| Error::UserCode("the type's `Deserialize` has panicked".to_owned()))??;
        entries
            .iter()
            .filter_map(|entry| key.target_id(&entry.key))
            .map(DocumentId::try_from)
            .collect()
    };
    documents.iter().map(of).collect()
}

fn find_dangling(
    database: &dyn Service,
    key: &ForeignKey,
    documents: &[BorrowedDocument<'_>],
    targets: &[Vec<DocumentId>],
) -> Result<Option<Box<BrokenReference>>> {
    let mut referrers = BTreeMap::new();
    for (document, own) in documents.iter().zip(targets) {
        for target in own {
            referrers
                .entry(target.clone())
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
