//! Range aggregation on a reduce tree (a view's stored partial aggregates), which reads a few nodes at both edges of
//! the range on each level.
//!
//! Bounds lie between view keys, so they never split a heavy key. A node with an oversized value or a
//! [masked](super::mask) entry is computed from its children.

use std::ops::ControlFlow;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::connection::SerializedQueryKey;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::schema::view::map::MappedSerializedValue;
use bonsaidb_store::{Direction, Read};

use crate::documents::direction;
use crate::limits::Budget;
use crate::views::Expired;
use crate::views::entry::EntryRange;
use crate::views::entry::after;
use crate::views::reduce_tree::approx_eq;
use crate::views::reduce_tree::mask::Mask;
use crate::views::reduce_tree::record::{Meta, Record, Scope};
use crate::views::reduce_tree::rows::{Rows, damaged, key_part, view_key};
use crate::views::reduce_tree::values::{Group, Reducer, Results};
use crate::{Error, Result};

/// A reader of the entries in one state, which uses their reduce tree if it is current.
pub struct Reader<'a> {
    pub(super) rows: Rows<'a>,
    pub(super) meta: Option<Meta>,
    pub(super) reducer: Reducer<'a>,
    pub(super) mask: Option<Mask<'a>>,
}

/// A callback for a terminated key and its reduction.
type EachKey<'e> = dyn FnMut(&[u8], &[u8]) -> Result<()> + 'e;

/// The number of nodes of a tree that are compared with the reduce function.
const SAMPLED_NODES: usize = 4;

/// The start of a node, the start of the next one, and its record.
type BoundedNode = (Vec<u8>, Option<Vec<u8>>, Record);

/// The next step after reading a level.
enum Next {
    Done,
    /// A node of the level above begins here.
    Up(Vec<u8>),
    /// The node at this key extends beyond the range.
    Down(Vec<u8>),
}

