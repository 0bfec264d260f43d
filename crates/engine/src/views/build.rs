//! Building an index from the documents that were there before it, in the order of their ids.
//!
//! Where there are many, what they emit is gathered up to a number of bytes, sorted and
//! [imported](bonsaidb_store::Database::import): it goes neither through the log nor through
//! memtables, since it can be made again.
//!
//! 1. The entries of a document, the row of what it emitted and the one that says that it was left out come in
//!    one write set or import, so at every moment the three tables say the same.
//! 2. The state says that documents are done only when they are. What a crash leaves of an import
//!    whose state it took back, and what there is of a view that looks at all documents
//!    [again](super::rescan), is known by rows at or behind the scan position; those documents are
//!    indexed like changed ones, since they may have changed.
//! 3. Nothing is imported while what is touched is noted for a summary.

use std::ops::Bound;
use std::thread;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{Direction, DuplicateKey, Import, Plan, Read, Snapshot, Usage};

use crate::Error;
use crate::index::Batch;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::mapping::{Emissions, map_all, map_shares};
use crate::views::update::Indexer;
use crate::views::write::EntryWriter;
use crate::views::{State, ViewIndex, emitted, skipped};

/// Fewer documents are not worth the syncs that an import takes.
pub(super) const IMPORTED_MIN: usize = 1_024;
/// All builds together gather one in so many bytes of the memory budget, before they import them.
const GATHERED_SHARE: usize = 5;

