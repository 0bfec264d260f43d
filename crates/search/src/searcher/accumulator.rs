//! The union of the postings of all terms with a prefix. They are added one term at a time, so their number costs no memory.

use std::ops::Range;

use crate::segment::END;

/// The part of a partition's documents from which an array is faster than a sorted list.
const DENSE_DIVISOR: usize = 32;

/// The summed frequencies of a partition's documents. After [`finish`](Self::finish) it is a forward cursor over them.
pub struct Accumulator {
    partition: Range<u32>,
    /// Documents with frequencies; the next one is last.
    sparse: Vec<(u32, u32)>,
    /// The frequency of each document of the partition, if this replaces `sparse`.
    dense: Vec<u32>,
    current: u32,
}

impl Accumulator {
    pub const fn new(partition: Range<u32>) -> Self {
        Self {
            current: partition.start,
            partition,
            sparse: Vec::new(),
            dense: Vec::new(),
        }
    }

    #[inline]
    pub fn add(&mut self, document: u32, frequency: u32) {
        if let Some(sum) = self
            .dense
            .get_mut((document - self.partition.start) as usize)
        {
            *sum = sum.saturating_add(frequency);
        } else if frequency > 0 {
            self.sparse.push((document, frequency));
            if self.sparse.len() > self.partition.len() / DENSE_DIVISOR {
                self.make_dense();
            }
        }
    }

    /// Ends the additions, and returns the number of documents.
    pub fn finish(&mut self) -> usize {
        self.sparse.sort_unstable_by_key(|(document, _)| !document);
        self.sparse.dedup_by(|next, kept| {
            if next.0 == kept.0 {
                kept.1 = kept.1.saturating_add(next.1);
            }
            next.0 == kept.0
        });
        self.sparse.len() + self.dense.iter().filter(|sum| **sum > 0).count()
    }

    /// Moves to the first document from `target` on, and returns it, or [`END`].
    #[inline]
    pub fn seek(&mut self, target: u32) -> u32 {
        while self
            .sparse
            .pop_if(|(document, _)| *document < target)
            .is_some()
        {}
        self.current = if self.dense.is_empty() {
            self.sparse.last().map_or(END, |(document, _)| *document)
        } else {
            let mut rest = self.current.max(target)..self.partition.end;
            rest.find(|document| self.dense[(document - self.partition.start) as usize] > 0)
                .unwrap_or(END)
        };
        self.current
    }

    /// Returns the frequency of the current document.
    #[inline]
    pub fn frequency(&self) -> u32 {
        match self.sparse.last() {
            Some((_, frequency)) => *frequency,
            None => self.dense[(self.current - self.partition.start) as usize],
        }
    }

    #[cold]
    fn make_dense(&mut self) {
        self.dense = vec![0; self.partition.len()];
        for (document, frequency) in std::mem::take(&mut self.sparse) {
            self.add(document, frequency);
        }
    }
}
