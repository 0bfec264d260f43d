//! The choice of a plan by range counts, and of the snapshot that it reads.
//!
//! 1. Ranges are counted only if several plans may be the best.
//! 2. A *cold* index, which is not built or is far behind, is never counted. Its size is guessed, and it is built if it is chosen.
//! 3. An index that cannot be brought up to date is dropped from the choice. The primary index always remains.
//! 4. With scopes, only indexes that begin with the scope remain, and none counts as cold: that would depend on other scopes.

use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::index::{Entries, IndexDefinition};
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_store::{Snapshot, TableId};

use super::access_path::{AccessPath, IndexInfo};
use super::bind::{BoundQuery, has_range_on};
use super::pinned::Pinned;
use super::plan::{Fallback, Plan, candidates};
use super::scope::ScopeTest;
use super::suggest::suggestion;
use crate::context::Context;
use crate::documents::Collection;
use crate::tables::ABSENT;
use crate::views::{EntryRange, ViewIndex, ViewSnapshot};
use crate::{Error, Result, user_code};

/// The number of entries up to which reading them is cheaper than looking for a better plan.
const FEW_ROWS: u64 = 64;
/// The number of documents up to which a range of ids is counted, which takes linear time.
const COUNTED_IDS_MAX: u64 = 1_024;
/// The assumed size of a collection that no index can count.
const ASSUMED_ROWS: u64 = 1 << 32;

/// The open views of a database.
pub type Views = LiteMap<ViewName, Arc<ViewIndex>>;

/// The state that a plan reads.
pub(super) struct Sources {
    pub documents: Snapshot,
    /// The table of each access path.
    pub tables: Vec<Table>,
    /// The documents whose entries may be wrong or missing. The query evaluates them directly.
    pub unindexed: BTreeSet<DocumentId>,
    /// The number of those that are there only because an index is not of the [pinned](Pinned) snapshot.
    pub changed: usize,
    /// The search, whose plan has no access paths.
    #[cfg(feature = "search")]
    pub search: Option<Box<super::search::Search>>,
}

pub(super) struct Table {
    /// `None` for the primary index.
    pub view: Option<Arc<ViewIndex>>,
    pub snapshot: Snapshot,
    pub id: TableId,
}

/// An error, with the number of the index that caused it.
struct Failure(Option<usize>, Error);

impl<E: Into<Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self(None, error.into())
    }
}

struct Chooser<'a> {
    context: &'a Arc<Context>,
    bound: &'a BoundQuery,
    collection: &'a Collection,
    views: Vec<&'a Arc<ViewIndex>>,
    indexes: Vec<IndexInfo<'a>>,
    pinned: Option<&'a Pinned>,
}

pub(super) fn choose(
    context: &Arc<Context>,
    views: &Views,
    bound: &BoundQuery,
    pinned: Option<&Pinned>,
) -> Result<(Plan, Sources)> {
    let (mut chooser, mut unusable) = (Chooser::new(context, views, bound)?, None);
    chooser.pinned = pinned;
    loop {
        let mut plans = candidates(bound, &chooser.indexes);
        plans.retain(|plan| !(bound.query.require_index && plan.is_scan(bound)));
        if plans.is_empty() {
            // A replica lacks the tables of a new scope's index until its leader creates them.
            let mut own = views
                .values()
                .filter(|view| bound.is_scoped() && view.name.collection == bound.query.collection);
            own.try_for_each(|view| {
                view.check_replicated(context)
                    .and_then(|()| view.tables().map(drop))
            })?;
            return Err(unusable.unwrap_or_else(|| scan_refused(context, bound)));
        }
        match chooser
            .best(plans)
            .and_then(|plan| Ok((chooser.open(&plan)?, plan)))
        {
            Ok((sources, plan)) => return Ok((plan, sources)),
            Err(Failure(None, error)) => return Err(error),
            Err(Failure(Some(number), error)) => {
                context.check_open()?;
                tracing::debug!(
                    view = %chooser.views[number].name,
                    %error,
                    "a query cannot use the index"
                );
                chooser.indexes.retain(|index| index.number != Some(number));
                unusable = Some(error);
            }
        }
    }
}

