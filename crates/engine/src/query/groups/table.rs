//! [`Groups`]: hash aggregation. Beyond its share of the memory budget, the table is emptied into an external sort.

use std::mem;

use bonsaidb_core as core;
use bonsaidb_core::internal::expr::evaluate::{Column, element_keys};
use bonsaidb_core::internal::request::query::{Group, Partial};
use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::serialization::{Value, from_slice, to_vec};
use bonsaidb_store::{Reservation, Usage};
use foldhash::{HashMap, HashSet};

use super::inputs;
use super::output::{Output, sort};
use crate::query::bind::BoundAggregation;
use crate::query::prepared::Execution;
use crate::query::rows::{Counters, Extracted, Label, STEP_ROWS_MIN};
use crate::sort::Sorter;
use crate::{Result, user_code};

/// The divisor of the memory budget that gives the groups and sorts of all queries together.
const MEMORY_DIVISOR: usize = 8;

/// The memory that the groups of a query get however many others run.
const BYTES_MIN: usize = 512 << 10;

/// The memory of an entry of a table, apart from its key and its group.
const ENTRY_BYTES: usize = 96;

/// The bytes of groups that each row of a scan budget allows to be updated. A list can repeat a long key for each of its elements.
const UPDATED_BYTES_PER_ROW: u64 = 16 << 10;

/// The groups so far.
pub(in crate::query) struct Groups<'a> {
    execution: &'a Execution<'a>,
    aggregation: &'a BoundAggregation,
    positions: HashMap<Vec<u8>, usize>,
    list: Vec<Group>,
    markers: HashSet<Vec<u8>>,
    key: Vec<u8>,
    bytes: usize,
    /// The part of them that is reserved.
    reserved: usize,
    updated_bytes: u64,
    memory: Reservation,
    /// The earlier contents of the table, and how often it was emptied.
    spilled: Option<Box<(Sorter<'a>, u64)>>,
}

impl<'a> Groups<'a> {
    pub fn new(execution: &'a Execution<'a>, aggregation: &'a BoundAggregation) -> Result<Self> {
        let mut groups = Self {
            execution,
            aggregation,
            positions: HashMap::default(),
            list: Vec::new(),
            markers: HashSet::default(),
            key: Vec::new(),
            bytes: 0,
            reserved: 0,
            updated_bytes: 0,
            memory: execution.context.store.memory().reserve(Usage::Queries),
            spilled: None,
        };
        if aggregation.group_by.is_empty() {
            groups.position(&[], &[])?;
        }
        Ok(groups)
    }

    /// Adds a row with the [inputs](super::Inputs).
    #[inline]
    pub fn add(&mut self, id: &[u8], row: &mut Extracted) -> Result<()> {
        match self.aggregation.group_by.iter().position(Column::is_each) {
            None => self.add_once(id, row),
            Some(list) => self.add_each(id, row, list),
        }
    }

    /// Adds a row once for each distinct element of the key at `list`.
    fn add_each(&mut self, id: &[u8], row: &mut Extracted, list: usize) -> Result<()> {
        let group_by = &self.aggregation.group_by;
        let slot = group_by[..list].iter().filter(|one| !one.is_key()).count();
        let (keys, mut seen) = (mem::take(&mut row.keys[list]), HashSet::default());
        let mut values = match row.values.get_mut(slot) {
            Some(Value::List(values)) if !group_by[list].is_key() => mem::take(values).into_iter(),
            _ => Vec::new().into_iter(),
        };
        for key in element_keys(&keys) {
            if let Some(value) = values.next() {
                row.values[slot] = value;
            }
            if seen.insert(key) {
                key.clone_into(&mut row.keys[list]);
                self.add_once(id, row)?;
            }
        }
        Ok(())
    }

    #[inline]
    fn add_once(&mut self, id: &[u8], row: &Extracted) -> Result<()> {
        user_code::call(Label(self.execution, id), || {
            let position = self.position(&row.keys, &row.values)?;
            let group = &mut self.list[position];
            // Only an extreme, which has a key, changes the size of its group.
            let before = (row.keys.len() > self.aggregation.group_by.len()).then(|| group.bytes());
            inputs::add(
                self.aggregation,
                row,
                &mut group.results,
                |position, value| {
                    let marker = [&group.key[..], &[1 + position], value].concat();
                    let bytes = ENTRY_BYTES + marker.len();
                    self.updated_bytes += bytes as u64;
                    self.bytes += bytes * usize::from(self.markers.insert(marker));
                },
            )?;
            if let Some(before) = before {
                self.bytes = self.bytes + group.bytes() - before;
                self.updated_bytes += group.bytes() as u64;
            }
            Ok::<_, core::Error>(())
        })?;
        self.keep_to_budgets()
    }

    /// Adds results to those of the group with these keys, which are all of key types.
    pub fn merge_results(&mut self, keys: &[Vec<u8>], results: Vec<Partial>) -> Result<()> {
        let position = user_code::call("the key of a group", || self.position(keys, &[]))?;
        self.merge_at(
            position,
            Group {
                results,
                ..Group::default()
            },
        )
    }

    fn merge_at(&mut self, position: usize, more: Group) -> Result<()> {
        let group = &mut self.list[position];
        self.bytes -= group.bytes();
        group.merge(more)?;
        self.bytes += group.bytes();
        self.keep_to_budgets()
    }