impl Reader<'_> {
    /// Returns the snapshot or plan that holds the entries.
    pub fn source(&self) -> &dyn Read {
        self.rows.reader
    }

    /// Returns a reader that omits the entries of the `expired` ones of `documents`.
    pub fn without<'r>(
        &'r self,
        expired: &'r Expired,
        documents: &'r dyn Read,
    ) -> Result<Reader<'r>> {
        let mask = Mask::new(&self.rows, expired, documents)?;
        Ok(Reader {
            rows: self.rows,
            meta: self
                .meta
                .clone()
                .filter(|_| matches!(mask, Mask::Entries(_))),
            reducer: self.reducer,
            mask: Some(mask),
        })
    }

    /// Returns the reduced value of all entries that match.
    pub fn reduce(&self, key: Option<&SerializedQueryKey>) -> Result<Vec<u8>> {
        let mut results = Results::new(self.reducer);
        for range in EntryRange::all_of(key) {
            match key {
                Some(SerializedQueryKey::Matches(_) | SerializedQueryKey::Multiple(_)) => {
                    self.push_key(&range, &mut results)?;
                }
                Some(SerializedQueryKey::Range(_)) => self.push_range(&range, &mut results)?,
                None => match self.root() {
                    Some(value) if !self.is_masked(&[], None) => return Ok(value),
                    _ => self.push_range(&range, &mut results)?,
                },
            }
        }
        results.finish()
    }

    /// Returns the reduced values of the first `limit` keys that match, in `order`.
    pub fn reduce_grouped(
        &self,
        key: Option<&SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        mut budget: Budget,
    ) -> Result<Vec<MappedSerializedValue>> {
        let mut ranges = EntryRange::all_of(key);
        if let Some(limit) = limit {
            ranges = self.first_keys(ranges, order, limit as usize)?;
        }
        let mut mappings = Vec::new();
        for range in ranges {
            self.grouped(&range, &mut |key, value| {
                budget.spend(size_of::<MappedSerializedValue>() + key.len() + value.len())?;
                mappings.push(MappedSerializedValue {
                    key: view_key(key)?,
                    value: value.into(),
                });
                Ok(())
            })?;
        }
        if matches!(order, Sort::Descending) {
            mappings.reverse();
        }
        Ok(mappings)
    }

    /// Returns a range for each of the first `limit` keys in `order`, ascending. Costs one seek for each.
    fn first_keys(
        &self,
        mut ranges: Vec<EntryRange>,
        order: Sort,
        limit: usize,
    ) -> Result<Vec<EntryRange>> {
        let is_descending = matches!(order, Sort::Descending);
        if is_descending {
            ranges.reverse();
        }
        let mut keys = Vec::new();
        for mut rest in ranges {
            while keys.len() < limit
                && let Some(key) = self.first_key_in(&rest, direction(order))?
            {
                let end = after(&key);
                if is_descending {
                    rest.end = Some(key.clone());
                } else {
                    rest.start.clone_from(&end);
                }
                keys.push(EntryRange {
                    start: key,
                    end: Some(end),
                });
            }
        }
        if is_descending {
            keys.reverse();
        }
        Ok(keys)
    }

    /// Returns the terminated key of the first entry in `range` that is not masked.
    pub(super) fn first_key_in(
        &self,
        range: &EntryRange,
        direction: Direction,
    ) -> Result<Option<Vec<u8>>> {
        let (
            Some(mask),
            Rows {
                reader,
                tables,
                layout,
            },
        ) = (&self.mask, self.rows)
        else {
            return self.rows.first_key_in(range, direction);
        };
        for row in reader.range(tables.entries, range.bounds(), direction)? {
            let (entry, stored) = row?;
            if !mask.contains(layout, &entry, &stored)? {
                return Ok(Some(key_part(&entry)?.to_vec()));
            }
        }
        Ok(None)
    }

    /// Whether the stored value of a node over the entries `from..to` is invalid.
    fn is_masked(&self, from: &[u8], to: Option<&[u8]>) -> bool {
        self.mask
            .as_ref()
            .is_some_and(|mask| mask.overlaps(from, to))
    }

    /// Like [`is_masked`](Self::is_masked), for the documents `from..to` of a heavy key.
    fn is_masked_within(&self, key: &[u8], from: &[u8], to: Option<&[u8]>) -> bool {
        self.mask.as_ref().is_some_and(|mask| {
            let (from, to) = entries_within(key, from, to);
            mask.overlaps(&from, Some(&to))
        })
    }

    pub const fn has_reduce_tree(&self) -> bool {
        self.meta.is_some()
    }

    /// Whether the first nodes and the root match this program's reduce function.
    pub fn matches_function(&self) -> Result<bool> {
        if self.reducer.view.is_approximate()
            || self.meta.as_ref().is_some_and(|meta| meta.shape.is_counted)
        {
            return Ok(true);
        }
        let matches = |stored: &Option<Vec<u8>>,
                       reduce: &dyn Fn(&mut Results<'_>) -> Result<()>| {
            let mut results = Results::new(self.reducer);
            let reduced = reduce(&mut results).and_then(|()| results.finish());
            // A function that fails on stored results may have another type of values.
            stored.as_ref().is_none_or(|stored| {
                reduced.is_ok_and(|reduced| approx_eq(stored, &reduced, &[], &[]))
            })
        };
        let outer = Scope::outer();
        for (start, end, record) in self.first_nodes(&outer)? {
            let is_same = if record.is_heavy() {
                let scope = Scope::inner(start);
                let mut nodes = self.first_nodes(&scope)?;
                if nodes.is_empty() {
                    nodes.push((Vec::new(), None, record));
                }
                nodes.iter().all(|(from, to, node)| {
                    matches(&node.value, &|results| {
                        self.push_inner(&scope, 0, from, to.as_deref(), results)
                    })
                })
            } else {
                matches(&record.value, &|results| {
                    self.entries(&start, end.as_deref(), results)
                })
            };
            if !is_same {
                return Ok(false);
            }
        }
        let all = EntryRange::default();
        Ok(matches(&self.root(), &|results| {
            self.push_range(&all, results)
        }))
    }

    /// Returns the first nodes on level 1 of a tree, each with its start and its end.
    fn first_nodes(&self, scope: &Scope) -> Result<Vec<BoundedNode>> {
        let nodes = self
            .rows
            .nodes(scope, 1, &[], None)?
            .take(SAMPLED_NODES + 1);
        let nodes = nodes.try_collect_vec()?;
        let start = |at: usize| nodes.get(at).map(|(row, _)| scope.item(row).to_vec());
        let sampled = nodes.iter().take(SAMPLED_NODES).enumerate();
        Ok(sampled
            .map(|(at, (row, record))| (scope.item(row).to_vec(), start(at + 1), record.clone()))
            .collect_vec())
    }

    /// Returns the value of the root, if it is stored.
    fn root(&self) -> Option<Vec<u8>> {
        self.meta.as_ref()?.root.as_ref()?.value.clone()
    }

    fn push_key(&self, range: &EntryRange, results: &mut Results<'_>) -> Result<()> {
        if self.meta.is_some() {
            let row = Scope::outer().row(1, &range.start);
            if let Some(record) = self.rows.record(&row)?
                && record.is_heavy()
            {
                return self.push_heavy(&range.start, &record, results);
            }
        }
        self.entries(&range.start, range.end.as_deref(), results)
    }

    /// Pushes results which together cover the entries of the range.
    pub(super) fn push_range(&self, range: &EntryRange, results: &mut Results<'_>) -> Result<()> {
        let (from, to) = (&range.start[..], range.end.as_deref());
        if to.is_some_and(|to| to <= from) {
            return Ok(());
        }
        let Some(meta) = &self.meta else {
            return self.entries(from, to, results);
        };
        let Some(root) = &meta.root else {
            return Ok(());
        };
        let top = root.height.saturating_sub(1).max(1);
        let mut going_up = !from.is_empty();
        let (mut level, mut start) = (top, Vec::new());
        if going_up {
            let outer = Scope::outer();
            let mut segments = self.rows.nodes(&outer, 1, from, None)?;
            let first = segments.next().transpose()?;
            let segment = first.map(|(row, _)| outer.item(&row).to_vec());
            let end = segment.as_deref().into_iter().chain(to).min();
            self.entries(from, end, results)?;
            match segment {
                Some(segment) if to.is_none_or(|to| segment[..] < *to) => start = segment,
                _ => return Ok(()),
            }
            level = self.level_of(&start, 1, top);
        }
        loop {
            match self.push_level(level, &start, to, going_up && level < top, results)? {
                Next::Done => return Ok(()),
                Next::Up(at) => {
                    level = self.level_of(&at, level + 1, top);
                    start = at;
                }
                Next::Down(at) if level == 1 => return self.entries(&at, to, results),
                Next::Down(at) => {
                    going_up = false;
                    level -= 1;
                    start = at;
                }
            }
        }
    }

    /// Returns the highest level up to `top` on which `start` is a node boundary, given that it is one on `level`.
    fn level_of(&self, start: &[u8], mut level: u8, top: u8) -> u8 {
        while level < top && self.is_boundary(start, level + 1) {
            level += 1;
        }
        level
    }

    fn is_boundary(&self, start: &[u8], level: u8) -> bool {
        let meta = self.meta.as_ref();
        meta.is_some_and(|meta| meta.shape.is_boundary(start, level))
    }

    /// Pushes the nodes of `level` from `from` on, as far as they end at or before `to`.
    fn push_level(
        &self,
        level: u8,
        from: &[u8],
        to: Option<&[u8]>,
        going_up: bool,
        results: &mut Results<'_>,
    ) -> Result<Next> {
        let outer = Scope::outer();
        // A node ends where the next starts, so each is processed one step late.
        let mut pending: Option<(Vec<u8>, Record)> = None;
        for node in self.rows.nodes(&outer, level, from, None)? {
            let (row, record) = node?;
            let start = outer.item(&row);
            if let Some((before, record)) = pending.take() {
                let before = outer.item(&before);
                if !record.is_heavy() && to.is_some_and(|to| start > to) {
                    return Ok(Next::Down(before.to_vec()));
                }
                self.push_node(level, before, &record, Some(start), results)?;
            }
            if to.is_some_and(|to| start >= to) {
                return Ok(Next::Done);
            }
            if going_up && start != from && self.is_boundary(start, level + 1) {
                return Ok(Next::Up(start.to_vec()));
            }
            pending = Some((row, record));
        }
        match pending {
            Some((row, record)) if to.is_none() || record.is_heavy() => {
                self.push_node(level, outer.item(&row), &record, None, results)?;
                Ok(Next::Done)
            }
            Some((row, _)) => Ok(Next::Down(outer.item(&row).to_vec())),
            None => Ok(Next::Done),
        }
    }

    /// Pushes one node of the outer tree, which ends at `end`.
    fn push_node(
        &self,
        level: u8,
        start: &[u8],
        record: &Record,
        end: Option<&[u8]>,
        results: &mut Results<'_>,
    ) -> Result<()> {
        if record.is_heavy() {
            return self.push_heavy(start, record, results);
        }
        if let Some(value) = &record.value
            && !self.is_masked(start, end)
        {
            return if start.is_empty() {
                results.push(&self.rows.first_key()?, value)
            } else {
                results.push(start, value)
            };
        }
        if level == 1 {
            return self.entries(start, end, results);
        }
        let outer = Scope::outer();
        let mut pending: Option<(Vec<u8>, Record)> = None;
        for node in self.rows.nodes(&outer, level - 1, start, end)? {
            let (row, record) = node?;
            let next = outer.item(&row);
            if let Some((before, record)) = pending.take() {
                self.push_node(level - 1, outer.item(&before), &record, Some(next), results)?;
            }
            pending = Some((row, record));
        }
        match pending {
            Some((row, record)) => {
                self.push_node(level - 1, outer.item(&row), &record, end, results)
            }
            None => Err(damaged()),
        }
    }

    /// Pushes the result of a heavy key.
    fn push_heavy(&self, key: &[u8], record: &Record, results: &mut Results<'_>) -> Result<()> {
        if let Some(value) = &record.value
            && !self.is_masked_within(key, &[], None)
        {
            return results.push(key, value);
        }
        let scope = Scope::inner(key.to_vec());
        self.push_inner(&scope, record.height - 1, &[], None, results)
    }

    /// Pushes the nodes of `level` of a heavy key's tree in `from..to`; level 0 are its entries.
    fn push_inner(
        &self,
        scope: &Scope,
        level: u8,
        from: &[u8],
        to: Option<&[u8]>,
        results: &mut Results<'_>,
    ) -> Result<()> {
        let key = scope.key();
        if level == 0 {
            let (from, to) = entries_within(key, from, to);
            return self.entries(&from, Some(&to), results);
        }
        let mut push = |(row, record): (Vec<u8>, Record), end: Option<&[u8]>| {
            let start = scope.item(&row);
            match &record.value {
                Some(value) if !self.is_masked_within(key, start, end) => results.push(key, value),
                _ => self.push_inner(scope, level - 1, start, end, results),
            }
        };
        let mut pending = None;
        for node in self.rows.nodes(scope, level, from, to)? {
            let node = node?;
            if let Some(before) = pending.take() {
                push(before, Some(scope.item(&node.0)))?;
            }
            pending = Some(node);
        }
        pending.map_or(Ok(()), |last| push(last, to))
    }

    /// Pushes a result for each key that has entries in `from..to`.
    fn entries(&self, from: &[u8], to: Option<&[u8]>, results: &mut Results<'_>) -> Result<()> {
        self.each_key(from, to, &mut |key, value| results.push(key, value))
    }

    /// Calls `each` with each key in `from..to` and its reduction.
    fn each_key(&self, from: &[u8], to: Option<&[u8]>, each: &mut EachKey<'_>) -> Result<()> {
        let mut key = Vec::new();
        let mut group = Group::new(self.reducer);
        // The reduce function may run during the scan: no lock is held, and panics are caught.
        self.rows.entries(from, to)?.visit(|entry, stored| {
            if let Some(mask) = &self.mask
                && mask.contains(self.rows.layout, entry, stored)?
            {
                return Ok(ControlFlow::Continue(()));
            }
            let part = key_part(entry)?;
            if *part != *key {
                if !group.is_empty() {
                    each(&key, &group.finish(&key)?)?;
                }
                key.clear();
                key.extend_from_slice(part);
            }
            group.push(&key, self.rows.values(stored)?)?;
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if !group.is_empty() {
            each(&key, &group.finish(&key)?)?;
        }
        Ok(())
    }

    /// Calls `each` with each key in `range` and its reduced value.
    fn grouped(&self, range: &EntryRange, each: &mut EachKey<'_>) -> Result<()> {
        let to = range.end.as_deref();
        if to.is_some_and(|to| *to <= *range.start) {
            return Ok(());
        }
        // The start of the light keys that are not read yet.
        let mut light = Some(range.start.clone());
        if self.meta.is_some() {
            let outer = Scope::outer();
            for segment in self.rows.nodes(&outer, 1, &range.start, to)? {
                let (row, record) = segment?;
                let start = outer.item(&row);
                if !record.is_heavy() {
                    light.get_or_insert_with(|| start.to_vec());
                    continue;
                }
                if let Some(light) = light.take()
                    && *light < *start
                {
                    self.each_key(&light, Some(start), each)?;
                }
                let mut results = Results::new(self.reducer);
                self.push_heavy(start, &record, &mut results)?;
                if !results.is_empty() {
                    each(start, &results.finish()?)?;
                }
            }
        }
        match light {
            Some(light) => self.each_key(&light, to, each),
            None => Ok(()),
        }
    }
}

/// Returns the range of entries for the documents `from..to` of a terminated key.
fn entries_within(key: &[u8], from: &[u8], to: Option<&[u8]>) -> (Vec<u8>, Vec<u8>) {
    (
        [key, from].concat(),
        to.map_or_else(|| after(key), |to| [key, to].concat()),
    )
}
