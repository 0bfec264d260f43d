//! The collector of a search: it sorts the matches that the index reports, and tells the index which scores are too low for the limit.
//!
//! A ranked sort key is the inverted bits of the score, then the id. Documents are read before the sort only if it needs their
//! fields, or if it has a limit and they may be rejected.

use std::ops::ControlFlow;

use bonsaidb_core::internal::request::page::DamagedDocument;

use super::{Search, match_budget};
use crate::Result;
use crate::query::matches::{FETCHED_MAX, fetch};
use crate::query::prepared::Execution;
use crate::query::rows::{RowReader, SCORE_BYTES, Wanted};
use crate::sort::{Records, Sorted, Sorter};

struct Collector<'a> {
    execution: &'a Execution<'a>,
    reader: &'a mut RowReader,
    /// It has the sort key if that has fields.
    wanted: Wanted<'a>,
    is_ranked: bool,
    sorter: Sorter<'a>,
    /// The candidates whose documents are read next, if the sort needs that.
    unread: Option<Records>,
    /// The key, the id and the score of the current candidate.
    record: Vec<u8>,
}

impl Search {
    /// Returns the sorted candidates, each with its score after its id. `reader` is left with the tests that they still need.
    pub(in crate::query) fn sort(
        &self,
        execution: &Execution<'_>,
        reader: &mut RowReader,
        checked: Wanted<'_>,
    ) -> Result<Sorted> {
        reader
            .skipped
            .extend(self.skipped.iter().map(|(id, reason)| DamagedDocument {
                id: id.clone(),
                after: 0,
                error: bonsaidb_core::Error::serialization(reason),
            }));
        let bound = execution.bound;
        let (needed, sort_key) = (bound.rows_needed(), !bound.order.fields.is_empty());
        let reads_documents = sort_key || (needed.is_some() && reader.may_reject(execution));
        let mut collector = Collector {
            execution,
            reader,
            wanted: Wanted {
                sort_key,
                ..checked
            },
            is_ranked: bound.is_ranked(),
            sorter: Sorter::new(execution.context, needed),
            unread: reads_documents.then(Records::default),
            record: Vec::with_capacity(64),
        };
        if bound.query.limit != Some(0) {
            collector.collect(self)?;
        }
        let sorted = collector.sorter.finish()?;
        reader.counters.sort = sorted.method;
        reader.covered.take_if(|_| reads_documents);
        Ok(sorted)
    }
}

impl Collector<'_> {
    fn collect(&mut self, search: &Search) -> Result<()> {
        let (execution, mut outcome) = (self.execution, Ok(()));
        let (searcher, _memory) = search.searcher(execution);
        if let Some(budget) = match_budget(execution)
            && searcher
                .count()
                .map_err(|error| search.error(execution, error))?
                > budget
        {
            return Err(self
                .reader
                .counters
                .over_budget(execution, "has more matches"));
        }
        let statistics = search.statistics(execution, &searcher)?;
        let ended = searcher.run(statistics, &mut |id, score| {
            if let Err(error) = self.offer(id, score) {
                outcome = Err(error);
                return ControlFlow::Break(());
            }
            self.sorter.cut_off_early();
            ControlFlow::Continue(self.threshold())
        });
        outcome?;
        ended.map_err(|error| search.error(execution, error))?;
        let entries = &mut self.reader.counters.entries;
        *entries = searcher.steps().max(*entries);
        self.read_documents()
    }

    fn offer(&mut self, id: &[u8], score: f32) -> Result<()> {
        let (execution, record) = (self.execution, &mut self.record);
        record.clear();
        if self.is_ranked {
            record.extend((!score.to_bits()).to_be_bytes());
        }
        execution.bound.order.append_id(id, record);
        if !self.wanted.sort_key
            && (self.sorter.excludes(record) || !execution.is_after_token(record))
        {
            return Ok(());
        }
        // A step of the index is a whole block, so steps alone would not bound the sort.
        self.reader.counters.entries += 1;
        self.reader.counters.entries_left(execution)?;
        let key_length = record.len();
        record.extend_from_slice(id);
        record.extend(score.to_be_bytes());
        let (key, hit) = record.split_at(key_length);
        let Some(unread) = &mut self.unread else {
            return self.sorter.push(key, hit);
        };
        unread.push(key, hit);
        if unread.len() == FETCHED_MAX {
            self.read_documents()?;
        }
        Ok(())
    }

    /// Returns the least score that may be within the limit. A smaller id wins a tie, so that score itself is still wanted.
    fn threshold(&self) -> f32 {
        let cutoff = self.sorter.cutoff.as_ref().filter(|_| self.is_ranked);
        let bits = cutoff.and_then(|key| key.first_chunk());
        bits.map_or(0.0, |bits| f32::from_bits(!u32::from_be_bytes(*bits)))
    }

    /// Sorts the unread candidates that match. It reads the best first, which may exclude the others.
    fn read_documents(&mut self) -> Result<()> {
        let Some(unread) = &mut self.unread else {
            return Ok(());
        };
        unread.sort();
        let ids = unread
            .iter()
            .map(|(_, hit)| &hit[..hit.len() - SCORE_BYTES])
            .collect::<Vec<_>>();
        fetch(self.execution, &ids, &mut |position, stored| {
            let (mut key, hit) = unread.at(position);
            if !self.wanted.sort_key && self.sorter.excludes(key) {
                return Ok(ControlFlow::Break(()));
            }
            if self
                .reader
                .read(self.execution, ids[position], stored, &self.wanted)?
            {
                if self.wanted.sort_key {
                    key = &self.reader.extracted.sort_key;
                }
                self.sorter.push(key, hit)?;
            }
            Ok(ControlFlow::Continue(()))
        })?;
        unread.advance(unread.len());
        Ok(())
    }
}
