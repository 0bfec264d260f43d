//! The first rows in an order that begins with values of a reference's target, without reading all rows.
//!
//! A skip scan of the reference's index yields its distinct values, which are sorted by their targets. The rows of one after another
//! are then queried, until there are enough. An index of the targets would not do: it lacks those that are missing, expired or hidden,
//! and their rows sort first.

use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::index::Entries;
use bonsaidb_core::internal::expr::evaluate::{Column, Contents};
use bonsaidb_core::internal::expr::syntax::{DisplayPath, Order, Segment};
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_store::{Direction, Read};

use super::begins_with;
use super::planner::{Choice, FEW_ROWS, IDS_MAX, Planner, column, has_more_rows, restrict};
use crate::query::bind::BoundQuery;
use crate::query::order::SortField;
use crate::query::prepared::NO_OVERLAY;
use crate::query::rows::Counters;
use crate::query::{Prepared, Scanner};
use crate::sort::{Records, Sorted, Sorter};
use crate::sync::lock;
use crate::views::EntryRange;
use crate::{Error, Result, user_code};

/// The rows for each distinct reference below which sorting the rows themselves is cheaper.
const ROWS_PER_REFERENCE: u64 = 2;

/// The search for the first rows of one query.
struct Search<'a> {
    planner: &'a Planner<'a>,
    bound: &'a BoundQuery,
    choice: Option<&'a Choice>,
    reference: &'a Column,
    /// The sort fields that the reference decides.
    fields: &'a [SortField],
}

impl Planner<'_> {
    /// Adds the ids of the first rows to the filter, if its order allows that, and it is worth it.
    pub(super) fn narrow_by_order(
        &self,
        bound: &mut BoundQuery,
        choice: Option<&Choice>,
    ) -> Result<bool> {
        let (all, name) = (&bound.order.fields, &bound.query.collection);
        let reference = all
            .first()
            .filter(|first| first.column.is_key())
            .and_then(|first| first.column.reference());
        let needed = bound
            .rows_needed()
            .and_then(|needed| needed.try_into().ok());
        let (Some(reference), Some(needed @ 1..=IDS_MAX)) = (reference, needed) else {
            return Ok(false);
        };
        let has_writes = self
            .joins
            .deltas
            .as_ref()
            .is_some_and(|all| lock(all).get(name).is_some_and(|own| own.len() > 0));
        if has_writes
            || bound.is_scoped()
            || bound.query.skip_unreadable
            || !has_more_rows(choice, FEW_ROWS)?
        {
            return Ok(false);
        }
        let is_decided = |one: &&SortField| {
            one.column.is_key()
                && one
                    .column
                    .reference()
                    .is_some_and(|own| own.path() == reference.path())
        };
        let fields = &all[..all.iter().take_while(is_decided).count()];
        let Some(ids) = Search {
            planner: self,
            bound,
            choice,
            reference,
            fields,
        }
        .run(needed)?
        else {
            return Ok(false);
        };
        let field = DisplayPath(reference.path());
        lock(&self.joins.steps).push(format!(
            "start from the targets of {field} in their order, until they have {needed} rows"
        ));
        restrict(bound, &column(bound, &[Segment::Id])?, ids).map(|()| true)
    }
}

