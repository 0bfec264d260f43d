//! The build of a view (a map/reduce index), which scans all documents in id order and bulk-loads their entries.
//!
//! A large build [sorts](crate::sort) all its rows, and [bulk-loads](bonsaidb_store::Database::import) them in key order. That bypasses
//! the WAL and memtables, and writes each page once.
//!
//! 1. The cursor never passes an unindexed document.
//! 2. While the cursor is at the start, the tables may have any rows, and the build discards them. It is there during a bulk load,
//!    which a crash can leave unfinished.
//! 3. No bulk load happens while a reduce tree tracks dirty entries.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::SortMethod;
use bonsaidb_store::{Import, Plan, Snapshot, TableId, Usage};

use crate::index::Batch;
use crate::sort::{Records, Sorted, Sorter};
use crate::tables::{ABSENT, has_rows, scan};
use crate::views::entry::{Layout, StoredEntry, key_part};
use crate::views::index::Tables;
use crate::views::indexed::Replacement;
use crate::views::mapping::{Emissions, map_all, map_chunks};
use crate::views::update::Indexer;
use crate::views::write::EntryWriter;
use crate::views::{State, ViewIndex, emitted, rivals, skipped};
use crate::{Error, Result, parallel};

/// The fewest documents that justify the syncs of a bulk load.
pub(super) const BULK_LOAD_MIN: usize = 1_024;
/// The size of one commit of a bulk load, in batches of documents.
const COMMIT_BATCHES: usize = 3;
/// The rows that one write discards.
const DISCARDED_ROWS_MAX: usize = 4_096;

/// The first byte of a sorted record: the position of its table in [`Tables::built`].
const ENTRY: u8 = 0;
const EMITTED: u8 = 1;
const SKIPPED: u8 = 2;

/// The rows that one thread has mapped, and its buffer for the next.
type Chunk = (Records, StoredEntry);

/// The rows of the documents that a scan has reached.
pub(super) struct ScannedRows<'a> {
    pub sorter: Sorter<'a>,
    /// The state after these documents, if there are any.
    pub state: Option<State>,
    /// The error that has stopped the scan.
    pub outcome: Result<()>,
}

impl<'a> Indexer<'a> {
    /// Indexes the next unscanned documents of `snapshot`.
    pub fn build_step(&mut self, snapshot: Snapshot, state: State) -> Result<()> {
        let (index, store) = (self.index, &self.context.store);
        let is_at_start = state.cursor.scan_from.as_ref().is_none_or(Vec::is_empty);
        if is_at_start && let Some(table) = self.first_table_with_rows(&snapshot)? {
            let keys = scan(&snapshot, table)?.keys(DISCARDED_ROWS_MAX)?;
            drop(snapshot);
            return self.write_state(&state, |plan| {
                EntryWriter::new(index, plan)?.delete_rows(plan, table, &keys)
            });
        }
        let batch = Batch::read(&snapshot, self.collection, state.clone())?;
        let is_small =
            batch.next.cursor.scan_from.is_none() && batch.documents.len() < BULK_LOAD_MIN;
        // A bulk load is not replicated, and finds duplicates only among its own rows.
        let needs_transactions = index.policy.is_eager() && store.is_replicated()
            || index.layout == Layout::Unique && !is_at_start;
        let is_tracking = index.dirty_log()?.is_tracking(&snapshot)?;
        if is_small || needs_transactions || is_tracking || store.is_disk_full() {
            drop(snapshot);
            return self.write(&batch);
        }
        store.flush()?; // Fail early if writes fail.
        self.bulk_load(state, snapshot, batch)
    }

    /// Returns a table that a build fills, and that is not empty.
    pub fn first_table_with_rows(&self, snapshot: &Snapshot) -> Result<Option<TableId>> {
        let tables = self.index.tables()?;
        for table in tables.built().into_iter().chain([tables.rivals]) {
            if table != ABSENT && has_rows(snapshot, table)? {
                return Ok(Some(table));
            }
        }
        Ok(None)
    }

