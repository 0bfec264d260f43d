//! The index scan: it reads the runs of a plan in batches, tests their entries, and merges them by sort key.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::mem;
use std::ops::ControlFlow;

use bonsaidb_core::internal::expr::evaluate::ranges_contain;
use bonsaidb_store::{Direction, Read};

use super::access_path::AccessPath;
use super::order::{SortOrder, SortPosition};
use super::plan::Strategy;
use super::prepared::Execution;
use super::rows::Counters;
use crate::sort::{Merge, Records};
use crate::tables::ABSENT;
use crate::views::{EntryRange, key_part};
use crate::{Error, Result};

/// The most entries that the runs of a query read ahead, together.
const BATCH_MAX: u64 = 1_024;
/// The longest page token that every run copies in order to seek.
const SOUGHT_BYTES_MAX: usize = 16 << 10;

/// The unread entries of a plan.
pub(super) struct IndexScan {
    runs: Vec<Run>,
    /// One more run: the matching documents whose entries do not apply.
    unindexed: Records,
    merge: Merge,
    decoder: EntryDecoder,
}

/// The unread rows of a run.
pub(super) struct Run {
    /// The position of its access path in the plan.
    path: usize,
    /// In the order in which they are read.
    pub ranges: VecDeque<EntryRange>,
    /// Whether the first range holds the entries of one key, and is read against the direction of the run.
    is_in_ties: bool,
}

/// The buffers that turn an entry into a record.
#[derive(Default)]
struct EntryDecoder {
    view_key: Vec<u8>,
    fields: Vec<Vec<u8>>,
    sort_key: Vec<u8>,
}

impl IndexScan {
    pub fn new(execution: &Execution<'_>, unindexed: Records) -> Self {
        let (plan, mut runs) = (execution.plan, Vec::new());
        for (number, path) in plan.paths.iter().enumerate() {
            if matches!(plan.strategy, Strategy::Merge | Strategy::Incremental(_)) {
                runs.extend((0..path.runs()).map(|run| Run::new(execution, number, run)));
            } else {
                runs.push(Run {
                    path: number,
                    ranges: path.all_ranges().collect(),
                    is_in_ties: false,
                });
            }
        }
        let merge = Merge::new(runs.len() + usize::from(!unindexed.is_empty()));
        Self {
            runs,
            unindexed,
            merge,
            decoder: EntryDecoder::default(),
        }
    }

    /// Fills the empty `batch` with the next records; none at the end. The caller expects to need `wanted` more.
    pub fn next_batch(
        &mut self,
        execution: &Execution<'_>,
        counters: &mut Counters,
        wanted: u64,
        batch: &mut Records,
    ) -> Result<()> {
        let runs = self.runs.len() as u64;
        self.merge.next_batch(batch, &mut |run, queue| {
            let Some(run) = self.runs.get_mut(run) else {
                *queue = mem::take(&mut self.unindexed);
                return Ok(());
            };
            while queue.is_empty() && !run.ranges.is_empty() {
                let count = wanted
                    .max(counters.entries / 2)
                    .clamp(1, BATCH_MAX)
                    .div_ceil(runs);
                let count = count.min(counters.entries_left(execution)?);
                counters.entries += run.read(execution, &mut self.decoder, count, queue)?;
            }
            Ok(())
        })
    }
}

impl Run {
    /// Returns a run of the plan's path `number`, from about the page token on.
    pub fn new(execution: &Execution<'_>, number: usize, run: usize) -> Self {
        let path = &execution.plan.paths[number];
        let (prefix, is_first) = (path.prefix(run), number == 0 && run == 0);
        let mut ranges = path.ranges(&prefix);
        if path.order.is_backward {
            ranges.reverse();
        }
        let mut run = Self {
            path: number,
            ranges: ranges.into(),
            is_in_ties: false,
        };
        if let Some(after) = &execution.bound.after
            && (after.key.len() <= SOUGHT_BYTES_MAX || is_first)
        {
            run.seek(path, prefix, &execution.bound.order, after);
        }
        run
    }

