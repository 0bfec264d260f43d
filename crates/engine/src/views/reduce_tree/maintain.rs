//! The maintenance of a reduce tree (a view's stored partial aggregates): building, updating and dropping it in bounded
//! steps.
//!
//! Each step preserves invariant S11 of [`check`](super::check).
//!
//! The first reduce over more than a few entries builds the tree. From then on, writers log dirty entries and the next
//! reduce applies them, so neither commits nor map queries wait for a reduce function. Each step is one node-local
//! write; if user code fails, the step writes nothing, and the next reduce retries.
//!
//! A large tree is [bulk-loaded](Database::import). It is durably marked stale first, so that a crash leaves no partial
//! tree in use.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::schema::{ViewName, view};
use bonsaidb_store::{Database, Direction, Import, Plan, Read, TableId};

use crate::tables::has_rows_from;
use crate::views::entry::{Layout, bounds};
use crate::views::index::Tables;
use crate::views::reduce_tree::apply::TreeUpdate;
use crate::views::reduce_tree::build::TreeBuilder;
use crate::views::reduce_tree::dirty_log::{DirtyLog, TRACKING_MARK};
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::read::Reader;
use crate::views::reduce_tree::record::{META, Meta, Phase};
use crate::views::reduce_tree::rereduce_check::RereduceChecks;
use crate::views::reduce_tree::rows::{Rows, damaged, key_part};
use crate::views::reduce_tree::values::{Reducer, Values};
use crate::{Error, Result};

/// The size limits of maintenance steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepLimits {
    /// A view with at most this many entries is scanned, and needs no tree.
    pub scan_max: usize,
    /// The number of entries that one step applies.
    pub step: usize,
    /// A new tree with more rows than this is bulk-loaded.
    pub written: usize,
    /// The buffer size of a bulk load.
    pub buffered_bytes: usize,
    /// This many dirty entries never trigger a rebuild.
    pub rebuild_min: u64,
}

impl Default for StepLimits {
    fn default() -> Self {
        Self {
            scan_max: 64,
            step: 32_768,
            written: 1_024,
            buffered_bytes: 1 << 20,
            rebuild_min: 1_024,
        }
    }
}

/// The maintainer of one view's reduce tree.
#[derive(Clone, Copy)]
pub struct TreeMaintainer<'a> {
    pub(super) dirty_log: DirtyLog,
    pub(super) layout: Layout,
    pub(super) reducer: Reducer<'a>,
    pub(super) checks: &'a RereduceChecks,
    pub(super) limits: StepLimits,
}

/// The rows of a new tree that are not loaded yet.
#[derive(Default)]
struct RowBuffer {
    rows: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
    /// Whether a bulk load has started.
    is_importing: bool,
}

impl<'a> TreeMaintainer<'a> {
    pub fn new(
        dirty_log: DirtyLog,
        layout: Layout,
        view: &'a dyn view::Serialized,
        name: &'a ViewName,
        warned: &'a AtomicBool,
        checks: &'a RereduceChecks,
    ) -> Self {
        Self {
            dirty_log,
            layout,
            reducer: Reducer { view, name, warned },
            checks,
            limits: StepLimits::default(),
        }
    }

    /// Returns the maintainer for another generation of tables.
    pub const fn using(self, tables: Tables) -> Self {
        let is_eager = self.dirty_log.is_eager;
        Self {
            dirty_log: DirtyLog { tables, is_eager },
            ..self
        }
    }

