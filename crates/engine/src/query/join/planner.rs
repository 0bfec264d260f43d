//! The choice of the side to start from, by semi-join reduction.
//!
//! A *probe* queries the other side first. If it finds few ids, the condition that a row has one of them joins the filter, and the
//! usual planner may use an index for it. The filter implies that condition, so a probe that fails or gives up costs only time.
//!
//! There are no statistics. A probe gets a growing budget, as long as the plan without it has more rows than that.

use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::expr::evaluate::{Column, Predicate};
use bonsaidb_core::internal::expr::syntax::{
    DisplayPath, Filter, Join, Joined, Literal, Path, Segment, Test,
};
use bonsaidb_core::internal::request::query::{Aggregate, Aggregation, Query, Yields};
use bonsaidb_core::schema::CollectionName;

use super::{Deltas, Joins};
use crate::context::Context;
use crate::query::access_path::has_field;
use crate::query::bind::BoundQuery;
use crate::query::choose::{Sources, choose, count_up_to};
use crate::query::matches::Matches;
use crate::query::plan::{Plan, Strategy};
use crate::query::rows::{Counters, Wanted};
use crate::query::scope::parent_lookup;
use crate::query::{Pinned, Prepared, Views};
use crate::sync::lock;
use crate::tables::continue_if;
use crate::{Result, user_code};

/// The most ids that a probe passes on.
pub(super) const IDS_MAX: usize = 4_096;

/// That limit doubles up to this one, as long as the plan has so many rows for each id.
const MANY_IDS_MAX: usize = 32_768;
const ROWS_PER_ID: usize = 8;

/// The limit for a plan that ends early. With more, it will soon have enough rows.
const LIMITED_IDS_MAX: usize = 256;

/// The number of rows of a plan up to which no probe is worth its cost, and the factor by which the budget of a probe grows.
pub(super) const FEW_ROWS: u64 = 16;

/// The most probes for one filter.
const PROBES_MAX: usize = 4;

/// A plan, and what it reads.
pub(super) type Choice = (Plan, Sources);

pub(super) struct Planner<'a> {
    pub context: &'a Arc<Context>,
    pub views: &'a Views,
    pub pinned: &'a Pinned,
    pub joins: &'a Arc<Joins>,
}

/// A query of the other side. Each row of the result has at `own` an id that one of its matches has at `other`.
struct Probe {
    collection: CollectionName,
    filter: Filter,
    own: Path,
    other: Path,
}

impl Prepared {
    /// Like [`new`](Self::new), for a query with joins.
    #[inline(never)]
    pub(in crate::query) fn joined(
        context: &Arc<Context>,
        views: &Views,
        query: Query,
        yields: Yields<'_>,
    ) -> Result<Self> {
        let catch_up = |name: &CollectionName, first: &Path| {
            let own = views.values().filter(|view| view.name.collection == *name);
            for view in own.filter(|view| {
                view.definition
                    .iter()
                    .filter_map(|index| index.columns.first())
                    .any(|one| has_field(one, first))
            }) {
                // The plan that needs it reports the error.
                let _ = view.caught_up(context);
            }
        };
        // Otherwise the writes in other scopes would decide whether an index lags, and so change the counters.
        let joined = query
            .joined_scopes
            .iter()
            .map(|(name, scopes)| (name, scopes));
        for (name, scopes) in joined.chain(query.scopes.iter().map(|own| (&query.collection, own)))
        {
            scopes
                .branches
                .iter()
                .flatten()
                .for_each(|test| catch_up(name, &test.path));
        }
        if parent_lookup(&query).is_some() {
            let own = views
                .values()
                .filter(|view| view.name.collection == query.collection);
            for first in own.filter_map(|view| view.definition.as_ref()?.columns.first()) {
                catch_up(&query.collection, &first.path);
            }
        }
        // Each lookup would read the documents by which its index lags.
        (&query, &yields).visit_joins(&mut |join| {
            if let Join::Referrers(referrers, _) = join {
                catch_up(&referrers.collection, &referrers.field);
            }
        });
        Self::joined_at(
            context,
            views,
            &Pinned::new(context.store.snapshot()?),
            (query, yields),
            None,
        )
    }

