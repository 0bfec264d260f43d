//! [`Lookup`]: the generic plan of a query by a unique key. A closure that repeats the query with other constants neither binds nor plans
//! it again.
//!
//! It answers only where the key has at most one intact document. Every other case is left to a [`Prepared`] query.

use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::expr::evaluate::{Column, Predicate};
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Path, Test};
use bonsaidb_core::internal::request::page::{Binding, Page};
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_store::Read;

use super::access_path::{AccessPath, has_field};
use super::choose::Table;
use super::delta::{Base, Candidate, Delta};
use super::prepared::Prepared;
use crate::user_code;
use crate::views::{EntryRange, ViewIndex};

pub struct Lookup {
    /// For each column of the index, the position of its condition in the filter, the path there, and its bound form.
    columns: Vec<(usize, Path, Column)>,
    path: AccessPath,
    table: Table,
    view: Arc<ViewIndex>,
}

impl Lookup {
    /// Returns the generic plan of a query, if its filter is a whole key of a unique index that has all documents of the snapshot.
    pub fn of(mut prepared: Prepared) -> Option<Self> {
        let (path, table) = (prepared.plan.paths.pop()?, prepared.sources.tables.pop()?);
        let (bound, definition) = (&prepared.bound, &path.definition);
        let (conditions, tests) = (conditions(&bound.query)?, bound.conjuncts());
        let is_whole_key = path.is_unique
            && definition.condition.is_none()
            && [conditions.len(), tests.len(), path.leading.len()] == [definition.columns.len(); 3];
        if !is_whole_key
            || !prepared.plan.paths.is_empty()
            || !prepared.sources.unindexed.is_empty()
        {
            return None;
        }
        let columns = definition.columns.iter().map(|column| {
            let mut all = conditions.iter().zip(tests).enumerate();
            all.find_map(|(position, both)| match both {
                (Filter::Field(path, _), Predicate::Ranges(test))
                    if !test.is_each() && has_field(column, test.path()) =>
                {
                    Some((position, path.clone(), test.column().clone()))
                }
                _ => None,
            })
        });
        Some(Self {
            columns: columns.collect::<Option<_>>()?,
            view: table.view.clone()?,
            path,
            table,
        })
    }

    pub const fn view(&self) -> &Arc<ViewIndex> {
        &self.view
    }

    /// Returns the documents of a query with the own writes on top, and the range of the index that it has read.
    pub fn run(
        &self,
        base: Base<'_>,
        own: &mut Delta,
        query: &Query,
    ) -> Option<(Page, EntryRange)> {
        let range = self.range(query)?;
        let mut page = Page {
            snapshot: base.context.transaction_log.snapshot_id(base.snapshot),
            binding: Binding::of_query(query, &base.context.schematic),
            ..Page::default()
        };
        let found = match (self.written(base, own, &range)?, self.stored(&range)?) {
            (Some(written), Some(stored)) if written.header.id != stored => return None,
            (None, Some(id)) => Some(base.collection.read_live(base.snapshot, &id).ok()??),
            (written, _) => written,
        };
        if let Some(document) = found {
            page.sort_keys.push(&document.header.id);
            page.documents.push(document);
        }
        Some((page, range))
    }

    /// Returns the entries of the key, if the query differs from the planned one only in its constants.
    fn range(&self, query: &Query) -> Option<EntryRange> {
        let conditions = conditions(query).filter(|all| all.len() == self.columns.len())?;
        let key = |(position, planned, column): &(usize, Path, Column)| {
            let (_, constant) = equality(&conditions[*position]).filter(|one| one.0 == planned)?;
            user_code::call("the query", || column.equal_key(constant)).ok()?
        };
        let keys = self.columns.iter().map(key).collect::<Option<Vec<_>>>()?;
        (self.path).range_of(&keys.iter().map(Vec::as_slice).collect_vec())
    }

    /// Returns the written document that has the key, unless several have it, or one has lost it.
    #[allow(clippy::option_option)] // The outer one is that of `run`.
    fn written(
        &self,
        base: Base<'_>,
        own: &mut Delta,
        range: &EntryRange,
    ) -> Option<Option<OwnedDocument>> {
        let mut found = None;
        let mut visit = |candidate: Candidate<'_>| {
            let document = candidate.document.filter(|_| candidate.is_current);
            Ok(match (&found, document) {
                (None, Some(document)) => {
                    found = Some(document.clone());
                    ControlFlow::Continue(())
                }
                _ => ControlFlow::Break(()),
            })
        };
        let visited = own.visit(
            base,
            (Some(&self.view), range, false),
            own.len(),
            &mut visit,
        );
        visited.ok()?.is_continue().then_some(found)
    }

    /// Returns the document that has the key in the snapshot, unless its entry is unreadable.
    #[allow(clippy::option_option)] // The outer one is that of `run`.
    fn stored(&self, range: &EntryRange) -> Option<Option<DocumentId>> {
        let Some(entry) = self.table.snapshot.get(self.table.id, &range.start).ok()? else {
            return Some(None);
        };
        let id = self.view.split_entry(&range.start, &entry, &mut Vec::new());
        id.ok()?.try_into().ok().map(Some)
    }
}

/// Returns the conditions of a query that are all equalities, unless an option affects a result of one document.
fn conditions(query: &Query) -> Option<&[Filter]> {
    let is_simple = is_plain(query) && query.search.is_none() && query.scopes.is_none();
    let all = query.filter.conjuncts();
    (is_simple && all.iter().all(|one| equality(one).is_some())).then_some(all)
}

/// Whether no option of a query can affect a result of one document.
pub(crate) fn is_plain(query: &Query) -> bool {
    query.order.is_empty()
        && query.after.is_empty()
        && query.skip == 0
        && query.limit != Some(0)
        && query.scan_budget != Some(0)
        && !query.skip_unreadable
}

const fn equality(filter: &Filter) -> Option<(&Path, &Literal)> {
    match filter {
        Filter::Field(path, Test::Compare(Comparison::Equal, constant)) => Some((path, constant)),
        _ => None,
    }
}