    pub(super) fn rows<'r>(&self, reader: &'r dyn Read) -> Rows<'r> {
        Rows {
            reader,
            tables: self.dirty_log.tables,
            layout: self.layout,
        }
    }

    const fn table(&self) -> TableId {
        self.dirty_log.tables.reduce_tree
    }

    /// Returns a reader if the tree is current, or the view is small enough to scan.
    pub fn reader<'r>(&self, reader: &'r dyn Read) -> Result<Option<Reader<'r>>>
    where
        'a: 'r,
    {
        let meta = self.rows(reader).meta()?;
        if let Some(meta) = meta {
            if self.is_current(reader, &meta)? {
                return Ok(Some(Reader {
                    meta: Some(meta),
                    ..self.scanner(reader)
                }));
            }
            let count = meta.root.map_or(0, |root| root.count);
            if count > 2 * self.limits.scan_max as u64 {
                return Ok(None); // The view is unlikely to have shrunk that much.
            }
        }
        let scan_max = self.limits.scan_max;
        let entries = self.rows(reader).entries(&[], None)?.take(scan_max + 1);
        let entries = entries.try_collect_vec()?;
        Ok((entries.len() <= scan_max).then(|| self.scanner(reader)))
    }

    /// Returns a reader that scans all matching entries.
    pub fn scanner<'r>(&self, reader: &'r dyn Read) -> Reader<'r>
    where
        'a: 'r,
    {
        Reader {
            rows: self.rows(reader),
            meta: None,
            mask: None,
            reducer: self.reducer,
        }
    }

    /// Whether the tree matches the current entries.
    pub(super) fn is_current(&self, reader: &dyn Read, meta: &Meta) -> Result<bool> {
        Ok(meta.phase == Phase::Complete
            && self.is_log_complete(reader, meta)?
            && !self.dirty_log.has_pending(reader, meta.applied)?)
    }

    /// Whether the dirty log has every change since the last update.
    fn is_log_complete(&self, reader: &dyn Read, meta: &Meta) -> Result<bool> {
        if !self.dirty_log.is_eager {
            return Ok(true);
        }
        let mark = self.dirty_log.mark(reader)?;
        Ok(mark.is_some_and(|mark| mark <= meta.applied))
    }

    /// Whether a single step would make the tree current.
    pub fn is_one_step_behind(&self, reader: &dyn Read) -> Result<bool> {
        let Some(meta) = self.rows(reader).meta()? else {
            return Ok(false);
        };
        let step = self.limits.step as u64;
        Ok(meta.phase == Phase::Complete
            && self.is_log_complete(reader, &meta)?
            && self.dirty_log.count(reader, meta.applied, step + 1)? <= step)
    }

    /// Reduces a few values, to check that the function exists and obeys the rereduce law.
    pub fn probe_function(&self, reader: &dyn Read) -> Result<()> {
        let rows = self.rows(reader);
        if let Some(first) = rows.entries(&[], None)?.next() {
            let (entry, stored) = first?;
            let mut values = Values::default();
            values.push(key_part(&entry)?, rows.values(&stored)?)?;
            self.reducer.reduce(&values)?;
        }
        self.check_rereduce(reader)
    }

    /// Whether transactions write the dirty log.
    pub fn has_mark(&self, reader: &dyn Read) -> Result<bool> {
        Ok(self.dirty_log.mark(reader)?.is_some())
    }

    /// Makes transactions write the dirty log.
    pub fn begin_tracking(&self, store: &Database) -> Result<()> {
        // Every transaction admitted after the first mark logs. So the log is complete from the index that the second
        // plan sees.
        self.put_mark(store, |_| u64::MAX)?;
        self.put_mark(store, |plan| plan.index().as_u64())
    }

    fn put_mark(&self, store: &Database, mark: impl Fn(&Plan<'_>) -> u64) -> Result<()> {
        store.derive(|plan| {
            let (table, mark) = (self.dirty_log.tables.dirty_log, mark(plan));
            plan.put(table, TRACKING_MARK.to_vec(), mark.to_be_bytes().to_vec());
            Ok::<_, Error>(())
        })
    }

    /// Trims the dirty log, or drops the tree if the log is too long. `dirty_count` estimates the growth since the last
    /// count.
    pub fn trim(&self, store: &Database, dirty_count: &AtomicU64) -> Result<()> {
        let snapshot = store.snapshot()?;
        let Some(meta) = self.rows(&snapshot).meta()? else {
            return Ok(());
        };
        let limit = self.dirty_max(&meta);

        if meta.phase != Phase::Stale && dirty_count.load(Ordering::Relaxed) > limit / 2 {
            dirty_count.store(0, Ordering::Relaxed);
            if self.dirty_log.count(&snapshot, meta.applied, limit + 1)? > limit {
                return self.drop_tree(store, &meta);
            }
        }
        if !self.dirty_log.is_eager {
            return Ok(());
        }
        let mark = self.dirty_log.mark(&snapshot)?;
        if mark.is_some_and(|mark| mark < meta.applied) {
            // Advance the mark first, so that it never promises deleted rows.
            self.put_mark(store, |_| meta.applied)?;
            return self.trim_rows(store, meta.applied);
        }
        Ok(())
    }

    /// Marks the tree as stale, so that the next reduce builds another one.
    pub fn discard(&self, store: &Database) -> Result<()> {
        store.derive(|plan| {
            if let Some(meta) = self.rows(plan).meta()? {
                self.put_stale(plan, meta);
            }
            Ok(())
        })
    }

    /// Discards the tree and the dirty log of an eager view without reading them, since a page of them is damaged.
    pub fn abandon(&self, store: &Database) -> Result<()> {
        store.derive(|plan| {
            plan.use_reserve();
            plan.delete(self.dirty_log.tables.dirty_log, TRACKING_MARK.to_vec());
            self.put(
                plan,
                Meta {
                    phase: Phase::Stale,
                    shape: Shape::new(),
                    applied: 0,
                    root: None,
                },
            );
            Ok(())
        })
    }

    /// Drops an unused tree, and disables its dirty log.
    fn drop_tree(&self, store: &Database, meta: &Meta) -> Result<()> {
        tracing::debug!(view = %self.reducer.name, "dropping an unused reduce tree");
        if self.dirty_log.is_eager {
            store.transact(|plan| {
                plan.delete(self.dirty_log.tables.dirty_log, TRACKING_MARK.to_vec());
                Ok::<_, Error>(())
            })?;
            self.trim_rows(store, u64::MAX)?;
        }
        while !store.derive(|plan| self.clear(plan, meta.clone()))? {}
        Ok(())
    }

    /// Deletes the dirty log of an eager view up to the number `last`.
    fn trim_rows(&self, store: &Database, last: u64) -> Result<()> {
        let table = self.dirty_log.tables.dirty_log;
        let end = last.saturating_add(1).to_be_bytes();
        loop {
            let snapshot = store.snapshot()?;
            let rows = snapshot
                .range(table, bounds(&[0], Some(&end)), Direction::Ascending)?
                .keys(self.limits.step)?;
            if rows.is_empty() {
                return Ok(());
            }
            store.derive(|plan| {
                for row in &rows {
                    plan.delete(table, row.clone());
                }
                Ok::<_, Error>(())
            })?;
        }
    }

    /// Runs one step, if a reduce would need it.
    pub fn advance(&self, plan: &mut Plan<'_>) -> Result<()> {
        if self.reader(plan)?.is_none() {
            self.step(plan)?;
        }
        Ok(())
    }

    /// Builds the tree if there is none. The caller excludes other writers. Stops when `check` fails.
    pub fn build(&self, store: &Database, check: &dyn Fn() -> Result<()>) -> Result<()> {
        let snapshot = store.snapshot()?;
        let Some(applied) = self.initial_applied(&snapshot)? else {
            return Ok(());
        };
        self.probe_function(&snapshot)?; // Fail before the scan.
        let is_counted =
            !self.dirty_log.is_eager && self.reducer.view.kind() == ViewKind::CountingIndex;
        let shape = Shape {
            is_counted,
            ..Shape::new()
        };
        let meta = |phase, root| Meta {
            phase,
            shape: shape.clone(),
            applied,
            root,
        };
        let mut buffer = RowBuffer::default();
        let mut build = TreeBuilder {
            shape: &shape,
            reducer: self.reducer,
            sink: &mut |(row, record)| {
                check()?;
                let record = record.encode();
                buffer.bytes += row.len() + record.len();
                buffer.rows.push((row, record));
                if buffer.bytes >= self.limits.buffered_bytes {
                    self.import(store, &mut buffer, &meta(Phase::Stale, None))?;
                }
                Ok(())
            },
        };
        let root = build.run(&self.rows(&snapshot))?;
        if buffer.is_importing || buffer.rows.len() > self.limits.written {
            self.import(store, &mut buffer, &meta(Phase::Stale, None))?;
        }
        store.derive(|plan| {
            for (row, record) in &buffer.rows {
                plan.put(self.table(), row.clone(), record.clone());
            }
            let meta = self.put(plan, meta(Phase::Complete, root.clone()));
            #[cfg(debug_assertions)]
            if self.is_current(plan, &meta)? {
                self.check_small(plan, &meta)?;
            }
            drop(meta);
            Ok(())
        })
    }

    /// Returns the applied number for a new tree, or `None` while rows of an old tree remain.
    fn initial_applied(&self, reader: &dyn Read) -> Result<Option<u64>> {
        let tables = self.dirty_log.tables;
        let stale = self.rows(reader).meta()?;
        if let Some(stale) = &stale {
            let has_rows = |table, from| has_rows_from(reader, table, from);
            if stale.phase != Phase::Stale
                || has_rows(tables.reduce_tree, &[META[0] + 1])?
                || (!self.dirty_log.is_eager && has_rows(tables.dirty_log, &[])?)
            {
                return Ok(None);
            }
        }
        if self.dirty_log.is_eager {
            let mark = self.dirty_log.mark(reader)?;
            let mark = mark.ok_or(Error::InternalCommunication)?;
            return Ok(Some(mark.max(self.dirty_log.newest(reader)?)));
        }
        // Numbers are not reused, so that scans skip the tombstones of old rows.
        Ok(Some(
            stale.map_or(0, |stale| stale.applied.saturating_add(1)),
        ))
    }

    /// Imports rows of a tree that is being built.
    fn import(&self, store: &Database, buffer: &mut RowBuffer, stale: &Meta) -> Result<()> {
        if !buffer.is_importing {
            store.derive(|plan| {
                self.put(plan, stale.clone());
                Ok::<_, Error>(())
            })?;
            store.flush()?;
            buffer.is_importing = true;
        }
        let mut rows = Import::default();
        for (row, record) in buffer.rows.drain(..) {
            rows.put_slices(self.table(), &row, &record);
        }
        buffer.bytes = 0;
        match store.import(&mut rows)? {
            None => Ok(()),
            Some(_) => Err(damaged()),
        }
    }

    /// Runs one bounded step, and returns whether the tree is current within the plan.
    pub fn step(&self, plan: &mut Plan<'_>) -> Result<bool> {
        let Some(meta) = self.rows(plan).meta()? else {
            return Ok(false); // It has to be built.
        };
        if meta.phase == Phase::Stale || !self.is_log_complete(plan, &meta)? {
            if self.clear(plan, meta.clone())? {
                self.put_stale(plan, Meta { root: None, ..meta });
            }
            return Ok(false);
        }
        let Some(meta) = self.apply_dirty(plan, meta)? else {
            return Ok(false);
        };
        let is_current = self.is_current(plan, &meta)?;
        #[cfg(debug_assertions)]
        if is_current {
            self.check_small(plan, &meta)?;
        }
        Ok(is_current)
    }

    /// Deletes a batch of rows of the tree and its dirty log. Returns whether none remain.
    fn clear(&self, plan: &mut Plan<'_>, meta: Meta) -> Result<bool> {
        let tables = self.dirty_log.tables;
        let mut left = self.limits.step;
        for (table, from) in [
            (tables.reduce_tree, &[META[0] + 1][..]),
            (tables.dirty_log, &[][..]),
        ] {
            if table == tables.dirty_log && self.dirty_log.is_eager {
                continue; // Transactions own this table.
            }
            let rows = plan.range_from(table, from)?.keys(left)?;
            left -= rows.len();
            for row in rows {
                plan.delete(table, row);
            }
        }
        if left > 0 {
            plan.delete(tables.reduce_tree, META.to_vec());
            return Ok(true);
        }
        self.put_stale(plan, meta);
        Ok(false)
    }

    /// Applies a batch of the dirty log. Marks the tree stale and returns `None` if a rebuild is faster.
    fn apply_dirty(&self, plan: &mut Plan<'_>, mut meta: Meta) -> Result<Option<Meta>> {
        let limit = self.dirty_max(&meta);
        if self.dirty_log.count(plan, meta.applied, limit + 1)? > limit {
            self.put_stale(plan, meta);
            return Ok(None);
        }
        let pending = self
            .dirty_log
            .pending(plan, meta.applied, self.limits.step)?;
        if pending.rows.is_empty() {
            return Ok(Some(meta));
        }
        let entries = pending.entries.iter().map(Vec::as_slice);
        let mut update = TreeUpdate {
            plan,
            tables: self.dirty_log.tables,
            layout: self.layout,
            shape: &meta.shape,
            reducer: self.reducer,
        };
        meta.root = update.apply(meta.root.take(), &entries.collect_vec())?;
        // A full batch of a lazy view may leave further rows with its last number.
        if self.dirty_log.is_eager || pending.rows.len() < self.limits.step {
            meta.applied = DirtyLog::last_number(&pending)?;
        }
        if !self.dirty_log.is_eager {
            for row in pending.rows {
                plan.delete(self.dirty_log.tables.dirty_log, row);
            }
        }
        Ok(Some(self.put(plan, meta)))
    }

    /// Returns the number of dirty entries above which a rebuild is faster.
    fn dirty_max(&self, meta: &Meta) -> u64 {
        let count = meta.root.as_ref().map_or(0, |root| root.count);
        self.limits.rebuild_min.max(count / 8)
    }

    fn put_stale(&self, plan: &mut Plan<'_>, mut meta: Meta) {
        meta.phase = Phase::Stale;
        self.put(plan, meta);
    }

    fn put(&self, plan: &mut Plan<'_>, meta: Meta) -> Meta {
        plan.put(self.table(), META.to_vec(), meta.encode());
        meta
    }

    /// Asserts the invariants of a small tree.
    #[cfg(debug_assertions)]
    fn check_small(&self, plan: &Plan<'_>, meta: &Meta) -> Result<()> {
        const COUNT_MAX: u64 = 512;
        if meta.root.as_ref().is_none_or(|root| root.count > COUNT_MAX) {
            return Ok(());
        }
        let violation = super::check::check(&self.rows(plan), meta, None)?;
        if let Some(violation) = violation {
            panic!("{violation} of view {}", self.reducer.name);
        }
        Ok(())
    }
}
