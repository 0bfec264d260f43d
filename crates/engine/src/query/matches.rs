//! [`Matches`]: the resumable stream of the documents that match a query, in the order of its result.

mod fallback;

use std::collections::VecDeque;
use std::ops::ControlFlow;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{self as store, Read};

use super::access_path::{AccessPath, point};
use super::entries::{IndexScan, Run, direction};
use super::parallel_scan::{RangeQueue, consume};
use super::plan::Strategy;
use super::prepared::Execution;
use super::rows::{Extracted, RowReader, SCORE_BYTES, Stored, Wanted};
use super::scope::ScopeTest;
use crate::sort::{Records, Sorted, Sorter};
use crate::sync::lock;
use crate::tables::{ABSENT, continue_if};
use crate::views::EntryRange;
use crate::{Error, Result};

/// The most documents in one batched read.
pub(super) const FETCHED_MAX: usize = 64;

/// A callback for the id and the parts of a match. If it breaks, the next visit begins with the next match.
pub(super) type Visitor<'a> = dyn FnMut(&[u8], &mut Extracted) -> Result<ControlFlow<()>> + 'a;

pub(super) struct Matches {
    pub reader: RowReader,
    source: Source,
    /// The next candidates of an index scan or a sort.
    batch: Records,
    /// Whether their keys are whole sort keys.
    has_keys: bool,
    /// The sort key of the last candidate, if the query may pause.
    pub position: Option<Vec<u8>>,
    /// The number of documents after which a read of the table stops, to go on [in parallel](super::parallel_scan).
    pub stop_after: u64,
    /// The further ranges of a parallel read.
    queue: Option<RangeQueue>,
    /// The number of documents after which it tries the plan's [`fallback`], and the matches so far.
    trial: Option<(u64, u64)>,
}

enum Source {
    Table(VecDeque<EntryRange>),
    /// The ids of the filter, which are all in the batch. They may have no documents.
    Ids,
    Index(IndexScan),
    Sorted(Sorted),
}

/// The rows that a visit expects to need, and the selectivity of the residual filter so far.
struct Demand {
    rows: u64,
    tested: u64,
    matched: u64,
}

impl Demand {
    /// Returns the number of documents to fetch next: those that probably hold the missing rows.
    fn candidates(&self) -> usize {
        let missing = self.rows.saturating_sub(self.matched);
        match usize::try_from(
            missing
                .saturating_mul(self.tested + 1)
                .div_ceil(self.matched + 1),
        ) {
            Ok(count @ 1..FETCHED_MAX) => count,
            _ => FETCHED_MAX,
        }
    }
}

/// The end of a batched read: an error, or a break.
struct Stop(Option<Error>);

impl From<store::Error> for Stop {
    fn from(error: store::Error) -> Self {
        Self(Some(error.into()))
    }
}

impl Matches {
    /// Runs the sorts of the plan, and passes the rows that the query skips. The caller will extract the `wanted` parts.
    pub fn open(execution: &Execution<'_>, wanted: Wanted<'_>) -> Result<Self> {
        let (plan, query) = (execution.plan, &execution.bound.query);
        let mut reader = RowReader::new(execution);
        // A document whose parts are unreadable must not count towards `skip` or the limit.
        let checked = if query.skip_unreadable {
            wanted
        } else {
            Wanted::default()
        };
        #[cfg(feature = "search")]
        if let Some(search) = &execution.sources.search {
            let hits = search.sort(execution, &mut reader, checked)?;
            let mut matches = Self::new(execution, reader, Source::Sorted(hits));
            matches.skip(execution, checked)?;
            return Ok(matches);
        }
        // The two sources spend the budget differently, so other scopes must not decide between them.
        let table =
            (plan.primary()).filter(|_| !execution.has_unindexed() && !execution.bound.is_scoped());
        let mut batch = Records::default();
        let source = match table {
            Some(path) if path.is_lookup() && execution.bound.after.is_none() => {
                batch = Self::listed_ids(execution, path);
                Source::Ids
            }
            Some(_) => Source::Table(Run::new(execution, 0, 0).ranges),
            None => {
                let unindexed = Self::unindexed(execution, &mut reader)?;
                Source::Index(IndexScan::new(execution, unindexed))
            }
        };
        let mut matches = Self::new(execution, reader, source);
        matches.batch = batch;
        matches.trial = plan.fallback.as_ref().map(|fallback| (fallback.after, 0));
        if query.limit == Some(0) {
            return Ok(matches);
        }
        match plan.strategy {
            Strategy::Merge | Strategy::Concatenate => {}
            Strategy::SortEntries => matches.sort_entries(execution)?,
            Strategy::Incremental(presorted) => matches.sort(execution, checked, presorted)?,
            Strategy::SortDocuments => {
                matches.sort_entries(execution)?;
                matches.sort(execution, checked, 0)?;
            }
        }
        matches.skip(execution, checked)?;
        Ok(matches)
    }

