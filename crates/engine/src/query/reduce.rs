//! Aggregation without documents: the results of each group come from the reduce tree of an index, in O(log n).

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::index::{IndexReduction, ReductionKind};
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::expr::syntax::Order;
use bonsaidb_core::internal::request::query::{Aggregate, Group, Partial, Query};
use bonsaidb_core::serialization::Value;

use super::access_path::AccessPath;
use super::bind::BoundQuery;
use super::entries::direction;
use super::groups::{Groups, offer};
use super::plan::uncovered;
use super::prepared::{Execution, NO_OVERLAY, Prepared};
use super::rows::Counters;
use crate::context::Context;
use crate::views::{EntryRange, TreeReader};
use crate::{Error, Result, user_code};

/// The way in which an index yields the aggregates of a query.
pub(super) struct ReducePlan {
    /// The slot of each field that forms the groups.
    group_slots: Vec<usize>,
    /// The number of leading columns that are constant within a part of a group.
    depth: usize,
    origins: Vec<Origin>,
}

/// The origin of one aggregate.
#[derive(Clone, Copy)]
enum Origin {
    /// The number of entries.
    Count,
    /// The reduction at this position of the index's value.
    Stored(usize),
    /// The first or last key of the column after the constant ones.
    Edge,
}

impl ReducePlan {
    /// Returns `None` unless the ranges hold exactly the matches, once each, and the index has all aggregates.
    pub fn new(bound: &BoundQuery, path: &AccessPath) -> Option<Self> {
        let aggregation = bound.aggregation.as_ref().filter(|_| !bound.is_joined)?;
        // The tree may be newer than the snapshot, and have times that the expiry index has clamped.
        let is_exact = uncovered(bound, path.bounded).next().is_none()
            && !path.definition.is_expiry()
            && !path.has_duplicates();
        (is_exact && path.index.is_some() && path.ids.is_none() && !bound.query.is_partial())
            .then_some(())?;
        let group_slots = aggregation
            .group_by
            .iter()
            .map(|column| path.slot_of(column))
            .collect::<Option<Vec<_>>>()?;
        let depth = group_slots
            .iter()
            .map(|slot| slot + 1)
            .fold(path.leading.len(), usize::max);
        (path.leading.len()..depth)
            .all(|slot| group_slots.contains(&slot))
            .then_some(())?;
        let origin = |(aggregate, column): &(Aggregate, Option<Column>)| {
            let Some(column) = column else {
                return Some(Origin::Count);
            };
            if matches!(aggregate, Aggregate::Min(_) | Aggregate::Max(_))
                && path.slot_of(column) == Some(depth)
            {
                return Some(Origin::Edge);
            }
            path.definition
                .reductions
                .iter()
                .position(|stored| computes(stored, aggregate, column))
                .map(Origin::Stored)
        };
        let origins = aggregation
            .aggregates
            .iter()
            .map(origin)
            .collect::<Option<_>>()?;
        Some(Self {
            group_slots,
            depth,
            origins,
        })
    }
}

/// Whether a reduction of an index is the aggregate of `column`. Only key types qualify: another may add or compare in its own way.
pub(super) fn computes(stored: &IndexReduction, aggregate: &Aggregate, column: &Column) -> bool {
    let kind = match aggregate {
        Aggregate::Count => ReductionKind::Count,
        Aggregate::Sum(_) => ReductionKind::Sum,
        Aggregate::Min(_) => ReductionKind::Min,
        Aggregate::Max(_) => ReductionKind::Max,
        Aggregate::Average(_) => ReductionKind::Average,
        Aggregate::CountDistinct(_) | Aggregate::Computed(_) => return false,
    };
    stored.kind == kind && stored.path == column.path() && column.is_key()
}

/// Whether it is a minimum or a maximum that has found a value.
pub(crate) const fn has_extreme(result: &Partial) -> bool {
    matches!(result, Partial::Min(Some(_)) | Partial::Max(Some(_)))
}

impl Prepared {
    /// Returns the groups from the reduce tree, or `None` if the documents have to be read.
    pub(super) fn reduce(&self, context: &Arc<Context>) -> Result<Option<(Vec<Group>, Counters)>> {
        if self.sources.unindexed.is_empty() {
            self.read_tree(context)
        } else {
            Ok(None)
        }
    }

    /// Returns the query for the one row that has its only aggregate, if that is a minimum or maximum at an end of an index.
    pub(crate) fn edge_query(&self) -> Option<Query> {
        let (plan, aggregation) = (self.plan.reduce.as_ref()?, self.bound.aggregation.as_ref()?);
        let ([Origin::Edge], [], [(aggregate, Some(column))], None) = (
            &plan.origins[..],
            &plan.group_slots[..],
            &aggregation.aggregates[..],
            &aggregation.selection,
        ) else {
            return None;
        };
        let mut query = self.bound.query.clone();
        query.order = vec![Order {
            path: column.path().to_vec(),
            descending: matches!(aggregate, Aggregate::Max(_)),
        }];
        query.limit = Some(1);
        Some(query)
    }

