//! The writer of a full-text index during a flight: it indexes changed documents into segments in memory, and flushes them.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_search::{Location, Merge, Segment, SegmentBuilder, choose_merge};
use bonsaidb_store::{self as store, Reservation, Snapshot, Usage};

use super::index::SearchIndex;
use super::manifest::{Manifest, table_of};
use super::segment_table::SegmentTable;
use super::snapshot::SearchSnapshot;
use super::state::State;
use crate::context::Context;
use crate::documents::Collection;
use crate::index::{Batch, Changed, Interest, Replaced};
use crate::progress::{IndexingProgress, ProgressReporter};
use crate::{Error, Result};

/// The number of changed documents, and the size of the segments in memory, that cause a flush.
const FLUSH_DOCUMENTS: usize = 512;
const FLUSH_BYTES: usize = 256 << 10;
/// The divisor of the memory budget that gives the buffers of all builds together, and the limit of an index that cannot be flushed.
const BUFFER_DIVISOR: usize = 5;
/// The pause after a failed flush.
const FLUSH_BACKOFF: Duration = Duration::from_secs(10);

/// A private copy of the state. Searches see it once it is published, so a failure leaves no trace.
pub(super) struct Update<'a> {
    index: &'a SearchIndex,
    context: &'a Context,
    collection: &'a Collection,
    state: State,
    memory: Reservation,
}

impl<'a> Update<'a> {
    /// The caller has a flight.
    pub fn begin(index: &'a SearchIndex, context: &'a Context) -> Result<Self> {
        Ok(Self {
            index,
            context,
            collection: context.collection(&index.name.collection)?,
            state: index.load(context)?,
            memory: context.store.memory().reserve(Usage::Imports),
        })
    }

    pub fn manifest(&mut self) -> &mut Manifest {
        Arc::make_mut(&mut self.state.current)
    }

    /// Catches up. The first time, it also checks the index against the types of this program.
    pub fn refresh(
        mut self,
        reporter: &mut ProgressReporter<IndexingProgress>,
    ) -> Result<SearchSnapshot> {
        if !self.index.is_checked.load(Ordering::Acquire) && !self.state.current.segments.is_empty()
        {
            self.state.cache_lengths(self.context);
            let snapshot = self.catch_up(reporter)?;
            if self.has_drifted(&snapshot)? {
                tracing::info!(
                    view = %self.index.name,
                    "the program reads other text from the documents: rebuilding the index"
                );
                *self.manifest() = Manifest::empty(snapshot.documents.index());
            } else {
                self.retry_unreadable(&snapshot)?;
            }
        }
        let snapshot = self.catch_up(reporter)?;
        self.index.is_checked.store(true, Ordering::Release);
        Ok(snapshot)
    }

    /// Stores the segments in memory and the manifest, and publishes the state.
    pub fn flush(&mut self) -> Result<()> {
        let index = self.index;
        index.flushes.record(self.store())?;
        self.state.cache_lengths(self.context);
        index.publish(&self.state);
        index.drop_unused_tables(self.context, &self.state.stored);
        index.merges.request();
        Ok(())
    }

    fn store(&mut self) -> Result<()> {
        let main = self
            .index
            .table
            .filter(|_| !self.context.options.read_only)
            .ok_or(store::Error::ReadOnly)?;
        self.merge_in_memory(|small| (0..small.len()).filter(|_| small.len() > 1).collect())?;
        let mut manifest = Manifest::clone(&self.state.current);
        for segment in &mut manifest.segments {
            if let Location::Memory(rows) = &segment.location {
                let mut table = SegmentTable::create(self.context, &self.collection.name)?;
                rows.iter()
                    .try_for_each(|(key, value)| table.put(key, value))?;
                table.flush()?;
                segment.location = Location::Table(table.id);
            }
        }
        self.context
            .store
            .derive(|plan| manifest.write(plan, main, &self.state.stored))?;
        self.state = State::flushed(manifest);
        Ok(())
    }