impl Search<'_> {
    fn run(&self, needed: usize) -> Result<Option<Vec<Vec<u8>>>> {
        let Some(index) = self.open_index()? else {
            return Ok(None);
        };
        let Some(mut sorted) = self.sort_references(&index)? else {
            return Ok(None);
        };
        let (mut ids, mut batch) = (Vec::new(), Records::default());
        // The references whose targets are equal in the order, and their part of the sort key.
        let (mut ties, mut prefix) = (Vec::new(), Vec::new());
        while ids.len() < needed {
            if batch.is_empty() {
                sorted.next_batch(&mut batch)?;
            }
            let next = batch
                .iter()
                .next()
                .map(|(key, reference)| (&key[..key.len() - reference.len()], reference));
            if next.is_none_or(|(key, _)| *key != *prefix) && !ties.is_empty() {
                self.read_rows(&prefix, mem::take(&mut ties), needed, &mut ids)?;
            }
            let Some((key, reference)) = next else { break };
            if ties.len() == IDS_MAX {
                return Ok(None);
            }
            key.clone_into(&mut prefix);
            ties.push(reference.to_vec());
            batch.advance(1);
        }
        Ok(Some(ids))
    }

    /// Returns the plan that reads an index of the reference, if one has all documents.
    fn open_index(&self) -> Result<Option<Prepared>> {
        let (name, path) = (&self.bound.query.collection, self.reference.path());
        let mut all = self.planner.views.iter().filter(|(_, view)| {
            let mut columns = view.definition.iter().flat_map(|index| &index.columns);
            begins_with(view, name, &[path]) && columns.all(|one| one.entries == Entries::One)
        });
        let Some((index, view)) = all.next() else {
            return Ok(None);
        };
        let views = &std::iter::once((index.clone(), Arc::clone(view))).collect_lite_map();
        let mut query = self.planner.joins.query(name)?;
        query.order.push(Order {
            path: path.to_vec(),
            descending: false,
        });
        (query.limit, query.require_index) = (Some(1), true);
        let prepared = Planner {
            views,
            ..*self.planner
        }
        .choose(self.planner.bind(query, None)?)?;
        Ok(prepared.sources.unindexed.is_empty().then_some(prepared))
    }

    /// Returns the distinct references by their parts of the sort key, unless they are too many.
    fn sort_references(&self, index: &Prepared) -> Result<Option<Sorted>> {
        let execution = index.execution(self.planner.context, &NO_OVERLAY)?;
        let (mut sorter, mut evaluator) =
            (Sorter::new(self.planner.context, None), index.evaluator());
        let (mut rest, mut count, mut key) = (EntryRange::default(), 0_u64, Vec::new());
        let after = self
            .bound
            .after
            .as_ref()
            .map(|after| self.bound.order.prefix(&after.key, self.fields.len()));
        while let Some(reference) = next_value(index, &mut rest)? {
            count += 1;
            if count.is_power_of_two() && !has_more_rows(self.choice, count * ROWS_PER_REFERENCE)? {
                return Ok(None);
            }
            self.planner.joins.spend(&Counters {
                entries: 1,
                ..Counters::default()
            })?;
            key.clear();
            let mut row = evaluator
                .row(&[], Contents::Plain(&[]))
                .with_related(Some(&execution));
            for field in self.fields {
                field.append(
                    &user_code::call("the query", || row.key_through(&field.column, &reference))?,
                    &mut key,
                );
            }
            if after.is_none_or(|after| *key >= *after) {
                key.extend_from_slice(&reference);
                sorter.push(&key, &reference)?;
            }
        }
        sorter.finish().map(Some)
    }

    /// Adds the ids of the first rows with these references, which all have `prefix` in their sort keys.
    fn read_rows(
        &self,
        prefix: &[u8],
        references: Vec<Vec<u8>>,
        needed: usize,
        ids: &mut Vec<Vec<u8>>,
    ) -> Result<()> {
        let (outer, Planner { context, joins, .. }) = (self.bound, self.planner);
        let mut query = joins.query(&outer.query.collection)?;
        query.order = outer.query.order[self.fields.len()..].to_vec();
        query.order.push(Order {
            path: vec![Segment::Id],
            descending: outer.order.is_id_descending,
        });
        (query.limit, query.require_index) = (Some((needed - ids.len()) as u64), true);
        let mut bound = self.planner.bind(query, None)?;
        bound.predicate = outer.predicate.clone();
        restrict(&mut bound, self.reference, references)?;
        if let Some(rest) = outer
            .after
            .as_ref()
            .and_then(|after| after.key.strip_prefix(prefix))
        {
            bound.after = Some(
                bound
                    .order
                    .parse(rest.to_vec())
                    .ok_or(Error::InternalCommunication)?,
            );
        }
        let prepared = self.planner.choose(bound)?;
        joins.spend(&Scanner::run(
            &prepared.execution(context, &NO_OVERLAY)?,
            &Projection::Fields(Vec::new()),
            &mut |page| {
                ids.extend(page.documents.iter().map(|row| row.header.id.to_vec()));
                Ok(())
            },
        )?)
    }
}

/// Returns the first value of an index's first column within `rest`, and takes its entries off that range.
fn next_value(index: &Prepared, rest: &mut EntryRange) -> Result<Option<Vec<u8>>> {
    let (
        [path],
        [
            table @ crate::query::choose::Table {
                view: Some(view), ..
            },
        ],
    ) = (&index.plan.paths[..], &index.sources.tables[..])
    else {
        return Err(Error::InternalCommunication);
    };
    let mut key = None;
    if !rest.is_empty() {
        table
            .snapshot
            .range(table.id, rest.bounds(), Direction::Ascending)?
            .visit(|row, value| {
                view.split_entry(row, value, key.insert(Vec::new()))
                    .map(|_| ControlFlow::Break(()))
            })?;
    }
    let Some(key) = key else { return Ok(None) };
    let value = path
        .definition
        .split_key(&key)
        .and_then(|fields| fields.into_iter().next());
    let same = value.as_ref().and_then(|value| path.range_of(&[value]));
    rest.begin_after(
        &same.ok_or_else(|| Error::damaged("an entry of an index"))?,
        false,
    );
    Ok(value)
}
