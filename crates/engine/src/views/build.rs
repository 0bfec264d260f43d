//! The initial build of a view (a map/reduce index), which scans all documents in id order and bulk-loads their
//! entries.
//!
//! A large build sorts its rows in bounded chunks and [bulk-loads](bonsaidb_store::Database::import) them, bypassing
//! the WAL and memtables.
//!
//! 1. A document's rows in the entries, emitted and skipped tables are written atomically.
//! 2. The cursor never passes an unindexed document. A crash or a [rescan](super::rescan) can leave rows at or beyond
//!    the cursor; their documents are indexed as changed ones.
//! 3. No bulk load happens while a reduce tree tracks dirty entries.

use std::thread;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{DuplicateKey, Import, Plan, Snapshot, Usage};

use crate::index::Batch;
use crate::tables::has_rows_from;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::mapping::{Emissions, map_all, map_chunks};
use crate::views::update::Indexer;
use crate::views::write::EntryWriter;
use crate::views::{State, ViewIndex, emitted, skipped};
use crate::{Error, Result};

/// The fewest documents that justify the syncs of a bulk load.
pub(super) const BULK_LOAD_MIN: usize = 1_024;
/// The divisor of the memory budget that gives the buffer size of all builds together.
const BUFFER_DIVISOR: usize = 5;

