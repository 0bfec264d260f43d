//! Postings lists: the documents of one partition that contain a term, with its positions in them.
//!
//! A short list is one block in its dictionary entry. A long one lies in the pages, followed by a *skip table* with the extent and
//! the [`Impact`] of each block.

use std::cell::Cell;
use std::ops::Range;

use super::block::{Block, BlockEncoder, field_of};
use super::pages::{PageReader, PageWriter};
use super::rows::{RowSink, Rows};
use crate::bm25::Impact;
use crate::codec;
use crate::error::{Error, Result, intact};

/// The document number of an exhausted cursor.
pub const END: u32 = u32::MAX;

/// The longest block in a dictionary entry.
const INLINE_BYTES_MAX: usize = 96;
/// A longer block counts as several steps.
const STEP_BYTES: usize = 1_024;

/// The work of a search, in blocks and dictionary entries, and its limit.
pub struct Steps {
    pub taken: Cell<u64>,
    limit: u64,
}

impl Steps {
    pub const fn new(limit: u64) -> Self {
        Self {
            taken: Cell::new(0),
            limit,
        }
    }

    /// Counts the reading of an item of this size.
    #[inline]
    pub fn take(&self, bytes: usize) -> Result<()> {
        self.taken
            .set(self.taken.get() + 1 + (bytes / STEP_BYTES) as u64);
        if self.taken.get() > self.limit {
            return Err(Error::OverBudget);
        }
        Ok(())
    }
}

/// The writer of one list after another. Documents are numbered from the start of their partition.
pub struct PostingsWriter<'a> {
    pub pages: PageWriter,
    weights: &'a [u32],
    block: BlockEncoder,
    encoded: Vec<u8>,
    impact: Impact,
    /// From the end of the previous block to that of the current one.
    span: Range<u32>,
    skips: Vec<u8>,
    documents: u64,
    bytes: u64,
}

impl<'a> PostingsWriter<'a> {
    pub fn new(weights: &'a [u32]) -> Self {
        Self {
            pages: PageWriter::default(),
            weights,
            block: BlockEncoder::new(weights.len()),
            encoded: Vec::new(),
            impact: Impact::EMPTY,
            span: 0..0,
            skips: Vec::new(),
            documents: 0,
            bytes: 0,
        }
    }

    /// Adds a document of `length` words. Documents and positions ascend.
    #[inline]
    pub fn push(
        &mut self,
        document: u32,
        length: u32,
        positions: &[u32],
        sink: &mut RowSink<'_>,
    ) -> Result<()> {
        if self.block.is_full(positions.len()) {
            let count = self.encode_block();
            self.write_block(count, sink)?;
        }
        let weights = positions
            .iter()
            .map(|position| self.weights[field_of(*position)]);
        self.impact = self
            .impact
            .with(weights.fold(0, u32::saturating_add), length);
        self.block
            .push(intact(document.checked_sub(self.span.end))?, positions);
        self.span.end = document + 1;
        self.documents += 1;
        Ok(())
    }

    /// Ends the list, and replaces `entry` by its dictionary entry. An empty list has none.
    pub fn finish(&mut self, entry: &mut Vec<u8>, sink: &mut RowSink<'_>) -> Result<()> {
        entry.clear();
        let count = self.encode_block();
        if self.bytes > 0 || self.encoded.len() > INLINE_BYTES_MAX {
            self.write_block(count, sink)?;
            for number in [
                2 * self.documents + 1,
                self.pages.offset() - self.bytes,
                self.bytes,
                self.skips.len() as u64,
            ] {
                codec::push(number, entry);
            }
            self.pages.append(&self.skips, sink)?;
            self.skips.clear();
        } else if count > 0 {
            codec::push(2 * count, entry);
            entry.extend_from_slice(&self.encoded);
        }
        (self.impact, self.span, self.documents, self.bytes) = (Impact::EMPTY, 0..0, 0, 0);
        Ok(())
    }

    /// Returns the number of documents in the block.
    fn encode_block(&mut self) -> usize {
        let count = self.block.len();
        self.encoded.clear();
        self.block.finish(&mut self.encoded);
        count
    }

