//! [`Prepared`]: a query with its plan and its snapshot.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::page::{Page, Token};
use bonsaidb_core::internal::request::query::HitDetails;
use bonsaidb_core::internal::request::query::{Aggregation, Group, Projection, Query, Yields};
use bonsaidb_store::Snapshot;

use super::aggregate::aggregate;
use super::bind::{BoundAggregation, BoundQuery};
use super::choose::{Sources, Views, choose};
use super::join::Joins;
use super::pinned::Pinned;
use super::plan::Plan;
use super::rows::Stored;
use super::scanner::Scanner;
use super::scope::{ScopeTest, parent_lookup};
use crate::context::Context;
use crate::documents::{Collection, natural_ids};
use crate::limits::Budget;
use crate::views::{EntryRange, Expired};
use crate::{Error, Result, user_code};

/// Uncommitted documents, which replace those of the snapshot. `None` hides one.
pub type Overlay = BTreeMap<DocumentId, Option<OwnedDocument>>;

pub(super) static NO_OVERLAY: Overlay = Overlay::new();

/// A query that is ready to run, any number of times.
pub struct Prepared {
    pub(super) bound: BoundQuery,
    pub(super) plan: Plan,
    pub(super) sources: Sources,
    expired: Option<Expired>,
    pub(super) joins: Option<Arc<Joins>>,
    rows_read: u64,
    /// The ranges of the plan, each with the position of its path.
    pub(super) ranges: OnceLock<Vec<(usize, EntryRange)>>,
}

/// The constant inputs of one execution.
pub(super) struct Execution<'a> {
    pub context: &'a Context,
    pub collection: &'a Collection,
    pub bound: &'a BoundQuery,
    pub plan: &'a Plan,
    pub sources: &'a Sources,
    pub overlay: &'a Overlay,
    pub expired: Option<&'a Expired>,
    pub joins: Option<&'a Arc<Joins>>,
}

impl Prepared {
    /// Binds and plans a query, waits until its indexes are current, and takes the snapshot. It refuses a search.
    pub fn new(
        context: &Arc<Context>,
        views: &Views,
        query: Query,
        yields: Yields<'_>,
    ) -> Result<Self> {
        query.refuse_search()?;
        #[cfg(feature = "access")]
        if let Some(held) = super::scope::held_snapshot(&query) {
            return Self::joined_at(context, views, &Pinned::new(held), (query, yields), None);
        }
        if (&query, &yields).has_joins() || parent_lookup(&query).is_some() {
            return Self::joined(context, views, query, yields);
        }
        Self::planned(context, views, None, query, yields.aggregation())
    }

    /// Like [`new`](Self::new), on a pinned snapshot and without joins.
    pub(crate) fn at(
        context: &Arc<Context>,
        views: &Views,
        pinned: &Pinned,
        query: Query,
        aggregation: Option<&Aggregation>,
    ) -> Result<Self> {
        query.refuse_search()?;
        Self::planned(context, views, Some(pinned), query, aggregation)
    }

    fn planned(
        context: &Arc<Context>,
        views: &Views,
        pinned: Option<&Pinned>,
        query: Query,
        aggregation: Option<&Aggregation>,
    ) -> Result<Self> {
        let collection = context.collection(&query.collection)?;
        let bound = Self::bind(
            context,
            collection,
            query,
            aggregation,
            pinned.map(|pinned| &pinned.documents),
        )?;
        let (plan, sources) = choose(context, views, &bound, pinned)?;
        if pinned.is_none() && Self::needs_rebinding(context, collection, &bound)? {
            return Self::planned(context, views, None, bound.query, aggregation);
        }
        let expired = find_expired(&bound, collection, &sources.documents)?;
        Ok(Self::of(bound, (plan, sources), expired))
    }

    /// Whether the query reads the id in place of a field, and another leader has since stored a document in which they differ.
    pub(super) fn needs_rebinding(
        context: &Context,
        collection: &Collection,
        bound: &BoundQuery,
    ) -> Result<bool> {
        Ok(bound.natural_id.is_some()
            && context.store.is_replicated()
            && !natural_ids_match(context, collection)?)
    }

    /// Binds a query, and checks its token.
    #[inline]
    pub(super) fn bind(
        context: &Context,
        collection: &Collection,
        query: Query,
        aggregation: Option<&Aggregation>,
        pinned: Option<&Snapshot>,
    ) -> Result<BoundQuery> {
        let mut bound = user_code::call("the query", || {
            BoundQuery::new(&context.schematic, query, aggregation, &|| {
                natural_ids_match(context, collection).unwrap_or(false)
            })
        })?;
        let (after, binding) = (&bound.query.after, bound.binding);
        // The head is not among the durable states yet.
        let is_of_head = |token: &Token| {
            pinned.is_some_and(|head| context.transaction_log.snapshot_id(head) == token.snapshot)
        };
        let token = match pinned.map(|_| Token::parse_for(after, binding)) {
            Some(Ok(Some(token))) if is_of_head(&token) => Some(token),
            _ => context.check_token(after, binding)?,
        };
        if let Some(token) = token {
            bound.resume(token)?;
        }
        Ok(bound)
    }

