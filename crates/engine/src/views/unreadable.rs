//! The indexer's handling of corrupt or undeserializable documents: it skips, logs and later retries them, and queries
//! report the index as incomplete.
//!
//! Such documents are damaged, or were written with other types or as raw bytes. A document leaves the
//! [list](super::skipped) when it changes. The first update after opening retries them all, because this program may be
//! able to read them.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{BorrowedDocument, Header};
use bonsaidb_core::internal::value::document::decode_failure;
use bonsaidb_core::schema::{ViewName, view};
use bonsaidb_core::{self as core, IncompleteView};
use bonsaidb_store::{Plan, Read, Snapshot, TableId};

use crate::context::Context;
use crate::index::batch::read_skipped;
use crate::sync::Latch;
use crate::tables::{ABSENT, has_rows, scan};
use crate::user_code;
use crate::views::index::Tables;
use crate::views::indexed::Replacement;
use crate::views::mapping::{Emissions, map_all};
use crate::views::update::Indexer;
use crate::views::write::EntryWriter;
use crate::views::{ViewIndex, ViewSnapshot, skipped};
use crate::{Error, Result};

/// The most skipped documents that a view logs after each opening.
const REPORTED_MAX: usize = 100;
/// The most characters of a reason, which may quote the document.
const REASON_MAX: usize = 500;

/// The header hashes of the skipped documents that were logged.
#[derive(Debug, Default)]
pub(super) struct LoggedDocuments(Latch<HashSet<u64>>);

impl LoggedDocuments {
    /// Adds a document, and returns its ordinal if it should be logged.
    fn add(&self, header: &Header) -> Option<usize> {
        let mut hasher = DefaultHasher::new();
        header.hash(&mut hasher);
        let mut reported = self.0.lock();
        let is_new = reported.len() < REPORTED_MAX && reported.insert(hasher.finish());
        is_new.then_some(reported.len())
    }
}

/// The most documents that an error names.
const NAMED_MAX: usize = 100;

/// The in-memory state of the documents that one view skips.
#[derive(Debug)]
pub(super) struct SkippedDocuments {
    name: ViewName,
    reported: LoggedDocuments,
    /// Set once the table of skipped documents was seen empty, so that queries and writes need not read it.
    was_empty: AtomicBool,
    /// Set before this process adds a row to it.
    has_skipped: AtomicBool,
    /// Set once the documents that were skipped before opening have been mapped again.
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

    /// Forgets what is known about the table, after another leader may have written to it.
    pub(super) fn reset(&self) {
        self.was_empty.store(false, Ordering::Release);
        self.was_retried.store(false, Ordering::Release);
    }

    /// Skips a document, and logs the reason.
    pub(super) fn report(&self, header: &Header, reason: &str) -> Emissions {
        let reason = reason.chars().take(REASON_MAX).collect::<String>();
        if let Some(number) = self.reported.add(header) {
            tracing::warn!(
                document = %header.id,
                db.collection.name = %self.name.collection,
                view = %self.name,
                %reason,
                "the view skipped a document"
            );
            if number == REPORTED_MAX {
                tracing::warn!(view = %self.name, "further skipped documents are not logged");
            }
        }
        self.has_skipped.store(true, Ordering::Release);
        Emissions::of_unreadable(header.revision, reason)
    }

    /// Returns the reason if a document is unreadable.
    pub(super) fn reason(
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

    /// Whether documents that were skipped before opening await their retry.
    pub(super) fn needs_retry(
        &self,
        index: &ViewIndex,
        context: &Context,
        snapshot: &Snapshot,
    ) -> Result<bool> {
        let is_follower = index.policy.is_eager() && !context.store.takes_writes();
        if context.options.read_only || is_follower || self.was_retried.load(Ordering::Acquire) {
            return Ok(false);
        }
        let has_any = has_rows(snapshot, index.tables_at(snapshot)?.skipped)?;
        if !has_any {
            // Later rows come from this program, and need no retry.
            self.was_retried.store(true, Ordering::Release);
        }
        Ok(has_any)
    }

    pub(super) fn is_known_empty(&self) -> bool {
        self.was_empty.load(Ordering::Acquire) && !self.has_skipped.load(Ordering::Acquire)
    }

    /// Whether the table of skipped documents is empty.
    pub(super) fn is_empty_at(&self, index: &Snapshot, skipped: TableId) -> Result<bool> {
        if self.is_known_empty() {
            return Ok(true);
        }
        let is_empty = !has_rows(index, skipped)?;
        self.was_empty.fetch_or(is_empty, Ordering::Release);
        Ok(is_empty)
    }

    /// Fails with [`core::Error::IncompleteView`] if the index of `snapshot` lacks documents.
    pub(super) fn check_complete_at(
        &self,
        index: &ViewIndex,
        context: &Context,
        snapshot: &ViewSnapshot,
    ) -> Result<()> {
        if self.is_known_empty() {
            return Ok(());
        }
        let collection = context.collection(&index.name.collection)?;
        let documents = (collection.documents, &collection.packing);
        let mut is_empty = true;
        // A stale index may list documents that have been repaired since.
        let tables = index.tables_at(&snapshot.index)?;
        self.check_complete(&snapshot.index, tables, |header| {
            is_empty = false;
            snapshot.is_consistent || skipped::is_unchanged(&snapshot.documents, documents, header)
        })?;
        if is_empty {
            self.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Fails if `reader` lists a skipped document for which `counts` is true.
    pub(super) fn check_complete(
        &self,
        reader: &impl Read,
        tables: Tables,
        mut counts: impl FnMut(&Header) -> bool,
    ) -> Result<()> {
        if self.is_known_empty() || tables.skipped == ABSENT {
            return Ok(());
        }
        let (mut count, mut documents) = (0, Vec::new());
        for row in scan(reader, tables.skipped)? {
            let (header, reason) = skipped::decode(&self.name, &row?)?;
            if counts(&header) {
                count += 1;
                if documents.len() < NAMED_MAX {
                    documents.push((header.id, reason));
                }
            }
        }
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

    /// Records that an eager view is built. Transactions skip no document, so an empty table stays empty.
    pub(super) fn mark_built(&self, reader: &impl Read, skipped: TableId) -> Result<()> {
        if skipped == ABSENT || !has_rows(reader, skipped)? {
            self.has_skipped.store(false, Ordering::Release);
            self.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }
}

impl Indexer<'_> {
    /// Maps the documents that were skipped before opening, and indexes those that are readable now.
    pub fn retry_skipped(&mut self) -> Result<()> {
        let (index, context) = (self.index, self.context);
        let mut from = Some(Vec::new());
        while let Some(first) = from {
            let (snapshot, state) = self.read_state()?;
            if !index.skipped.needs_retry(index, context, &snapshot)? {
                return Ok(());
            }
            let skipped = index.tables()?.skipped;
            let (documents, next) = read_skipped(&snapshot, self.collection, skipped, &first)?;
            let mut mapped = map_all(index, context, &documents)?;
            mapped.retain(|(_, emissions)| emissions.unreadable().is_none());
            // A restarted index discards its rows anyway.
            if !mapped.is_empty() && !state.cursor.is_at_start() {
                let mapped = mapped.into_iter().map(Replacement::from).collect_vec();
                let replace = |plan: &mut Plan<'_>| {
                    EntryWriter::of_build(index, plan)?
                        .replace_all(plan, &mapped, false)
                        .map(drop)
                };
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
    fn each_document_is_logged_once_up_to_a_hundred() {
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