    /// Commits the entries of one batch together with the state.
    fn write(&mut self, batch: &Batch<State>) -> Result<()> {
        let mapped = map_all(self.index, self.context, &batch.documents)?;
        let mapped = mapped.into_iter().map(Replacement::from).collect_vec();
        self.write_state(&batch.next, |plan| {
            EntryWriter::of_build(self.index, plan)?.add_all(plan, &mapped)
        })?;
        self.record_progress(batch.documents.len() as u64);
        Ok(())
    }

    /// Bulk-loads all documents from `batch` on. After a failure it keeps the batches before, so that they are not mapped again.
    fn bulk_load(
        &mut self,
        mut start: State,
        snapshot: Snapshot,
        batch: Batch<State>,
    ) -> Result<()> {
        let ScannedRows {
            sorter,
            state,
            outcome,
        } = self.sort_rows(snapshot, batch);
        // Closing must not wait for a long merge.
        let is_kept = !sorter.has_spilled() || self.context.check_open().is_ok();
        let Some(state) = state.filter(|_| is_kept) else {
            return outcome;
        };
        let mut rows = sorter.finish()?;
        start.cursor.scan_from = Some(Vec::new());
        self.write_state(&start, |_| Ok(()))?;
        self.load(self.index.tables()?, &mut rows)?;
        self.write_state(&state, |_| Ok(()))?;
        self.context.store.flush()?;
        outcome
    }