    fn write_block(&mut self, count: usize, sink: &mut RowSink<'_>) -> Result<()> {
        for number in [count - 1, self.span.len(), self.encoded.len()] {
            codec::push(number, &mut self.skips);
        }
        self.skips.extend(self.impact.to_bytes());
        (self.impact, self.span.start) = (Impact::EMPTY, self.span.end);
        self.bytes += self.encoded.len() as u64;
        self.pages.append(&self.encoded, sink)
    }
}

/// A forward cursor over a list, including its deleted documents. They are numbered from the start of the segment.
pub struct Postings<'a> {
    /// The number of documents.
    pub count: u32,
    pages: PageReader<'a>,
    steps: &'a Steps,
    fields: usize,
    partition_end: u32,
    skips: Vec<u8>,
    skips_read: usize,
    /// The current block, which starts at [`END`] after the last one.
    skip: Skip,
    block: Block,
    /// The current document of the block, once that is decoded.
    index: Option<usize>,
}

/// An entry of a skip table.
struct Skip {
    span: Range<u32>,
    count: usize,
    offset: u64,
    bytes: usize,
    impact: Impact,
}

impl Skip {
    const fn empty(document: u32) -> Self {
        Self {
            span: document..document,
            count: 0,
            offset: 0,
            bytes: 0,
            impact: Impact::UNBOUNDED,
        }
    }
}

impl<'a> Postings<'a> {
    /// Returns the cursor of an empty list.
    pub fn new(rows: Rows<'a>, fields: usize, steps: &'a Steps) -> Self {
        Self {
            count: 0,
            pages: PageReader::new(rows),
            steps,
            fields,
            partition_end: 0,
            skips: Vec::new(),
            skips_read: 0,
            skip: Skip::empty(END),
            block: Block::default(),
            index: None,
        }
    }

    /// Returns the number of documents in the list of a dictionary entry.
    pub fn count_of(mut entry: &[u8]) -> Result<u32> {
        Ok(codec::split::<u32>(&mut entry)? / 2)
    }

    /// Moves to the start of the list of a dictionary entry.
    pub fn open(&mut self, mut entry: &[u8], partition: &Range<u32>) -> Result<()> {
        let header = codec::split::<u32>(&mut entry)?;
        (self.count, self.partition_end, self.skip) =
            (header / 2, partition.end, Skip::empty(partition.start));
        self.skips.clear();
        if header % 2 == 0 {
            entry.clone_into(&mut self.block.bytes);
            self.skip.span.end = self
                .block
                .decode_documents(self.count as usize, partition.start)?;
            (self.index, self.skips_read) = (Some(0), 0);
            return intact((self.skip.span.end <= partition.end).then_some(()));
        }
        (self.index, self.skips_read, self.skip.offset) = (None, 0, codec::split(&mut entry)?);
        let table = self.skip.offset.saturating_add(codec::split(&mut entry)?);
        self.pages
            .read(table, codec::split(&mut entry)?, &mut self.skips)?;
        self.steps.take(self.skips.len())
    }

    /// Moves to the first document from `target` on, and returns it, or [`END`].
    #[inline]
    pub fn seek(&mut self, target: u32) -> Result<u32> {
        let current = self.index;
        let mut index = match current {
            Some(index) if target < self.skip.span.end => index,
            _ if self.load_block(target)? => 0,
            _ => return Ok(END),
        };
        index = lower_bound(&self.block.documents, index, target);
        self.index = Some(index);
        Ok(self.block.documents[index])
    }