impl<'a> Chooser<'a> {
    fn new(context: &'a Arc<Context>, all: &'a Views, bound: &'a BoundQuery) -> Result<Self> {
        let collection = &bound.query.collection;
        let (mut views, mut indexes) = (Vec::new(), Vec::with_capacity(4));
        indexes.push(IndexInfo::primary());
        for view in all
            .values()
            .filter(|view| view.name.collection == *collection)
        {
            let Some(definition) = &view.definition else {
                continue;
            };
            if definition.is_expiry() && !may_use_expiry(context, bound, view, definition) {
                continue;
            }
            // One hidden document could have any number of entries.
            let mut columns = definition.columns.iter();
            if bound.tests_parents() && columns.any(|one| one.entries == Entries::EachElement) {
                continue;
            }
            let bind = |filter| {
                user_code::call("the condition of an index", || {
                    bound.evaluator.predicate(filter)
                })
            };
            indexes.push(IndexInfo {
                number: Some(views.len()),
                definition,
                is_unique: view.policy == ViewUpdatePolicy::Unique,
                condition: definition.condition.as_ref().map(bind).transpose()?,
            });
            views.push(view);
        }
        Ok(Self {
            context,
            bound,
            collection: context.collection(collection)?,
            views,
            indexes,
            pinned: None,
        })
    }

    /// Returns the best of at least one plan.
    fn best(&self, mut plans: Vec<Plan>) -> Result<Plan, Failure> {
        let bound = self.bound;
        if bound.is_count()
            && bound.conjuncts().is_empty()
            && plans.iter().any(|plan| self.is_warm(plan))
        {
            // Every index can count all documents, but that is no reason to build one.
            plans.retain(|plan| self.is_warm(plan));
        }
        let first = (0..plans.len())
            .rev()
            .max_by_key(|number| plans[*number].rank());
        let mut first = plans.remove(first.unwrap_or(0));
        if first.is_lookup() {
            first.reduce = None;
            return Ok(first);
        }
        plans.retain(|other| first.may_lose_to(other, bound));
        if first.reduce.is_some() || plans.is_empty() {
            return Ok(first);
        }
        plans.insert(0, first);
        let mut counts = Vec::new();
        for plan in &plans {
            match self.count(plan)? {
                Some(..=FEW_ROWS) => return Ok(plans.swap_remove(counts.len())),
                count => counts.push(count),
            }
        }
        let total = self.total(&plans)?;
        let best = cheapest(bound, &plans, &counts, total);
        let (mut plan, rows) = (plans.swap_remove(best), counts.swap_remove(best));
        plan.fallback = self.fallback(&plan, rows.unwrap_or(total), plans, &counts);
        Ok(plan)
    }

    /// Returns the cheapest of the other plans that `chosen`, which has `rows`, can fall back to.
    fn fallback(
        &self,
        chosen: &Plan,
        rows: u64,
        mut others: Vec<Plan>,
        counts: &[Option<u64>],
    ) -> Option<Box<Fallback>> {
        // Whether an index is ready in a pinned snapshot depends on other scopes.
        if self.bound.is_scoped() && self.pinned.is_some() {
            return None;
        }
        let usable = others.iter().enumerate().filter_map(|(number, other)| {
            Some((
                chosen.falls_back_after(self.bound, rows, other, counts[number]?)?,
                number,
            ))
        });
        let (after, number) = usable.min()?;
        let plan = others.swap_remove(number);
        let view = |path: &AccessPath| Some(Arc::clone(self.views[path.index?]));
        let views = plan.paths.iter().map(view).collect_vec();
        Some(Box::new(Fallback { plan, views, after }))
    }

    fn is_frozen(&self) -> bool {
        self.pinned.is_some_and(|pinned| pinned.is_frozen)
    }

    fn is_warm(&self, plan: &Plan) -> bool {
        let mut numbers = plan.paths.iter().filter_map(|path| path.index);
        let is_warm = |view| {
            let ready = (self.pinned).map(|pinned| pinned.ready_index(self.context, view));
            matches!(ready, Some(Ok(Some(_)))) || view.is_warm(self.context)
        };
        self.bound.is_scoped() || numbers.all(|number| is_warm(self.views[number]))
    }

    /// Returns the number of entries in the ranges of a plan, if it has ranges and counting them is cheap.
    fn count(&self, plan: &Plan) -> Result<Option<u64>, Failure> {
        if plan.narrowness() == 0 || !self.is_warm(plan) {
            return Ok(None);
        }
        plan.paths.iter().map(|path| self.count_path(path)).sum()
    }