impl Indexer<'_> {
    /// Indexes the next of the documents that `state` has not done, as they are in `snapshot`.
    pub fn build_step(&mut self, snapshot: Snapshot, state: State) -> Result<(), Error> {
        let tables = self.index.tables()?;
        let scan_from = state.cursor.scan_from.clone().unwrap_or_default();
        let is_left_over = has_emitted_from(&snapshot, tables, &scan_from)?;
        let is_tracking = self.index.dirty_log()?.is_tracking(&snapshot)?;
        let mut batch = Batch::read(&snapshot, self.collection, state)?;
        if is_left_over {
            batch.add_gone(&snapshot, tables.emitted, &scan_from)?;
        }
        let is_small =
            batch.next.cursor.scan_from.is_none() && batch.documents.len() < IMPORTED_MIN;
        // An import does not reach other nodes.
        let is_replicated = self.index.policy.is_eager() && self.context.store.is_replicated();
        if is_left_over || is_tracking || is_small || is_replicated {
            drop(snapshot);
            return self.write(&batch, is_left_over);
        }
        let (done, outcome) = self.import(tables, snapshot, batch)?;
        if let Some(state) = done {
            self.write_state(&state, |_| Ok(()))?;
            self.context.store.settle()?;
        }
        outcome
    }

    /// Writes what the documents of one batch emit, with the state.
    fn write(&mut self, batch: &Batch<State>, is_left_over: bool) -> Result<(), Error> {
        let (index, context) = (self.index, self.context);
        let documents = batch.documents.len() as u64;
        let mapped = map_all(
            self.view,
            index,
            &batch.documents,
            context.options.parallelization,
        )?;
        self.write_state(&batch.next, |plan| {
            let mut changes = EntryWriter::new(index, plan)?;
            if is_left_over {
                changes.rewrites = batch.next.format != super::state::EntryFormat::Compared;
                changes.stale_from = batch.next.cursor.scan_from.as_deref();
                changes.replace_all(plan, &mapped)
            } else {
                changes.add_all(plan, &mapped)
            }
        })?;
        self.built(documents);
        Ok(())
    }

    /// Imports what the documents of `batch` emit, and those after it. Returns the state after that, if there
    /// was any, and what went wrong with the next document.
    pub fn import(
        &mut self,
        tables: Tables,
        mut snapshot: Snapshot,
        mut batch: Batch<State>,
    ) -> Result<(Option<State>, Result<(), Error>), Error> {
        // Nothing is gathered that cannot be written; and what the state says is never older than
        // one import.
        self.context.store.settle()?;
        let mut rows = Import::default();
        let memory = self.context.store.memory();
        let (reservation, mut done) = (memory.reserve(Usage::Imports), None);
        let jobs = &self.context.options.jobs;
        let outcome = loop {
            // An old snapshot pins memtables. A lazy view follows the changes afterwards in any case.
            if !self.index.policy.is_eager() {
                snapshot = self.context.store.snapshot()?;
            }
            let (state, following) = match self.gather(tables, &mut rows, &snapshot, batch) {
                Ok(gathered) => gathered,
                // What comes before a document that cannot be mapped is not mapped again.
                Err(error) => break Err(error),
            };
            done = Some(state);
            reservation.resize(rows.bytes());
            let has_room = memory.reserved_bytes(Usage::Imports) < memory.bytes() / GATHERED_SHARE;
            match following {
                Some(following) if has_room && jobs.check_open().is_ok() => {
                    batch = following;
                }
                _ => break Ok(()),
            }
        };
        drop(snapshot);
        match self.context.store.import(&mut rows)? {
            Some(taken) => Err(self.violation(&self.context.store.snapshot()?, &taken)),
            None => Ok((done, outcome)),
        }
    }

    /// Adds what the documents of a batch emit, while the batch that follows is read. Returns the
    /// state after the one, and the other if there is one.
    fn gather(
        &mut self,
        tables: Tables,
        rows: &mut Import,
        snapshot: &Snapshot,
        batch: Batch<State>,
    ) -> Result<(State, Option<Batch<State>>), Error> {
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
            map_shares(view, index, &documents, threads, |rows, id, emissions| {
                put_rows(rows, tables, index, &id, &emissions);
            })
        };
        // This thread reads: the pages that it caches outlive the others, and should not be in their arenas.
        let (shares, following) = thread::scope(|scope| {
            if threads == 1 {
                return (map(), read());
            }
            let (mapping, following) = (scope.spawn(map), read());
            (
                mapping.join().unwrap_or(Err(Error::InternalCommunication)),
                following,
            )
        });
        let (shares, following) = (shares?, following.transpose()?);
        for share in shares {
            rows.append(share);
        }
        self.built(count);
        Ok((next, following))
    }

    pub fn write_state(
        &self,
        state: &State,
        with: impl Fn(&mut Plan<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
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

    /// What is wrong where a key is taken: two documents have the same key of a unique view.
    fn violation(&self, snapshot: &Snapshot, taken: &DuplicateKey) -> Error {
        let layout = self.index.layout;
        let is_entry = self
            .index
            .tables()
            .is_ok_and(|tables| tables.entries == taken.table);
        if layout == Layout::NonUnique || !is_entry {
            return self.index.damaged_entry();
        }
        let source = |value: &[u8]| layout.source(&taken.key, value);
        match (source(&taken.first), source(&taken.second)) {
            (Some(first), Some(second)) => self.index.unique_violation(snapshot, &second, &first),
            _ => self.index.damaged_entry(),
        }
    }
}

/// Whether a document with this id or one behind it has emitted anything.
pub(super) fn has_emitted_from(
    snapshot: &Snapshot,
    tables: Tables,
    from: &[u8],
) -> Result<bool, Error> {
    let range = (Bound::Included(from), Bound::Unbounded);
    let mut rows = snapshot.range(tables.emitted, range, Direction::Ascending)?;
    Ok(rows.next().transpose()?.is_some())
}

/// Adds the rows of what a document emits.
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
    if emissions.has_row() {
        rows.put(
            tables.emitted,
            |bytes| bytes.extend_from_slice(id),
            |bytes| emitted::push(emissions, bytes),
        );
    }
    if let Some(unreadable) = emissions.unreadable() {
        rows.put(
            tables.skipped,
            |bytes| bytes.extend_from_slice(id),
            |bytes| skipped::push(unreadable, bytes),
        );
    }
}