    /// Moves both cursors to the first document from `target` on that they share, and returns it, or [`END`]. This list is the rarer.
    pub fn seek_shared(&mut self, other: &mut Self, mut target: u32) -> Result<u32> {
        loop {
            target = self.seek(target)?;
            if target == END || other.seek(target)? == END {
                return Ok(END);
            }
            let (first, mut theirs) = (intact(self.index)?, intact(other.index)?);
            let (documents, end) = (&*other.block.documents, other.skip.span.end);
            for (ours, &document) in (first..)
                .zip(&self.block.documents[first..])
                .take_while(|(_, document)| **document < end)
            {
                theirs = lower_bound(documents, theirs, document);
                if documents[theirs] == document {
                    (self.index, other.index) = (Some(ours), Some(theirs));
                    return Ok(document);
                }
            }
            other.index = Some(theirs);
            target = end.min(self.skip.span.end).max(documents[theirs]);
        }
    }

    /// Returns the end of a range from `target` on, and its impact if it may have documents. It decodes no block.
    #[inline]
    pub(crate) fn impact(&mut self, target: u32) -> Result<(u32, Option<Impact>)> {
        self.skip_to(target)?;
        let next = self
            .index
            .map_or(self.skip.span.start, |index| self.block.documents[index]);
        Ok(if next > target {
            (next, None)
        } else {
            (self.skip.span.end, Some(self.skip.impact))
        })
    }

    /// Returns the weighted number of occurrences in the current document.
    #[inline]
    pub fn frequency(&mut self, weights: &[u32]) -> Result<u32> {
        self.block.frequency(intact(self.index)?, weights)
    }

    /// Calls `each` with all documents of a list that was just opened, and their frequencies.
    #[inline]
    pub fn visit(&mut self, weights: &[u32], mut each: impl FnMut(u32, u32)) -> Result<()> {
        let mut next = 0;
        while self.seek(next)? != END {
            for index in 0..self.block.documents.len() {
                each(
                    self.block.documents[index],
                    self.block.frequency(index, weights)?,
                );
            }
            next = self.skip.span.end;
        }
        Ok(())
    }

    /// Replaces `output` by the positions in the current document.
    #[inline]
    pub fn positions(&mut self, output: &mut Vec<u32>) -> Result<()> {
        self.block
            .positions(intact(self.index)?, self.fields, output)?;
        if output.len() > STEP_BYTES {
            self.steps.take(output.len())?;
        }
        Ok(())
    }

    /// Decodes the block of the first document from `target` on, and returns whether there is one.
    fn load_block(&mut self, target: u32) -> Result<bool> {
        self.skip_to(target)?;
        let skip = &self.skip;
        if skip.span.start == END {
            return Ok(false);
        }
        self.steps.take(skip.bytes)?;
        self.pages
            .read(skip.offset, skip.bytes, &mut self.block.bytes)?;
        let end = self.block.decode_documents(skip.count, skip.span.start)?;
        intact((end == skip.span.end && end <= self.partition_end).then_some(true))
    }

    #[inline]
    fn skip_to(&mut self, target: u32) -> Result<()> {
        while self.skip.span.end <= target || self.skip.span.is_empty() {
            let (mut rest, start) = (&self.skips[self.skips_read..], self.skip.span.end);
            self.index = None;
            if rest.is_empty() {
                self.skip = Skip::empty(END);
                break;
            }
            self.skip = Skip {
                count: usize::from(codec::split::<u8>(&mut rest)?) + 1,
                span: start..intact(start.checked_add(codec::split(&mut rest)?))?,
                offset: self.skip.offset.saturating_add(self.skip.bytes as u64),
                bytes: codec::split(&mut rest)?,
                impact: Impact::from_bytes(*intact(rest.first_chunk())?),
            };
            self.skips_read = self.skips.len() - rest.len() + size_of::<Impact>();
        }
        Ok(())
    }
}

/// Returns the index of the first document from `index` on that is at least `target`. The last one is.
#[inline]
fn lower_bound(documents: &[u32], mut index: usize, target: u32) -> usize {
    // Counting has no branch to mispredict.
    while let Some(group) = documents[index..].first_chunk::<8>() {
        if group[7] >= target {
            return index
                + group[..7]
                    .iter()
                    .map(|document| usize::from(*document < target))
                    .sum::<usize>();
        }
        index += 8;
    }
    index
        + documents[index..]
            .iter()
            .take_while(|document| **document < target)
            .count()
}
