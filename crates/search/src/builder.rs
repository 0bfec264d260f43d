//! The builder of a segment: it buffers documents as sequences of numbered spellings, and inverts them by a counting sort.

use std::ops::Range;

use crate::error::Result;
use crate::segment::{POSITION_BITS, Partition, RowSink, SegmentInfo, SegmentWriter};
use crate::text::Analyzer;
use crate::vocabulary::{Terms, Vocabulary};

/// The token after each value. It takes a position, so that no phrase spans two values.
const END_OF_VALUE: u32 = u32::MAX - 1;
const END_OF_FIELD: u32 = u32::MAX;
/// A large partition is inverted in several passes, each with one occurrence for this many tokens. That saves memory.
const PASS_DIVISOR: usize = 2;
const PASS_OCCURRENCES_MIN: usize = if cfg!(test) { 8_192 } else { 1 << 20 };

/// The text of a document.
#[derive(Debug, Default)]
pub struct DocumentText {
    /// The key bytes of `within`; empty without it.
    pub partition: Vec<u8>,
    /// The values of each field of the index.
    pub fields: Vec<Vec<String>>,
}

impl DocumentText {
    /// The limit of [`bytes`](Self::bytes), within which all positions fit.
    pub const BYTES_MAX: usize = 1 << (POSITION_BITS - 1);

    /// Returns the size of all values, and one byte more for each.
    pub fn bytes(&self) -> usize {
        self.fields
            .iter()
            .flatten()
            .map(|value| value.len() + 1)
            .sum()
    }
}

/// The documents of a future segment. The last call with an id decides about its document.
pub struct SegmentBuilder<'a> {
    analyzer: &'a Analyzer,
    weights: &'a [u32],
    vocabulary: Vocabulary,
    tokens: Vec<u32>,
    documents: Vec<Buffered>,
    document_bytes: usize,
}

struct Buffered {
    id: Box<[u8]>,
    /// The key of the partition, or `None` if the document is removed.
    partition: Option<Box<[u8]>>,
    tokens: Range<usize>,
    length: u32,
}

impl<'a> SegmentBuilder<'a> {
    /// The [size](Self::bytes) from which the caller must add no more.
    pub const BYTES_MAX: usize = 1 << 30;

    /// Returns an empty builder. `weights` has the weight of each field, in percent.
    pub fn new(analyzer: &'a Analyzer, weights: &'a [u32]) -> Self {
        Self {
            analyzer,
            weights,
            vocabulary: Vocabulary::new(),
            tokens: Vec::new(),
            documents: Vec::new(),
            document_bytes: 0,
        }
    }

    /// Adds a document, whose text is within [`DocumentText::BYTES_MAX`].
    pub fn add(&mut self, id: &[u8], text: &DocumentText) {
        let (start, mut length) = (self.tokens.len(), 0);
        for values in text.fields.iter().take(self.weights.len()) {
            for value in values {
                self.analyzer.split(value, |word| {
                    self.tokens
                        .push(self.vocabulary.number(&value[word.start..], word.len()));
                    length += 1;
                });
                self.tokens.push(END_OF_VALUE);
            }
            self.tokens.push(END_OF_FIELD);
        }
        self.push(
            id,
            Some(Partition::key(&text.partition)),
            start..self.tokens.len(),
            length,
        );
    }

    /// Adds a document whose text cannot be read.
    pub fn add_unreadable(&mut self, id: &[u8]) {
        self.push(id, Some(Vec::new()), 0..0, 0);
    }

    /// Removes a document, if it was added.
    pub fn remove(&mut self, id: &[u8]) {
        if !self.is_empty() {
            self.push(id, None, 0..0, 0);
        }
    }

    /// Returns whether no document was added.
    pub const fn is_empty(&self) -> bool {
        self.documents.is_empty()
    }

    /// Returns the approximate peak of memory if the builder finishes now.
    pub fn bytes(&self) -> usize {
        let tokens = self.tokens.len();
        10 * tokens
            + 4 * tokens.min(PASS_OCCURRENCES_MIN)
            + self.vocabulary.bytes
            + self.document_bytes
    }

