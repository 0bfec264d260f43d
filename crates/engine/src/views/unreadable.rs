//! Documents that cannot be read: an index leaves them out and lists them, so that the others stay indexed.
//!
//! They were written by a program with other types, or as raw bytes, or are damaged. What is [left out](super::left_out) is forgotten when the
//! document changes. The first run of a view after its database was opened maps these documents again: this program
//! may be able to read them.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::document::{BorrowedDocument, DocumentId, Header, decode_failure};
use bonsaidb_core::schema::{ViewName, view};
use bonsaidb_core::shown;
use bonsaidb_core::{self as core, IncompleteView};
use bonsaidb_store::{Plan, Read, Snapshot, TableId};

use crate::Error;
use crate::context::Context;
use crate::index::batch::read_skipped;
use crate::sync::Latch;
use crate::tables::{ABSENT, has_rows, scan};
use crate::user_code;
use crate::views::index::Tables;
use crate::views::mapping::{Emissions, map_all};
use crate::views::update::Indexer;
use crate::views::write::EntryWriter;
use crate::views::{ViewIndex, ViewSnapshot, skipped};

/// Of how many documents a view reports that they cannot be read, each time a database is open.
const REPORTED_MAX: usize = 100;
/// How long a reason may be, in characters: it may repeat what is in the document.
const REASON_MAX: usize = 500;

/// The documents of which it was said already that they cannot be read, as hashes of their headers.
#[derive(Debug, Default)]
pub(super) struct LoggedDocuments(Latch<HashSet<u64>>);

impl LoggedDocuments {
    /// Takes note of a document. Returns the number it has among those that are to be reported.
    fn add(&self, header: &Header) -> Option<usize> {
        let mut hasher = DefaultHasher::new();
        header.hash(&mut hasher);
        let mut reported = self.0.lock();
        let is_new = reported.len() < REPORTED_MAX && reported.insert(hasher.finish());
        is_new.then_some(reported.len())
    }
}

/// How many documents an error names.
const NAMED_MAX: usize = 100;

/// The in-memory state of the documents that one view skips.
#[derive(Debug)]
pub(super) struct SkippedDocuments {
    name: ViewName,
    reported: LoggedDocuments,
    /// Set once the table was seen empty.
    was_empty: AtomicBool,
    /// Set before this process adds a row to it.
    has_skipped: AtomicBool,
    /// Set once the documents were mapped again that were left out when the database was opened.
    was_retried: AtomicBool,
}

impl SkippedDocuments {
    pub fn new(name: ViewName) -> Self {
        Self {
            name,
            reported: LoggedDocuments::default(),
            was_empty: false.into(),
            has_skipped: false.into(),
            was_retried: false.into(),
        }
    }

    /// Leaves out a document that cannot be read; `error` is what came of mapping it. Fails with that if the document
    /// is not at fault.
    pub(super) fn skip(
        &self,
        view: &dyn view::Serialized,
        document: &BorrowedDocument<'_>,
        error: Error,
    ) -> Result<Emissions, Error> {
        let header = &document.header;
        let Some(reason) = self.reason(view, document) else {
            return Err(error);
        };
        Ok(self.report(header, &reason))
    }

    /// Leaves out a document that is damaged.
    pub(super) fn skip_damaged(&self, header: &Header) -> Emissions {
        let reason = shown::damaged(&self.name.collection, &header.id);
        self.report(header, &reason)
    }

    /// Leaves out a document, and says why.
    pub(super) fn report(&self, header: &Header, reason: &str) -> Emissions {
        let reason = reason.chars().take(REASON_MAX).collect::<String>();
        if let Some(number) = self.reported.add(header) {
            tracing::warn!(
                document = %header.id, db.collection.name = %self.name.collection, view = %self.name, %reason,
                "the view leaves a document out"
            );
            if number == REPORTED_MAX {
                tracing::warn!(view = %self.name, "further documents that are left out are not reported");
            }
        }
        self.has_skipped.store(true, Ordering::Release);
        Emissions::of_unreadable(header.revision, reason)
    }