    /// Like [`reduce`](Self::reduce), even if documents are not indexed.
    pub(super) fn read_tree(
        &self,
        context: &Arc<Context>,
    ) -> Result<Option<(Vec<Group>, Counters)>> {
        let execution = &self.execution(context, &NO_OVERLAY)?;
        let view = (self.sources.tables.first()).and_then(|table| table.view.as_ref());
        let (Some(plan), Some(view)) = (&self.plan.reduce, view) else {
            return Ok(None);
        };
        let path = &self.plan.paths[0];
        // With scopes, the documents that the index has skipped are those of others.
        match view.read_tree(context, self.bound.is_scoped(), &|tree| {
            Reducer { plan, path, tree }.run(execution)
        }) {
            Err(error) if !matches!(error, Error::Core(core::Error::LimitExceeded(_))) => {
                tracing::debug!(view = %view.name, %error, "a query cannot use the reduce tree");
                Ok(None)
            }
            reduced => reduced.map(Some),
        }
    }
}

struct Reducer<'a> {
    plan: &'a ReducePlan,
    path: &'a AccessPath,
    tree: &'a TreeReader<'a>,
}

impl Reducer<'_> {
    /// Skips from group to group through the ranges.
    fn run(&self, execution: &Execution<'_>) -> Result<(Vec<Group>, Counters)> {
        let aggregation = execution.aggregation()?;
        let (mut groups, mut counters) =
            (Groups::new(execution, aggregation)?, Counters::default());
        let mut add = |keys: &[Vec<u8>], range: &EntryRange| {
            counters.entries += 1;
            counters.entries_left(execution)?;
            groups.merge_results(keys, self.results(&aggregation.aggregates, range)?)
        };
        for mut range in self.path.all_ranges() {
            if self.plan.group_slots.is_empty() {
                add(&[], &range)?;
                continue;
            }
            while let Some((fields, part)) = self.split_first(&mut range, self.plan.depth, false)? {
                add(
                    &self
                        .plan
                        .group_slots
                        .iter()
                        .map(|slot| fields[*slot].clone())
                        .collect_vec(),
                    &part,
                )?;
            }
        }
        Ok((groups.finish()?, counters))
    }

    /// Takes the entries off `range` that share `depth` columns with its first one. Returns that one's fields, and their range.
    fn split_first(
        &self,
        range: &mut EntryRange,
        depth: usize,
        is_backward: bool,
    ) -> Result<Option<(Vec<Vec<u8>>, EntryRange)>> {
        let Some(key) = self.tree.first_key(range, direction(is_backward))? else {
            return Ok(None);
        };
        let damaged = || Error::damaged("an entry of an index");
        let fields = self
            .path
            .definition
            .split_key(&key)
            .filter(|fields| fields.len() >= depth)
            .ok_or_else(damaged)?;
        let prefix = fields[..depth].iter().map(Vec::as_slice).collect_vec();
        let same = self.path.range_of(&prefix).ok_or_else(damaged)?;
        let part = range.intersection(&same);
        range.begin_after(&same, is_backward);
        Ok(Some((fields, part)))
    }

    fn results(
        &self,
        aggregates: &[(Aggregate, Option<Column>)],
        range: &EntryRange,
    ) -> Result<Vec<Partial>> {
        let mut states = Vec::new();
        if self
            .plan
            .origins
            .iter()
            .any(|origin| matches!(origin, Origin::Stored(_)))
        {
            states = match Value::from_slice(&self.tree.reduce_range(range)?)
                .map_err(core::Error::from)?
            {
                Value::List(states) if self.path.definition.reductions.len() > 1 => states,
                state => vec![state],
            };
        }
        let result = |(origin, (aggregate, column)): (&Origin, &(Aggregate, Option<Column>))| {
            // A reduction that is not stored comes from the ends of the range, or is its count.
            match (*origin, column) {
                (Origin::Stored(position), Some(column)) => {
                    let state = states
                        .get(position)
                        .ok_or_else(|| Error::damaged("a reduction of an index"))?;
                    user_code::call("a reduction of an index", || {
                        from_state(aggregate, column, state)
                    })
                }
                (Origin::Edge, Some(column)) => self.edge(aggregate, column, range.clone()),
                _ => self.tree.count(range).map(Partial::Count),
            }
        };
        self.plan
            .origins
            .iter()
            .zip(aggregates)
            .map(result)
            .try_collect_vec()
    }

    fn edge(
        &self,
        aggregate: &Aggregate,
        column: &Column,
        mut range: EntryRange,
    ) -> Result<Partial> {
        let (slot, mut result) = (self.plan.depth, Partial::empty(aggregate));
        let is_backward =
            matches!(aggregate, Aggregate::Max(_)) != self.path.definition.columns[slot].descending;
        while let Some((fields, _)) = self.split_first(&mut range, slot + 1, is_backward)?
            && !user_code::call("a key of an index", || {
                offer(&mut result, column, &fields[slot], None)
            })?
        {}
        Ok(result)
    }
}

/// Converts the serialized state of a [reduction](bonsaidb_core::schema::reductions). Runs user code.
fn from_state(aggregate: &Aggregate, column: &Column, state: &Value) -> core::Result<Partial> {
    let mut result = Partial::empty(aggregate);
    match (aggregate, state) {
        (Aggregate::Average(_), _) => result = Partial::Average(state.deserialize_as()?),
        // A sum of floats, and its rounding error.
        (Aggregate::Sum(_), Value::List(parts)) => {
            parts.iter().try_for_each(|part| result.add_sum(part))?;
        }
        (Aggregate::Sum(_), _) => result.add_sum(state)?,
        (_, Value::None) => {}
        (_, Value::List(only))
            if only.len() == 1
                && offer(&mut result, column, &column.encode_key(&only[0])?, None)? => {}
        _ => {
            return Err(core::Error::unsupported(
                "the reduction does not skip `None`",
            ));
        }
    }
    Ok(result)
}