    fn catch_up(
        &mut self,
        reporter: &mut ProgressReporter<IndexingProgress>,
    ) -> Result<SearchSnapshot> {
        let (context, mut count) = (self.context, 0);
        let is_build = self.state.current.progress.scan_from.is_some();
        let mut report = |documents, is_complete| {
            count += documents;
            if is_build && count > 0 {
                let (database, view) = (context.name.clone(), self.index.name.clone());
                reporter.report(IndexingProgress {
                    database,
                    view,
                    documents: count,
                    is_complete,
                });
            }
        };
        loop {
            let documents = context.store.snapshot()?;
            if self.state.current.progress.is_at_start() {
                *self.manifest() = Manifest::empty(documents.index());
            }
            let (mut builder, mut is_last) = (self.builder(), false);
            while !is_last && !self.is_full(&builder) {
                let progress = self.state.current.progress.clone();
                let is_scan = progress.scan_from.is_some();
                let mut segments = self.state.current.segments.iter();
                let has_unreadable =
                    segments.any(|segment| segment.unreadable(&documents).next().is_some());
                let skipped = Cell::new(0);
                let interest = Interest {
                    is_affected: &|change| {
                        // Any change may repair a document.
                        let is_affected =
                            has_unreadable || self.index.fields.is_affected_by(change.fields);
                        skipped.set(skipped.get() + usize::from(!is_affected));
                        Ok(is_affected)
                    },
                    replaced: Replaced::None,
                };
                let batch = Batch::read_for(&documents, self.collection, progress, &interest)?;
                // The change log is trimmed only up to the stored cursor.
                self.state.unflushed += skipped.get();
                if !is_scan {
                    self.delete(&documents, &batch.documents)?;
                }
                self.add(&mut builder, &batch.documents)?;
                report(batch.documents.len() as u64, false);
                (self.manifest().progress, is_last) = (batch.next, batch.is_last);
            }
            // A snapshot pins memtables, and a flush may wait for a checkpoint.
            let last = is_last.then_some(documents);
            self.finish(builder)?;
            if let Some(documents) = last {
                report(0, true);
                let (manifest, weights) = (
                    Arc::clone(&self.state.current),
                    Arc::clone(&self.index.weights),
                );
                return Ok(SearchSnapshot {
                    documents,
                    index: context.store.snapshot()?,
                    manifest,
                    weights,
                });
            }
        }
    }

