//! The execution of a query on all segments, in two passes: one gathers the statistics of BM25, and one scores the matches.

mod accumulator;
mod matcher;
mod partition;
mod phrase;

use std::cell::RefCell;
use std::ops::ControlFlow;

use bonsaidb_store::Snapshot;

use self::partition::{Lookups, PartitionReader};
use crate::bm25::Statistics;
use crate::error::{Error, Result};
use crate::segment::{END, Partition, Segment, Steps};
use crate::text::{Phrase, Term, TextQuery};

/// The number of partitions whose dictionary lookups are kept for the second pass.
const CACHED_PARTITIONS_MAX: usize = 256;
/// The number of hits that are collected together. The best go first, so that the ids of most others are not read.
const BATCH_HITS: usize = 48;
/// The typical memory of a postings cursor.
const CURSOR_BYTES: usize = 8 << 10;

/// A half-open range of the key bytes of `within`.
pub type PartitionRange = (Vec<u8>, Option<Vec<u8>>);

/// The receiver of the id and the score of a match. It returns the least score that it still wants.
pub type Collector<'a> = dyn FnMut(&[u8], f32) -> ControlFlow<(), f32> + 'a;

/// One query on one state of an index.
pub struct Searcher<'a> {
    snapshot: &'a Snapshot,
    segments: &'a [Segment],
    weights: &'a [u32],
    query: &'a TextQuery,
    partitions: Option<&'a [PartitionRange]>,
    steps: Steps,
    lookups: RefCell<Vec<Lookups<'a>>>,
}

impl<'a> Searcher<'a> {
    /// Prepares a search of the partitions in disjoint ranges, or of all. Its passes fail after `steps_max` [steps](Self::steps).
    pub fn new(
        snapshot: &'a Snapshot,
        segments: &'a [Segment],
        weights: &'a [u32],
        query: &'a TextQuery,
        partitions: Option<&'a [PartitionRange]>,
        steps_max: u64,
    ) -> Self {
        let segments = if query.required.is_empty() {
            &[]
        } else {
            segments
        };
        Self {
            snapshot,
            segments,
            weights,
            query,
            partitions,
            steps: Steps::new(steps_max),
            lookups: RefCell::default(),
        }
    }

    /// Returns the statistics of the searched partitions.
    pub fn statistics(&self) -> Result<Statistics> {
        let mut all = Statistics {
            frequencies: vec![0; self.terms().count()],
            ..Statistics::default()
        };
        self.visit(&mut |reader| {
            let (documents, words) = reader.totals()?;
            (all.documents, all.words) =
                (all.documents + documents, all.words.saturating_add(words));
            for (sum, term) in all.frequencies.iter_mut().zip(self.terms()) {
                *sum += reader.frequency(term)?;
            }
            Ok(true)
        })?;
        Ok(all)
    }

    /// Counts the matches.
    pub fn count(&self) -> Result<u64> {
        if self.terms().count() == 1
            && self.query.excluded.is_empty()
            && self.phrases().all(|phrase| phrase.field.is_none())
        {
            return Ok(self.statistics()?.frequencies[0]);
        }
        let mut count = 0;
        self.visit(&mut |reader| {
            if let Some(mut matcher) = reader.matcher(self.query, std::iter::repeat(0.0))? {
                count += matcher.count()?;
            }
            Ok(true)
        })?;
        Ok(count)
    }

    /// Passes the matches to `collector`, in no order, until it breaks. The statistics may be of more documents, or of earlier ones.
    pub fn run(&self, statistics: &Statistics, collector: &mut Collector<'_>) -> Result<()> {
        if statistics.frequencies.len() != self.terms().count() {
            return Err(Error::StatisticsMismatch);
        }
        let mut of_terms = statistics
            .frequencies
            .iter()
            .map(|matches| statistics.term_weight(*matches));
        let weights = self
            .phrases()
            .map(|phrase| of_terms.by_ref().take(phrase.terms.len()).sum())
            .collect::<Vec<f64>>();
        let (saturation, mut threshold) = (statistics.saturation(), 0.0);
        self.visit(&mut |reader| {
            let Some(mut matcher) = reader.matcher(self.query, weights.iter().copied())? else {
                return Ok(true);
            };
            let (mut ids, mut hits, mut is_first) =
                (reader.segment.ids(), Vec::with_capacity(BATCH_HITS), true);
            while matcher.next != END {
                while hits.len() < BATCH_HITS
                    && let Some(hit) = matcher.next_hit(saturation, threshold)?
                {
                    hits.push(hit);
                }
                // A collector that wants all hits gets them in the order of their ids' rows.
                if std::mem::take(&mut is_first) || threshold > 0.0 {
                    hits.sort_unstable_by_key(|(document, score)| (!score.to_bits(), *document));
                }
                for (document, score) in hits.drain(..) {
                    if score >= threshold {
                        let ControlFlow::Continue(least) = collector(ids.get(document)?, score)
                        else {
                            return Ok(false);
                        };
                        threshold = least;
                    }
                }
            }
            Ok(true)
        })
    }

    /// Returns the number of blocks and dictionary entries read so far.
    pub const fn steps(&self) -> u64 {
        self.steps.taken.get()
    }

    /// Returns the approximate peak of memory of a pass.
    pub fn memory_bytes(&self) -> usize {
        let documents = self
            .segments
            .iter()
            .map(|segment| segment.info.documents as usize)
            .max()
            .unwrap_or(0);
        let terms = self
            .phrases()
            .chain(&self.query.excluded)
            .flat_map(|phrase| &phrase.terms);
        let sizes = terms.map(|term| match term {
            Term::Stem(_) => CURSOR_BYTES,
            Term::Prefix { .. } => CURSOR_BYTES + 4 * documents,
        });
        sizes.fold(0, usize::saturating_add)
    }

    fn phrases(&self) -> impl Iterator<Item = &'a Phrase> + use<'a> {
        self.query.required.iter().flatten()
    }

    fn terms(&self) -> impl Iterator<Item = &'a Term> + use<'a> {
        self.phrases().flat_map(|phrase| &phrase.terms)
    }

    /// Calls `each` with the searched partitions of all segments, while it returns true.
    fn visit(
        &self,
        each: &mut dyn FnMut(&mut PartitionReader<'_, 'a>) -> Result<bool>,
    ) -> Result<()> {
        let (mut cache, mut visited) = (self.lookups.borrow_mut(), 0);
        let all = [PartitionRange::default()];
        for segment in self
            .segments
            .iter()
            .map(|segment| segment.reader(self.snapshot))
        {
            let mut visit = |partition| {
                if visited == cache.len() && visited < CACHED_PARTITIONS_MAX {
                    cache.push(Lookups::new());
                }
                let mut uncached = Lookups::new();
                let lookups = cache.get_mut(visited).unwrap_or(&mut uncached);
                visited += 1;
                each(&mut PartitionReader {
                    segment,
                    partition,
                    weights: self.weights,
                    steps: &self.steps,
                    lookups,
                })
            };
            let info = segment.info;
            if self.partitions.is_none() && info.partitions == 1 {
                if !visit(Partition {
                    documents: info.unreadable..info.documents,
                    words: info.words,
                })? {
                    return Ok(());
                }
                continue;
            }
            for (start, end) in self.partitions.unwrap_or(&all) {
                self.steps.take(0)?;
                for found in segment.partitions(start) {
                    let (value, partition) = found?;
                    if end.as_ref().is_some_and(|end| value >= *end) {
                        break;
                    } else if !visit(partition)? {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }
}
