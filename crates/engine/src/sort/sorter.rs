//! The sort of [records](super::records): top-k with a limit, and an external merge sort beyond the memory budget.
//!
//! A query sorts only sort keys and ids, and reads the documents again afterwards, from the same snapshot. An index build sorts its rows.

use std::mem;
use std::ops::Range;

use bonsaidb_core::find::SortMethod;
use bonsaidb_store::{Reservation, SpillFile, Usage};

use super::records::{Merge, Records};
use crate::context::Context;
use crate::{Error, Result, varint};

/// The divisor of the memory budget that gives the buffers of all sorts together.
const BUFFER_DIVISOR: usize = 8;
/// The buffer that a sort gets however many others run.
const BUFFER_BYTES_MIN: usize = 256 << 10;
/// The size of a block of a spilled run. A merge has one of each run in memory.
const BLOCK_BYTES: usize = 16 << 10;
/// The most runs in one merge.
const FAN_IN: usize = 16;

/// A sort that takes records.
pub(crate) struct Sorter<'a> {
    context: &'a Context,
    records: Records,
    memory: Reservation,
    limit: usize,
    /// The key from which on no record is within the limit.
    pub cutoff: Option<Vec<u8>>,
    spill: Option<Spill>,
}

/// Sorted runs in a temporary file.
struct Spill {
    file: SpillFile,
    runs: Vec<Range<u64>>,
}

/// The result of a sort, without duplicates. It may go on beyond the limit.
pub(crate) struct Sorted {
    records: Records,
    spill: Option<(Spill, Merge)>,
    pub method: SortMethod,
    _memory: Reservation,
}

impl<'a> Sorter<'a> {
    pub fn new(context: &'a Context, limit: Option<u64>) -> Self {
        Self {
            context,
            records: Records::default(),
            memory: context.store.memory().reserve(Usage::Queries),
            limit: limit
                .and_then(|limit| limit.max(1).try_into().ok())
                .unwrap_or(usize::MAX),
            cutoff: None,
            spill: None,
        }
    }

    /// Whether all keys from `key` on are beyond the limit.
    #[inline]
    pub fn excludes(&self, key: &[u8]) -> bool {
        self.cutoff.as_deref().is_some_and(|cutoff| key >= cutoff)
    }

    pub fn push(&mut self, key: &[u8], id: &[u8]) -> Result<()> {
        if self.excludes(key) {
            return Ok(());
        }
        self.records.push(key, id);
        // A sort of 2k records for each k pushed costs O(log k) for each, as a heap does.
        if self.records.len() / 2 >= self.limit {
            self.keep_best();
        }
        let (bytes, budget) = (self.records.bytes(), self.memory.budget());
        self.memory.resize(bytes);
        if bytes >= BUFFER_BYTES_MIN
            && budget.reserved_bytes(Usage::Queries) >= budget.bytes() / BUFFER_DIVISOR
        {
            self.spill()?;
        }
        Ok(())
    }

    /// Sets the cutoff as soon as there are enough records, for a source whose best ones come first.
    #[cfg(feature = "search")]
    pub fn cut_off_early(&mut self) {
        if self.cutoff.is_none() && self.records.len() == self.limit {
            self.keep_best();
        }
    }

    /// Adds the records of another sort.
    pub fn absorb(&mut self, other: Self) -> Result<()> {
        let mut other = other.finish()?;
        self.extend(&mut |batch| other.next_batch(batch))
    }

    /// Adds the batches that `fill` yields, until one is empty.
    pub fn extend(&mut self, fill: &mut dyn FnMut(&mut Records) -> Result<()>) -> Result<()> {
        let mut batch = Records::default();
        loop {
            fill(&mut batch)?;
            if batch.is_empty() {
                return Ok(());
            }
            batch.iter().try_for_each(|(key, id)| self.push(key, id))?;
            batch.advance(batch.len());
        }
    }

    fn keep_best(&mut self) {
        let mut all = mem::take(&mut self.records);
        all.sort();
        all.iter()
            .take(self.limit)
            .for_each(|(key, id)| self.records.push(key, id));
        if all.len() >= self.limit {
            self.cutoff = Some(all.at(self.limit - 1).0.to_vec());
        }
    }

