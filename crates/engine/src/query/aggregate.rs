//! Aggregation over documents: the groups of a query in memory, with the partial results of each.

use std::collections::BTreeMap;

use bonsaidb_core as core;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::request::query::{Aggregate, Group, Partial};
use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::serialization::Value;
use bonsaidb_store::{Reservation, Usage};

use super::bind::BoundAggregation;
use super::matches::Matches;
use super::parallel_scan::consume;
use super::prepared::Execution;
use super::rows::{Counters, Extracted, Label, Wanted};
use crate::tables::continue_if;
use crate::{Result, user_code};

/// The divisor of the memory budget that limits the groups and sorts of all queries together.
const MEMORY_DIVISOR: usize = 4;
/// The memory that the groups of a query get however many others run.
const BYTES_MIN: usize = 1 << 20;

/// The groups so far.
pub(super) struct Groups<'a> {
    pub aggregation: &'a BoundAggregation,
    positions: BTreeMap<Vec<u8>, usize>,
    list: Vec<Group>,
    key: Vec<u8>,
    bytes: usize,
    memory: Reservation,
}

/// Aggregates the matching documents.
pub(super) fn aggregate(execution: &Execution<'_>) -> Result<(Vec<Group>, Counters)> {
    let (aggregation, limit) = (execution.aggregation()?, execution.bound.query.limit);
    #[cfg(feature = "search")]
    if let Some(search) = &execution.sources.search
        && let Some((count, counters)) = search.count(execution)?
    {
        let mut groups = Groups::new(execution)?;
        groups.list[0].results.fill(Partial::Count(count));
        return Ok((groups.finish(), counters));
    }
    let (keys, values) = inputs(aggregation);
    let wanted = Wanted {
        keys: &keys,
        values: &values,
        ..Wanted::default()
    };
    let mut matches = Matches::open(execution, wanted)?;
    let fill = |matches: &mut Matches| {
        let (mut groups, mut remaining) = (Groups::new(execution)?, limit.unwrap_or(u64::MAX));
        matches.visit(execution, wanted, remaining, &mut |id, row| {
            user_code::call(Label(execution, id), || groups.add(row))?;
            remaining -= 1;
            Ok(continue_if(remaining > 0))
        })?;
        Ok(groups.finish())
    };
    // Each thread would need the memory of all groups.
    let may_split = limit.is_none() && aggregation.group_by.is_empty();
    let groups = consume(execution, &mut matches, may_split, &fill, |whole, part| {
        Ok(whole
            .iter_mut()
            .zip(part)
            .try_for_each(|(group, other)| group.merge(other))?)
    })?;
    Ok((groups, matches.reader.counters))
}

/// Returns the columns whose keys, and those whose values, [`Groups::add`] takes from a row.
///
/// The value of a key type is decoded from its key. That is needed only for a new group or extreme, and gives the same for every plan.
pub(super) fn inputs(aggregation: &BoundAggregation) -> (Vec<Column>, Vec<Column>) {
    let mut keys = aggregation.group_by.clone();
    let mut values = keys
        .iter()
        .filter(|column| !column.is_key())
        .cloned()
        .collect::<Vec<_>>();
    for (aggregate, column) in &aggregation.aggregates {
        let is_extreme = matches!(aggregate, Aggregate::Min(_) | Aggregate::Max(_));
        keys.extend(column.clone().filter(|_| is_extreme));
        values.extend(
            column
                .clone()
                .filter(|column| !(is_extreme && column.is_key())),
        );
    }
    (keys, values)
}

impl<'a> Groups<'a> {
    pub fn new(execution: &Execution<'a>) -> Result<Self> {
        Self::of(execution, execution.aggregation()?)
    }

    /// Returns the group of one row with the [`inputs`] of an aggregation.
    pub fn of_row(
        execution: &Execution<'_>,
        aggregation: &'a BoundAggregation,
        id: &[u8],
        row: &Extracted,
    ) -> Result<Group> {
        let mut groups = Self::of(execution, aggregation)?;
        user_code::call(Label(execution, id), || groups.add(row))?;
        Ok(groups.list.remove(0))
    }

    fn of(execution: &Execution<'_>, aggregation: &'a BoundAggregation) -> Result<Self> {
        let mut groups = Self {
            aggregation,
            positions: BTreeMap::new(),
            list: Vec::new(),
            key: Vec::new(),
            bytes: 0,
            memory: execution.context.store.memory().reserve(Usage::Queries),
        };
        if aggregation.group_by.is_empty() {
            groups.insert(&[])?;
        }
        Ok(groups)
    }