    /// Maps `batch` and all later documents.
    pub fn sort_rows(&mut self, mut snapshot: Snapshot, batch: Batch<State>) -> ScannedRows<'a> {
        let (context, mut next) = (self.context, Some(batch));
        let (mut sorter, mut state) = (Sorter::new(context, None), None);
        let mut sort = |mapped: Option<(Vec<Chunk>, Batch<State>)>| {
            if let Some((chunks, batch)) = mapped {
                state = None; // The sorter may fail with a part of the batch.
                let mut rows = chunks.iter().flat_map(|(rows, _)| rows.iter());
                rows.try_for_each(|(key, value)| sorter.push(key, value))?;
                state = Some(batch.next);
            }
            Ok::<_, Error>(())
        };
        let (view, index, threads) = (self.view, self.index, context.options.parallelization);
        let (collection, mut mapped) = (self.collection, None);
        let mut scan_all = || {
            while let Some(batch) = next.take() {
                // An old snapshot pins memtables. Writers wait for an eager view, and a lazy one follows their changes afterwards.
                snapshot = context.store.snapshot()?;
                let mut advance = || {
                    sort(mapped.take())?;
                    if batch.next.cursor.scan_from.is_some() {
                        next = Some(Batch::read(&snapshot, collection, batch.next.clone())?);
                    }
                    Ok(())
                };
                let add = |rows: &mut _, id, emissions| push_rows(rows, index, &id, &emissions);
                let mut map = || map_chunks(view, index, &batch.documents, threads, add);
                let chunks = self.overlap(&mut advance, &mut map)?;
                self.record_progress(batch.documents.len() as u64);
                mapped = Some((chunks, batch));
                if next.is_some() {
                    context.check_open()?;
                }
            }
            Ok(())
        };
        let outcome = scan_all().and(sort(mapped));
        ScannedRows {
            sorter,
            state,
            outcome,
        }
    }

    /// Runs `compute` on another thread during `io`. Cached pages outlive that thread, and should not be in its allocator arena.
    fn overlap<T: Send>(
        &self,
        io: &mut (dyn FnMut() -> Result<()> + Send),
        compute: &mut (dyn FnMut() -> Result<T> + Send),
    ) -> Result<T> {
        if self.context.options.parallelization == 1 {
            return io().and_then(|()| compute());
        }
        let (mut done, mut output) = (Ok(()), Err(Error::InternalCommunication));
        let steps: [&mut (dyn FnMut() + Send); 2] =
            [&mut || done = io(), &mut || output = compute()];
        parallel::map(steps, |step| step());
        done.and(output)
    }

    /// Writes sorted rows to their tables, in commits between which checkpoints get their turn.
    pub fn load(&self, tables: Tables, rows: &mut Sorted) -> Result<()> {
        let (store, is_long) = (&self.context.store, rows.method == SortMethod::External);
        let (mut import, reservation) = (Import::default(), store.memory().reserve(Usage::Imports));
        let (context, index, layout) = (self.context, self.index, self.index.layout);
        let commit = |import: &mut Import| {
            reservation.resize(2 * import.bytes()); // The next one is filled meanwhile.
            match store.import(import)? {
                Some(_) => Err(index.damaged_entry()),
                None if is_long => context.check_open(),
                None => Ok(()),
            }
        };
        let mut held = Vec::new();
        let mut add = |import: &mut Import, (key, value): (&[u8], &[u8])| {
            let (table, key) = key.split_first().ok_or(Error::InternalCommunication)?;
            let is_unique = *table == ENTRY && layout == Layout::Unique;
            match is_unique.then(|| key_part(key)).flatten() {
                Some(entry) if entry == held => import.put_slices(
                    tables.rivals,
                    &rivals::row_key(entry, &key[entry.len()..]),
                    &rivals::row_value(entry, value),
                ),
                Some(entry) => {
                    entry.clone_into(&mut held);
                    import.put_slices(tables.entries, entry, value);
                }
                None => import.put_slices(tables.built()[usize::from(*table)], key, value),
            }
            Ok::<_, Error>(())
        };
        let (mut batch, bytes_max) = (
            Records::default(),
            COMMIT_BATCHES * self.collection.batch_bytes,
        );
        // Returns whether more rows may follow.
        let mut fill = |import: &mut Import| {
            while import.bytes() < bytes_max {
                if batch.is_empty() {
                    rows.next_batch(&mut batch)?;
                }
                if batch.is_empty() {
                    return Ok(false);
                }
                add(import, batch.at(0))?;
                batch.advance(1);
            }
            Ok(true)
        };
        let mut has_more = fill(&mut import)?;
        while has_more {
            let mut ready = std::mem::take(&mut import);
            has_more = self.overlap(&mut || commit(&mut ready), &mut || fill(&mut import))?;
        }
        commit(&mut import)
    }

    pub fn write_state(
        &self,
        state: &State,
        with: impl Fn(&mut Plan<'_>) -> Result<()>,
    ) -> Result<()> {
        let (index, context) = (self.index, self.context);
        let write = |plan: &mut Plan<'_>| {
            with(plan)?;
            let state = state.read_at(plan.index());
            plan.put(index.states, index.state_key.clone(), state.encode());
            Ok(())
        };
        if index.policy.is_eager() {
            context.store.transact(write).map(drop)
        } else {
            context.store.derive(write)
        }
    }
}

/// Adds the rows of one document. An entry sorts by its id even in a unique view, since the sort drops equal keys.
fn push_rows(
    (rows, StoredEntry { key, value }): &mut Chunk,
    index: &ViewIndex,
    id: &DocumentId,
    emissions: &Emissions,
) {
    for mappings in emissions.entries() {
        key.clear();
        value.clear();
        key.push(ENTRY);
        Layout::NonUnique.push_key(&mappings[0].key, id, key);
        index.layout.push_value(mappings, index.compression, value);
        rows.push(key, value);
    }
    if let Some(row) = emitted::row(emissions, index.derives_keys) {
        rows.push(&[&[EMITTED], &id[..]].concat(), &row);
    }
    if let Some(unreadable) = emissions.unreadable() {
        value.clear();
        skipped::push(unreadable, value);
        rows.push(&[&[SKIPPED], &id[..]].concat(), value);
    }
}