    /// Adds the groups of another thread.
    pub fn absorb(&mut self, other: Self) -> Result<()> {
        other.drain(&mut |group| {
            if group.values.is_empty() {
                self.bytes += ENTRY_BYTES + group.key.len();
                self.markers.insert(group.key.into_vec());
            } else if let Some(position) = self.find(&group.key) {
                return self.merge_at(position, group);
            } else {
                self.insert(group);
            }
            self.keep_to_budgets()
        })
    }

    #[inline]
    fn find(&self, key: &[u8]) -> Option<usize> {
        match key {
            [] => self.list.len().checked_sub(1),
            _ => self.positions.get(key).copied(),
        }
    }

    /// Finds or adds the group with these keys. `values` are those of its keys that have no key type. Runs user code.
    #[inline]
    fn position(&mut self, keys: &[Vec<u8>], values: &[Value]) -> core::Result<usize> {
        self.key.clear();
        for &(position, descending) in &self.aggregation.order {
            append_sort_key(&mut self.key, &keys[position], descending);
        }
        self.updated_bytes += self.key.len() as u64;
        self.find(&self.key)
            .map_or_else(|| self.begin_group(keys, values), Ok)
    }

    #[inline(never)]
    fn begin_group(&mut self, keys: &[Vec<u8>], values: &[Value]) -> core::Result<usize> {
        let (mut given, mut all) = (values.iter().cloned(), Vec::new());
        for (column, key) in self.aggregation.group_by.iter().zip(keys) {
            all.extend(if column.is_key() {
                Some(column.decode_key(key)?)
            } else {
                given.next()
            });
        }
        let functions = self
            .aggregation
            .aggregates
            .iter()
            .map(|(function, _)| function);
        self.insert(Group::empty(&self.key, &all, functions)?);
        Ok(self.list.len() - 1)
    }

    fn insert(&mut self, group: Group) {
        self.bytes += group.bytes() + ENTRY_BYTES + group.key.len();
        self.updated_bytes += group.bytes() as u64;
        if !group.key.is_empty() {
            self.positions.insert(group.key.to_vec(), self.list.len());
        }
        self.list.push(group);
    }

    #[inline]
    fn keep_to_budgets(&mut self) -> Result<()> {
        if let Some(rows) = self.execution.bound.query.scan_budget
            && self.updated_bytes / UPDATED_BYTES_PER_ROW > rows.max(STEP_ROWS_MIN)
        {
            return Err(Counters::default().over_budget(self.execution, "has larger groups"));
        }
        if self.bytes <= self.reserved {
            return Ok(());
        }
        self.reserved = self.bytes;
        self.memory.resize(self.bytes);
        let budget = self.memory.budget();
        if self.bytes > BYTES_MIN
            && budget.reserved_bytes(Usage::Queries) > budget.bytes() / MEMORY_DIVISOR
        {
            self.spill()?;
        }
        Ok(())
    }

    #[inline(never)]
    fn spill(&mut self) -> Result<()> {
        let new = || Box::new((Sorter::new(self.execution.context, None), 0));
        let (sorter, round) = &mut **self.spilled.get_or_insert_with(new);
        (self.bytes, self.reserved, self.positions) = (0, 0, HashMap::default());
        self.memory.resize(0);
        // The sort drops equal keys, so the parts of a group need different ones. The first byte of the round is 0.
        *round += 1;
        for group in mem::take(&mut self.list) {
            sorter.push(
                &[&group.key[..], &round.to_be_bytes()].concat(),
                &to_vec(&(&group.values, &group.results))?,
            )?;
        }
        mem::take(&mut self.markers)
            .iter()
            .try_for_each(|marker| sorter.push(marker, &[]))
    }

    pub const fn has_spilled(&self) -> bool {
        self.spilled.is_some()
    }

    /// Passes the groups and markers to `each`, by key. A group may come in several parts.
    fn drain(mut self, each: &mut dyn FnMut(Group) -> Result<()>) -> Result<()> {
        if self.has_spilled() || !self.markers.is_empty() {
            self.spill()?;
        }
        let Some(spilled) = self.spilled else {
            sort(&mut self.list);
            return self.list.into_iter().try_for_each(each);
        };
        spilled.0.finish()?.visit(|key, rest| {
            let mut group = Group {
                key: key.into(),
                ..Group::default()
            };
            if !rest.is_empty() {
                group
                    .key
                    .0
                    .truncate(key.len().saturating_sub(size_of::<u64>()));
                (group.values, group.results) = from_slice(rest)?;
            }
            each(group)
        })
    }

    /// Returns the result of the query.
    pub fn finish(self) -> Result<Vec<Group>> {
        let (execution, aggregation) = (self.execution, self.aggregation);
        if self.list.len() == 1
            && self.markers.is_empty()
            && !self.has_spilled()
            && aggregation.selection.is_none()
        {
            return Ok(self.list);
        }
        let mut output = Output::new(
            aggregation,
            &execution.bound.evaluator,
            Some(execution),
            &execution.bound.query,
        );
        self.drain(&mut |group| output.push(group))?;
        output.finish()
    }
}