    /// Returns the ids that a lookup of the primary index names, in the order of its run.
    fn listed_ids(execution: &Execution<'_>, path: &AccessPath) -> Records {
        let (mut records, mut key) = (Records::default(), Vec::new());
        for id in path.next.iter().flatten().filter_map(point) {
            key.clear();
            execution.bound.order.append_id(id, &mut key);
            records.push(&key, id);
        }
        if path.order.is_backward {
            records.reverse_from(0);
        }
        records
    }

    fn skip(&mut self, execution: &Execution<'_>, checked: Wanted<'_>) -> Result<()> {
        let mut skip = execution.bound.query.skip;
        self.visit(execution, checked, skip, &mut |_, _| {
            skip -= 1;
            Ok(continue_if(skip > 0))
        })
    }

    fn new(execution: &Execution<'_>, reader: RowReader, source: Source) -> Self {
        Self {
            reader,
            source,
            batch: Records::default(),
            has_keys: execution.has_entry_keys(),
            position: None,
            stop_after: u64::MAX,
            queue: None,
            trial: None,
        }
    }

    /// Returns the matches in the ranges of ids that this thread takes from a queue.
    pub fn sharing(execution: &Execution<'_>, queue: RangeQueue) -> Self {
        Self {
            queue: Some(queue),
            ..Self::new(
                execution,
                RowReader::new(execution),
                Source::Table(VecDeque::new()),
            )
        }
    }

    /// Removes the unread ranges of ids, if the plan reads the table.
    pub fn take_ranges(&mut self) -> Vec<EntryRange> {
        match &mut self.source {
            Source::Table(ranges) => ranges.drain(..).collect_vec(),
            Source::Ids | Source::Index(_) | Source::Sorted(_) => Vec::new(),
        }
    }

