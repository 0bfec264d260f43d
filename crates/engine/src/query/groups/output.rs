//! The last stage of an aggregation: it merges the parts of each group, and applies the condition, the order and the limit.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::internal::expr::evaluate::{
    Column, Contents, Evaluator, GroupBinder, Predicate, Related,
};
use bonsaidb_core::internal::expr::syntax::Order;
use bonsaidb_core::internal::request::query::{
    Aggregate, Aggregation, Group, GroupSelection, Partial, Query, values,
};
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::serialization::to_vec;

use crate::limits::Budget;
use crate::query::bind::{BoundAggregation, check_columns};
use crate::query::order::SortField;
use crate::query::rows::{STEP_ROWS_MIN, STEPS_PER_ROW};
use crate::{Error, Result, user_code};

/// A bound [`GroupSelection`], and the results to return.
pub(in crate::query) struct Selection {
    pub query: GroupSelection,
    having: Predicate,
    order: Vec<SortField>,
    /// `None` stands for the next aggregate function.
    results: Vec<Option<Column>>,
}

impl Selection {
    /// Returns the functions to compute: those of the result, and then those that only expressions need. Runs user code.
    pub fn bind(
        evaluator: &Evaluator,
        keys: &[Column],
        aggregation: &Aggregation,
        further_order: Vec<Order>,
    ) -> core::Result<(Vec<Aggregate>, Option<Box<Self>>)> {
        let mut functions = aggregation.aggregates.clone();
        functions.retain(|one| !matches!(one, Aggregate::Computed(_)));
        if aggregation.selection.is_none()
            && further_order.is_empty()
            && functions.len() == aggregation.aggregates.len()
        {
            return Ok((functions, None));
        }
        let mut query = *aggregation.selection.clone().unwrap_or_default();
        query.order.extend(further_order);
        let (binder, mut order) = (
            GroupBinder::new(evaluator, keys.to_vec(), functions),
            Vec::new(),
        );
        check_columns(query.order.len())?;
        for key in &query.order {
            order.push(SortField {
                column: binder.ordered_column(&key.path)?,
                descending: key.descending,
            });
        }
        let results = aggregation.aggregates.iter().map(|one| match one {
            Aggregate::Computed(path) => binder.column(path).map(Some),
            _ => Ok(None),
        });
        let selection = Self {
            results: results.try_collect_vec()?,
            having: binder.predicate(&query.having)?,
            order,
            query,
        };
        Ok((binder.into_aggregates(), Some(Box::new(selection))))
    }

    /// Returns the number of groups after which the result ends, including the skipped ones.
    fn needed(&self) -> usize {
        let needed = self
            .query
            .limit
            .unwrap_or(u64::MAX)
            .saturating_add(self.query.skip);
        needed.try_into().unwrap_or(usize::MAX)
    }

    /// Returns whether a group is selected, and if so gives it its sort key and its results. Runs user code.
    fn apply(
        &self,
        group: &mut Group,
        evaluator: &mut Evaluator,
        related: Option<&dyn Related>,
    ) -> core::Result<bool> {
        let mut inputs = values(&group.values)?;
        for result in &group.results {
            inputs.push(result.value()?);
        }
        let mut row = evaluator
            .row(&[], Contents::Decoded(&inputs))
            .with_related(related);
        if !row.matches(&self.having)? {
            return Ok(false);
        }
        let mut key = Vec::new();
        for field in &self.order {
            field.append_row(&mut row, &mut key)?;
        }
        group.key.0.splice(..0, key);
        let mut functions = std::mem::take(&mut group.results).into_iter();
        for result in &self.results {
            group.results.extend(match result {
                Some(column) => Some(Partial::Computed(to_vec(&row.value(column)?)?.into())),
                None => functions.next(),
            });
        }
        Ok(true)
    }
}