    #[inline]
    pub(super) fn of(
        bound: BoundQuery,
        (plan, sources): (Plan, Sources),
        expired: Option<Expired>,
    ) -> Self {
        Self {
            bound,
            plan,
            sources,
            expired,
            joins: None,
            rows_read: 0,
            ranges: OnceLock::new(),
        }
    }

    /// Reads the clock again, and returns whether documents of the snapshot may have expired.
    pub fn refresh_expiry(&mut self, collection: &Collection) -> Result<bool> {
        self.expired = find_expired(&self.bound, collection, &self.sources.documents)?;
        Ok(self.expired.is_some())
    }

    /// Whether a document is within the scopes of the query.
    pub fn admits(&self, collection: &Collection, document: &OwnedDocument) -> Result<bool> {
        let scope = ScopeTest {
            bound: &self.bound,
            collection,
            snapshot: self.snapshot(),
        };
        scope.admits(&document.header.id, Stored::Overlay(document))
    }

    /// Returns the snapshot of the documents.
    pub const fn snapshot(&self) -> &Snapshot {
        &self.sources.documents
    }

    /// Returns the part of the scan budget that the last call of [`rows`](Self::rows) or [`groups`](Self::groups) has spent.
    pub const fn rows_read(&self) -> u64 {
        self.rows_read
    }

    /// Returns all rows, and fails if they exceed `budget`. It only reads. The overlay is not checked for expiry.
    pub fn rows(
        &mut self,
        context: &Context,
        projection: &Projection,
        overlay: &Overlay,
        mut budget: Budget,
    ) -> Result<Page> {
        let (execution, mut pages) = (self.execution(context, overlay)?, Vec::new());
        let counters = Scanner::run(&execution, projection, &mut |page| {
            let sizes = page
                .documents
                .iter()
                .zip(page.sort_keys.iter())
                .map(|(row, key)| size_of_val(row) + row.contents.len() + key.len());
            budget.spend(sizes.sum())?;
            budget.spend(page.hits().iter().map(HitDetails::bytes).sum())?;
            let included = page.included.iter().flat_map(|one| &one.documents);
            budget.spend(
                included
                    .map(|one| size_of_val(one) + one.contents.len())
                    .sum(),
            )?;
            pages.push(page);
            Ok(())
        })?;
        self.rows_read = counters.spent();
        Ok(match <[Page; 1]>::try_from(pages) {
            Ok([only]) => only,
            Err(pages) => Page::concat(pages),
        })
    }

    /// Returns the groups of the aggregation. It only reads, so it uses no reduce tree.
    pub fn groups(&mut self, context: &Context, overlay: &Overlay) -> Result<Vec<Group>> {
        let (groups, counters) = aggregate(&self.execution(context, overlay)?)?;
        self.rows_read = counters.spent();
        Ok(groups)
    }

    /// Returns the groups of the aggregation in this snapshot or a later one. It may update a reduce tree.
    pub fn current_groups(&mut self, context: &Arc<Context>) -> Result<Vec<Group>> {
        match self.reduce(context)? {
            Some((groups, _)) => Ok(groups),
            None => self.groups(context, &NO_OVERLAY),
        }
    }

    pub(super) fn execution<'a>(
        &'a self,
        context: &'a Context,
        overlay: &'a Overlay,
    ) -> Result<Execution<'a>> {
        let Self {
            bound,
            plan,
            sources,
            ..
        } = self;
        let collection = context.collection(&bound.query.collection)?;
        Ok(Execution {
            context,
            collection,
            bound,
            plan,
            sources,
            overlay,
            expired: self.expired.as_ref(),
            joins: self.joins.as_ref(),
        })
    }
}

/// A query with scopes always tests for expiry. Otherwise the expired documents of others would change its counters.
#[inline]
pub(super) fn find_expired(
    bound: &BoundQuery,
    collection: &Collection,
    snapshot: &Snapshot,
) -> Result<Option<Expired>> {
    if bound.is_scoped() {
        Expired::now(collection, snapshot)
    } else {
        Expired::find(collection, snapshot)
    }
}

impl<'a> Execution<'a> {
    pub fn aggregation(&self) -> Result<&'a BoundAggregation> {
        self.bound
            .aggregation
            .as_ref()
            .ok_or(Error::InternalCommunication)
    }

    /// Whether the index entries of some documents do not apply.
    pub fn has_unindexed(&self) -> bool {
        !self.overlay.is_empty() || !self.sources.unindexed.is_empty()
    }

    #[inline]
    pub fn is_unindexed(&self, id: &[u8]) -> bool {
        self.has_unindexed()
            && DocumentId::try_from(id).is_ok_and(|id| {
                self.overlay.contains_key(&id) || self.sources.unindexed.contains(&id)
            })
    }

    /// Whether index entries give the whole sort key.
    pub fn has_entry_keys(&self) -> bool {
        self.plan.entry_fields == self.bound.order.fields.len()
    }

    /// Whether a sort key lies after the page token.
    #[inline]
    pub fn is_after_token(&self, key: &[u8]) -> bool {
        self.bound
            .after
            .as_ref()
            .is_none_or(|after| *key > *after.key)
    }
}

fn natural_ids_match(context: &Context, collection: &Collection) -> Result<bool> {
    let log = &context.transaction_log;
    natural_ids::all_match(&context.store, log, &context.schematic, collection)
}