    pub(in crate::query) fn joined_at(
        context: &Arc<Context>,
        views: &Views,
        pinned: &Pinned,
        (query, yields): (Query, Yields<'_>),
        deltas: Option<Deltas>,
    ) -> Result<Self> {
        let bound = bind(context, pinned, query, yields.aggregation())?;
        let joins = &Joins::open(context, views, pinned, (&bound.query, yields), deltas)?;
        let prepared = Planner {
            context,
            views,
            pinned,
            joins,
        }
        .plan(bound);
        joins.spent.store(0, Relaxed);
        prepared
    }

    /// Lets the hits of a search look up related documents in its snapshot.
    #[cfg(feature = "search")]
    pub(in crate::query) fn join_hits(
        &mut self,
        context: &Arc<Context>,
        views: &Views,
        yields: Yields<'_>,
    ) -> Result<()> {
        let pinned = Pinned::new(self.snapshot().clone());
        self.joins = Some(Joins::open(
            context,
            views,
            &pinned,
            (&self.bound.query, yields),
            None,
        )?);
        Ok(())
    }
}

fn bind(
    context: &Context,
    pinned: &Pinned,
    query: Query,
    aggregation: Option<&Aggregation>,
) -> Result<BoundQuery> {
    let collection = context.collection(&query.collection)?;
    let mut bound = Prepared::bind(
        context,
        collection,
        query,
        aggregation,
        Some(&pinned.documents),
    )?;
    bound.is_joined = true;
    Ok(bound)
}

impl Planner<'_> {
    pub fn bind(&self, query: Query, aggregation: Option<&Aggregation>) -> Result<BoundQuery> {
        bind(self.context, self.pinned, query, aggregation)
    }

    /// Plans a query that starts from its own collection.
    pub fn choose(&self, bound: BoundQuery) -> Result<Prepared> {
        let choice = self.choice(&bound)?;
        self.assemble(bound, choice)
    }

    fn choice(&self, bound: &BoundQuery) -> Result<Choice> {
        choose(self.context, self.views, bound, Some(self.pinned))
    }

    fn assemble(&self, bound: BoundQuery, choice: Choice) -> Result<Prepared> {
        let expired = self.joins.side(&bound.query.collection)?.expired.clone();
        let mut prepared = Prepared::of(bound, choice, expired);
        prepared.joins = Some(Arc::clone(self.joins));
        Ok(prepared)
    }

    /// Plans a query that may start from another side. Until then it has no plan if it requires an index.
    fn plan(&self, mut bound: BoundQuery) -> Result<Prepared> {
        let mut choice = self.choice(&bound);
        for probe in probes(&bound.query.filter) {
            let steps = lock(&self.joins.steps).len();
            // The size of a range must not count hidden documents.
            let known = choice.as_ref().ok().filter(|_| !bound.tests_parents());
            if let Ok(true) = self.narrow(&mut bound, known, probe) {
                choice = self.choice(&bound);
            } else {
                lock(&self.joins.steps).truncate(steps);
            }
        }
        if let Ok(true) = self.narrow_by_order(&mut bound, choice.as_ref().ok()) {
            choice = self.choice(&bound);
        }
        self.assemble(bound, choice?)
    }

    /// Adds the ids of a probe to the filter, unless it gives up.
    fn narrow(
        &self,
        bound: &mut BoundQuery,
        choice: Option<&Choice>,
        probe: Probe,
    ) -> Result<bool> {
        let own = column(bound, &probe.own)?;
        let mut indexes = self
            .views
            .values()
            .filter(|view| view.name.collection == bound.query.collection)
            .flat_map(|view| &view.definition);
        let is_indexed =
            indexes.any(|index| index.columns.iter().any(|one| has_field(one, own.path())));
        if !(is_indexed || probe.own == [Segment::Id]) || !has_more_rows(choice, FEW_ROWS)? {
            return Ok(false);
        }
        let stops_early = bound.query.limit.is_some()
            && choice.is_some_and(|(plan, _)| plan.strategy >= Strategy::Merge);
        let ids_max = if stops_early {
            LIMITED_IDS_MAX
        } else {
            IDS_MAX
        };
        // As a count, it needs no order.
        let query = self.joins.query(&probe.collection)?.and(probe.filter);
        let prepared = self.plan(self.bind(query, Some(&Aggregate::Count.into()))?)?;
        let Some(ids) = self.collect_ids(prepared, &probe.other, choice, ids_max)? else {
            return Ok(false);
        };
        let (name, count, field) = (probe.collection, ids.len(), DisplayPath(&probe.own));
        lock(&self.joins.steps).push(format!(
            "start from `{name}`, whose matches leave {count} of the values of {field}"
        ));
        restrict(
            bound,
            &own,
            ids.iter().map(|id| own.key_of_id(id)).collect_vec(),
        )
        .map(|()| true)
    }