    fn count_path(&self, path: &AccessPath) -> Result<Option<u64>, Failure> {
        let Some(number) = path.index else {
            return Ok(count_up_to(
                &self.context.store.snapshot()?,
                self.collection.documents,
                path,
                COUNTED_IDS_MAX,
            )?);
        };
        let view = self.views[number];
        let count = || {
            let index = match self.pinned {
                Some(pinned) => pinned.index(self.context, view)?.snapshot.index.clone(),
                None => view.caught_up(self.context)?.index,
            };
            let limit = if path.ids.is_some() || self.is_frozen() {
                COUNTED_IDS_MAX
            } else {
                FEW_ROWS
            };
            match count_up_to(&index, view.entries_at(&index)?, path, limit)? {
                Some(count) => Ok(count),
                None if self.is_frozen() => Ok(limit + 1),
                None if path.ids.is_some() => {
                    let runs = (0..path.runs()).filter_map(|run| path.range_of(&path.prefix(run)));
                    view.count(self.context, &runs.collect_vec())
                }
                None => view.count(self.context, &path.all_ranges().collect_vec()),
            }
        };
        count()
            .map(Some)
            .map_err(|error| Failure(path.index, error))
    }

    /// Returns the number of documents. It prefers an index that has just been counted.
    fn total(&self, plans: &[Plan]) -> Result<u64, Failure> {
        // With scopes, all plans have been counted.
        if self.is_frozen() || self.bound.is_scoped() {
            return Ok(ASSUMED_ROWS);
        }
        let used = plans
            .iter()
            .flat_map(|plan| &plan.paths)
            .map(|path| (path.index, &path.definition));
        let all = used.chain(
            self.indexes
                .iter()
                .map(|index| (index.number, index.definition)),
        );
        let mut dense =
            all.filter_map(|(number, definition)| number.filter(|_| is_dense(definition)));
        let Some(number) = dense.find(|number| self.views[*number].is_warm(self.context)) else {
            return Ok(ASSUMED_ROWS);
        };
        let count = self.views[number].count(self.context, &[EntryRange::default()]);
        count.map_err(|error| Failure(Some(number), error))
    }

    /// Brings the indexes of a plan up to date, and takes its snapshot.
    fn open(&self, plan: &Plan) -> Result<Sources, Failure> {
        if let Some(pinned) = self.pinned {
            return self.open_pinned(plan, pinned);
        }
        let mut opened = Vec::<(usize, ViewSnapshot)>::new();
        for number in plan.paths.iter().filter_map(|path| path.index) {
            if opened.iter().all(|(other, _)| *other != number) {
                let snapshot = self.views[number].caught_up(self.context);
                opened.push((
                    number,
                    snapshot.map_err(|error| Failure(Some(number), error))?,
                ));
            }
        }
        // Lazy indexes catch up separately. In a common snapshot, each lacks the changes since its own.
        let now;
        let snapshot = if let [(_, only)] = &opened[..] {
            only
        } else {
            now = ViewSnapshot::of(self.context.store.snapshot()?, false);
            &now
        };
        let (mut tables, mut unindexed) = (Vec::new(), BTreeSet::new());
        let scope = ScopeTest {
            bound: self.bound,
            collection: self.collection,
            snapshot: &snapshot.documents,
        };
        for (number, _) in &opened {
            let listed = self.views[*number].list_unindexed(
                self.context,
                snapshot,
                &|id| scope.admits_id(id),
                &mut unindexed,
            );
            listed.map_err(|error| Failure(Some(*number), error))?;
        }
        for path in &plan.paths {
            let view = path.index.map(|number| Arc::clone(self.views[number]));
            let (id, snapshot) = match &view {
                Some(view) => (view.entries_at(&snapshot.index)?, snapshot.index.clone()),
                None => (self.collection.documents, snapshot.documents.clone()),
            };
            tables.push(Table { view, snapshot, id });
        }
        Ok(Sources {
            documents: snapshot.documents.clone(),
            tables,
            unindexed,
            changed: 0,
            #[cfg(feature = "search")]
            search: None,
        })
    }