    /// Adds a row with the [`inputs`]. Runs user code.
    fn add(&mut self, row: &Extracted) -> core::Result<()> {
        let BoundAggregation {
            group_by,
            aggregates,
            ..
        } = self.aggregation;
        let (group_keys, keys) = row.keys.split_at(group_by.len());
        let (group_values, values) = row
            .values
            .split_at(group_by.iter().filter(|column| !column.is_key()).count());
        let (mut keys, mut values) = (keys.iter(), values.iter());
        self.update(group_keys, group_values, |results| {
            for (result, (_, column)) in results.iter_mut().zip(aggregates) {
                match (&mut *result, column) {
                    (Partial::Count(count), _) => *count += 1,
                    (Partial::Min(_) | Partial::Max(_), Some(column)) => {
                        let value = if column.is_key() { None } else { values.next() };
                        offer(
                            result,
                            column,
                            keys.next().map_or(&[], Vec::as_slice),
                            value,
                        )?;
                    }
                    _ => result.add(values.next().unwrap_or(&Value::None))?,
                }
            }
            Ok(())
        })
    }

    /// Changes the results of the group with these keys. `values` are those of its fields that have no key type. Runs user code.
    pub fn update(
        &mut self,
        keys: &[Vec<u8>],
        values: &[Value],
        change: impl FnOnce(&mut [Partial]) -> core::Result<()>,
    ) -> core::Result<()> {
        if keys.is_empty() {
            return change(&mut self.list[0].results);
        }
        let position = self.position(keys, values)?;
        let group = &mut self.list[position];
        self.bytes -= group.bytes();
        change(&mut group.results)?;
        self.bytes += group.bytes();
        self.check_memory()
    }

    fn position(&mut self, keys: &[Vec<u8>], values: &[Value]) -> core::Result<usize> {
        self.key.clear();
        for &(position, descending) in &self.aggregation.order {
            append_sort_key(&mut self.key, &keys[position], descending);
        }
        if let Some(position) = self.positions.get(&self.key) {
            return Ok(*position);
        }
        let (mut given, mut all) = (values.iter().cloned(), Vec::new());
        for (column, key) in self.aggregation.group_by.iter().zip(keys) {
            all.extend(if column.is_key() {
                Some(column.decode_key(key)?)
            } else {
                given.next()
            });
        }
        self.insert(&all)
    }

    /// Adds the group of the current key, and returns its position.
    fn insert(&mut self, values: &[Value]) -> core::Result<usize> {
        let functions = self
            .aggregation
            .aggregates
            .iter()
            .map(|(function, _)| function);
        let group = Group::empty(&self.key, values, functions)?;
        self.bytes += group.bytes() + size_of::<(Vec<u8>, usize)>() + self.key.len();
        self.positions.insert(self.key.clone(), self.list.len());
        self.list.push(group);
        Ok(self.list.len() - 1)
    }

    fn check_memory(&self) -> core::Result<()> {
        self.memory.resize(self.bytes);
        let budget = self.memory.budget();
        if self.bytes > BYTES_MIN
            && budget.reserved_bytes(Usage::Queries) > budget.bytes() / MEMORY_DIVISOR
        {
            return Err(core::Error::limit_exceeded(format!(
                "more than {} groups do not fit into a quarter of the memory budget: narrow the \
                 filter, or stream the documents in the order of the groups",
                self.list.len() - 1
            )));
        }
        Ok(())
    }

    /// Returns the groups in their order.
    pub fn finish(mut self) -> Vec<Group> {
        self.positions
            .values()
            .map(|position| std::mem::take(&mut self.list[*position]))
            .collect()
    }
}

/// Offers a key to a minimum or maximum. Returns false if it is that of `None` or NaN, so that the next key may still count. Runs user code.
pub(super) fn offer(
    result: &mut Partial,
    column: &Column,
    key: &[u8],
    value: Option<&Value>,
) -> core::Result<bool> {
    match value {
        _ if !result.is_improved_by(key) => Ok(true),
        Some(value) => result.replace(key, value),
        None if column.is_optional() && key.first() == Some(&0) => Ok(false),
        None => result.replace(key, &column.decode_key(key)?),
    }
}