    pub const fn has_spilled(&self) -> bool {
        self.spill.is_some()
    }

    /// Writes the records as one run.
    fn spill(&mut self) -> Result<()> {
        let spill = match &mut self.spill {
            Some(spill) => spill,
            none => none.insert(Spill {
                file: self.context.store.spill_file()?,
                runs: Vec::new(),
            }),
        };
        let (start, mut records) = (spill.file.end(), mem::take(&mut self.records));
        records.sort();
        spill.append(&records)?;
        spill.runs.push(start..spill.file.end());
        self.memory.resize(0);
        Ok(())
    }

    pub fn finish(mut self) -> Result<Sorted> {
        let mut method = if self.limit == usize::MAX {
            SortMethod::Memory
        } else {
            SortMethod::TopK
        };
        if self.spill.is_some() {
            method = SortMethod::External;
            self.spill()?;
        }
        while let Some(spill) = &mut self.spill
            && spill.runs.len() > FAN_IN
        {
            self.context.check_open()?;
            spill.merge_oldest()?;
        }
        self.records.sort();
        let spill = self.spill.map(|spill| (spill, Merge::new(FAN_IN)));
        Ok(Sorted {
            records: self.records,
            spill,
            method,
            _memory: self.memory,
        })
    }
}

impl Sorted {
    /// Calls `each` with all records. It can be repeated, unless batches have been taken.
    pub fn visit(&mut self, mut each: impl FnMut(&[u8], &[u8]) -> Result<()>) -> Result<()> {
        let Some((spill, _)) = &mut self.spill else {
            return self.records.iter().try_for_each(|(key, id)| each(key, id));
        };
        let (runs, mut merge) = (spill.runs.clone(), Merge::new(FAN_IN));
        let mut batch = Records::default();
        loop {
            merge.next_batch(&mut batch, &mut |run, queue| spill.read(run, queue))?;
            if batch.is_empty() {
                spill.runs = runs;
                return Ok(());
            }
            batch.iter().try_for_each(|(key, id)| each(key, id))?;
            batch.advance(batch.len());
        }
    }

    /// Fills the empty `batch` with the next records; none at the end.
    pub fn next_batch(&mut self, batch: &mut Records) -> Result<()> {
        if let Some((spill, merge)) = &mut self.spill {
            return merge.next_batch(batch, &mut |run, queue| spill.read(run, queue));
        }
        *batch = mem::take(&mut self.records);
        Ok(())
    }
}

impl Spill {
    fn append(&mut self, records: &Records) -> Result<()> {
        let mut block = Vec::new();
        for (count, (key, id)) in (1..).zip(records.iter()) {
            varint::push_bytes(key, &mut block);
            varint::push_bytes(id, &mut block);
            if block.len() >= BLOCK_BYTES || count == records.len() {
                self.file.append(&block)?;
                block.clear();
            }
        }
        Ok(())
    }

    /// Moves the next block of a run to `queue`.
    fn read(&mut self, run: usize, queue: &mut Records) -> Result<()> {
        let mut block = Vec::new();
        if let Some(run) = self.runs.get_mut(run).filter(|run| run.start < run.end) {
            run.start = self.file.read(run.start, &mut block)?;
        }
        let mut rest = &block[..];
        while !rest.is_empty() {
            let record = varint::split_bytes(&mut rest).zip(varint::split_bytes(&mut rest));
            let (key, id) = record.ok_or_else(|| Error::damaged("the temporary file of a sort"))?;
            queue.push(key, id);
        }
        Ok(())
    }

    /// Replaces the oldest runs by their merge.
    fn merge_oldest(&mut self) -> Result<()> {
        let (start, mut merge, mut batch) =
            (self.file.end(), Merge::new(FAN_IN), Records::default());
        loop {
            merge.next_batch(&mut batch, &mut |run, queue| self.read(run, queue))?;
            if batch.is_empty() {
                break;
            }
            self.append(&batch)?;
            batch.advance(batch.len());
        }
        self.runs.drain(..FAN_IN);
        self.runs.push(start..self.file.end());
        Ok(())
    }
}