    fn open_pinned(&self, plan: &Plan, pinned: &Pinned) -> Result<Sources, Failure> {
        let (mut tables, mut unindexed, mut changed) = (Vec::new(), BTreeSet::new(), 0);
        let scope = ScopeTest {
            bound: self.bound,
            collection: self.collection,
            snapshot: &pinned.documents,
        };
        for path in &plan.paths {
            let view = path.index.map(|number| Arc::clone(self.views[number]));
            let mut open = |view: &Arc<ViewIndex>| {
                let index = pinned.index(self.context, view)?;
                let is_visible = &|id: &[u8]| scope.admits_id(id);
                view.list_unindexed(self.context, &index.snapshot, is_visible, &mut unindexed)?;
                let before = unindexed.len();
                unindexed.extend(index.changed.iter().cloned());
                changed += unindexed.len() - before;
                let snapshot = index.snapshot.index.clone();
                Ok::<_, Error>((view.entries_at(&snapshot)?, snapshot))
            };
            let (id, snapshot) = match &view {
                Some(view) => open(view).map_err(|error| Failure(path.index, error))?,
                None => (self.collection.documents, pinned.documents.clone()),
            };
            tables.push(Table { view, snapshot, id });
        }
        Ok(Sources {
            documents: pinned.documents.clone(),
            tables,
            unindexed,
            changed,
            #[cfg(feature = "search")]
            search: None,
        })
    }
}

/// Whether the expiry index is worth planning with. Only a query that requires an index waits for its build.
fn may_use_expiry(
    context: &Context,
    bound: &BoundQuery,
    view: &ViewIndex,
    definition: &IndexDefinition,
) -> bool {
    let field = &definition.columns[0].path;
    let sorts = (bound.order.fields.first()).is_some_and(|first| first.column.path() == field);
    (sorts || has_range_on(&bound.predicate, field))
        && !bound.is_scoped()
        && (bound.query.require_index || view.is_warm(context))
}

/// Returns the position of the cheapest plan. Plans that cannot exceed the scan budget come first.
fn cheapest(bound: &BoundQuery, plans: &[Plan], counts: &[Option<u64>], total: u64) -> usize {
    let guess = |plan: &Plan| total >> (2 * plan.narrowness().min(8));
    // A range that was not counted may be nearly empty, so that no other plan reaches its limit early.
    let matches = plans
        .iter()
        .zip(counts)
        .filter(|(plan, _)| plan.narrowness() > 0);
    let matches = matches
        .map(|(_, count)| count.unwrap_or(0))
        .fold(total, u64::min);
    let cost = |number: &usize| {
        let plan = &plans[*number];
        let rows = counts[*number].unwrap_or_else(|| guess(plan));
        (
            bound.query.scan_budget.is_some_and(|budget| rows > budget),
            plan.cost(bound, rows, matches),
        )
    };
    (0..plans.len()).min_by_key(cost).unwrap_or(0)
}

/// Counts the rows of a path one by one, or returns `None` if they are more than `limit`.
pub(super) fn count_up_to(
    snapshot: &Snapshot,
    table: TableId,
    path: &AccessPath,
    limit: u64,
) -> Result<Option<u64>> {
    let mut count = 0;
    for range in path.all_ranges().filter(|_| table != ABSENT) {
        count += range.count(snapshot, table, limit + 1 - count)?;
        if count > limit {
            return Ok(None);
        }
    }
    Ok(Some(count))
}

/// Whether every document has exactly one entry.
fn is_dense(definition: &IndexDefinition) -> bool {
    definition.condition.is_none()
        && definition
            .columns
            .iter()
            .all(|column| column.entries == Entries::One)
}

fn scan_refused(context: &Context, bound: &BoundQuery) -> Error {
    let remedy = match suggestion(bound, &context.schematic) {
        Some(line) => format!("add `{line}`"),
        None => "add a condition on an indexed field".to_owned(),
    };
    let collection = &bound.query.collection;
    core::Error::invalid_request(format!(
        "the query requires an index, but would scan all of `{collection}`: {remedy}"
    ))
    .into()
}

#[cfg(not(feature = "search"))]
pub(crate) fn search_disabled(query: &core::internal::request::query::Query) -> Error {
    core::Error::unsupported(format!(
        "`{}` cannot be searched: build the program that has the database with the feature \
         `search`",
        query.collection
    ))
    .into()
}