    /// Why a document cannot be read, if that is so.
    fn reason(
        &self,
        view: &dyn view::Serialized,
        document: &BorrowedDocument<'_>,
    ) -> Option<String> {
        let read = || Ok::<_, Error>(view.check_document(document));
        match user_code::call("deserialization", read) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return Some(error.to_string()),
            Err(panic) => return Some(panic.to_string()),
        }
        // A map function over bytes may have read the document itself.
        decode_failure::take(&self.name.collection, &document.header).map(|error| error.to_string())
    }

    /// Whether documents are to be mapped again that were left out when the database was opened.
    pub(super) fn needs_retry(
        &self,
        index: &ViewIndex,
        context: &Context,
        snapshot: &Snapshot,
    ) -> Result<bool, Error> {
        let is_the_leaders = index.policy.is_eager() && !context.store.takes_writes();
        if context.options.read_only || is_the_leaders || self.was_retried.load(Ordering::Acquire) {
            return Ok(false);
        }
        let has_any = has_rows(snapshot, index.tables_at(snapshot)?.skipped)?;
        if !has_any {
            // What comes later is left out by this program.
            self.was_retried.store(true, Ordering::Release);
        }
        Ok(has_any)
    }

    fn is_certain(&self) -> bool {
        self.was_empty.load(Ordering::Acquire) && !self.has_skipped.load(Ordering::Acquire)
    }

    /// Fails with [`core::Error::IncompleteView`] if the index of `snapshot` lacks documents.
    pub(super) fn expect_complete_at(
        &self,
        index: &ViewIndex,
        context: &Context,
        snapshot: &ViewSnapshot,
    ) -> Result<(), Error> {
        if self.is_certain() {
            return Ok(());
        }
        let documents = context.collection(&self.name.collection)?.documents;
        let mut is_empty = true;
        // An index that is behind may list documents that were mended since.
        self.expect_complete(
            &snapshot.index,
            index.tables_at(&snapshot.index)?,
            |header| {
                is_empty = false;
                snapshot.is_consistent
                    || skipped::is_unchanged(&snapshot.documents, documents, header)
            },
        )?;
        if is_empty {
            self.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Does the same for any reader, and counts only the documents that pass `counts`.
    pub(super) fn expect_complete(
        &self,
        reader: &impl Read,
        tables: Tables,
        mut counts: impl FnMut(&Header) -> bool,
    ) -> Result<(), Error> {
        if self.is_certain() || tables.skipped == ABSENT {
            return Ok(());
        }
        let (mut count, mut documents) = (0, Vec::new());
        let mut rows = scan(reader, tables.skipped)?;
        rows.visit(|id, row| {
            let (revision, reason) = skipped::decode(&self.name, row)?;
            let header = Header {
                id: DocumentId::try_from(id)?,
                revision,
            };
            if counts(&header) {
                count += 1;
                if documents.len() < NAMED_MAX {
                    documents.push((header.id, reason));
                }
            }
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if count == 0 {
            return Ok(());
        }
        let view = self.name.clone();
        Err(core::Error::IncompleteView(Box::new(IncompleteView {
            view,
            count,
            documents,
        }))
        .into())
    }

    /// Notes that a strict view is built. Transactions leave no document out, so an empty table stays empty.
    pub(super) fn mark_built(&self, reader: &impl Read, skipped: TableId) -> Result<(), Error> {
        if skipped == ABSENT || !has_rows(reader, skipped)? {
            self.has_skipped.store(false, Ordering::Release);
            self.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }
}

impl Indexer<'_> {
    /// Maps the documents that were left out when the database was opened, and indexes those that can be read now.
    pub fn retry_skipped(&mut self) -> Result<(), Error> {
        let (index, context) = (self.index, self.context);
        let mut from = Some(Vec::new());
        while let Some(first) = from {
            let (snapshot, state) = self.next()?;
            if !index.skipped.needs_retry(index, context, &snapshot)? {
                return Ok(());
            }
            let skipped = index.tables()?.skipped;
            let (documents, next) = read_skipped(&snapshot, self.collection, skipped, &first)?;
            let mut mapped = map_all(
                self.view,
                index,
                &documents,
                context.options.parallelization,
            )?;
            mapped.retain(|(_, emissions)| emissions.unreadable().is_none());
            if !mapped.is_empty() {
                let replace =
                    |plan: &mut Plan<'_>| EntryWriter::new(index, plan)?.replace_all(plan, &mapped);
                self.write_state(&state, replace)?;
                context.count_changes(mapped.len() as u64);
            }
            from = next;
        }
        index.skipped.was_retried.store(true, Ordering::Release);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{DocumentId, Revision};

    use super::*;

    #[test]
    fn a_document_is_reported_once_and_a_hundred_are() {
        let reported = LoggedDocuments::default();
        let header = |id| Header {
            id: DocumentId::from_u64(id),
            revision: Revision::new(b"?"),
        };
        let added = [1, 1, 2, 1, 2].map(|id| reported.add(&header(id)));
        assert_eq!(added, [Some(1), None, Some(2), None, None]);
        let more = (0..1_000).filter_map(|id| reported.add(&header(id)));
        assert_eq!(more.last(), Some(REPORTED_MAX));
    }
}