    /// Returns whether a sample of the documents differs from the index, as after a change of a deserializer.
    fn has_drifted(&self, snapshot: &SearchSnapshot) -> Result<bool> {
        let extractor = &self.index.extractor;
        for segment in snapshot
            .manifest
            .segments
            .iter()
            .take(4)
            .filter(|_| extractor.has_types())
        {
            for sample in segment.sample(&snapshot.index)? {
                let document = Changed::read(&snapshot.documents, self.collection, &sample.id)?;
                if let Some(Ok(text)) = extractor.extract(&document)
                    && !sample.matches(&text, &self.index.analyzer)
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Indexes the documents that an earlier program could not read, and this one can.
    fn retry_unreadable(&mut self, snapshot: &SearchSnapshot) -> Result<()> {
        let mut builder = self.builder();
        for id in snapshot
            .unreadable()
            .take_while(|_| self.index.extractor.has_types())
        {
            let document = [Changed::read(&snapshot.documents, self.collection, &id?)?];
            if let Some(Ok(_)) = self.index.extractor.extract(&document[0]) {
                self.delete(&self.context.store.snapshot()?, &document)?;
                self.add(&mut builder, &document)?;
            }
            if self.is_full(&builder) {
                self.finish(std::mem::replace(&mut builder, self.builder()))?;
            }
        }
        self.finish(builder)
    }

    fn builder(&self) -> SegmentBuilder<'a> {
        SegmentBuilder::new(&self.index.analyzer, &self.index.weights)
    }

    fn is_full(&self, builder: &SegmentBuilder<'_>) -> bool {
        let (bytes, budget) = (builder.bytes(), self.memory.budget());
        bytes >= FLUSH_BYTES && {
            self.memory.resize(bytes);
            bytes >= SegmentBuilder::BYTES_MAX
                || budget.reserved_bytes(Usage::Imports) >= budget.bytes() / BUFFER_DIVISOR
        }
    }

    /// Deletes the earlier versions of documents, which are in id order.
    fn delete(&mut self, snapshot: &Snapshot, documents: &[Changed]) -> Result<()> {
        let (index, ids) = (
            self.index,
            documents
                .iter()
                .map(|document| &document.id()[..])
                .collect::<Vec<_>>(),
        );
        let segments = &mut self.manifest().segments;
        segments
            .iter_mut()
            .try_for_each(|segment| segment.delete(snapshot, &ids))
            .map_err(|error| index.error(error))
    }

    fn add(&mut self, builder: &mut SegmentBuilder<'_>, documents: &[Changed]) -> Result<()> {
        self.context.check_open()?;
        for document in documents {
            match self.index.extractor.extract(document) {
                Some(Ok(text)) => builder.add(document.id(), &text),
                Some(Err(_)) => {
                    self.index.counters.add_error();
                    builder.add_unreadable(document.id());
                }
                None => builder.remove(document.id()),
            }
        }
        self.state.unflushed += documents.len();
        Ok(())
    }

    /// Adds the builder's segment, flushes if that is due, and publishes the state.
    fn finish(&mut self, builder: SegmentBuilder<'_>) -> Result<()> {
        if !builder.is_empty() {
            let segment = Segment::in_memory(|sink| builder.finish(sink))?;
            self.manifest().segments.push(segment);
        }
        self.manifest()
            .segments
            .retain(|segment| segment.live_documents() > 0);
        self.merge_in_memory(|small| choose_merge(small, Segment::DOCUMENTS_MAX))?;
        let State {
            current,
            stored,
            unflushed,
        } = &self.state;
        let bytes = current.unflushed_bytes();
        // A program that searches once and ends must not leave its work to the next.
        let limit = if self.index.is_checked.load(Ordering::Acquire) {
            FLUSH_DOCUMENTS
        } else {
            1
        };
        let is_due =
            *unflushed >= limit || bytes >= FLUSH_BYTES || stored.progress.scan_from.is_some();
        let fits = bytes < self.memory.budget().bytes() / BUFFER_DIVISOR;
        if is_due && !(fits && self.index.flushes.has_failed_within(FLUSH_BACKOFF)) {
            match self.flush() {
                Err(Error::Store(store::Error::Undecided { .. })) if fits => {}
                Err(Error::Store(error)) if fits && error.is_disk_full() => {}
                Err(error) if fits && error.is_refused_write() => {}
                Err(Error::Store(store::Error::ReadOnly)) => return Err(self.too_far_behind()),
                flushed => return flushed,
            }
        }
        self.index.publish(&self.state);
        Ok(())
    }

    /// Merges those of the newest, small segments in memory that `choose` selects by ascending index.
    fn merge_in_memory(&mut self, choose: impl Fn(&[Segment]) -> Vec<usize>) -> Result<()> {
        let (context, weights) = (self.context, &self.index.weights);
        let segments = &mut self.manifest().segments;
        let is_large = |segment: &Segment| {
            table_of(segment).is_some() || segment.info.bytes >= FLUSH_BYTES as u64
        };
        let first = segments
            .iter()
            .rposition(is_large)
            .map_or(0, |last| last + 1);
        while let chosen @ [position, ..] = &*choose(&segments[first..]) {
            let mut merge = Merge::new(
                chosen
                    .iter()
                    .map(|index| segments[first + index].clone())
                    .collect(),
            );
            let snapshot = context.store.snapshot()?;
            segments[first + position] =
                Segment::in_memory(|sink| merge.write(&snapshot, weights, sink))?;
            chosen[1..]
                .iter()
                .rev()
                .for_each(|index| drop(segments.remove(first + index)));
        }
        Ok(())
    }

    fn too_far_behind(&self) -> Error {
        let message = format!(
            "index `{}` is too far behind to catch up in memory, and the storage is opened \
             read-only: run the command `reindex`, or search with write access",
            self.index.name
        );
        bonsaidb_core::Error::Storage {
            kind: bonsaidb_core::StorageErrorKind::ReadOnly,
            message,
        }
        .into()
    }
}
