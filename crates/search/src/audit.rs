//! Summaries of what a segment has indexed, for comparisons with the documents.

use std::hash::BuildHasher;

use bonsaidb_store::Snapshot;
use foldhash::quality::FixedState;

use crate::builder::DocumentText;
use crate::codec;
use crate::error::{Result, intact};
use crate::segment::{END, RowKind, Segment, Steps};
use crate::text::Analyzer;

/// The number of partitions in a sample, and of documents of each.
const SAMPLE: usize = 4;

/// The stored facts about a document that are cheap to read.
pub struct Sample {
    /// The id.
    pub id: Vec<u8>,
    partition: Vec<u8>,
    length: u32,
}

impl Sample {
    /// Returns whether a text has the same partition and number of words.
    pub fn matches(&self, text: &DocumentText, analyzer: &Analyzer) -> bool {
        let mut length = 0;
        for value in text.fields.iter().flatten() {
            analyzer.split(value, |_| length += 1);
        }
        self.partition == text.partition && self.length == length
    }
}

impl Segment {
    /// Returns a few live, readable documents.
    pub fn sample(&self, snapshot: &Snapshot) -> Result<Vec<Sample>> {
        let (reader, mut samples) = (self.reader(snapshot), Vec::new());
        for partition in reader.partitions(&[]).take(SAMPLE) {
            let (value, partition) = partition?;
            let step = partition.documents.len().div_ceil(SAMPLE);
            for document in partition
                .documents
                .step_by(step)
                .filter(|document| !self.deletions.contains(*document))
            {
                samples.push(Sample {
                    id: reader.ids().get(document)?.to_vec(),
                    partition: value.clone(),
                    length: reader.lengths().get(document)?,
                });
            }
        }
        Ok(samples)
    }

    /// Reads the whole segment, and checks its counters and score bounds. Returns the id of each live, readable document, with a
    /// hash of its partition, length, terms and positions. Equal documents have equal hashes within a process.
    pub fn checksums<'a>(
        &'a self,
        snapshot: &'a Snapshot,
        weights: &[u32],
    ) -> Result<impl Iterator<Item = Result<(Vec<u8>, u64)>> + use<'a>> {
        let (reader, steps, hasher) = (
            self.reader(snapshot),
            Steps::new(u64::MAX),
            FixedState::default(),
        );
        let mut lengths = reader.lengths();
        let lengths = (0..self.info.documents)
            .map(|document| lengths.get(document))
            .collect::<Result<Vec<_>>>()?;
        let words = |documents: &mut dyn Iterator<Item = u32>| {
            documents
                .map(|one| u64::from(lengths[one as usize]))
                .sum::<u64>()
        };
        let mut is_sound = self.info.words == words(&mut (0..self.info.documents))
            && self.deletions.words == words(&mut self.deletions.within(0..self.info.documents));
        let (mut sums, mut positions) = (vec![0_u64; lengths.len()], Vec::new());
        let (mut terms, mut list) = (
            reader.dictionary(RowKind::Terms),
            reader.postings(weights.len(), &steps),
        );
        for partition in reader.partitions(&[]) {
            let (value, partition) = partition?;
            is_sound &= partition.words == words(&mut partition.documents.clone());
            for document in partition
                .documents
                .clone()
                .map(|document| document as usize)
            {
                sums[document] = hasher.hash_one((&value, lengths[document]));
            }
            terms.seek(&partition.term_key(&[]))?;
            while let Some(term) = partition.term(terms.key()) {
                list.open(terms.value(), &partition.documents)?;
                let (mut next, mut count) = (0, 0);
                while let document @ ..END = list.seek(next)? {
                    let (at, impact) = (document as usize, intact(list.impact(document)?.1)?);
                    is_sound &= impact.with(list.frequency(weights)?, lengths[at]) == impact;
                    list.positions(&mut positions)?;
                    sums[at] = sums[at].wrapping_add(hasher.hash_one((term, &positions)));
                    (next, count) = (document + 1, count + 1);
                }
                is_sound &= count == list.count;
                terms.advance()?;
            }
        }
        intact((is_sound && self.ids_match_numbers(snapshot)?).then_some(()))?;
        let mut ids = reader.ids();
        let live = (self.info.unreadable..self.info.documents)
            .filter(|document| !self.deletions.contains(*document));
        Ok(live.map(move |document| Ok((ids.get(document)?.to_vec(), sums[document as usize]))))
    }

    /// Returns whether the ids by number and the numbers by id are the same pairs.
    fn ids_match_numbers(&self, snapshot: &Snapshot) -> Result<bool> {
        let (reader, hasher, mut difference) = (self.reader(snapshot), FixedState::default(), 0);
        let (mut ids, mut numbers) = (reader.ids(), reader.dictionary(RowKind::Numbers));
        numbers.seek(&[])?;
        for document in 0..self.info.documents {
            difference ^= hasher.hash_one((ids.get(document)?, document));
            difference ^= hasher.hash_one((
                intact(numbers.key())?,
                codec::split::<u32>(&mut numbers.value())?,
            ));
            numbers.advance()?;
        }
        Ok(difference == 0 && numbers.key().is_none())
    }
}