    /// Drops rows that precede `after` (keyset pagination). Some may remain.
    fn seek<'a>(
        &mut self,
        path: &AccessPath,
        mut fields: Vec<&'a [u8]>,
        order: &SortOrder,
        after: &'a SortPosition,
    ) {
        // The order of the rows that begin with `fields`, relative to `after`.
        let mut ordering = Ordering::Equal;
        let presorted = &path.order.slots[..path.order.presorted];
        for ((slot, value), field) in presorted.iter().zip(&after.fields).zip(&order.fields) {
            match fields.get(*slot) {
                _ if ordering.is_ne() => break,
                None => fields.push(value),
                Some(fixed) if field.descending => ordering = value[..].cmp(fixed),
                Some(fixed) => ordering = fixed[..].cmp(value),
            }
        }
        if path.index.is_none() && path.order.is_total {
            (fields, ordering) = (vec![&after.id[..]], Ordering::Less);
        }
        let (Some(ties), is_backward) = (path.range_of(&fields), path.order.is_backward) else {
            return;
        };
        if ordering.is_lt() {
            return self
                .ranges
                .retain_mut(|range| range.begin_after(&ties, is_backward));
        }
        self.ranges
            .retain_mut(|range| range.begin_with(&ties, is_backward));
        if ordering.is_eq() && path.order.is_total && !path.is_unique {
            let entry = EntryRange::of_row(&[&ties.start[..], &after.id].concat());
            if !path.order.reverses_ties {
                return self
                    .ranges
                    .retain_mut(|range| range.begin_after(&entry, is_backward));
            }
            self.split_off_ties(&ties, is_backward);
            if let Some(first) = self.ranges.front_mut() {
                first.begin_after(&entry, is_backward != self.is_in_ties);
            }
        }
    }

    /// Makes the entries of one key, with which the first range begins, a range of their own.
    fn split_off_ties(&mut self, ties: &EntryRange, is_backward: bool) {
        if let Some(rest) = self.ranges.front_mut() {
            let first = rest.intersection(ties);
            rest.begin_after(ties, is_backward);
            self.ranges.push_front(first);
            self.is_in_ties = true;
        }
    }

    /// Reads up to `count` entries of the first range into the empty `queue`, and returns their number.
    fn read(
        &mut self,
        execution: &Execution<'_>,
        decoder: &mut EntryDecoder,
        count: u64,
        queue: &mut Records,
    ) -> Result<u64> {
        let (order, table) = (
            &execution.plan.paths[self.path].order,
            &execution.sources.tables[self.path],
        );
        let Some(mut range) = self.ranges.pop_front().filter(|_| table.id != ABSENT) else {
            return Ok(0);
        };
        // The entry of a hidden document is not counted, and splits no ties.
        let tests_parents = execution.bound.tests_parents();
        let is_visible =
            |id: &[u8]| Ok::<_, Error>(!execution.is_unindexed(id) && execution.is_visible(id)?);
        if let Some(view) = &table.view
            && execution.plan.paths[self.path].is_unique
            && execution.plan.paths[self.path].is_lookup()
        {
            let Some(value) = table.snapshot.get(table.id, &range.start)? else {
                return Ok(0);
            };
            let id = view.split_entry(&range.start, &value, &mut decoder.view_key)?;
            if tests_parents && !is_visible(id)? {
                return Ok(0);
            }
            return decoder.push(execution, self.path, id, queue).map(|()| 1);
        }
        let (is_backward, reverses) = (
            order.is_backward != self.is_in_ties,
            order.reverses_ties && !self.is_in_ties,
        );
        let (mut read, mut next) = (0, None);
        // The current key, and the numbers of records and of entries before it.
        let (mut ties, mut queued_before, mut read_before) = (Vec::new(), 0, 0);
        table
            .snapshot
            .range(table.id, range.bounds(), direction(is_backward))?
            .visit_all(|row, value| {
                let id = match &table.view {
                    Some(view) => value
                        .map_err(Error::from)
                        .and_then(|value| view.split_entry(row, value, &mut decoder.view_key)),
                    None => Ok(row),
                };
                if tests_parents
                    && (reverses || read < count)
                    && let Ok(id) = id
                    && !is_visible(id)?
                {
                    return Ok(ControlFlow::Continue(()));
                }
                if reverses && let Some(key) = key_part(row).filter(|key| **key != *ties) {
                    queue.reverse_from(queued_before);
                    key.clone_into(&mut ties);
                    (queued_before, read_before) = (queue.len(), read);
                }
                if read == count {
                    next = Some(EntryRange::of_row(row));
                    return Ok::<_, Error>(ControlFlow::Break(()));
                }
                read += 1;
                decoder.push(execution, self.path, id?, queue)?;
                Ok(ControlFlow::Continue(()))
            })?;
        match next {
            // The batch ends within a key, whose last entries come first.
            Some(_) if reverses && read > read_before => {
                queue.truncate(queued_before);
                self.ranges.push_front(range);
                self.split_off_ties(&EntryRange::of_part(ties), is_backward);
                return Ok(read_before);
            }
            Some(next) => {
                range.begin_with(&next, is_backward);
                self.ranges.push_front(range);
            }
            None if reverses => queue.reverse_from(queued_before),
            None => self.is_in_ties = false,
        }
        Ok(read)
    }
}

impl EntryDecoder {
    /// Queues the entry of `id` with the current view key, if it passes the tests of its path.
    fn push(
        &mut self,
        execution: &Execution<'_>,
        path: usize,
        id: &[u8],
        queue: &mut Records,
    ) -> Result<()> {
        let (path, order) = (&execution.plan.paths[path], &execution.bound.order);
        let (slots, columns) = (
            &path.order.slots[..execution.plan.entry_fields],
            path.definition.columns.len(),
        );
        if path.index.is_some() && !(slots.is_empty() && path.tests.is_empty()) {
            let count = path
                .definition
                .split_key_into(&self.view_key, &mut self.fields);
            if count != Some(columns) {
                return Err(Error::damaged("an entry of an index"));
            }
        }
        let field = |slot: usize| {
            if slot == columns {
                id
            } else {
                &self.fields[slot]
            }
        };
        if !path
            .tests
            .iter()
            .all(|(slot, ranges)| ranges_contain(ranges, field(*slot)))
            || execution.is_unindexed(id)
        {
            return Ok(());
        }
        self.sort_key.clear();
        for (slot, sort_field) in slots.iter().zip(&order.fields) {
            sort_field.append(field(*slot), &mut self.sort_key);
        }
        order.append_id(id, &mut self.sort_key);
        if !execution.has_entry_keys() || execution.is_after_token(&self.sort_key) {
            queue.push(&self.sort_key, id);
        }
        Ok(())
    }
}

pub(super) const fn direction(is_backward: bool) -> Direction {
    if is_backward {
        Direction::Descending
    } else {
        Direction::Ascending
    }
}