impl Indexer<'_> {
    /// Indexes the next unscanned documents of `snapshot`.
    pub fn build_step(&mut self, snapshot: Snapshot, state: State) -> Result<()> {
        let tables = self.index.tables()?;
        let scan_from = state.cursor.scan_from.clone().unwrap_or_default();
        let has_stale_rows = has_rows_from(&snapshot, tables.emitted, &scan_from)?;
        let is_tracking = self.index.dirty_log()?.is_tracking(&snapshot)?;
        let mut batch = Batch::read(&snapshot, self.collection, state)?;
        if has_stale_rows {
            batch.add_deleted(&snapshot, tables.emitted, &scan_from)?;
        }
        let is_small =
            batch.next.cursor.scan_from.is_none() && batch.documents.len() < BULK_LOAD_MIN;
        // A bulk load is not replicated.
        let is_replicated = self.index.policy.is_eager() && self.context.store.is_replicated();
        if has_stale_rows || is_tracking || is_small || is_replicated {
            drop(snapshot);
            return self.write(&batch, has_stale_rows);
        }
        let (done, outcome) = self.import(tables, snapshot, batch)?;
        if let Some(state) = done {
            self.write_state(&state, |_| Ok(()))?;
            self.context.store.flush()?;
        }
        outcome
    }

    /// Commits the entries of one batch together with the state.
    fn write(&mut self, batch: &Batch<State>, has_stale_rows: bool) -> Result<()> {
        let mapped = map_all(self.index, self.context, &batch.documents)?;
        self.write_state(&batch.next, |plan| {
            let mut changes = EntryWriter::new(self.index, plan)?;
            if has_stale_rows {
                changes.rewrites = !batch.next.is_revalidating;
                changes.stale_from = batch.next.cursor.scan_from.as_deref();
                changes.replace_all(plan, &mapped)
            } else {
                changes.add_all(plan, &mapped)
            }
        })?;
        self.record_progress(batch.documents.len() as u64);
        Ok(())
    }

    /// Bulk-loads `batch`, and further batches while memory lasts. Returns the state after the last loaded batch, and
    /// the error that stopped the next one.
    pub fn import(
        &mut self,
        tables: Tables,
        mut snapshot: Snapshot,
        mut batch: Batch<State>,
    ) -> Result<(Option<State>, Result<()>)> {
        // Fail early if writes fail, and keep the durable cursor at most one bulk load behind.
        self.context.store.flush()?;
        let mut rows = Import::default();
        let memory = self.context.store.memory();
        let (reservation, mut done) = (memory.reserve(Usage::Imports), None);
        let jobs = &self.context.options.jobs;
        let outcome = loop {
            // An old snapshot pins memtables. A lazy view follows the changes afterwards in any case.
            if !self.index.policy.is_eager() {
                snapshot = self.context.store.snapshot()?;
            }
            let (state, next_batch) = match self.map_batch(tables, &mut rows, &snapshot, batch) {
                Ok(mapped) => mapped,
                // Keep the batches before the failure, so that they are not mapped again.
                Err(error) => break Err(error),
            };
            done = Some(state);
            reservation.resize(rows.bytes());
            let has_room = memory.reserved_bytes(Usage::Imports) < memory.bytes() / BUFFER_DIVISOR;
            match next_batch {
                Some(next_batch) if has_room && jobs.check_open().is_ok() => {
                    batch = next_batch;
                }
                _ => break Ok(()),
            }
        };
        drop(snapshot);
        match self.context.store.import(&mut rows)? {
            Some(duplicate) => Err(self.violation(&self.context.store.snapshot()?, &duplicate)),
            None => Ok((done, outcome)),
        }
    }

    /// Maps a batch into `rows` while it reads the next one. Returns the state after the batch, and the next batch.
    fn map_batch(
        &mut self,
        tables: Tables,
        rows: &mut Import,
        snapshot: &Snapshot,
        batch: Batch<State>,
    ) -> Result<(State, Option<Batch<State>>)> {
        let (view, index) = (self.view, self.index);
        let (collection, threads) = (self.collection, self.context.options.parallelization);
        let Batch {
            documents, next, ..
        } = batch;
        let count = documents.len() as u64;
        let read = || {
            let has_more = next.cursor.scan_from.is_some();
            has_more.then(|| Batch::read(snapshot, collection, next.clone()))
        };
        let map = || {
            map_chunks(view, index, &documents, threads, |rows, id, emissions| {
                put_rows(rows, tables, index, &id, &emissions);
            })
        };
        // This thread reads, because cached pages outlive the map threads and should not be in their allocator arenas.
        let (chunks, next_batch) = thread::scope(|scope| {
            if threads == 1 {
                return (map(), read());
            }
            let (mapping, next_batch) = (scope.spawn(map), read());
            (
                mapping.join().unwrap_or(Err(Error::InternalCommunication)),
                next_batch,
            )
        });
        let (chunks, next_batch) = (chunks?, next_batch.transpose()?);
        for chunk in chunks {
            rows.append(chunk);
        }
        self.record_progress(count);
        Ok((next, next_batch))
    }

    pub fn write_state(
        &self,
        state: &State,
        with: impl Fn(&mut Plan<'_>) -> Result<()>,
    ) -> Result<()> {
        let (index, context) = (self.index, self.context);
        let write = |plan: &mut Plan<'_>| {
            with(plan)?;
            plan.put(index.states, index.state_key.clone(), state.encode());
            Ok(())
        };
        if index.policy.is_eager() {
            context.store.transact(write).map(drop)
        } else {
            context.store.derive(write)
        }
    }

    /// Returns the error for a duplicate key in a bulk load, normally a unique key violation.
    fn violation(&self, snapshot: &Snapshot, duplicate: &DuplicateKey) -> Error {
        let layout = self.index.layout;
        let is_entry = self
            .index
            .tables()
            .is_ok_and(|tables| tables.entries == duplicate.table);
        if layout == Layout::NonUnique || !is_entry {
            return self.index.damaged_entry();
        }
        let source = |value: &[u8]| layout.source(&duplicate.key, value);
        match (source(&duplicate.first), source(&duplicate.second)) {
            (Some(first), Some(second)) => self.index.unique_violation(snapshot, &second, &first),
            _ => self.index.damaged_entry(),
        }
    }
}

/// Adds the rows of one document.
fn put_rows(
    rows: &mut Import,
    tables: Tables,
    index: &ViewIndex,
    id: &DocumentId,
    emissions: &Emissions,
) {
    for mappings in emissions.entries() {
        rows.put(
            tables.entries,
            |bytes| index.layout.push_key(&mappings[0].key, id, bytes),
            |bytes| index.layout.push_value(mappings, index.compression, bytes),
        );
    }
    let key = |bytes: &mut Vec<u8>| bytes.extend_from_slice(id);
    if emissions.has_row() {
        rows.put(tables.emitted, key, |bytes| emitted::push(emissions, bytes));
    }
    if let Some(unreadable) = emissions.unreadable() {
        rows.put(tables.skipped, key, |bytes| {
            skipped::push(unreadable, bytes);
        });
    }
}