/// The result so far.
pub(super) struct Output<'a> {
    selection: Option<&'a Selection>,
    is_partial: bool,
    evaluator: Evaluator,
    related: Option<&'a dyn Related>,
    query: &'a Query,
    /// The group whose parts and markers arrive.
    current: Option<Group>,
    groups: Vec<Group>,
    bytes: usize,
}

impl<'a> Output<'a> {
    pub fn new(
        aggregation: &'a BoundAggregation,
        evaluator: &Evaluator,
        related: Option<&'a dyn Related>,
        query: &'a Query,
    ) -> Self {
        Self {
            selection: aggregation
                .selection
                .as_deref()
                .filter(|_| !aggregation.is_partial),
            is_partial: aggregation.is_partial,
            evaluator: evaluator.clone(),
            related,
            query,
            current: None,
            groups: Vec::new(),
            bytes: 0,
        }
    }

    /// Takes the next group or marker. Their keys must ascend.
    pub fn push(&mut self, next: Group) -> Result<()> {
        match &mut self.current {
            Some(current) if current.key == next.key => Ok(current.merge(next)?),
            Some(current) if next.values.is_empty() && !self.is_partial => {
                let position = next
                    .key
                    .get(current.key.len())
                    .and_then(|number| number.checked_sub(1));
                let count =
                    position.and_then(|position| current.results.get_mut(usize::from(position)));
                Ok(count
                    .ok_or(Error::InternalCommunication)?
                    .merge(Partial::Count(1))?)
            }
            current => current
                .replace(next)
                .map_or(Ok(()), |whole| self.select(whole)),
        }
    }

    fn select(&mut self, mut group: Group) -> Result<()> {
        if let Some(selection) = self.selection {
            if self.query.scan_budget.is_some_and(|rows| {
                self.evaluator.steps() / STEPS_PER_ROW > rows.max(STEP_ROWS_MIN)
            }) {
                let text =
                    "the groups take more work than the scan budget allows: narrow the filter";
                return Err(core::Error::limit_exceeded(text).into());
            }
            if !user_code::call("a group", || {
                selection.apply(&mut group, &mut self.evaluator, self.related)
            })? {
                return Ok(());
            }
            if self.groups.len() / 2 > selection.needed() {
                self.keep_best(selection);
            }
        }
        self.bytes += group.bytes();
        self.groups.push(group);
        Budget::of_query(self.query).spend(self.bytes)
    }

    fn keep_best(&mut self, selection: &Selection) {
        sort(&mut self.groups);
        self.groups.truncate(selection.needed());
        self.bytes = self.groups.iter().map(Group::bytes).sum();
    }

    pub fn finish(mut self) -> Result<Vec<Group>> {
        if let Some(last) = self.current.take() {
            self.select(last)?;
        }
        if let Some(selection) = self.selection {
            self.keep_best(selection);
            let skip = selection.query.skip.try_into().unwrap_or(usize::MAX);
            self.groups.drain(..self.groups.len().min(skip));
        }
        Ok(self.groups)
    }
}

pub(super) fn sort(groups: &mut [Group]) {
    groups.sort_unstable_by(|one, other| one.key[..].cmp(&other.key[..]));
}

/// Returns the result of an aggregation, given the [partial](Aggregation::is_partial) groups of all shards by ascending key.
pub fn finish_groups(
    schematic: &Schematic,
    query: &Query,
    aggregation: &Aggregation,
    mut partial: Vec<Group>,
) -> Result<Vec<Group>> {
    let evaluator = schematic.evaluator(&query.collection)?;
    let bound = user_code::call("the query", || {
        BoundAggregation::new(&evaluator, aggregation, &query.order)
    })?;
    if partial.is_empty() && bound.group_by.is_empty() {
        partial.push(Group::empty(
            &[],
            &[],
            bound.aggregates.iter().map(|(function, _)| function),
        )?);
    }
    let mut output = Output::new(&bound, &evaluator, None, query);
    partial
        .into_iter()
        .try_for_each(|group| output.push(group))?;
    output.finish()
}