    /// Evaluates the documents whose entries do not apply, and returns the matches as a sorted run.
    fn unindexed(execution: &Execution<'_>, reader: &mut RowReader) -> Result<Records> {
        let (mut records, order) = (Records::default(), &execution.bound.order);
        if !execution.has_unindexed() {
            return Ok(records);
        }
        let stale = execution
            .sources
            .unindexed
            .iter()
            .filter(|id| !execution.overlay.contains_key(*id));
        let ids = stale
            .chain(execution.overlay.keys())
            .map(|id| &id[..])
            .collect_vec();
        let (covered, wanted) = (
            reader.covered.replace(0),
            Wanted {
                sort_key: true,
                ..Wanted::default()
            },
        );
        let scope = ScopeTest {
            bound: execution.bound,
            collection: execution.collection,
            snapshot: &execution.sources.documents,
        };
        fetch(execution, &ids, &mut |position, stored| {
            let is_visible = match stored {
                _ if execution.bound.tests_parents() => execution.is_visible(ids[position])?,
                Ok(stored) => scope.admits(ids[position], stored)?,
                Err(_) => scope.admits_id(ids[position])?,
            };
            if is_visible && reader.read(execution, ids[position], stored, &wanted)? {
                let mut key = order
                    .prefix(&reader.extracted.sort_key, execution.plan.entry_fields)
                    .to_vec();
                order.append_id(ids[position], &mut key);
                records.push(&key, ids[position]);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        reader.covered = covered;
        records.sort();
        Ok(records)
    }

    fn sort_entries(&mut self, execution: &Execution<'_>) -> Result<()> {
        let Source::Index(scan) = &mut self.source else {
            return Ok(());
        };
        let is_final = self.has_keys && !self.reader.may_reject(execution);
        let mut sorter = Sorter::new(
            execution.context,
            execution.bound.rows_needed().filter(|_| is_final),
        );
        sorter.extend(&mut |batch| {
            scan.next_batch(execution, &mut self.reader.counters, u64::MAX, batch)
        })?;
        self.continue_with(sorter)
    }

    /// Sorts the matches, which arrive in the order of the first `presorted` sort fields.
    fn sort(
        &mut self,
        execution: &Execution<'_>,
        checked: Wanted<'_>,
        presorted: usize,
    ) -> Result<()> {
        let (order, needed) = (&execution.bound.order, execution.bound.rows_needed());
        let wanted = Wanted {
            sort_key: true,
            ..checked
        };
        let fill = |matches: &mut Self| {
            let mut sorter = Sorter::new(execution.context, needed);
            matches.visit(
                execution,
                wanted,
                needed.unwrap_or(u64::MAX),
                &mut |id, row| {
                    sorter.push(&row.sort_key, id)?;
                    if presorted == 0 {
                        row.cutoff.clone_from(&sorter.cutoff);
                    }
                    Ok(continue_if(
                        !sorter.excludes(order.prefix(&row.sort_key, presorted)),
                    ))
                },
            )?;
            Ok(sorter)
        };
        let sorter = consume(execution, self, needed.is_some(), &fill, Sorter::absorb)?;
        if !self.has_keys || self.reader.may_reject(execution) {
            self.reader.covered = None;
        }
        (self.has_keys, self.reader.extracted.cutoff) = (true, None);
        self.continue_with(sorter)
    }

    fn continue_with(&mut self, sorter: Sorter<'_>) -> Result<()> {
        let (output, counters) = (sorter.finish()?, &mut self.reader.counters);
        if self.has_keys {
            counters.sort = output.method;
        }
        (self.source, self.batch, self.position) =
            (Source::Sorted(output), Records::default(), None);
        self.trial = None;
        Ok(())
    }

    /// Calls `visitor` with the next matches until it breaks. The caller expects to need `count`; with 0 nothing is read.
    pub fn visit(
        &mut self,
        execution: &Execution<'_>,
        wanted: Wanted<'_>,
        count: u64,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        if self.trial.is_some() && count > 0 {
            return self.visit_or_fall_back(execution, wanted, count, visitor);
        }
        self.visit_source(execution, wanted, count, visitor)
    }

    fn visit_source(
        &mut self,
        execution: &Execution<'_>,
        wanted: Wanted<'_>,
        count: u64,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        let (mut is_done, mut demand) = (
            count == 0,
            Demand {
                rows: count,
                tested: 0,
                matched: 0,
            },
        );
        // Further entries are cheaper than a second seek.
        let entries =
            count.saturating_mul(1 + u64::from(count > 1 && self.reader.may_reject(execution)));
        while !is_done && !self.is_overdue() {
            match &mut self.source {
                Source::Table(_) => return self.visit_table(execution, wanted, visitor),
                _ if !self.batch.is_empty() => {}
                Source::Ids => break,
                Source::Index(scan) => {
                    scan.next_batch(
                        execution,
                        &mut self.reader.counters,
                        entries,
                        &mut self.batch,
                    )?;
                }
                Source::Sorted(sorted) => sorted.next_batch(&mut self.batch)?,
            }
            is_done = self.batch.is_empty()
                || self.visit_batch(execution, wanted, &mut demand, visitor)?;
        }
        Ok(())
    }

    fn visit_table(
        &mut self,
        execution: &Execution<'_>,
        wanted: Wanted<'_>,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        let (table, is_backward) = (
            execution.collection.documents,
            execution.plan.paths[0].order.is_backward,
        );
        let (reader, may_pause) = (&mut self.reader, execution.bound.query.pauses_at_budget);
        while let Source::Table(ranges) = &mut self.source
            && let Some(mut range) = ranges
                .pop_front()
                .or_else(|| lock(self.queue.as_ref()?).pop())
            && table != ABSENT
        {
            let mut last = None;
            let visit = |id: &[u8], stored: Result<&[u8], store::Error>| {
                let is_match = reader.read(execution, id, stored.map(Stored::Row), &wanted)?;
                if may_pause {
                    let position = self.position.get_or_insert_default();
                    position.clear();
                    execution.bound.order.append_id(id, position);
                }
                if (is_match && visitor(id, &mut reader.extracted)?.is_break())
                    || reader.counters.documents == self.stop_after
                {
                    last = Some(EntryRange::of_row(id));
                }
                Ok::<_, Error>(continue_if(last.is_none()))
            };
            let snapshot = &execution.sources.documents;
            (snapshot.range_past_damage(table, range.bounds(), direction(is_backward))?)
                .visit_all(visit)?;
            if let Some(last) = last {
                range.begin_after(&last, is_backward);
                ranges.push_front(range);
                break;
            }
        }
        Ok(())
    }

    /// Visits the first candidates of the batch, and returns whether the visitor broke.
    fn visit_batch(
        &mut self,
        execution: &Execution<'_>,
        mut wanted: Wanted<'_>,
        demand: &mut Demand,
        visitor: &mut Visitor<'_>,
    ) -> Result<bool> {
        let (reader, batch) = (&mut self.reader, &self.batch);
        let copies_key = wanted.sort_key && self.has_keys;
        wanted.sort_key &= !copies_key;
        let needs_documents = wanted.needs_document()
            || reader.may_reject(execution)
            || matches!(self.source, Source::Ids);
        let (count, mut last) = (batch.len().min(demand.candidates()), None);
        let is_search = cfg!(feature = "search") && execution.bound.query.search.is_some();
        let score_bytes = if is_search { SCORE_BYTES } else { 0 };
        let mut visit = |position: usize, stored: Option<Result<Stored<'_>, store::Error>>| {
            let (key, mut id) = batch.at(position);
            if is_search && let Some((rest, score)) = id.split_last_chunk() {
                (id, reader.extracted.score) = (rest, *score);
            }
            let is_match = stored.map_or(Ok(true), |stored| {
                reader.read(execution, id, stored, &wanted)
            })?;
            if execution.bound.query.pauses_at_budget {
                key.clone_into(self.position.get_or_insert_default());
            }
            demand.tested += 1;
            demand.matched += u64::from(is_match);
            if is_match && copies_key {
                key.clone_into(&mut reader.extracted.sort_key);
            }
            if is_match && visitor(id, &mut reader.extracted)?.is_break() {
                last = Some(position);
            }
            Ok(continue_if(last.is_none()))
        };
        if needs_documents {
            let ids = batch
                .iter()
                .take(count)
                .map(|(_, id)| &id[..id.len().saturating_sub(score_bytes)])
                .collect_vec();
            fetch(execution, &ids, &mut |position, stored| {
                visit(position, Some(stored))
            })?;
        } else {
            for position in 0..count {
                if visit(position, None)?.is_break() {
                    break;
                }
            }
        }
        self.batch.advance(last.map_or(count, |last| last + 1));
        Ok(last.is_some())
    }
}

type Fetched<'a> =
    dyn FnMut(usize, Result<Stored<'_>, store::Error>) -> Result<ControlFlow<()>> + 'a;

/// Calls `each` with the position and the document of those `ids` that have one, until it breaks.
pub(super) fn fetch(
    execution: &Execution<'_>,
    ids: &[&[u8]],
    each: &mut Fetched<'_>,
) -> Result<()> {
    let (snapshot, table) = (&execution.sources.documents, execution.collection.documents);
    let mut each =
        |position: usize, stored: Result<Stored<'_>, store::Error>| match each(position, stored) {
            Ok(ControlFlow::Continue(())) => Ok(()),
            ended => Err(Stop(ended.err())),
        };
    let step = if execution.overlay.is_empty() {
        FETCHED_MAX
    } else {
        1
    };
    let fetched = ids
        .chunks(step)
        .zip((0..).step_by(step))
        .try_for_each(|(ids, first)| {
            match DocumentId::try_from(ids[0])
                .ok()
                .and_then(|id| execution.overlay.get(&id))
            {
                Some(Some(document)) => each(first, Ok(Stored::Overlay(document))),
                None if table != ABSENT => snapshot.visit_many(table, ids, |position, row| {
                    each(first + position, row.map(Stored::Row))
                }),
                _ => Ok(()),
            }
        });
    fetched.or_else(|Stop(error)| error.map_or(Ok(()), Err))
}
