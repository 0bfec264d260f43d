//! [`PinnedQuery`]: a query with joins in a closure or in a write, which must run again if one of its collections changes.
//!
//! Its plan depends on the documents of the other side, so each run plans again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::query::{Query, Scopes};
use bonsaidb_core::internal::request::write::reads::{Output, ReadValue};
use bonsaidb_core::schema::CollectionName;

use super::Deltas;
use crate::Result;
use crate::context::Context;
use crate::limits::Budget;
use crate::query::scope::{Reach, confine, parent_collections};
use crate::query::{Pinned, Prepared, Views};

pub(crate) struct PinnedQuery {
    pub query: Query,
    pub output: Output,
    /// Its own, and those that it joins.
    pub collections: BTreeSet<CollectionName>,
    /// The rows that its last run has read, if it has a scan budget.
    pub rows_read: u64,
}

impl PinnedQuery {
    pub fn new(mut query: Query, output: Output) -> Result<Self> {
        query.refuse_search()?;
        query.pauses_at_budget = false;
        let joined = (&query, &output.yields())
            .relations()
            .into_iter()
            .map(|one| one.collection);
        Ok(Self {
            collections: joined.chain([query.collection.clone()]).collect_set(),
            query,
            output,
            rows_read: 0,
        })
    }

    /// Confines it to the scopes that `scopes` returns for each collection.
    pub fn confine(
        &mut self,
        scopes: &dyn Fn(Reach<'_>) -> Result<Option<Box<Scopes>>>,
    ) -> Result<()> {
        confine(&mut self.query, self.output.yields(), scopes)?;
        self.collections
            .extend(parent_collections(&self.query).cloned());
        Ok(())
    }

    /// Returns a snapshot on which it can run within a commit.
    pub fn pin(&self, context: &Context, views: &Views) -> Result<Pinned> {
        let pinned = Pinned::new(context.store.snapshot()?);
        for name in &self.collections {
            for view in views.values().filter(|view| {
                view.name.collection == *name
                    && view
                        .definition
                        .as_ref()
                        .is_some_and(|index| index.condition.is_none())
            }) {
                // A plan that cannot do without it reports the error.
                let _ = pinned.index(context, view);
            }
        }
        Ok(pinned.frozen())
    }

    /// Returns its result on a snapshot with uncommitted writes.
    pub fn run(
        &mut self,
        (context, views): (&Arc<Context>, &Views),
        pinned: &Pinned,
        deltas: &Deltas,
        budget: Budget,
    ) -> Result<ReadValue> {
        let request = (self.query.clone(), self.output.yields());
        // A run that fails may have spent it all.
        self.rows_read = self.query.scan_budget.unwrap_or(0);
        let mut prepared =
            Prepared::joined_at(context, views, pinned, request, Some(Arc::clone(deltas)))?;
        let overlay = prepared.own_writes(context)?;
        let result = match &self.output {
            Output::Rows(projection) => {
                ReadValue::Page(prepared.rows(context, projection, &overlay, budget)?)
            }
            Output::Groups(_) => ReadValue::Groups(prepared.groups(context, &overlay)?),
        };
        let joined = prepared
            .joins
            .iter()
            .flat_map(|joins| [&joins.entries, &joins.documents, &joins.spent]);
        let rows = joined
            .map(|count| count.load(Relaxed))
            .fold(prepared.rows_read(), u64::max);
        self.rows_read = self.rows_read.min(rows);
        Ok(result)
    }
}