    fn collect_ids(
        &self,
        mut probe: Prepared,
        field: &Path,
        choice: Option<&Choice>,
        mut ids_max: usize,
    ) -> Result<Option<BTreeSet<Vec<u8>>>> {
        let (keys, overlay) = (
            [column(&probe.bound, field)?],
            probe.own_writes(self.context)?,
        );
        let (wanted, mut budget) = (
            Wanted {
                keys: &keys,
                ..Wanted::default()
            },
            FEW_ROWS,
        );
        // A row of the plan costs more than one of the probe, since it makes a lookup.
        while keys[0].is_key() && has_more_rows(choice, budget)? {
            budget = budget.saturating_mul(FEW_ROWS);
            probe.bound.query.scan_budget =
                Some(budget.min(self.joins.scan_budget.unwrap_or(u64::MAX)));
            let (execution, mut ids) = (probe.execution(self.context, &overlay)?, BTreeSet::new());
            let mut matches = Matches::open(&execution, wanted)?;
            let read = matches.visit(&execution, wanted, u64::MAX, &mut |_, row| {
                ids.extend(keys[0].bare_key(&row.keys[0]).map(<[u8]>::to_vec));
                if ids.len() > ids_max
                    && (IDS_MAX..MANY_IDS_MAX).contains(&ids_max)
                    && choice.is_some()
                    && has_more_rows(choice, (ROWS_PER_ID * ids_max) as u64)?
                {
                    ids_max *= 2;
                }
                Ok(continue_if(ids.len() <= ids_max))
            });
            let counters @ Counters { is_over_budget, .. } = matches.reader.counters;
            self.joins.spend(&counters)?;
            if !is_over_budget {
                return read.map(|()| (ids.len() <= ids_max).then_some(ids));
            }
        }
        Ok(None)
    }
}

/// Returns the probes for the conditions that must all hold. Those on one target share one.
fn probes(filter: &Filter) -> Vec<Probe> {
    let mut probes = Vec::<Probe>::new();
    for conjunct in filter.conjuncts() {
        if let Some(([own @ .., Segment::Target(name)], filter)) = conjunct.as_condition_on_target()
        {
            match probes.iter_mut().find(|one| {
                one.own == own && one.other == [Segment::Id] && one.collection == **name
            }) {
                Some(known) => known.filter = mem::take(&mut known.filter) & filter,
                None => probes.push(Probe {
                    collection: (**name).clone(),
                    filter,
                    own: own.to_vec(),
                    other: vec![Segment::Id],
                }),
            }
        } else if let Some(referrers) = conjunct.as_required_referrers() {
            probes.push(Probe {
                collection: referrers.collection.clone(),
                filter: referrers.filter.clone(),
                own: vec![Segment::Id],
                other: referrers.field.clone(),
            });
        }
        probes.truncate(PROBES_MAX);
    }
    probes
}

/// Whether a plan has more than so many entries or documents in its ranges.
pub(super) fn has_more_rows(choice: Option<&Choice>, mut rows: u64) -> Result<bool> {
    let Some((plan, sources)) = choice else {
        return Ok(true);
    };
    for (path, table) in plan.paths.iter().zip(&sources.tables) {
        match count_up_to(&table.snapshot, table.id, path, rows)? {
            Some(count) => rows -= count,
            None => return Ok(true),
        }
    }
    Ok(false)
}

pub(super) fn column(bound: &BoundQuery, path: &[Segment]) -> Result<Column> {
    user_code::call("the query", || bound.evaluator.column(path))
}

/// Adds the condition that a column has one of these keys. It does not change the binding of page tokens.
pub(super) fn restrict(bound: &mut BoundQuery, column: &Column, keys: Vec<Vec<u8>>) -> Result<()> {
    let keys = keys.into_iter().map(|key| Literal::Key(key.into()));
    let filter = Filter::Field(column.path().to_vec(), Test::In(keys.collect_vec()));
    let test = user_code::call("the query", || bound.evaluator.predicate(&filter))?;
    bound.predicate = mem::replace(&mut bound.predicate, Predicate::And(Vec::new())).and(test);
    Ok(())
}
