//! Queues of *records*, which are pairs of a sort key and a document id or another value, and their k-way merge.

use std::mem;

use bonsaidb_collections::IteratorExt;

use crate::Result;

/// A queue of records in one buffer.
#[derive(Default)]
pub(crate) struct Records {
    bytes: Vec<u8>,
    /// The start of each key, the start of its id, and the end.
    spans: Vec<[usize; 3]>,
    /// The number of records that were taken off the front.
    taken: usize,
}

impl Records {
    #[inline]
    pub fn push(&mut self, key: &[u8], id: &[u8]) {
        if self.spans.capacity() == 0 {
            self.spans.reserve(32);
            self.bytes.reserve(1_000);
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(id);
        self.spans
            .push([start, start + key.len(), self.bytes.len()]);
    }

    /// Returns the key and the id at `position`, which is below the length.
    #[inline]
    pub fn at(&self, position: usize) -> (&[u8], &[u8]) {
        let [start, middle, end] = self.spans[self.taken + position];
        (&self.bytes[start..middle], &self.bytes[middle..end])
    }

    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        (0..self.len()).map(|position| self.at(position))
    }

    pub const fn len(&self) -> usize {
        self.spans.len() - self.taken
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the memory in use.
    pub const fn bytes(&self) -> usize {
        self.bytes.len() + self.spans.len() * size_of::<[usize; 3]>()
    }

    /// Removes the first `count` records.
    pub fn advance(&mut self, count: usize) {
        self.taken += count;
        if self.is_empty() {
            self.bytes.clear();
            self.spans.clear();
            self.taken = 0;
        }
    }

    pub fn truncate(&mut self, count: usize) {
        self.spans.truncate(self.taken + count);
    }

    /// Reverses the records from `position` on.
    pub fn reverse_from(&mut self, position: usize) {
        self.spans[self.taken + position..].reverse();
    }

    /// Sorts by key, and removes duplicates.
    pub fn sort(&mut self) {
        let key = |span: &[usize; 3]| &self.bytes[span[0]..span[1]];
        self.spans.drain(..mem::take(&mut self.taken));
        self.spans
            .sort_unstable_by(|one, other| key(one).cmp(key(other)));
        self.spans.dedup_by(|one, other| key(one) == key(other));
    }
}

/// A function that fills an empty queue with the next records of a run. It leaves it empty at the end.
pub(crate) type Refill<'a> = dyn FnMut(usize, &mut Records) -> Result<()> + 'a;

/// The merge of sorted runs. It drops a record whose key equals the one before.
pub(crate) struct Merge {
    queues: Vec<Records>,
    /// The runs with queued records, by descending first key.
    ready: Vec<usize>,
    /// The runs that need a refill.
    drained: Vec<usize>,
    last: Option<Vec<u8>>,
}

impl Merge {
    pub fn new(runs: usize) -> Self {
        // A single run needs no queue.
        let runs = if runs == 1 { 0 } else { runs.max(2) };
        Self {
            queues: (0..runs).map(|_| Records::default()).collect_vec(),
            ready: Vec::new(),
            drained: (0..runs).collect_vec(),
            last: None,
        }
    }

    /// Fills the empty `batch` with the next records; none at the end. `refill` may get the number of a run that does not exist.
    pub fn next_batch(&mut self, batch: &mut Records, refill: &mut Refill<'_>) -> Result<()> {
        if self.queues.is_empty() {
            return refill(0, batch);
        }
        while batch.is_empty() && !(self.drained.is_empty() && self.ready.is_empty()) {
            while let Some(run) = self.drained.pop() {
                refill(run, &mut self.queues[run])?;
                if !self.queues[run].is_empty() {
                    self.insert(run);
                }
            }
            while let Some(run) = self.ready.pop() {
                let queue = &mut self.queues[run];
                let (key, id) = queue.at(0);
                if self.last.as_deref() != Some(key) {
                    batch.push(key, id);
                    key.clone_into(self.last.get_or_insert_default());
                }
                queue.advance(1);
                if queue.is_empty() {
                    self.drained.push(run);
                    break;
                }
                self.insert(run);
            }
        }
        Ok(())
    }

    fn insert(&mut self, run: usize) {
        let first = |run: usize| self.queues[run].at(0).0;
        let position = self
            .ready
            .partition_point(|other| first(*other) > first(run));
        self.ready.insert(position, run);
    }
}
