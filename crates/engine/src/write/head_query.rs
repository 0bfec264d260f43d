//! Queries on the *head*: the state that a plan reads, which includes commits that are not durable yet.
//!
//! Lazy indexes lag behind the head, and cannot catch up within a plan. So a query takes its snapshot beforehand. The transaction
//! log then names the documents that have changed since, and those that match the filter before or after overlay the snapshot.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator, Predicate};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_store::{ALL_KEYS, Plan, Snapshot};

use super::Writer;
use super::work::Work;
use crate::context::Context;
use crate::documents::{Collection, Documents};
use crate::limits::Budget;
use crate::query::{Overlay, Prepared};
use crate::{Error, Result, user_code};

/// The most modifications by filter in one write. Each holds a snapshot and a plan.
const QUERIES_MAX: usize = 1_024;
/// The bytes of contents whose reading or copying counts as one step.
const STEP_BYTES: u64 = 64;

/// A prepared query with the ids that it selects, across the attempts of one transaction.
pub(super) struct HeadQuery<'a> {
    context: &'a Context,
    matcher: Matcher<'a>,
    prepared: Prepared,
    /// The documents that overlaid the snapshot in the last execution.
    overlaid: Vec<(DocumentId, Option<Revision>)>,
    result: Option<Vec<DocumentId>>,
}

impl<'a> HeadQuery<'a> {
    /// Plans the query, and takes its snapshot. It may update an index, so it must not be called within a plan.
    pub fn new(writer: &'a Writer, matcher: Matcher<'a>, mut query: Query) -> Result<Self> {
        let context = &writer.context;
        query.pauses_at_budget = false;
        Ok(Self {
            context,
            matcher,
            prepared: Prepared::new(context, &writer.views, query, None.into())?,
            overlaid: Vec::new(),
            result: None,
        })
    }

    /// Returns the result on the state of `plan`.
    ///
    /// Any concurrent write to the collection causes another attempt. That executes the query again only if the write matters to it.
    pub fn run(&mut self, plan: &mut Plan<'_>, work: &mut Work) -> Result<&[DocumentId]> {
        plan.guard_range(self.matcher.collection.documents, ALL_KEYS);
        let overlay = self.changes(plan, work)?;
        let revisions = overlay
            .iter()
            .map(|(id, new)| (id.clone(), new.as_ref().map(|new| new.header.revision)));
        let overlaid = revisions.collect_vec();
        let has_expired = self.prepared.refresh_expiry(self.matcher.collection)?;
        let result = match self.result.take() {
            Some(result) if !has_expired && overlaid == self.overlaid => result,
            _ => {
                let (prepared, headers) = (&mut self.prepared, &Projection::Headers);
                let page = prepared.rows(self.context, headers, &overlay, Budget::RESPONSE)?;
                let rows = page.documents.into_iter();
                rows.map(|row| row.header.id).collect_vec()
            }
        };
        self.overlaid = overlaid;
        // Without a scan budget, its own rows are free.
        if self.prepared.has_budget() {
            work.spend_query(self.context, self.prepared.rows_read())?;
        }
        Ok(self.result.insert(result).as_slice())
    }

    /// Returns the changes from the snapshot to `plan` that can affect the result.
    fn changes(&mut self, plan: &Plan<'_>, work: &mut Work) -> Result<Overlay> {
        let (snapshot, collection) = (self.prepared.snapshot(), self.matcher.collection);
        let ids = changed_ids(self.context, collection, snapshot, plan)?;
        let (before, mut overlay) = (
            Documents {
                reader: snapshot,
                collection,
            },
            Overlay::new(),
        );
        work.spend_rows(self.context, ids.len() as u64)?;
        for id in ids {
            // The executor reports or skips a document that cannot be evaluated.
            let mut may_match = |document: &OwnedDocument| {
                self.prepared.admits(collection, document).unwrap_or(true)
                    && self.matcher.matches(document).unwrap_or(true)
            };
            let new = collection.read_live(plan, &id)?.filter(&mut may_match);
            if new.is_some()
                || before
                    .get(&id)
                    .map_or(true, |old| old.as_ref().is_some_and(&mut may_match))
            {
                overlay.insert(id, new);
            }
            work.spend_steps(self.context, self.matcher.take_steps())?;
        }
        Ok(overlay)
    }
}

/// Returns the documents of a collection that may differ between a snapshot and a plan.
pub(super) fn changed_ids(
    context: &Context,
    collection: &Collection,
    snapshot: &Snapshot,
    plan: &Plan<'_>,
) -> Result<BTreeSet<DocumentId>> {
    let range = [snapshot.sequence(), plan.sequence()];
    let mut ids = (context.transaction_log)
        .changed(plan, range, collection.documents)?
        .ok_or_else(|| conflict(context, collection))?;
    for id in plan.written_keys(collection.documents) {
        ids.insert(id.try_into()?);
    }
    Ok(ids)
}

/// A filter that is bound to a collection.
pub(super) struct Matcher<'a> {
    collection: &'a Collection,
    evaluator: Evaluator,
    pub predicate: Predicate,
    steps: u64,
}

impl<'a> Matcher<'a> {
    pub fn new(context: &Context, collection: &'a Collection, filter: &Filter) -> Result<Self> {
        user_code::call("binding a filter", || {
            let evaluator = context.schematic.evaluator(&collection.name)?;
            evaluator.predicate(filter).map(|predicate| Self {
                collection,
                evaluator,
                predicate,
                steps: 0,
            })
        })
    }

    pub fn matches(&mut self, OwnedDocument { header, contents }: &OwnedDocument) -> Result<bool> {
        let before = self.evaluator.steps();
        let matches = user_code::call(display::Document(&self.collection.name, &header.id), || {
            self.evaluator
                .row(&header.id, Contents::Plain(contents))
                .matches(&self.predicate)
        });
        self.steps += self.evaluator.steps() - before + contents.len() as u64 / STEP_BYTES;
        matches
    }

    /// Returns the steps since the last call.
    pub fn take_steps(&mut self) -> u64 {
        std::mem::take(&mut self.steps)
    }
}

/// Counts a conflict, and returns its error.
pub(super) fn conflict(context: &Context, collection: &Collection) -> Error {
    context.store.count_conflict();
    core::Error::TransactionConflict {
        collection: collection.name.clone(),
        attempts: 1,
    }
    .into()
}

#[inline]
pub(super) fn check_query_count(count: usize) -> Result<()> {
    if count <= QUERIES_MAX {
        return Ok(());
    }
    Err(core::Error::limit_exceeded(format!(
        "a write may have {QUERIES_MAX} filters: combine them, or use `transact`"
    ))
    .into())
}

/// An operation is authorized for its own collection only.
pub(super) fn check_collection(query: &Query, collection: &Collection) -> Result<()> {
    if query.collection == collection.name {
        return Ok(());
    }
    let text = format!(
        "an operation on `{}` has a query on `{}`",
        collection.name, query.collection
    );
    Err(core::Error::invalid_request(text).into())
}