    /// Writes the segment.
    pub fn finish(mut self, sink: &mut RowSink<'_>) -> Result<SegmentInfo> {
        self.documents.reverse();
        self.documents.sort_by(|one, other| one.id.cmp(&other.id));
        self.documents.dedup_by(|older, newer| older.id == newer.id);
        self.documents
            .retain(|document| document.partition.is_some());
        self.documents
            .sort_by(|one, other| one.partition.cmp(&other.partition));
        let partitions = || {
            self.documents
                .chunk_by(|one, next| one.partition == next.partition)
        };
        SegmentWriter::write(self.weights, sink, |writer| {
            let (mut numbers, mut starts) = (Vec::new(), Vec::new());
            for partition in partitions() {
                for document in partition {
                    numbers.push((
                        &*document.id,
                        writer.add_document(&document.id, document.length)?,
                    ));
                }
                starts.push(
                    writer.end_partition(partition[0].partition.as_deref().unwrap_or_default())?,
                );
            }
            writer.end_documents()?;
            numbers.sort_unstable();
            numbers
                .into_iter()
                .try_for_each(|(id, number)| writer.add_number(id, number))?;
            let terms = self.vocabulary.into_terms(self.analyzer);
            let mut inverter = Inverter {
                tokens: &self.tokens,
                terms: &terms,
                slots: vec![0; terms.end()],
                occurrences: Vec::new(),
            };
            partitions()
                .zip(starts)
                .try_for_each(|(documents, start)| inverter.write(documents, start, writer))
        })
    }

    fn push(&mut self, id: &[u8], partition: Option<Vec<u8>>, tokens: Range<usize>, length: u32) {
        self.document_bytes +=
            2 * size_of::<Buffered>() + id.len() + partition.as_ref().map_or(0, Vec::len);
        self.documents.push(Buffered {
            id: id.into(),
            partition: partition.map(Into::into),
            tokens,
            length,
        });
    }
}

/// The counting sort of occurrences by term. Its work for a partition does not depend on the other partitions.
struct Inverter<'a> {
    tokens: &'a [u32],
    terms: &'a Terms,
    /// For each term a count, then an offset in `occurrences`, and 0 between partitions.
    slots: Vec<u32>,
    /// Documents with positions.
    occurrences: Vec<[u32; 2]>,
}

impl Inverter<'_> {
    /// Writes the postings of one partition, whose first document has the number `start`.
    fn write(
        &mut self,
        documents: &[Buffered],
        start: u32,
        writer: &mut SegmentWriter<'_>,
    ) -> Result<()> {
        let (tokens, terms, mut used) = (self.tokens, self.terms, Vec::new());
        let spellings = documents
            .iter()
            .flat_map(|document| &tokens[document.tokens.clone()]);
        spellings
            .flat_map(|token| terms.of(*token))
            .for_each(|&term| {
                let count = &mut self.slots[term as usize];
                if *count == 0 {
                    used.push(term);
                }
                *count += 1;
            });
        used.sort_unstable();
        let (limit, mut first, mut total) =
            (PASS_OCCURRENCES_MIN.max(tokens.len() / PASS_DIVISOR), 0, 0);
        for (last, term) in used.iter().enumerate() {
            total += std::mem::replace(&mut self.slots[*term as usize], total);
            if total as usize >= limit || last + 1 == used.len() {
                self.distribute(documents, start, used[first]..term + 1, total as usize);
                self.write_lists(&used[first..=last], start, writer)?;
                (first, total) = (last + 1, 0);
            }
        }
        Ok(())
    }

    /// Moves the `total` occurrences of a range of terms to their offsets.
    fn distribute(&mut self, documents: &[Buffered], start: u32, wanted: Range<u32>, total: usize) {
        self.occurrences
            .reserve_exact(total.saturating_sub(self.occurrences.len()));
        self.occurrences.resize(total, [0; 2]);
        for (document, number) in documents.iter().zip(start..) {
            let mut position = 0_u32;
            for &token in &self.tokens[document.tokens.clone()] {
                for &term in self.terms.of(token) {
                    if term.wrapping_sub(wanted.start) < wanted.end - wanted.start {
                        let offset = &mut self.slots[term as usize];
                        self.occurrences[*offset as usize] = [number, position];
                        *offset += 1;
                    }
                }
                if token == END_OF_FIELD {
                    position |= (1 << POSITION_BITS) - 1;
                }
                position = position.wrapping_add(1);
            }
        }
    }

    fn write_lists(
        &mut self,
        terms: &[u32],
        start: u32,
        writer: &mut SegmentWriter<'_>,
    ) -> Result<()> {
        let (mut offset, mut positions) = (0, Vec::new());
        for &term in terms {
            let end = std::mem::take(&mut self.slots[term as usize]) as usize;
            for posting in self.occurrences[offset..end].chunk_by(|one, next| one[0] == next[0]) {
                positions.clear();
                positions.extend(posting.iter().map(|[_, position]| *position));
                writer.add_posting(start, posting[0][0], &positions)?;
            }
            writer.end_term(start, self.terms.key(term))?;
            offset = end;
        }
        Ok(())
    }
}
